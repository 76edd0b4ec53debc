package status

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A Condition is the state of a node as people see it. [Node.Reason] has the details.
type Condition string

// The conditions. The first that applies counts.
const (
	NodeUnreachable Condition = "unreachable" // other nodes hear it, but it does not answer here
	NodeDead        Condition = "dead"        // it has been down for the grace period
	NodeDown        Condition = "down"        // it takes no part in the cluster
	NodeImpaired    Condition = "impaired"    // it runs with a fault
	NodeStarting    Condition = "starting"    // it is about to take part
	NodeLeaving     Condition = "leaving"     // it is handing over its work
	NodeUp          Condition = "up"
)

// Describe returns the node's condition, with the reason.
func (n Node) Describe() string {
	condition, reason := n.condition()
	if reason == "" {
		return string(condition)
	}
	return fmt.Sprintf("%s (%s)", condition, reason)
}

// DescribeWithMarks is [Node.Describe].
//
// Deprecated: Describe includes the marks.
func (n Node) DescribeWithMarks() string { return n.Describe() }

// isReturning reports whether the node works again, while the map still marks it as down.
func (n Node) isReturning() bool {
	return n.Down && n.State != NoAnswer && !n.OutOfService && !n.Stuck && !n.LeftBehind
}

// isDown reports whether the node takes no part in the cluster, whether or not it answers here.
func (n Node) isDown() bool {
	return (n.State == NoAnswer && !n.Unreachable) || (n.Down && n.State != NoAnswer && (n.OutOfService || n.Stuck))
}

func (n Node) condition() (Condition, string) {
	isFull := n.Disk != nil && n.Disk.State != wire.DiskOK.String() && n.Disk.State != wire.DiskLow.String()
	faults := marks{
		{n.State == NoAnswer && !n.Unreachable, NoAnswer},
		{n.Stuck, "disk does not respond"},
		{n.OutOfService, "out of service"},
		{n.DirectoryDeleted || n.MissingFile != "", "files deleted"},
		{isFull, "disk full"},
		{n.LeftBehind, "left behind"},
		{n.Full, "memory full"},
		{n.SlowDisk && !n.Stuck, "slow disk"},
		{n.BrokenReplicas > 0, "stopped or damaged replicas"},
		{n.Lagging && !n.LeftBehind && !n.Stuck && !n.OutOfService && n.BrokenReplicas == 0 && !n.isRestoring, "lagging"},
	}
	arrival := marks{
		{n.State == "waiting", "waiting for other nodes"},
		{n.State == "recovering" || n.isRestoring, "loading its data"},
		{n.isReturning() && n.State == "up", "has just returned"},
		{n.Membership == ring.Joining.String(), n.Membership},
	}
	departure := marks{
		{n.State == "leaving", "shutting down"},
		{n.Membership == ring.Draining.String() || n.Membership == ring.Removing.String(), n.Membership},
	}
	remarks := marks{
		{n.isDown() && n.DeadIn > 0, fmt.Sprint("dead in ", n.DeadIn)},
		{n.Unreachable, "from here"},
		{n.Distant, "distant"},
		{n.Avoided, "avoided"},
		{n.ForceHeal, "healing forced"},
		{n.Replaces != 0, fmt.Sprint("replaces ", n.Replaces)},
	}
	reason := strings.Join(remarks.appendTo(departure.appendTo(arrival.appendTo(faults.appendTo(nil)))), ", ")
	switch {
	case n.Unreachable:
		return NodeUnreachable, reason
	case n.isDown() && n.Dead:
		return NodeDead, reason
	case n.isDown():
		return NodeDown, reason
	case faults.any():
		return NodeImpaired, reason
	case arrival.any():
		return NodeStarting, reason
	case departure.any():
		return NodeLeaving, reason
	}
	return NodeUp, reason
}

// marks are the parts of a reason.
type marks []struct {
	applies bool
	text    string
}

func (list marks) appendTo(texts []string) []string {
	for _, m := range list {
		if m.applies {
			texts = append(texts, m.text)
		}
	}
	return texts
}

func (list marks) any() bool { return len(list.appendTo(nil)) > 0 }
