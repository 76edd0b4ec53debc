package hosts

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A host is a network namespace, numbered from 1.
type host int

// clientHost is the namespace of the test itself, which also holds the bridge.
const clientHost host = 100

func (h host) String() string          { return fmt.Sprint("host", int(h)) }
func (h host) ip() string              { return fmt.Sprint("10.0.0.", int(h)) }
func (h host) address(port int) string { return fmt.Sprint(h.ip(), ":", port) }

// port returns the name of the bridge's interface to the host.
func (h host) port() string { return fmt.Sprint("port", int(h)) }

// command returns a command that runs on the host.
func (h host) command(args ...string) *exec.Cmd {
	if h != clientHost {
		args = append([]string{"ip", "netns", "exec", h.String()}, args...)
	}
	return exec.Command(args[0], args[1:]...)
}

// A network is a bridge with hosts.
type network struct {
	t     *testing.T
	hosts []host
}

// workDir holds all files. A private tmpfs is mounted on it, so nothing is written to disk.
const workDir = "/run"

func newNetwork(t *testing.T) *network {
	if err := unix.Mount("tmpfs", workDir, "tmpfs", 0, ""); err != nil {
		t.Fatalf("cannot mount a private %s: %v", workDir, err)
	}
	t.Chdir(workDir)
	n := &network{t: t}
	n.run(clientHost, "ip link set lo up")
	n.run(clientHost, "ip link add bridge0 address 02:00:00:00:00:01 up type bridge")
	n.run(clientHost, "ip address add %s/24 dev bridge0", clientHost.ip())
	return n
}

// run runs a command, whose words are separated by spaces, and returns its output.
func (n *network) run(h host, format string, args ...any) string {
	n.t.Helper()
	cmd := h.command(strings.Fields(fmt.Sprintf(format, args...))...)
	output, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%v: %v\n%s", cmd, err, output)
	}
	return string(output)
}

func (n *network) addHost() host {
	h := host(len(n.hosts) + 1)
	n.hosts = append(n.hosts, h)
	n.run(clientHost, "ip netns add %v", h)
	n.run(clientHost, "ip link add %s type veth peer name eth0 netns %v", h.port(), h)
	n.run(clientHost, "ip link set %s master bridge0 up", h.port())
	n.run(h, "ip address add %s/24 dev eth0", h.ip())
	n.run(h, "ip link set eth0 up")
	n.run(h, "ip link set lo up")
	return h
}

// drop makes a host lose the arriving packets that match an expression of nftables, until heal is called.
func (n *network) drop(h host, match string) {
	n.run(h, "nft add table ip faults ; add chain ip faults input { type filter hook input priority 0 ; } ; "+
		"add rule ip faults input iif != lo %s drop", match)
}

// cutOneWay drops the packets from one host to another.
func (n *network) cutOneWay(from, to host) { n.drop(to, "ip saddr "+from.ip()) }

// cut drops the packets between one host and some others, in both directions.
func (n *network) cut(h host, others ...host) {
	for _, other := range others {
		n.cutOneWay(h, other)
		n.cutOneWay(other, h)
	}
}

func (n *network) heal() {
	for _, h := range append([]host{clientHost}, n.hosts...) {
		n.run(h, "nft flush ruleset")
	}
}

// limit sets the bandwidth of a host's link in both directions.
func (n *network) limit(h host, megabits int) {
	const shape = "tc qdisc add dev %s root tbf rate %dmbit burst 128k latency 50ms"
	n.run(clientHost, shape, h.port(), megabits)
	n.run(h, shape, "eth0", megabits)
}

var sentBytes = regexp.MustCompile(`Sent (\d+) bytes`)

// received returns how many bytes a host has received since its link was limited, including the headers of packets.
func (n *network) received(h host) int {
	bytes, err := strconv.Atoi(sentBytes.FindStringSubmatch(n.run(clientHost, "tc -s qdisc show dev %s", h.port()))[1])
	if err != nil {
		n.t.Fatal(err)
	}
	return bytes
}

// delay adds to the round trip of a host's link. Not every kernel has netem, so the packets pass through this process.
func (n *network) delay(h host, roundTrip time.Duration) {
	near, far, bridge := "near"+h.port(), "far"+h.port(), "via"+h.port()
	nearTap, farTap := n.openTap(near), n.openTap(far)
	go forward(nearTap, farTap, roundTrip/2)
	go forward(farTap, nearTap, roundTrip/2)
	n.run(clientHost, "ip link add %s up arp off type bridge", bridge)
	n.run(clientHost, "ip link set %s master bridge0 up", near)
	n.run(clientHost, "ip link set %s master %s up", far, bridge)
	n.run(clientHost, "ip link set %s master %s", h.port(), bridge)
}

func (n *network) openTap(name string) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		n.t.Fatalf("a delayed link needs /dev/net/tun: %v", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		n.t.Fatalf("cannot create the interface %s: %v", name, err)
	}
	return os.NewFile(uintptr(fd), name)
}

// forward copies frames from one interface to another with a delay, until the process ends.
func forward(from, to *os.File, delay time.Duration) {
	type frame struct {
		bytes []byte
		due   time.Time
	}
	const maxFrames, maxFrameBytes = 1 << 16, 2048
	frames := make(chan frame, maxFrames)
	defer close(frames)
	go func() {
		for f := range frames {
			time.Sleep(time.Until(f.due))
			_, _ = to.Write(f.bytes) // it fails while the interface is down
		}
	}()
	for {
		buf := make([]byte, maxFrameBytes)
		size, err := from.Read(buf)
		if err != nil {
			return
		}
		frames <- frame{buf[:size], time.Now().Add(delay)}
	}
}
