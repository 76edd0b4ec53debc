package hosts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

var (
	program = flag.String("program", "", "absolute path of the understudy binary; without it, all tests are skipped")
	seed    = flag.Uint64("seed", 1, "seed of the clients")
)

// insideVariable is set in the process that runs one test in new namespaces.
const insideVariable = "HOSTS_TEST_INSIDE"

func isInside() bool { return os.Getenv(insideVariable) != "" && os.Getpid() == 1 }

func TestMain(m *testing.M) {
	flag.Parse()
	if *program != "" && !isInside() {
		if missing := missingRequirements(); len(missing) > 0 {
			fmt.Fprintf(os.Stderr, "These tests create network namespaces, so they need %s.\n", strings.Join(missing, " and "))
			os.Exit(2)
		}
	}
	m.Run()
}

func missingRequirements() (missing []string) {
	if os.Geteuid() != 0 {
		missing = append(missing, "root")
	}
	for _, tool := range []struct{ name, origin string }{{"ip", "iproute2"}, {"tc", "iproute2"}, {"nft", "nftables"}} {
		if _, err := exec.LookPath(tool.name); err != nil {
			missing = append(missing, fmt.Sprintf("the program %s from the package %s", tool.name, tool.origin))
		}
	}
	return missing
}

// isolate runs a test in a new process, which is the first process of new namespaces.
func isolate(t *testing.T, test func(n *network)) {
	if *program == "" {
		t.Skip("needs root and network namespaces; run 'make hosts'")
	}
	if isInside() {
		test(newNetwork(t))
		return
	}
	t.Parallel()
	runtime.LockOSThread() // the new process is killed when this thread ends
	defer runtime.UnlockOSThread()
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), os.Args[0],
		"-test.run", pattern, "-test.v", "-test.timeout", "10m", "-program", *program, "-seed", fmt.Sprint(*seed))
	cmd.Env = []string{insideVariable + "=1", "PATH=" + os.Getenv("PATH")}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	output, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		t.Fatalf("cannot create namespaces: %v; in a container, add the capabilities SYS_ADMIN and NET_ADMIN", err)
	}
	t.Output().Write(framing.ReplaceAll(output, nil))
	if err != nil {
		t.Fail()
	}
}

// framing matches the lines that package testing prints around the output of a test.
var framing = regexp.MustCompile(`(?m)^ *(=== |--- |PASS$|FAIL$).*\n`)
