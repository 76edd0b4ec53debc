package directory

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

type ids = []ring.NodeID

// cluster returns the map of a cluster with the initial members 1 to n, at the addresses a1, a2 and so on, after
// applying the commands.
func cluster(t testing.TB, n int, commands ...Command) ring.Map {
	t.Helper()
	var members []ring.Member
	for id := range ring.NodeID(n) {
		members = append(members, ring.Member{ID: id + 1, Address: fmt.Sprint("a", id+1)})
	}
	first, err := FirstMap(7, "test", members, 16, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	m, refusal := Apply(ring.Map{}, Command{Kind: Bootstrap, Map: first})
	for _, c := range commands {
		c.Steps.Epoch = m.Epoch
		if refusal == nil {
			m, refusal = Apply(m, c)
		}
	}
	if refusal != nil {
		t.Fatal(refusal)
	}
	return m
}

func join(nonce uint64, address string, replaces ring.NodeID) Command {
	return Command{Kind: Join, Member: ring.Member{Nonce: nonce, Address: address, Replaces: replaces}}
}

func on(kind Kind, nodes ...ring.NodeID) Command { return Command{Kind: kind, Nodes: nodes} }
func set(s ring.Settings) Command                { return Command{Kind: Configure, Settings: s} }
func steps(s Steps) Command                      { return Command{Kind: Reconcile, Steps: s} }
func seen(m ring.Member) Command                 { return steps(Steps{Members: []ring.Member{m}}) }
func down(id ring.NodeID) Command                { return seen(ring.Member{ID: id, Down: true}) }
func dead(id ring.NodeID) Command {
	return seen(ring.Member{ID: id, Down: true, Downtime: DefaultGrace})
}
func move(to ...ring.NodeID) Command   { return steps(Steps{Moves: []ring.Move{{To: to}}}) }
func settle(to ...ring.NodeID) Command { return steps(Steps{Settle: []ring.Move{{To: to}}}) }

// describe formats the effective replication factor and the members.
func describe(m ring.Map) string {
	text := fmt.Sprint(m.Replicas, " of")
	for _, member := range m.Members {
		text += fmt.Sprintf(" %d@%s", member.ID, member.Address)
		if member.Replica != "" {
			text += "/" + member.Replica
		}
		if member.State != ring.Active {
			text += "," + member.State.String()
		}
		if m.Dead(member) {
			text += ",dead"
		}
		if member.Displaced {
			text += ",displaced"
		}
		if member.Token != 0 {
			text += fmt.Sprintf(",token=%d,replaces=%d", member.Token, member.Replaces)
		}
	}
	return text
}

func TestCommands(t *testing.T) {
	lost := Command{Kind: Remove, Nodes: ids{4}, Lost: true}
	announce := func(id ring.NodeID, address string) Command {
		return Command{Kind: Announce, Member: ring.Member{ID: id, Address: address}}
	}
	level4 := steps(Steps{Level: displacedLevel})
	level5 := steps(Steps{Level: ReplicaPortLevel})
	withPort := func(c Command) Command {
		c.Member.Replica = "r"
		return c
	}
	hasPort := cluster(t, 2, level5, withPort(announce(2, "a2")), down(2))
	displaced := cluster(t, 3, level4, down(3), join(1, "a3", 0))
	for _, test := range []struct {
		name    string
		before  ring.Map
		command Command
		code    Code
		want    string // the result of describe, or a substring of the refusal
	}{
		{"before the first map", ring.Map{}, join(1, "b", 0), TryAgain, "is starting"},
		{"a second first map", cluster(t, 1), Command{Kind: Bootstrap, Map: cluster(t, 2)}, 0, "1 of 1@a1"},
		{"join", cluster(t, 1), join(1, "b", 0), 0, "1 of 1@a1 2@b,joining"},
		{"the factor rises", cluster(t, 1, join(1, "b", 0)), seen(ring.Member{ID: 2}), 0, "2 of 1@a1 2@b"},
		{"no id twice", cluster(t, 1, join(1, "b", 0), on(Remove, 2)), join(2, "b", 0), 0, "1 of 1@a1 3@b,joining"},
		{"address in use", cluster(t, 3), join(1, "a2", 0), TryAgain, "belongs to node 2"},
		{"address too long", cluster(t, 3), join(1, strings.Repeat("a", 513), 0), Rejected, "invalid"},
		{"lost volume", cluster(t, 3, down(2)), join(1, "a2", 0), 0, "3 of 1@a1 2@ 3@a3 4@a2,joining,token=2,replaces=2"},
		{"inferred replacement", cluster(t, 3, level4, down(3)), join(1, "a3", 0), 0, "3 of 1@a1 2@a2 3@,displaced 4@a3,joining,token=3,replaces=3"},
		{"explicit replacement", cluster(t, 3, level4, down(3)), join(1, "a3", 3), 0, "3 of 1@a1 2@a2 3@ 4@a3,joining,token=3,replaces=3"},
		{"displaced member returns", displaced, seen(ring.Member{ID: 3}), 0, "3 of 1@a1 2@a2 3@ 4@a3,joining,token=3,replaces=0"},
		{"displaced member is removed", cluster(t, 4, level4, down(4), join(1, "a4", 0)), on(Remove, 4), 0,
			"3 of 1@a1 2@a2 3@a3 4@,removing 5@a4,joining,token=4,replaces=4"},
		{"crash while replacing", cluster(t, 1, join(1, "b", 1), seen(ring.Member{ID: 2, State: ring.Joining, Down: true})),
			join(2, "b", 1), 0, "1 of 1@a1 3@b,joining,token=1,replaces=1"},
		{"replace no member", cluster(t, 3), join(1, "b", 9), Rejected, "no node 9"},
		{"swap addresses", cluster(t, 2, announce(1, "a2")), announce(2, "a1"), 0, "2 of 1@a2 2@a1"},
		{"replica port too early", cluster(t, 1, level4), withPort(announce(1, "b")), 0, "1 of 1@b"},
		{"join with a replica port too early", cluster(t, 1, level4), withPort(join(1, "b", 0)), 0, "1 of 1@a1 2@b,joining"},
		{"replica port", cluster(t, 1, level5), withPort(announce(1, "a1")), 0, "1 of 1@a1/r"},
		{"join with a replica port", cluster(t, 1, level5), withPort(join(1, "b", 0)), 0, "1 of 1@a1 2@b/r,joining"},
		{"replica port is closed", hasPort, announce(2, "a2"), 0, "2 of 1@a1 2@a2"},
		{"replica port goes with the address", hasPort, announce(1, "a2"), 0, "2 of 1@a2 2@"},
		{"announce when removed", cluster(t, 1, join(1, "b", 0), on(Remove, 2)), announce(2, "b"), NodeRemoved, "was removed"},
		{"drain", cluster(t, 4), on(Drain, 4), 0, "3 of 1@a1 2@a2 3@a3 4@a4,draining"},
		{"drain too many", cluster(t, 4), on(Drain, 4, 3), Rejected, "cannot move the replicas off nodes 3 and 4: the replication factor is 3"},
		{"drain onto the dead", cluster(t, 4, dead(1)), on(Drain, 4), Rejected, "--replication-factor 2"},
		{"remove the last", cluster(t, 1), on(Remove, 1), Rejected, "no node would remain"},
		{"remove without a majority", cluster(t, 5, down(4), down(5)), on(Remove, 5), Rejected, "no majority without nodes 4 and 5"},
		{"lost", cluster(t, 4, down(4)), lost, 0, "3 of 1@a1 2@a2 3@a3 4@a4,removing,dead"},
		{"lost without a spare", cluster(t, 3, down(3)), Command{Kind: Remove, Nodes: []ring.NodeID{3}, Lost: true}, Rejected, "empty data directory at its address, a3."},
		{"lost and up", cluster(t, 4), lost, TryAgain, "not down"},
		{"keep", cluster(t, 4, on(Remove, 4)), on(Keep, 4), 0, "3 of 1@a1 2@a2 3@a3 4@a4"},
		{"keep what is replaced", cluster(t, 1, join(1, "b", 1)), on(Keep, 1), 0, "1 of 1@a1 2@b,joining,token=1,replaces=0"},
		{"lower factor", cluster(t, 2), set(ring.Settings{Replicas: 1}), 0, "1 of 1@a1 2@a2"},
		{"factor without nodes", cluster(t, 4), set(ring.Settings{Replicas: 5}), Rejected, "add nodes first"},
		{"short grace", cluster(t, 1), set(ring.Settings{Grace: time.Millisecond}), Rejected, "1s or more"},
		{"longer grace", cluster(t, 3, dead(3)), set(ring.Settings{Grace: time.Hour}), 0, "3 of 1@a1 2@a2 3@a3,dead"},
		{"settle elsewhere", cluster(t, 3, move(1, 2)), settle(1, 3), Rejected, "has not moved"},
		{"forget who may hold a group", cluster(t, 1, join(1, "b", 0), move(2), move(1)), steps(Steps{Forget: ids{2}}), Rejected, "not a member"},
		{"forget afterwards", cluster(t, 1, join(1, "b", 0), move(2), move(1), settle(1)), steps(Steps{Forget: ids{2}}), 0, "1 of 1@a1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.command.Steps.Epoch = test.before.Epoch
			switch m, refusal := apply(t, test.before, test.command); {
			case refusal == nil && describe(m) != test.want:
				t.Errorf("got %s, want %s", describe(m), test.want)
			case refusal != nil && (refusal.Code != test.code || !strings.Contains(refusal.Reason, test.want)):
				t.Errorf("got %d %q, want %d %q", refusal.Code, refusal, test.code, test.want)
			}
		})
	}
}

// apply calls Apply and checks the package's invariants and that the command and the reply survive encoding.
func apply(t *testing.T, before ring.Map, c Command) (ring.Map, *Refusal) {
	t.Helper()
	encoded := before.AppendTo(nil)
	m, refusal := Apply(before, c)
	if !bytes.Equal(before.AppendTo(nil), encoded) {
		t.Error("the old map was changed")
	}
	if reply, err := DecodeReply(Reply{Map: m, Refusal: refusal}.AppendTo(nil)); err != nil || !reflect.DeepEqual(reply.Refusal, refusal) ||
		(refusal == nil && !reflect.DeepEqual(reply.Map, m)) {
		t.Errorf("the reply is decoded as %+v, %v", reply, err)
	}
	if reflect.DeepEqual(m, before) {
		return m, refusal
	}
	if decoded, err := DecodeCommand(c.AppendTo(nil)); err != nil || !reflect.DeepEqual(decoded, c) {
		t.Errorf("the command is decoded as %+v, %v", decoded, err)
	}
	if again, _ := Apply(m, c); !reflect.DeepEqual(again, m) {
		t.Errorf("applying the command again gives %+v, want %+v", again, m)
	}
	active, _ := activeMembers(m)
	if refusal != nil || m.Epoch != before.Epoch+1 || m.NextID < before.NextID || m.Level < before.Level || len(active) < m.Replicas {
		t.Errorf("%+v became %+v, %v", before, m, refusal)
	}
	for p := range before.Groups() {
		if !slices.Equal(m.FoundersOf(p), before.FoundersOf(p)) {
			t.Errorf("%s has different founders than before", ring.GroupName(p))
		}
	}
	return m, refusal
}

// Each initial member proposes a first map with its own addresses. An older release ignores the replica port in that
// map, so this release must drop it too, or the replicas would diverge.
func TestBootstrapDropsReplicaPorts(t *testing.T) {
	first, _ := FirstMap(7, "test", []ring.Member{{ID: 1, Address: "a1", Replica: "r"}}, 16, ring.Settings{})
	if m, refusal := Apply(ring.Map{}, Command{Kind: Bootstrap, Map: first}); describe(m) != "1 of 1@a1" || first.Members[0].Replica != "r" {
		t.Errorf("%s became %s, %v", describe(first), describe(m), refusal)
	}
}

// Below its feature level, a replica that runs an older release would skip the Sentinel port.
func TestSentinelPortNeedsItsLevel(t *testing.T) {
	member := ring.Member{ID: 1, Address: "a1", Standalone: "a1:6379", Sentinel: "a1:26379"}
	for level, want := range map[uint64]string{SentinelPortLevel - 1: "", SentinelPortLevel: member.Sentinel} {
		m, refusal := Apply(cluster(t, 2, steps(Steps{Level: level})), Command{Kind: Announce, Member: member})
		if got := m.Members[0]; refusal != nil || got.Sentinel != want || got.Standalone != member.Standalone {
			t.Errorf("level %d: the member is %+v, %v", level, got, refusal)
		}
	}
}

// A node at address b starts with an empty disk and --replace 3. If it has already replaced node 3 once, as node 4, it
// now replaces node 4.
func TestLeftoverReplace(t *testing.T) {
	begun := []Command{join(1, "b", 3), seen(ring.Member{ID: 4}), seen(ring.Member{ID: 3, State: ring.Removing}), down(4)}
	done := cluster(t, 3, begun...)
	done.Members, done.Owners, done.DirectoryOwners = slices.Delete(done.Members, 2, 3), [][]ring.NodeID{{1, 2, 4}}, ids{1, 2, 4}
	for _, test := range []struct {
		name     string
		m        ring.Map
		replaces ring.NodeID
	}{
		{"first start", cluster(t, 3), 3},
		{"replacement under way", cluster(t, 3, begun...), 4},
		{"replacement complete", done, 4},
	} {
		self := ring.Member{Nonce: 2, Address: "b", Replaces: 3}
		m, refusal := Apply(test.m, JoinCommand(test.m, self))
		if member, joined := Joined(m, self); !joined || member.Replaces != test.replaces || member.Token != 3 {
			t.Errorf("%s: joins as %+v: %v", test.name, member, refusal)
		}
	}
}

func TestGoal(t *testing.T) {
	for _, test := range []struct {
		name      string
		m         ring.Map
		holders   ids // nil if Goal should fail
		directory int
	}{
		{"two nodes", cluster(t, 2), ids{1, 2}, 2},
		{"down", cluster(t, 4, down(4)), ids{1, 2, 3, 4}, 3},
		{"dead", cluster(t, 4, dead(4)), ids{1, 2, 3}, 3},
		{"dead, and no other", cluster(t, 3, dead(3)), ids{1, 2, 3}, 3},
		{"joining", cluster(t, 3, join(1, "b", 0)), ids{1, 2, 3}, 3},
		{"one of five dead", cluster(t, 5, dead(1)), ids{2, 3, 4, 5}, 4},
		{"one of five drained", cluster(t, 5, on(Drain, 1)), ids{2, 3, 4, 5}, 3},
		{"a third dead", cluster(t, 6, dead(1), dead(2)), ids{3, 4, 5, 6}, 4},
		{"more dead", cluster(t, 5, dead(1), dead(2)), nil, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			goal, err := Goal(test.m)
			if (err != nil) != (test.holders == nil) {
				t.Fatalf("the error is %v", err)
			}
			holders := slices.Compact(slices.Sorted(slices.Values(append(slices.Concat(goal.Owners...), goal.DirectoryOwners...))))
			if err == nil && (!slices.Equal(holders, test.holders) || len(goal.DirectoryOwners) != test.directory) {
				t.Errorf("replicas on %v, the directory on %v", holders, goal.DirectoryOwners)
			}
		})
	}
}

func TestLeadersAreSpread(t *testing.T) {
	for nodes := 2; nodes <= 7; nodes++ {
		leads := make([]int, nodes)
		for _, owners := range cluster(t, nodes).Owners {
			leads[owners[0]-1]++
		}
		if slices.Max(leads)-slices.Min(leads) > 1 {
			t.Errorf("the nodes lead %v partitions", leads)
		}
	}
}

// No command that a client can send may crash the directory or produce an invalid map.
func FuzzApply(f *testing.F) {
	m := cluster(f, 5, down(4), join(1, "b", 3), move(1, 2))
	for _, c := range []Command{join(2, "a4", 0), on(Remove, 4, 6), set(ring.Settings{Replicas: 5}), move(3), settle(2, 1), dead(2), {Kind: Bootstrap, Map: m}} {
		c.Steps.Epoch = m.Epoch
		f.Add(c.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodeReply(b) // must not panic
		if c, err := DecodeCommand(b); err == nil {
			next, _ := apply(t, m, c)
			if goal, err := Goal(next); err == nil && goal.Validate() != nil {
				t.Errorf("the goal of %+v: %v", next, goal.Validate())
			}
		}
	})
}

// Node 3 gets a second replacement while it is being removed. Then the first replacement fails, and node 3 becomes
// active again.
func TestReinstatedMemberHasNoSuccessor(t *testing.T) {
	for level, want := range map[uint64]ring.NodeID{reinstatedLevel - 1: 3, reinstatedLevel: 0} {
		m := cluster(t, 3, down(3), join(1, "a3", 0), steps(Steps{Level: level}),
			steps(Steps{Members: []ring.Member{{ID: 3, State: ring.Removing, Down: true}, {ID: 4}}}), join(2, "b", 3),
			steps(Steps{Members: []ring.Member{{ID: 3}, {ID: 4, State: ring.Removing}}}))
		if second, _ := m.Member(5); second.Replaces != want {
			t.Errorf("level %d: node 5 replaces %d, want %d", level, second.Replaces, want)
		}
	}
}
