package peer

import (
	"reflect"
	"testing"

	"github.com/understudy-kv/understudy/raft"
)

// The replica would process a field again if it were not reset.
func TestInputIsReset(t *testing.T) {
	stays := map[string]bool{"Now": true, "Wall": true, "Saved": true, "MovedTo": true, "WithTime": true, "Busy": true, "Lean": true,
		"Closing": true, "SharesJournal": true, "LastResorts": true, "IsSnapshotStale": true, "Fetching": true,
		"Distrusted": true, "SaveCommit": true, "Due": true}
	in := raft.Input{
		Now: 1, Wall: 1, Saved: 1, Captured: raft.Snapshot{Index: 1, Term: 1}, Installed: raft.Snapshot{Index: 1, Term: 1},
		Messages: make([]raft.Message, 1), Proposals: make([]raft.Proposal, 1), NoOp: true, Reads: make([]uint64, 1),
		Change: new(raft.Change), Transfer: raft.Anyone, Liveness: make([]raft.Liveness, 1), MovedTo: make([]raft.ID, 1),
		CapturedBytes: 1, Closing: true, Close: 1, FollowerReads: make([]uint64, 1), ReadDirectly: true, SharesJournal: true,
		LastResorts: make([]raft.ID, 1), IsSnapshotStale: func() bool { return true }, Fetching: raft.FetchReport{Index: 1},
		Distrusted: true, SaveCommit: true, Due: 1,
		Ended: make([]raft.ID, 1), Busy: true, Lean: true, Announce: true, WithTime: func([]byte, raft.Stamp, raft.Stamp) []byte { return nil },
	}
	for i := range reflect.TypeOf(in).NumField() {
		if reflect.ValueOf(in).Field(i).IsZero() {
			t.Errorf("%s is not put to the test", reflect.TypeOf(in).Field(i).Name)
		}
	}
	resetInput(&in)
	for i := range reflect.TypeOf(in).NumField() {
		name, v := reflect.TypeOf(in).Field(i).Name, reflect.ValueOf(in).Field(i)
		if empty := v.IsZero() || (v.Kind() == reflect.Slice && v.Len() == 0); empty == stays[name] {
			t.Errorf("%s is %v after the turn", name, v)
		}
	}
}
