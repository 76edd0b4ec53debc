package message_test

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// The exact encodings of these messages are tested in kv/wire, and specified in docs/internals/wire.md.

type encoder interface{ AppendTo(b []byte) []byte }

// fuzz checks that a decoder never panics, and that every message that it accepts survives another round trip
// unchanged.
func fuzz[M encoder](f *testing.F, decode func([]byte) (M, error), seeds ...M) {
	for _, m := range seeds {
		f.Add(m.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decode(b)
		if err != nil {
			if !errors.Is(err, field.ErrMalformed) {
				t.Fatalf("the error %v", err)
			}
			return
		}
		once := m.AppendTo(nil)
		if again, err := decode(once); err != nil || !bytes.Equal(again.AppendTo(nil), once) {
			t.Fatalf("%+v became %+v, error %v", m, again, err)
		}
	})
}

func FuzzDecodeRequest(f *testing.F) {
	fuzz(f, message.DecodeRequest, message.Request{ID: 1, Read: true, Seen: 300, Body: []byte("ab")},
		message.Request{ID: 1, PieceBytes: 300, Download: 2, Offset: 600},
		message.Request{ID: 1, Relay: true, Client: &actors.Ref{Node: 300, Name: "client/1"}},
		message.Request{Wait: &message.Wait{Step: message.Try, Waiter: 2, Keys: []string{"a", ""}, Type: 1, Place: 300, Waiters: 4, Rank: 5}},
		message.Request{Wait: &message.Wait{Step: message.Join, Keys: []string{"a", "b"}, Type: 5, Conditions: []string{"i1-1", "g"}}})
}

func FuzzDecodeResponse(f *testing.F) {
	fuzz(f, message.DecodeResponse, message.Response{ID: 1, Outcome: message.Done, Leader: 2, Body: []byte("ab"), Stamp: 300, Position: 4},
		message.Response{ID: 1, Outcome: message.Piece, Download: 2, Offset: 300, Length: 600},
		message.Response{ID: 1, Outcome: message.Parked, Place: 300, Registration: 2})
}

func FuzzDecodeLogPage(f *testing.F) {
	entries := []raft.Entry{{Index: 4, Term: 2, Stamp: 300, Kind: raft.Command, Data: []byte("ab")}, {Index: 5, Term: 2, Stamp: 301, Kind: raft.Command}}
	fuzz(f, message.DecodeLogPage, message.LogPage{SnapshotIndex: 3, SnapshotTerm: 2, Entries: entries, Hash: 7}, message.LogPage{Compacted: 300},
		message.LogPage{Previous: 3, PreviousStamp: 299, Entries: entries, Notes: []byte("ab")})
}

func FuzzDecodeStatus(f *testing.F) { fuzz(f, message.DecodeStatus, fullStatus()) }

func FuzzDecodeChangeRequest(f *testing.F) {
	fuzz(f, message.DecodeChangeRequest, message.ChangeRequest{ID: 300, Voters: []raft.ID{1, 2}, Learners: []raft.ID{3}, Epoch: 7})
}

func FuzzDecodeTransferRequest(f *testing.F) {
	fuzz(f, message.DecodeTransferRequest, message.TransferRequest{ID: 300, To: 2}, message.TransferRequest{To: raft.Anyone})
}

// fullStatus returns a status with most fields set.
func fullStatus() message.Status {
	return message.Status{
		Group: 1,
		Raft: raft.Status{
			ID: 2, Role: raft.Leader, Vote: raft.Vote{Term: 3, For: 4}, Leader: 5, Commit: 6, Delivered: 7, Durable: 8,
			Last: 9, Snapshot: 10, First: 11, LogBytes: 12,
			Configuration: raft.Configuration{Voters: []raft.ID{1, 2}, Learners: []raft.ID{3}},
			Configured:    13, TransferTarget: 14, Damaged: true, Quiesced: true, Refused: 15, LeaderCommit: 21, LastTerm: 22,
		},
		Summary: message.Summary{Items: 16, Hash: 17},
		Stopped: "why", SessionReads: message.SessionReads{AsFollower: 18, AsLeader: 19, Redirected: 20},
	}
}

func TestStatusEncoding(t *testing.T) {
	s := fullStatus()
	if got, err := message.DecodeStatus(s.AppendTo(nil)); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("%+v came back as %+v, error %v", s, got, err)
	}
}

func TestChangeRequestLimits(t *testing.T) {
	q := message.ChangeRequest{Voters: slices.Repeat([]raft.ID{1}, 64), Learners: slices.Repeat([]raft.ID{2}, 64)}
	if got, err := message.DecodeChangeRequest(q.AppendTo(nil)); err != nil || !reflect.DeepEqual(got, q) {
		t.Errorf("64 of each came back as %d and %d, error %v", len(got.Voters), len(got.Learners), err)
	}
	for _, q := range []message.ChangeRequest{
		{Voters: slices.Repeat([]raft.ID{1}, 65)}, {Learners: slices.Repeat([]raft.ID{1}, 65)},
	} {
		if _, err := message.DecodeChangeRequest(q.AppendTo(nil)); !errors.Is(err, field.ErrMalformed) {
			t.Errorf("%d and %d were accepted, error %v", len(q.Voters), len(q.Learners), err)
		}
	}
}

func TestWaitLimit(t *testing.T) {
	for keys, want := range map[int]error{message.MaxWaitKeys: nil, message.MaxWaitKeys + 1: field.ErrMalformed} {
		q := message.Request{Wait: &message.Wait{Keys: make([]string, keys)}}
		if _, err := message.DecodeRequest(q.AppendTo(nil)); !errors.Is(err, want) {
			t.Errorf("%d keys: error %v", keys, err)
		}
	}
}

func TestStatusWithoutGroup(t *testing.T) {
	s := fullStatus()
	s.Raft.Configuration.Voters = []raft.ID{2, 1}
	if _, err := message.DecodeStatus(s.AppendTo(nil)); !errors.Is(err, field.ErrMalformed) {
		t.Errorf("error %v", err)
	}
}

func TestGroupOf(t *testing.T) {
	for _, g := range []raft.GroupID{1, 9, 10, 1 << 40} {
		if got, isPeer := message.GroupOf(message.PeerName(g)); got != g || !isPeer {
			t.Errorf("%s is of group %d, %v", message.PeerName(g), got, isPeer)
		}
	}
	for _, name := range []string{"", "journal", "peer/", "peer/x", "7"} {
		if g, isPeer := message.GroupOf(name); isPeer {
			t.Errorf("%q was parsed as the peer of group %d", name, g)
		}
	}
}
