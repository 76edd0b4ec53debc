package node_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// pinned lists every network message with its encoding. A change to these bytes would break rolling upgrades.
var pinned = []struct {
	message actors.Message
	hex     string
}{
	{
		raft.Message{
			Kind: raft.AppendEntries, From: 1, To: 2, Term: 300, Index: 4, LogTerm: 5, Hint: 6, Commit: 7, Round: 8,
			Entries: []raft.Entry{{Index: 5, Term: 300, Stamp: 9, Kind: raft.Command, Data: []byte("x")}},
		},
		"01" + "0807" + "1001" + "1802" + "20ac02" + "2804" + "3005" + "3806" + "4007" + "4808" +
			"520c" + "0805" + "10ac02" + "1809" + "2001" + "2a0178",
	},
	{
		message.Request{ID: 1, Read: true, Seen: 300, Body: []byte("ab")},
		"02" + "0801" + "1001" + "18ac02" + "22026162",
	},
	{
		message.Response{ID: 1, Outcome: message.Unknown, Leader: 2, Body: []byte("ab"), Stamp: 300, Position: 4},
		"03" + "0801" + "1003" + "1802" + "22026162" + "28ac02" + "3004",
	},
	{
		message.Request{ID: 1, Relay: true, Client: &actors.Ref{Node: 300, Name: "c"}},
		"02" + "0801" + "2801" + "30ac02" + "3a0163",
	},
	{
		message.Response{ID: 1, Outcome: message.Done, Client: &actors.Ref{Node: 300, Name: "c"}},
		"03" + "0801" + "1001" + "38ac02" + "420163",
	},
	{
		message.Request{Wait: &message.Wait{Step: message.Try, Waiter: 2, Keys: []string{"a", ""}, Type: 1, Place: 300, Waiters: 4, Rank: 5}},
		"02" + "4003" + "4802" + "520161" + "5200" + "5801" + "60ac02" + "6804" + "7005",
	},
	{message.Response{Outcome: message.Ready, Place: 300, Registration: 2}, "03" + "1007" + "48ac02" + "5002"},
	{message.Response{Outcome: message.Done, Followed: true}, "03" + "1001" + "c00101"},
	{message.StatusRequest{}, "04"},
	{message.Status{Summary: message.Summary{Evictable: 3}}, "05" + "a00303"},
	{message.Status{Summary: message.Summary{EvictableBytes: 3}}, "05" + "a80303"},
	{wire.NodeStatus{CacheLossAge: 300}, "09" + "8006ac02"},
	{message.Status{Locks: message.Locks{Age: 300, Waits: 2, Timeouts: 1}}, "05" + "e001ac02" + "e80102" + "f00101"},
	{
		message.Status{Waits: waits.Tallies{waits.Lock: {Waiting: 1, Waits: 2, Time: 300, Busy: 4}}},
		"05" + "d2050f" + "0a046c6f636b" + "1001" + "1802" + "20ac02" + "2804",
	},
	{
		wire.NodeStatus{Coordinator: wire.CoordinatorStatus{Waits: waits.Tallies{waits.Round: {Waits: 2}}}},
		"09" + "82030b" + "5a09" + "0a05726f756e64" + "1802",
	},
	{
		wire.NodeStatus{Backlog: wire.Backlog{Epoch: 9, Undecided: true, Groups: []wire.UnsettledGroup{{}, {Partition: ring.Directory, Incoming: 2, Outgoing: 1}}}},
		"09" + "fa0612" + "0809" + "1001" + "1a020801" + "1a08" + "08818001" + "1002" + "1801",
	},
	{
		wire.NodeStatus{Withheld: []wire.Withheld{{Node: 5, Partitions: []int{0, 7}, Memory: 1, Disk: 2, NeededLimit: 3}}},
		"09" + "f2060c" + "0805" + "12020007" + "1801" + "2002" + "2803",
	},
	{
		wire.NodeStatus{Coordinator: wire.CoordinatorStatus{Rounds: 1, Calls: 2, Attempts: 3, Blocked: 4, Waiting: 5, RoundAge: 300}},
		"09" + "82030d" + "0801" + "1002" + "1803" + "2004" + "2805" + "30ac02",
	},
	{
		wire.NodeStatus{Process: wire.ProcessStatus{Version: "v1", Uptime: 300, Commands: 2, Failures: 1}},
		"09" + "8a030b" + "0a027631" + "10ac02" + "1802" + "2001",
	},
	{
		wire.NodeStatus{Process: wire.ProcessStatus{MemoryBudget: 300, AutomaticLimit: true, ReducedMemory: 1}},
		"09" + "8a030a" + "f001ac02" + "f80101" + "800201",
	},
	{
		wire.NodeStatus{Process: wire.ProcessStatus{
			GoReads: wire.Latency{Count: 1, Time: 2}, GoWrites: wire.Latency{Count: 3, Time: 4}, GoFailures: 5,
		}},
		"09" + "8a030f" + "c80201" + "d00202" + "d80203" + "e00204" + "e80205",
	},
	{
		wire.NodeStatus{Process: wire.ProcessStatus{Waits: &wire.CommandWaits{
			At: 1, Reads: wire.Latency{Count: 2, Time: 3}, Writes: wire.Latency{Count: 4, Time: 5},
			Total: waits.Tallies{waits.Lock: {Waits: 6}}, Lasting: waits.Tallies{waits.Lock: {Waits: 7}},
		}}},
		"09" + "8a0321" + "c2021e" + "0801" + "1002" + "1803" + "2004" + "2805" + "3208" + "0a046c6f636b1806" + "3a08" + "0a046c6f636b1807",
	},
	{
		message.Status{
			Group: 1,
			Raft: raft.Status{
				ID: 2, Role: raft.Leader, Vote: raft.Vote{Term: 3, For: 2}, Leader: 2,
				Commit: 5, Delivered: 6, Durable: 7, Last: 8, Refused: 10,
				Snapshot: 3, First: 4, LogBytes: 300, Configured: 2, TransferTarget: 1, Damaged: true,
				Configuration: raft.Configuration{Voters: []raft.ID{1, 2}},
			},
			Summary: message.Summary{Items: 9, Hash: 300},
			Stopped: "s",
		},
		"05" + "0801" + "1002" + "1804" + "2003" + "2802" + "3002" + "3805" + "4006" + "4807" + "5008" +
			"5809" + "60ac02" + "680a" + "7003" + "7804" + "8001ac02" + "8a0104" + "08010802" +
			"900102" + "980101" + "a2010173" + "a80101",
	},
	{wire.MapRequest{}, "06"},
	{
		wire.ClusterMap{
			Map: ring.Map{
				Cluster: 1, Epoch: 2,
				Members: []ring.Member{{ID: 1, Zone: "z", Address: "a", Redis: "r"}},
				Owners:  [][]ring.NodeID{{1}, {1}},
			},
			Leaders: []ring.NodeID{0, 1},
			Stamp:   300,
		},
		"07" + "0a1b" + "0801" + "1002" + "1a0b" + "0801" + "12017a" + "1a0161" + "220172" +
			"2203" + "0a0101" + "2203" + "0a0101" + "12020001" + "18ac02",
	},
	{
		wire.ClusterMap{
			Map: ring.Map{
				Cluster: 1, Epoch: 2,
				Members:  []ring.Member{{ID: 1}},
				Owners:   [][]ring.NodeID{{1}},
				Founders: [][]ring.NodeID{{2, 3}},
			},
			Leaders: []ring.NodeID{1},
		},
		"07" + "0a13" + "0801" + "1002" + "1a02" + "0801" + "2203" + "0a0101" + "2a04" + "0a020203" + "120101",
	},
	{
		wire.ClusterMap{
			Map: ring.Map{
				Epoch: 2, Owners: [][]ring.NodeID{{1}},
				Members: []ring.Member{{ID: 1}, {ID: 2, Nonce: 5, Token: 1, Replaces: 1, State: ring.Draining, Down: true, Downtime: 6}},
				Name:    "n", DirectoryOwners: []ring.NodeID{1}, DirectoryFounders: []ring.NodeID{3},
				Moves:  []ring.Move{{Partition: ring.Directory, To: []ring.NodeID{1}, Via: []ring.NodeID{2}, Epoch: 2}},
				NextID: 4, Replicas: 1, Settings: ring.Settings{Replicas: 3, Grace: 7, ElectionTimeout: 8}, Level: 2,
			},
			Leaders: []ring.NodeID{1},
		},
		"07" + "0a40" + "1002" + "1a02" + "0801" + "1a0e" + "0802" + "2805" + "3001" + "3801" + "4002" + "4801" + "5006" +
			"2203" + "0a0101" + "32016e" + "3a0101" + "420103" + "4a0c" + "08808001" + "120101" + "1a0102" + "2002" +
			"5004" + "5801" + "6206" + "0803" + "1007" + "1808" + "6802" + "120101",
	},
	{wire.StatusRequest{}, "08"},
	{wire.StatusRequest{ID: 300}, "08" + "08ac02"},
	{
		wire.NodeStatus{
			Hearings: []wire.Hearing{{Node: 2, Deaf: true}}, Request: 3, Epoch: 4, Level: 2, DiskLevel: 1,
			Directory: message.Status{Group: wire.DirectoryGroup, Summary: message.Summary{Level: 2}},
			Waits:     []wire.Wait{{Partition: wire.WholeCluster, Reason: "a"}, {Partition: 0, Reason: "b"}},
		},
		"09" + "3a0b" + "0802" + "1a050000000000" + "2801" + "5803" + "6004" + "6802" + "7001" + "7a07" + "08818001" + "b80102" +
			"820103" + "120161" + "820105" + "0801" + "120162",
	},
	{node.Heartbeat{DiskID: 1, RunID: 2, Sequence: 5, Epoch: 6, Deaf: true}, "0a" + "0801" + "1002" + "2805" + "4006" + "4801"},
	{
		wire.NodeStatus{
			ID: 1, Recovered: true,
			Replicas: []message.Status{{Group: 1, Raft: raft.Status{ID: 1}}},
			Waiting:  true, Damaged: true, Leaving: true, Stuck: true,
			Hearings:  []wire.Hearing{{Node: 2, Silent: true, Late: [...]uint64{300, 3, 2, 1, 0}, Forgotten: true}},
			Forgetful: true,
		},
		"09" + "0801" + "1001" + "1a04" + "0801" + "1001" + "2001" + "2801" + "3001" +
			"3a0e" + "0802" + "1001" + "1a06" + "ac0203020100" + "2001" + "4001" + "4801",
	},
	{node.Heartbeat{DiskID: 300, RunID: 2, KnownDisk: 3, WasNew: true, Sequence: 5}, "0a" + "08ac02" + "1002" + "1803" + "2001" + "2805"},
	{node.Heartbeat{DiskID: 1, RunID: 2, Sequence: 5, Clock: 6, Echo: 7}, "0a" + "0801" + "1002" + "2805" + "f00106" + "f80107"},
	{node.Heartbeat{DiskID: 1, RunID: 2, Sequence: 5, DiskReclaiming: true}, "0a" + "0801" + "1002" + "2805" + "b80101"},
	{node.Heartbeat{DiskID: 1, RunID: 2, Sequence: 5, DiskDeletionsOnly: true}, "0a" + "0801" + "1002" + "2805" + "c00101"},
	{node.Heartbeat{DiskID: 300, RunID: 2, Sequence: 5, PastRun: 6, KnownRun: 7}, "0a" + "08ac02" + "1002" + "2805" + "3006" + "3807"},
	{
		snapshot.PieceRequest{Group: 300, Index: 2, Term: 3, Number: 4, Copy: 5, Done: true},
		"0b" + "08ac02" + "1002" + "1803" + "2004" + "2805" + "3001",
	},
	{
		snapshot.Piece{Group: 300, Index: 2, Term: 3, Number: 4, Copy: 5, Answer: snapshot.Gone, Pieces: 6, Data: []byte("ab")},
		"0c" + "08ac02" + "1002" + "1803" + "2004" + "2805" + "3001" + "3806" + "42026162",
	},
	{
		message.ChangeRequest{ID: 300, Voters: []raft.ID{1, 2}, Learners: []raft.ID{3}},
		"0d" + "08ac02" + "1001" + "1002" + "1803",
	},
	{message.TransferRequest{ID: 300, To: 2}, "0e" + "08ac02" + "1002"},
	{peer.Digest{Entry: 300, Hash: 1, Asks: true}, "33" + "08ac02" + "1001" + "1801"},
	{message.CompareRequest{After: 300}, "34" + "08ac02"},
	{message.RebuildRequest{Applied: 300}, "35" + "08ac02"},
	{message.RebuildRequest{Trusted: 2, Comparison: 300}, "35" + "1002" + "18ac02"},
	{peer.Checksum{Index: 300, Hash: 1}, "0f" + "08ac02" + "1001"},
	{peer.Checksum{Index: 300, Hash: 1, Witness: 2}, "0f" + "08ac02" + "1001" + "1802"},
	{peer.Digest{Entry: 300, Hash: 1, Witness: 2}, "33" + "08ac02" + "1001" + "2002"},
	{
		wire.Follow{
			Feed: wire.FeedID{Partition: 300, Changes: true}, ID: 1, Counted: wire.Cursor{Stamp: 2, Ordinal: 3},
			Cursor: wire.Cursor{Stamp: 4, Ordinal: 5}, Renew: true, Leave: true, Receivers: []uint64{0, 6},
		},
		"28" + "08ac02" + "1001" + "190100000000000000" + "2002" + "2803" + "3004" + "3805" + "4001" + "4801" + "52020006",
	},
	{
		wire.FeedBatch{
			From: wire.Cursor{Stamp: 2}, To: wire.Cursor{Stamp: 4}, Gap: true, NotLeader: true, First: 3,
			Events: []store.Event{{Kind: store.Flushed}, {Kind: store.Published, Name: "a", Payload: []byte("b")}},
		},
		"29" + "2002" + "3004" + "4001" + "4801" + "5003" + "5804" + "5801" + "620161" + "6a0162",
	},
	{
		wire.FeedBatch{Events: []store.Event{
			{Kind: store.Published, Rank: 1, Order: roundOrder}, {Kind: store.OrderEnd, Rank: 2, Order: roundOrder, Ends: 3},
		}},
		"29" + "5801" + "800101" + "8a011c" + "0a0b" + "0801" + "110200000000000000" + "110400000000000000" + "1805" + "22020001" +
			"7005" + "790300000000000000" + "800102" + "900101",
	},
	{wire.Follow{Selection: wire.Selection{Version: 2, Patterns: [][]byte{[]byte("*")}}}, "28" + "5802" + "62012a"},
	{
		wire.Follow{
			Eager: true, Receivers: []uint64{1}, Positions: []wire.Cursor{{Stamp: 2, Ordinal: 3}},
			Selection: wire.Selection{Version: 4, Base: 1, Required: 2, After: 3, Changes: []wire.TopicChange{
				{Topic: wire.Topic{Kind: wire.PatternTopic, Name: "*"}, Removed: true},
			}},
		},
		"28" + "aa010101" + "b201020203" + "980101" + "5804" + "6801" + "7002" + "7803" + "8201012a" + "880101" + "900101",
	},
	{
		wire.FeedBatch{Known: 2, Positions: []wire.Cursor{{Stamp: 5}, {Stamp: 7, Ordinal: 1}}, Events: []store.Event{{Kind: store.Omitted}}},
		"29" + "b2010405000201" + "b80102" + "5807",
	},
	{
		wire.FeedBatch{NotificationsLost: true, Selection: 2, Events: []store.Event{{Kind: store.Published, Notification: true}}},
		"29" + "a00101" + "a80102" + "5801" + "980101",
	},
	{wire.Follow{User: wire.UserID{Name: "a", Created: 2}, Probe: true}, "28" + "c2010161" + "c80102" + "d00101"},
	{
		wire.FeedBatch{User: wire.UserID{Name: "a", Created: 2}, Refusal: wire.OverQuota, Denied: []wire.Topic{{}, {Kind: 1, Name: "*"}}},
		"29" + "c2010161" + "c80102" + "d00103" + "da0100" + "da01012a" + "e00101",
	},
	{wire.CensusRequest{ID: 1, Names: []string{"a", ""}, Kind: 2, Pattern: "*"}, "2a" + "0801" + "120161" + "1200" + "1802" + "22012a"},
	{wire.CensusRequest{ID: 1, Names: []string{"pa"}, Kind: wire.ClusterAudiences}, "2a" + "0801" + "12027061" + "1804"},
	{wire.Census{ID: 1, Names: []string{"a"}, Counts: []uint64{0, 2}}, "2b" + "0801" + "120161" + "1a020002"},
}

var roundOrder = &store.MessageOrder{
	After: []store.MessagePosition{{Partition: 1, Stamp: 2}}, Round: store.StepID{Epoch: 4, Round: 5}, Partitions: []int{0, 1},
}

var codec node.Codec

func TestEncodings(t *testing.T) {
	for _, c := range pinned {
		got, err := codec.Append(nil, c.message)
		if err != nil {
			t.Errorf("%T: %v", c.message, err)
		}
		if hex.EncodeToString(got) != c.hex {
			t.Errorf("%T is encoded as\n%x, not as\n%s", c.message, got, c.hex)
		}
	}
}

func TestDecode(t *testing.T) {
	for _, c := range pinned {
		b, _ := codec.Append(nil, c.message)
		got, err := codec.Decode(b)
		if err != nil {
			t.Errorf("%T: %v", c.message, err)
		}
		if !reflect.DeepEqual(got, c.message) {
			t.Errorf("%T came back as\n%+v, not as\n%+v", c.message, got, c.message)
		}
	}
}

func TestAppendKeepsBuffer(t *testing.T) {
	for _, c := range pinned {
		encoded, _ := codec.Append(nil, c.message)
		after, _ := codec.Append([]byte("before"), c.message)
		if !bytes.Equal(after, append([]byte("before"), encoded...)) {
			t.Errorf("%T appended to a buffer gives %q", c.message, after)
		}
	}
}

func TestDecodePrefixes(t *testing.T) {
	for _, c := range pinned {
		b, _ := codec.Append(nil, c.message)
		for n := range b {
			if m, err := codec.Decode(b[:n]); (m == nil) != (err != nil) {
				t.Errorf("%d bytes of %T gave %v and error %v", n, c.message, m, err)
			}
		}
	}
}

func TestUnknownFields(t *testing.T) {
	const field = "fa070474657374" // an unknown field: number 127, with four bytes
	extra, _ := hex.DecodeString(field)
	for _, c := range pinned {
		b, _ := codec.Append(nil, c.message)
		got, err := codec.Decode(append(b, extra...))
		if err != nil || !reflect.DeepEqual(got, c.message) {
			t.Errorf("%T with a field of the future came back as %+v, error %v", c.message, got, err)
		}
	}
}

func TestUnknownMessages(t *testing.T) {
	for _, b := range [][]byte{nil, {0}, {255, 1, 2}} {
		if m, err := codec.Decode(b); !errors.Is(err, wire.ErrUnknown) {
			t.Errorf("%v was decoded to %v, error %v", b, m, err)
		}
	}
	b, err := codec.Append([]byte("kept"), actors.Started{})
	if !errors.Is(err, wire.ErrUnknown) || string(b) != "kept" {
		t.Errorf("a message that never leaves a process gave %q, error %v", b, err)
	}
}

// A process that receives an unknown tag closes the connection each time. So releases with different tags need
// different versions, which they compare in the handshake. The exception is a tag that is sent only once the feature
// level shows that every node knows it.
func TestNewTagsNeedNewVersion(t *testing.T) {
	last := map[uint16]byte{1: 9, 2: 15, 3: 15}[tcp.Version] // in docs/internals/wire.md, too
	if _, err := codec.Decode([]byte{last}); last == 0 || errors.Is(err, wire.ErrUnknown) {
		t.Errorf("tag %d of version %d: %v", last, tcp.Version, err)
	}
	const firstLevelTag = 40
	for tag := int(last) + 1; tag < firstLevelTag; tag++ {
		if _, err := codec.Decode([]byte{byte(tag)}); !errors.Is(err, wire.ErrUnknown) {
			t.Errorf("tag %d is none of version %d; raise the version", tag, tcp.Version)
		}
	}
}

func TestMalformedFields(t *testing.T) {
	for _, text := range []string{
		"02" + "0a0101",        // a request whose id is bytes
		"03" + "10ff02",        // an outcome above 255
		"03" + "2001",          // a body that is a number
		"05" + "188002",        // a role above 255
		"07" + "0a00" + "1200", // a map without partitions
		"07" + "12020001",      // leaders without a map
		"09" + "1a02" + "1880", // a truncated replica status inside a node status
		"0a" + "0801",          // a heartbeat without a run id
		"0a" + "1001",          // a heartbeat without a disk id
		"29" + "620161",        // the name of an event before its kind
		"2a" + "1806",          // an unknown kind of subscription
		"02" + "07",            // a field with the number zero
	} {
		b, _ := hex.DecodeString(text)
		if m, err := codec.Decode(b); err == nil {
			t.Errorf("%s was decoded to %+v", text, m)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, c := range pinned {
		b, _ := codec.Append(nil, c.message)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := codec.Decode(b)
		if err != nil {
			return
		}
		once, err := codec.Append(nil, m)
		if err != nil {
			t.Fatalf("%#v was decoded but cannot be encoded: %v", m, err)
		}
		again, err := codec.Decode(once)
		if err != nil || (!reflect.DeepEqual(again, m) && !bytes.Equal(once, mustAppend(t, again))) {
			t.Fatalf("%#v became %#v, error %v", m, again, err)
		}
	})
}

func mustAppend(t *testing.T, m actors.Message) []byte {
	b, err := codec.Append(nil, m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
