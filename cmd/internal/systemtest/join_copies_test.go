package systemtest

import (
	"os"
	"testing"
)

// The initial member restarts on a copy of its directory from when it was the only node: first while it is still a
// member, and then after its removal.
func TestEarlyCopyOfInitialMember(t *testing.T) {
	t.Parallel()
	first, second := growCluster(t, 1)[0], newMachine(t)
	first.ask("", "settings", "--replication-factor", "1")
	first.stop()
	newest, copies := first.dir, []string{t.TempDir(), t.TempDir()}
	for _, dir := range copies {
		if err := os.CopyFS(dir, os.DirFS(newest)); err != nil {
			t.Fatal(err)
		}
	}
	first.serve()
	second.serve("--join", first.address).says("node 2 of").ask("", "node", "list", "--expect", "2", "--wait", "1m")
	first.stop()

	first.dir = copies[0]
	first.serve().fails("older copy")
	first.serve().fails("as another node reported during an earlier run")

	first.dir = newest
	first.serve()
	second.ask("removed node 1", "node", "remove", "1", "--wait", "1m")
	first.says("was removed").stop()
	second.stop()
	second.serve("--join", first.address).ask("ready", "ready", "--wait", "1m")
	first.dir = copies[1]
	first.serve().fails("was removed")
	second.says("old copy of its data").stop()
	first.serve().fails("was removed")
}
