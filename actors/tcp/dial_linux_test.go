package tcp

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/internal/testsize"
)

// isolate runs the test again in new network and mount namespaces, where it has only a loopback interface
// and the given resolv.conf. It returns true in that second process.
func isolate(t *testing.T, resolvConf string) bool {
	const marker = "UNDERSTUDY_TEST_ISOLATED"
	if os.Getenv(marker) == "" {
		t.Parallel()
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), marker+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		}
		out, err := cmd.CombinedOutput()
		if err != nil && (cmd.ProcessState == nil || cmd.ProcessState.ExitCode() == notPermitted) {
			t.Skipf("this system does not allow user namespaces: %v %s", err, out)
		} else if err != nil {
			t.Errorf("%v:\n%s", err, out)
		}
		return false
	}
	path := filepath.Join(t.TempDir(), "resolv.conf")
	writeFile(t, path, resolvConf)
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	loopback, _ := unix.NewIfreq("lo")
	loopback.SetUint16(unix.IFF_UP)
	if errors.Join(err, unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, loopback), unix.Mount(path, "/etc/resolv.conf", "", unix.MS_BIND, "")) != nil {
		os.Exit(notPermitted)
	}
	return true
}

const notPermitted = 77

// serveDNS answers each query for an IPv4 address with 127.0.0.1, after a delay.
func serveDNS(t *testing.T, ip string, delay time.Duration) {
	conn, err := net.ListenPacket("udp", ip+":53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for {
			b := make([]byte, 512)
			_, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			b = b[:12+slices.Index(b[12:], 0)+5] // the header and the question
			b[2], b[3], b[11] = 0x81, 0x80, 0
			if b[len(b)-3] == 1 {
				b[7] = 1
				b = append(b, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, 1)
			}
			time.AfterFunc(delay, func() { conn.WriteTo(b, from) })
		}
	}()
}

func TestSilentFirstDNSServer(t *testing.T) {
	if !isolate(t, "nameserver 127.0.0.2\nnameserver 127.0.0.3\noptions timeout:30\n") {
		return
	}
	serveDNS(t, "127.0.0.2", time.Hour)
	serveDNS(t, "127.0.0.3", 0)
	a := start(t, Config{Node: 1})
	_, port, _ := net.SplitHostPort(a.addr())
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for answer := range ProbeAll(ctx, []string{"node.test:" + port}, nil) {
		if answer.Err != nil {
			t.Fatal(answer.Err)
		}
	}
	start(t, Config{Node: 2, Peers: map[actors.NodeID]string{1: "node.test:" + port}}).talk(a, "found by name")
}

// The DNS lookup takes longer than both the dial timeout and the timeout of the fallback lookup.
func TestSlowOnlyDNSServer(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a slow DNS server")
	}
	if !isolate(t, "nameserver 127.0.0.2\n") {
		return
	}
	serveDNS(t, "127.0.0.2", 2*silenceTimeout)
	a := start(t, Config{Node: 1})
	_, port, _ := net.SplitHostPort(a.addr())
	limits := Limits{DialTimeout: silenceTimeout}
	start(t, Config{Node: 2, Limits: limits, Peers: map[actors.NodeID]string{1: "node.test:" + port}}).talk(a, "found by name")
}

// blackHole returns a loopback address at which a dial gets no answer, as if its packets were lost. Linux ignores new
// connections while a listener's queue is full.
func blackHole(t *testing.T) string {
	l := listen(t, "127.0.0.1:0")
	t.Cleanup(func() { l.Close() })
	socket, err := l.(*net.TCPListener).SyscallConn()
	if err == nil {
		_ = socket.Control(func(fd uintptr) { err = unix.Listen(int(fd), 0) })
	}
	for i := 0; i < 10 && err == nil; i++ {
		var conn net.Conn
		if conn, err = net.DialTimeout("tcp", l.Addr().String(), 200*time.Millisecond); err == nil {
			t.Cleanup(func() { conn.Close() })
		}
	}
	if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
		t.Fatalf("a dial should time out, but returns %v", err)
	}
	return l.Addr().String()
}

func TestUnreachablePeerDelaysNoOther(t *testing.T) {
	t.Parallel()
	mustDelayNoOther(t, blackHole(t))
}
