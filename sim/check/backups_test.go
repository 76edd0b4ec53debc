package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

func TestBackups(t *testing.T) {
	for _, c := range []struct {
		name   string
		copied int // the number of log entries that the backup includes
		cut    raft.Stamp
		want   string
	}{
		{"at its beginning", 1, 10, ""},
		{"between two entries", 2, 25, ""},
		{"before its beginning", 0, 5, check.BackupsComplete},
		{"without an entry of its cut", 1, 20, check.BackupsConsistent},
		{"with an entry beyond its cut", 3, 20, check.BackupsConsistent},
	} {
		var found []string
		q := check.NewSequential(func() time.Duration { return 0 }, func(v check.Violation) { found = append(found, v.Check) })
		q.Partitions = 1
		replica, copied := store.New(), store.New()
		replica.Apply(1, store.RaiseCommand(store.Level))
		copied.Apply(1, store.RaiseCommand(store.Level))
		var backup *check.Backup
		for i, command := range []string{"RPUSH list a", "HSET hash field 1", "RPUSH list b"} {
			ops, stamp := commandOps(command), uint64(10*(i+1))
			data := store.Command{Ops: ops, Session: store.Session{ID: stamp, Born: stamp - 1, Serial: 1}}.AppendTo(nil)
			reply, _ := store.DecodeReply(replica.Apply(stamp, data))
			q.Track(ops)
			q.EntryApplied(1, raft.Entry{Stamp: raft.Stamp(stamp), Data: data}, ops, reply.Results)
			if i < c.copied {
				copied.Apply(stamp, data)
			}
			if i == 0 {
				backup = q.BeginBackup()
			}
		}
		for item := range copied.Items() {
			backup.Add(item)
		}
		backup.Taken(c.cut)
		q.Finish()
		if strings.Join(found, " ") != c.want {
			t.Errorf("a backup %s: found %v, want %q", c.name, found, c.want)
		}
	}
}
