package admin

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// movesReplicas reports whether a command can change the target placement.
func movesReplicas(c directory.Command) bool {
	if c.Kind == directory.Configure {
		return c.Settings.Replicas != 0 || c.Settings.Directory != 0
	}
	return !changesRoles(c)
}

// printForecast writes what a change would do to the zones, the directory group, the nodes' memory and the tolerated failures.
// It ends with an empty line, which is all that it writes if f is nil.
func printForecast(out io.Writer, f *status.Forecast) {
	if f == nil {
		fmt.Fprintln(out)
		return
	}
	before, after := f.Before, f.After
	if after.Zones != before.Zones {
		fmt.Fprintf(out, "zones: %d instead of %d\n", after.Zones, before.Zones)
	}
	if now, then := before.Survival.ToleratedNodes, after.Survival.ToleratedNodes; then != now {
		fmt.Fprintf(out, "tolerated node failures: %d instead of %d\n", then, now)
	}
	if !ring.SameNodes(after.Directory, before.Directory) {
		fmt.Fprintf(out, "directory group: %s instead of %s\n", directory.NodeNames(after.Directory), directory.NodeNames(before.Directory))
	}
	for _, id := range slices.Sorted(maps.Keys(after.Memory)) {
		if now, then := before.Memory[id], after.Memory[id]; then.Data > now.Data {
			fmt.Fprintf(out, "data on node %d: grows from %s to %s\n", id, terminal.Size(now.Data), memoryCell(then))
		}
	}
	fmt.Fprintln(out)
	staysTrue := func(note string) bool { return slices.Contains(after.Survival.Notes, note) }
	printRemarks(out, "BEFORE", slices.DeleteFunc(slices.Clone(before.Survival.Notes), staysTrue))
	printRemarks(out, "AFTER ", after.Survival.Notes)
}

// warnOfOutages reports the failures that would stop the cluster only after a change to the map next.
func warnOfOutages(errs io.Writer, v clusterView, next ring.Map) {
	if f := v.Forecast(next); f != nil {
		for _, text := range f.Warnings() {
			fmt.Fprintf(errs, "understudy: after this change, %s\n", terminal.Printable(text))
		}
	}
}
