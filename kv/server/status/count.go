package status

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// countAdvice describes a partition count that does not suit the nodes, with the remedy. It returns "" if the count is
// suitable.
func (v View) countAdvice() string {
	if !v.Elastic() || v.Level < directory.ResizeLevel || v.Resizing() {
		return ""
	}
	count, active := v.Partitions(), 0
	for _, m := range v.Members {
		if m.State == ring.Active && !v.Dead(m) {
			active++
		}
	}
	switch {
	case v.AutoShrink:
		return PendingReturn
	case count > 1 && directory.Staying(v.Map) <= v.Settings.Replicas:
		return fmt.Sprintf("every node holds all the data, so %d partitions only slow down transactions, scripts and pipelines. Unless "+
			"you are about to add nodes, run '%s' to return to 1 partition", count, v.countCommand(1))
	case !v.AutoGrow && count*v.Settings.Replicas < active:
		needed := directory.CountFor(active, v.Settings.Replicas)
		if needed <= count {
			return ""
		}
		return fmt.Sprintf("with %s, only %d of the %d nodes can hold data: run '%s' to use all nodes",
			directory.CountName(count), count*v.Settings.Replicas, active, v.countCommand(needed))
	}
	return ""
}

// PendingReturn describes a map with [ring.Map.AutoShrink] whose change has not begun.
const PendingReturn = "the cluster returns to 1 partition as soon as every node is up and holds all the data"

// countCommand returns the command that leads to a count which suits the nodes.
func (v View) countCommand(count int) string {
	if v.Level < directory.AvailabilityLevel {
		return fmt.Sprint("understudy partitions ", count)
	}
	return "understudy partitions auto"
}
