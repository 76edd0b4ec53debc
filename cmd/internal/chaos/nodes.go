package chaos

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// A machine holds the addresses of a node. A node that replaces a lost volume reuses its predecessor's machine.
type machine struct {
	peer                                         string // advertised, and served by a proxy
	redis, replica, standalone, sentinel, health string
	listenPort                                   int // behind the proxy
	clientPorts                                  []int
}

const portsPerMachine = 7

func newMachines(count int) ([]*machine, error) {
	ports, err := processes.FreePorts(portsPerMachine * count)
	var machines []*machine
	for p := range slices.Chunk(ports, portsPerMachine) {
		machines = append(machines, &machine{
			peer: loopback(p[0]), listenPort: p[1], clientPorts: p[2:],
			redis: loopback(p[2]), replica: loopback(p[3]), standalone: loopback(p[4]), health: loopback(p[5]), sentinel: loopback(p[6]),
		})
	}
	return machines, err
}

// hasLostPort reports whether some port of a machine is in use, although its node is not running.
func (m *machine) hasLostPort() bool {
	return !processes.IsFree(m.listenPort) || slices.ContainsFunc(m.clientPorts, func(port int) bool { return !processes.IsFree(port) })
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// A node is a data directory, and the processes that run on it one after another.
type node struct {
	*machine
	slot    int         // its index in the [processes.Cluster]
	id      ring.NodeID // zero until it is known to have joined
	member  []string    // the flags that identify it as a member
	program string
	process *process // nil while it is down

	held bool // a fault is in control of its process
	// removable is set if the operator has asked to remove or replace the node, or if a fault has added it. The
	// controller removes a new node that does not start serving within the grace period. See docs/operate/nodes.md.
	removable  bool
	exitReason string // why its last process exited
	fate       fate
	// damagedAt is when its disk was damaged. It is zero again once the node has been seen intact.
	damagedAt time.Time
	rotten    string // a damaged file that the node may not have read yet
}

// A fate records whether a node can run again.
type fate int

const (
	inService fate = iota
	lost           // its disk is gone
	departed       // it was removable, and has exited
)

// A process is one run of serve.
type process struct {
	cmd     *exec.Cmd
	proxy   net.Listener
	started time.Time
	// stopping means that it was sent SIGTERM. mayFail means that a fault gives it a reason to exit with an error.
	stopping, mayFail bool
	rolledBack        bool // it runs the old binary, although its node was upgraded

	exited chan struct{} // closed when its output has ended
	reason string        // the line of its output that best explains an exit; valid once it has exited
	// replicaPanic is the first line that reports a panic which the process has survived. It is valid when reason is.
	replicaPanic string
}

func (n *node) String() string {
	if n.id == 0 {
		return "a joining node"
	}
	return fmt.Sprint("node ", n.id)
}

// addNode adds a node that has yet to start.
func (r *run) addNode(m *machine, program string, member ...string) *node {
	n := &node{machine: m, slot: len(r.nodes), member: member, program: program}
	r.nodes = append(r.nodes, n)
	r.cluster.Commands = append(r.cluster.Commands, nil)
	return n
}

// start starts the process of a node, unless it is running or out of service.
func (r *run) start(n *node) {
	if n.process == nil && n.fate == inService {
		r.abort(r.launch(n))
	}
}

func (r *run) launch(n *node) error {
	log, err := os.OpenFile(r.logPath(n), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	output, input, err := os.Pipe()
	if err != nil {
		log.Close()
		return err
	}
	defer input.Close()
	p := &process{started: time.Now(), exited: make(chan struct{})}
	go func() {
		p.copyOutput(output, log)
		r.post(func() {
			if n.process == p {
				r.reap(n, false)
			}
		})
	}()

	if p.proxy, err = r.network.proxy(n.peer, loopback(n.listenPort)); err != nil {
		return err
	}
	r.cluster.Program, r.cluster.Output, r.cluster.Errors = n.program, input, input
	addresses := []string{"--listen", loopback(n.listenPort), "--advertise-replica", n.replica}
	if r.From == "" { // an old binary may have no standalone port and no Sentinel port
		addresses = append(addresses, "--advertise-standalone", n.standalone, "--advertise-sentinel", n.sentinel, "--http", n.health)
	}
	if err := r.cluster.StartWith(n.slot, slices.Concat(n.member, addresses)...); err != nil {
		p.proxy.Close()
		return err
	}
	p.cmd = r.cluster.Commands[n.slot]
	n.process = p
	r.logf("%v starts as process %d: %v", n, p.cmd.Process.Pid, p.cmd)
	return nil
}

// logPath returns the file with the output of a node. It is named after the node's data directory.
func (r *run) logPath(n *node) string { return r.cluster.Dir(n.slot) + ".log" }

// isolateCommand keeps the user's settings, which may be meant for a real cluster, away from a command.
func isolateCommand(cmd *exec.Cmd) {
	isSetting := func(variable string) bool {
		return strings.HasPrefix(variable, "UNDERSTUDY_") && !strings.HasPrefix(variable, "UNDERSTUDY_TEST_")
	}
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isSetting), "UNDERSTUDY_HTTP=off")
	cmd.SysProcAttr = nodeAttributes()
}

// copyOutput copies the output of a process to its log. The output ends when the process exits.
func (p *process) copyOutput(output io.ReadCloser, log io.WriteCloser) {
	defer close(p.exited)
	defer log.Close()
	defer output.Close()
	panicked := false
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		_, _ = io.WriteString(log, line) // a full disk must not stop the node here
		if p.replicaPanic == "" && strings.Contains(line, "a replica has panicked") {
			p.replicaPanic, _, _ = strings.Cut(strings.TrimSpace(line), " stack=")
		}
		if line != "" && !panicked {
			p.reason = strings.TrimSpace(line)
			panicked = strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") || strings.HasPrefix(line, "SIG")
		}
		if err != nil {
			return
		}
	}
}

func (p *process) signal(s syscall.Signal) {
	_ = p.cmd.Process.Signal(s) // it may have exited, which reap reports
}

// shutdownLimit is how long a graceful shutdown may take. The timeouts of its steps add up to less than 15 seconds, and
// docs/operate/running.md has operators send SIGKILL after 30 seconds.
const shutdownLimit = 20 * time.Second

// terminate asks the process of a node to shut down gracefully, and kills it if it does not exit in time.
func (r *run) terminate(n *node) {
	p := n.process
	p.stopping = true
	p.signal(syscall.SIGTERM)
	r.after(r.shutdownLimit, func() { r.requireExit(n, p, fmt.Sprint(r.shutdownLimit, " after SIGTERM")) })
}

// requireExit reports a violation and kills a process of a node, if that process is still running.
func (r *run) requireExit(n *node, p *process, when string) {
	if n.process == p {
		r.violate(check.Progress, "%v is still running %s\nIts log is %s.", n, when, filepath.Base(r.logPath(n)))
		r.kill(n)
	}
}

// hangUp sends SIGHUP, which nodes must ignore. It skips processes that may be starting or exiting, because they do not
// handle the signal.
func (r *run) hangUp() {
	for _, n := range r.members() {
		if r.answers(n) && !n.held && !n.removable {
			n.process.signal(syscall.SIGHUP)
		}
	}
}

// kill ends the process of a node, if it has one.
func (r *run) kill(n *node) {
	if n.process != nil {
		r.reap(n, true)
	}
}

// Exit codes of serve.
const (
	exitFailure = 1
	exitPanic   = 2
)

// reap ends the process of a node, and checks how it exited. The proxy closes without waiting for the exit, because
// other nodes fail over sooner when their connections are refused.
func (r *run) reap(n *node, killed bool) {
	p := n.process
	n.process = nil
	p.signal(syscall.SIGKILL)
	p.proxy.Close()
	r.cluster.End(n.slot, os.Kill)
	<-p.exited
	state := p.cmd.ProcessState
	r.logf("%v has ended: %v", n, state)
	if p.replicaPanic != "" {
		r.violate(check.NoPanic, "%v: %s\nIts log is %s.", n, p.replicaPanic, filepath.Base(r.logPath(n)))
	}

	signal := state.Sys().(syscall.WaitStatus).Signal()
	mayFail := p.mayFail || (p.rolledBack && r.levelMayHaveRisen())
	switch {
	case killed && signal == syscall.SIGKILL:
	case p.stopping && (state.Success() || signal == syscall.SIGTERM): // SIGTERM kills a process that has only just started
	case mayFail && state.ExitCode() == exitFailure:
	case n.removable && state.ExitCode() == exitFailure:
		n.fate, n.exitReason = departed, p.reason // findUnsettled checks that it was removed
	case n.hasLostPort():
		r.abort(fmt.Errorf("another program has taken a port of %v: %s", n, p.reason))
	default:
		rule := check.Recovery
		if state.ExitCode() == exitPanic {
			rule = check.NoPanic
		}
		r.violate(rule, "%v exited unexpectedly (%v): %s\nIts log is %s.", n, state, p.reason, filepath.Base(r.logPath(n)))
	}
}

// members returns the nodes in service whose IDs are known, in the order in which they were added.
func (r *run) members() []*node {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.fate != inService || n.id == 0 })
}

// nodeOf returns the node with an ID, or nil.
func (r *run) nodeOf(id ring.NodeID) *node {
	for _, n := range r.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}
