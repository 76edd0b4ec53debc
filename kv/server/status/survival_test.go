package status

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A zonedCluster is a settled cluster with equal partitions, and with a memory limit of 100 MiB on each node.
type zonedCluster struct {
	zones              string // one letter for each node, or a dash for no zone
	partitions, factor int
	mebibytes          int // of all partitions together
	placement          ring.DirectoryPlacement
}

func (c zonedCluster) view(t testing.TB) View {
	var members []ring.Member
	for i, zone := range c.zones {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Zone: strings.Trim(string(zone), "-")})
	}
	m, err := directory.FirstMap(1, "", members, c.partitions, ring.Settings{Replicas: c.factor, Directory: c.placement})
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch, m.Level = 2, store.Level
	v := View{Answers: map[ring.NodeID]wire.NodeStatus{}}.WithMap(m)
	v.Map = v.Goal
	for _, id := range MemberIDs(m) {
		s := wire.NodeStatus{ID: actors.NodeID(id), Recovered: true, Level: store.Level, MaxMemory: 100 << 20}
		for _, p := range v.PartitionsOf(id) {
			size := uint64(c.mebibytes) << 20 / uint64(c.partitions)
			s.Replicas = append(s.Replicas, message.Status{Group: wire.Group(p), Summary: message.Summary{MemoryBytes: size}})
		}
		if v.Owns(id, ring.Directory) {
			s.Directory.Group = wire.DirectoryGroup
		}
		s.Disk.Data, s.Disk.Room, s.Disk.Capacity = s.DataBytes(), 1<<30, 2<<30
		v.Answers[id] = s
	}
	return v
}

func alterAnswer(id ring.NodeID, change func(*wire.NodeStatus)) func(*View) {
	return func(v *View) {
		s := v.Answers[id]
		change(&s)
		v.Answers[id] = s
	}
}

// makeCache makes all keys evictable, and reports that some were evicted.
func makeCache(v *View) {
	setting := eviction.Setting{Policy: eviction.AllKeysLRU}
	for _, id := range MemberIDs(v.Map) {
		for i := range v.Answers[id].Replicas {
			s := &v.Answers[id].Replicas[i].Summary
			s.Eviction, s.Evicted, s.EvictableBytes = string(setting.AppendTo(nil)), 1, s.MemoryBytes
		}
	}
}

func TestSurvivalNotes(t *testing.T) {
	const matched, fixed = ring.MatchedDirectory, ring.FixedDirectory
	three := zonedCluster{"---", 1, 3, 1, matched}
	needsTwo := []string{"any one of nodes 1-2 would stop the only partition", "node 3, but would have too few"}
	for _, test := range []struct {
		name      string
		cluster   zonedCluster
		fault     func(*View)
		tolerated int
		notes     []string // a part of each note
	}{
		{"one node", zonedCluster{"-", 1, 1, 1, matched}, nil, 0, nil},
		{"three nodes", three, nil, 1, []string{"any one node, but would have too few nodes"}},
		{"spare capacity", zonedCluster{"aabbcc", 16, 3, 84, matched}, nil, 1, []string{"any one node, and could then heal", "any one zone, and could then heal"}},
		{"tight", zonedCluster{"aabbcc", 16, 3, 86, matched}, nil, 1, []string{
			"any one node, and could then heal, but a lack of room could put most copies", "any one zone, and could then heal",
		}},
		{"too tight", zonedCluster{"aabbcc", 16, 3, 150, matched}, nil, 1, []string{
			"nodes 1-6 would be more than 85% full: add nodes, or raise the memory limit to 144 MiB", "any one zone, but could not heal",
		}},
		{"small disk", zonedCluster{"----", 16, 3, 50, matched}, alterAnswer(4, func(s *wire.NodeStatus) { s.Disk.Room = 1 << 20 }), 1, []string{
			"node 4 would be more than 85% full: add nodes, or add disk space", "node 4, and could then heal",
		}},
		{"a zone holds the directory group", zonedCluster{"aaab-", 16, 3, 1, fixed}, nil, 1, []string{
			`zone "a" would stop the directory group`, "any one node, and could", // node 5 puts the zones in doubt
			`node 4 is alone in zone "b"`, "node 5 is alone in the unnamed zone", "--directory-placement matched",
		}},
		{"a large zone", zonedCluster{"aaabbcc", 16, 3, 1, matched}, nil, 1, []string{`zone "a", but would not heal by itself`, "any one node", `"b" or zone "c"`}},
		{"seven replicas", zonedCluster{"-------", 1, 7, 1, fixed}, nil, 2, []string{"too few nodes", "--directory-placement matched"}},
		{"seven matched replicas", zonedCluster{"-------", 1, 7, 1, matched}, nil, 3, []string{"too few nodes"}},
		{"down", three, func(v *View) { delete(v.Answers, 3) }, 0, []string{"with node 3 already failed, the loss of any one node would stop"}},
		{"down, with five replicas", zonedCluster{"------", 16, 5, 1, matched}, func(v *View) { delete(v.Answers, 3) }, 1, []string{"too few nodes"}},
		{"outage", three, func(v *View) { clear(v.Answers) }, 0, nil},
		{"damaged", three, alterAnswer(3, func(s *wire.NodeStatus) { s.Replicas[0].Raft.Damaged = true }), 0, needsTwo},
		{"stopped", three, alterAnswer(3, func(s *wire.NodeStatus) { s.Replicas[0].Stopped = "panic" }), 0, needsTwo},
		{"stuck", zonedCluster{"------", 16, 5, 1, matched}, alterAnswer(3, func(s *wire.NodeStatus) { s.Stuck = true }), 1, []string{
			"with node 3 already failed, the cluster would survive the loss of any one node, but would have too few nodes",
		}},
		{"left behind", three, func(v *View) { v.Members[2].LeftBehind = true }, 0, []string{"with node 3 already failed"}},
		{"cut off", three, func(v *View) {
			v.Members[2].Down = true
			alterAnswer(3, func(s *wire.NodeStatus) { s.Process.OutOfService = true })(v)
		}, 0, []string{"with node 3 already failed"}},
		{"a full cache", zonedCluster{"----", 16, 3, 120, matched}, makeCache, 1, []string{"any one node, and could then heal"}},
		{"a cache with large partitions", zonedCluster{"----", 4, 3, 130, matched}, makeCache, 1, []string{"any one node, and could then heal"}},
		{"lagging", three, func(v *View) { v.lagging = map[ring.NodeID][]int{3: {0}} }, 0, needsTwo},
		{"cut", three, alterAnswer(3, func(s *wire.NodeStatus) { s.Hearings = []wire.Hearing{{Node: 2, Silent: true}} }), 0, []string{
			"node 1 would stop the only partition and the directory group", "any one of nodes 2-3, but",
		}},
		{"joint consensus", three, func(v *View) {
			v.Moves = []ring.Move{{To: []ring.NodeID{1, 2}}}
			v.Answers[1].Replicas[0].Raft = raft.Status{
				Role: raft.Leader, Configuration: raft.Configuration{Voters: []raft.ID{1, 2}, Outgoing: []raft.ID{1, 2, 3}},
			}
		}, 0, needsTwo},
	} {
		v := test.cluster.view(t)
		if test.fault != nil {
			test.fault(&v)
		}
		if s := v.Survival(); s.ToleratedNodes != test.tolerated || !slices.EqualFunc(s.Notes, test.notes, strings.Contains) {
			t.Errorf("%s: tolerates %d with the notes %q, want %d and %q", test.name, s.ToleratedNodes, s.Notes, test.tolerated, test.notes)
		}
	}
}

// The manual advises that the data should fill at most 70% of the nodes that remain after a failure.
func TestSizingRuleLeavesCapacityToHeal(t *testing.T) {
	const percent, factor = 70, 3
	expectHealing := func(zones string, mebibytes int, losses func(Survival) []Loss) {
		c := zonedCluster{zones, directory.CountFor(len(zones), factor), factor, mebibytes, ring.MatchedDirectory}
		if s := c.view(t).Survival(); slices.ContainsFunc(losses(s), func(l Loss) bool { return l.Healing != healsCompletely || l.CrowdsZones }) {
			t.Errorf("%+v: %q", c, s.Notes)
		}
	}
	nodes, zones := func(s Survival) []Loss { return s.Nodes }, func(s Survival) []Loss { return s.Zones }
	for n := 4; n <= 12; n++ {
		expectHealing(strings.Repeat("-", n), percent*(n-1)/factor, nodes)
	}
	for perZone := 2; perZone <= 4; perZone++ {
		expectHealing(strings.Repeat("abc", perZone), percent*(perZone-1), nodes)
		expectHealing(strings.Repeat("abc", perZone), percent*2*perZone/factor, zones)
	}
}

func TestForecastEqualsTheSmallerCluster(t *testing.T) {
	for zones, warnings := range map[string]int{"aaabc": 1, "aabbc": 1, "aabbcc": 0, "-----": 0, "abcd": 0} {
		c := zonedCluster{zones, 16, 3, 90, ring.MatchedDirectory}
		v := c.view(t)
		next, refusal := directory.Apply(v.Map, directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{ring.NodeID(len(zones))}})
		if refusal != nil {
			t.Fatal(refusal)
		}
		c.zones = zones[:len(zones)-1]
		if f, want := v.Forecast(next), c.view(t).outlook(); !reflect.DeepEqual(f.After, want) || len(f.Warnings()) != warnings {
			t.Errorf("%s: got %+v with the warnings %q, want %+v", zones, f.After, f.Warnings(), want)
		}
	}
}

func TestLargeClusterChecksTheMostDemandingLosses(t *testing.T) {
	s := zonedCluster{strings.Repeat("ab", 100) + "cc", 256, 3, 120, ring.MatchedDirectory}.view(t).Survival()
	if !s.Nodes[200].CrowdsZones || !s.Nodes[201].CrowdsZones || !strings.Contains(s.Notes[len(s.Notes)-1], "not checked") {
		t.Errorf("got the notes %q", s.Notes)
	}
}

func BenchmarkSurvival(b *testing.B) {
	for _, size := range [][2]int{{6, 16}, {9, 64}, {48, 64}, {6, ring.Slots}, {1002, ring.Slots}} {
		b.Run(fmt.Sprintf("%d nodes, %d partitions", size[0], size[1]), func(b *testing.B) {
			v := zonedCluster{strings.Repeat("abc", size[0]/3), size[1], 3, 25 * size[0], ring.MatchedDirectory}.view(b)
			for b.Loop() {
				v.Survival()
			}
		})
	}
}
