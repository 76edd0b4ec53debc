package backup

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A round replaces a library and writes a key. A backup must have both changes or neither, wherever it is cut.
func TestAFileHasTheLibrariesOfItsCut(t *testing.T) {
	const first, second = "#!lua name=a\nredis.register_function('f', function() end)", "#!lua name=b\nredis.register_function('g', function() end)"
	load := func(text string) store.Op {
		return store.ChangeLibrariesOp(functions.Change{Action: functions.Load, Argument: []byte(text)})
	}
	command := func(serial uint64, ops ...store.Op) []byte {
		return store.Command{Session: store.Session{ID: 1, Born: 1, Serial: serial}, Ops: ops, Large: true}.AppendTo(nil)
	}
	other := store.New()
	other.Apply(1, store.RaiseCommand(store.Level))
	other.Apply(2, command(1, load(second)))
	next, id := other.Libraries(), store.StepID{Epoch: 3, Round: 1}
	log := []struct {
		command []byte
		want    string
	}{
		{store.RaiseCommand(store.Level), ""},
		{command(1, load(first)), first},
		{command(2, store.OpenEpochOp(1)), first},
		{command(3, store.StepHeader{ID: id}.Op(store.Step), store.Op{Kind: store.SetLibraries, Args: [][]byte{next.Encode()}},
			store.Op{Kind: store.Put, Key: []byte("key"), Value: []byte(" and a value")}), first},
		{command(4, store.Decision{Epoch: id.Epoch, Steps: []store.CommittedStep{{ID: id}}}.Op()), second + " and a value"},
		{command(5, store.StepHeader{ID: store.StepID{Epoch: id.Epoch, Round: 2}, Committed: id}.Op(store.Step)), second + " and a value"},
	}
	var page message.LogPage
	for i, e := range log {
		page.Entries = append(page.Entries, raft.Entry{Index: raft.Index(i + 1), Term: 1, Stamp: raft.Stamp(i + 1), Kind: raft.Command, Data: e.command})
	}
	s, encoded := store.New(), page.AppendTo(nil)
	for i, e := range log {
		stamp := raft.Stamp(i + 1)
		s.Apply(uint64(stamp), e.command)
		snapshot := s.Snapshot()
		state, _ := snapshot.Next(1 << 20)
		snapshot.Close()
		if got := stringsOf(t, stamp, Copy{Log: []Extent{{0, len(encoded)}}}, encoded); got != e.want {
			t.Errorf("the log up to entry %d gives %q, want %q", stamp, got, e.want)
		}
		if got := stringsOf(t, stamp, Copy{Snapshot: []Extent{{0, len(state)}}}, state); got != e.want {
			t.Errorf("the snapshot after entry %d gives %q, want %q", stamp, got, e.want)
		}
	}
}

// stringsOf returns the libraries and values in the file of a cut with one partition.
func stringsOf(t *testing.T, stamp raft.Stamp, c Copy, spool []byte) (all string) {
	file, err := Cut{stamp, []Copy{c}}.RDB(time.Time{}, bytes.NewReader(spool), func(int) *store.Store { return store.New() })
	for r := rdb.NewReader(bytes.NewReader(file)); err == nil; {
		var it *rdb.Item
		if it, err = r.Next(); err == nil && it.Kind != rdb.Aux {
			all += string(it.Value.Chunks[0])
		}
	}
	if err != io.EOF {
		t.Fatal(err)
	}
	return all
}
