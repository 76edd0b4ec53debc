package apps_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// insideVariable is set in the process that runs one test in new namespaces.
const insideVariable = "APPS_TEST_INSIDE"

func isInside() bool { return os.Getenv(insideVariable) != "" && os.Getpid() == 1 }

// framing matches the lines that package testing prints around the output of a test.
var framing = regexp.MustCompile(`(?m)^ *(=== |--- |PASS$|FAIL$).*\n`)

// isolate runs the current test again in a new process, and returns its output. That process is the first one of new
// namespaces, so it has no route out, and all that it starts ends with it.
func isolate(t *testing.T, timeout time.Duration) (output []byte, passed bool) {
	runtime.LockOSThread() // the new process is killed when this thread ends
	defer runtime.UnlockOSThread()
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", pattern, "-test.v", "-test.timeout", timeout.String())
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	cmd.Env = append(os.Environ(), insideVariable+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin", "TMPDIR="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS,
		UidMappings:  []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings:  []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		Pdeathsig:    syscall.SIGKILL,
	}
	output, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		t.Fatalf("cannot create namespaces: %v; allow user namespaces", err)
	}
	return framing.ReplaceAll(output, nil), err == nil
}

// A host is a network namespace on a bridge. The bridge is in the test's own namespace, where the clients run.
type host struct {
	t         *testing.T
	name      string
	ip        string
	processes []*exec.Cmd
}

// newHosts creates n hosts. It must run in the process that isolate has started.
func newHosts(t *testing.T, n int) []*host {
	check(t, syscall.Mount("tmpfs", "/run", "tmpfs", 0, "")) // ip keeps the names of namespaces there
	check(t, syscall.Mount("proc", "/proc", "proc", 0, ""))  // Sidekiq looks up its own process
	run(t, "ip link set lo up")
	run(t, "ip link add bridge0 address 02:00:00:00:00:01 up type bridge")
	run(t, "ip address add 10.0.0.100/24 dev bridge0")
	var hosts []*host
	for i := 1; i <= n; i++ {
		h := &host{t: t, name: fmt.Sprint("host", i), ip: fmt.Sprint("10.0.0.", i)}
		run(t, "ip netns add "+h.name)
		run(t, fmt.Sprintf("ip link add %[1]s master bridge0 up type veth peer name eth0 netns %[1]s", h.name))
		h.run("ip address add " + h.ip + "/24 dev eth0")
		h.run("ip link set eth0 up")
		h.run("ip link set lo up")
		hosts = append(hosts, h)
	}
	return hosts
}

// run runs a command whose words are separated by spaces.
func run(t *testing.T, command string) {
	t.Helper()
	words := strings.Fields(command)
	if output, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
}

func (h *host) run(command string) { run(h.t, "ip netns exec "+h.name+" "+command) }

func (h *host) address(port int) string { return fmt.Sprint(h.ip, ":", port) }

// start starts a server, which runs until the test ends.
func (h *host) start(args ...string) {
	h.launch(append([]string{"ip", "netns", "exec", h.name}, args...))
}

func (h *host) launch(args []string) {
	cmd := exec.CommandContext(h.t.Context(), args[0], args[1:]...)
	cmd.Stderr = h.t.Output()
	check(h.t, cmd.Start())
	h.t.Cleanup(func() { _ = cmd.Wait() })
	h.processes = append(h.processes, cmd)
}

// restart stops the host's servers gracefully, and starts them again.
func (h *host) restart() {
	h.signal(syscall.SIGTERM)
	check(h.t, h.relaunch())
}

// relaunch waits until the host's servers have exited, and starts them again. It returns how they have exited.
func (h *host) relaunch() (err error) {
	stopped := h.processes
	h.processes = nil
	for _, cmd := range stopped {
		err = errors.Join(err, cmd.Wait())
		h.launch(cmd.Args)
	}
	return err
}

// signal sends a signal to all servers on the host.
func (h *host) signal(s syscall.Signal) {
	for _, p := range h.processes {
		check(h.t, p.Process.Signal(s))
	}
}

// cut silently drops the packets between the host and a range of addresses. The sender sees no error, because the
// packets are dropped on the host's interface.
func (h *host) cut(addresses string) {
	h.run(fmt.Sprintf("nft add table ip faults ; "+
		"add chain ip faults in { type filter hook input priority 0 ; } ; add rule ip faults in iif eth0 ip saddr %[1]s drop ; "+
		"add chain ip faults out { type filter hook output priority 0 ; } ; add rule ip faults out oif eth0 ip daddr %[1]s drop",
		addresses))
}

func (h *host) reconnect() { h.run("nft flush ruleset") }
