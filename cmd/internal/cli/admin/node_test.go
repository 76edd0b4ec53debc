package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A scriptedCluster applies commands with the directory's real rules, but has no controller, so the test changes the
// map itself. Each group is led by the first of its owners that answers.
type scriptedCluster struct {
	m           ring.Map
	silent, old []ring.NodeID
	damaged     ring.NodeID
	holding     ring.NodeID
	withdrawn   ring.NodeID
	behind, cut ring.NodeID // cut hears no other node
	waits       []wire.Wait
	backlog     wire.Backlog
	// If later is not nil, it is called once, after the time laterAt.
	later   func(*scriptedCluster)
	laterAt time.Time
}

// onTrial returns a change that makes node 2 hold the cluster at the level before the newest.
func onTrial(old []ring.NodeID, silent ...ring.NodeID) func(*scriptedCluster) {
	return func(c *scriptedCluster) { c.m.Level, c.holding, c.old, c.silent = store.Level-1, 2, old, silent }
}

// Submit fails all calls, because a scripted cluster has no stores.
func (*scriptedCluster) Submit(calls []*client.Call) {
	for _, call := range calls {
		call.Err = client.ErrUnavailable
		call.Done(call)
	}
}

// newScriptedCluster returns a cluster with four nodes and four partitions.
func newScriptedCluster(t *testing.T) *scriptedCluster {
	var members []ring.Member
	for id := ring.NodeID(1); id <= 4; id++ {
		members = append(members, ring.Member{ID: id, Address: fmt.Sprintf("n%d:7100", id), Redis: fmt.Sprintf("n%d:7000", id)})
	}
	m, err := directory.FirstMap(7, "test", members, 4, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch = 2
	return &scriptedCluster{m: m, laterAt: time.Now().Add(3 * time.Second)}
}

func (c *scriptedCluster) Map() wire.ClusterMap {
	if later := c.later; later != nil && time.Now().After(c.laterAt) {
		c.later = nil
		later(c)
	}
	return wire.ClusterMap{Map: c.m}
}

func (c *scriptedCluster) StatusWithSizes(ctx context.Context, node actors.NodeID, _ []string) (wire.NodeStatus, error) {
	return c.Status(ctx, node)
}

func (c *scriptedCluster) Status(_ context.Context, node actors.NodeID) (wire.NodeStatus, error) {
	id, s := ring.NodeID(node), wire.NodeStatus{ID: node, Recovered: true, Waits: c.waits, Backlog: c.backlog}
	if slices.Contains(c.silent, id) {
		return s, client.ErrUnavailable
	}
	if !slices.Contains(c.old, id) {
		s.Level, s.HoldsLevel = store.Level, id == c.holding
	}
	for _, other := range c.m.Members {
		if other.ID != id && (id == c.cut || other.ID == c.cut) {
			s.Hearings = append(s.Hearings, wire.Hearing{Node: actors.NodeID(other.ID), Silent: true})
		} else if other.ID != id && id == c.withdrawn {
			s.Hearings = append(s.Hearings, wire.Hearing{Node: actors.NodeID(other.ID), Flapping: true})
		}
	}
	for p := range c.m.Groups() {
		if !c.m.Owns(id, p) {
			continue
		}
		r := message.Status{Group: wire.Group(p), Summary: message.Summary{Level: c.m.Level}}
		r.Raft.Damaged = id == c.damaged
		if c.behind != 0 && id != c.behind {
			r.Raft.First, r.Raft.Last, r.Raft.Commit, r.Raft.Delivered = 5000, 5000, 5000, 5000
		}
		if ring.Without(c.m.OwnersOf(p), c.silent)[0] == id {
			r.Raft.Role = raft.Leader
		}
		if p == ring.Directory {
			s.Directory = r
		} else {
			s.Replicas = append(s.Replicas, r)
		}
	}
	return s, nil
}

func (c *scriptedCluster) Admin(_ context.Context, command directory.Command) (ring.Map, error) {
	if command.Kind == directory.Upgrade {
		c.m.Epoch, command = 2, directory.Command{}
	}
	if !c.m.Bootstrapped() {
		return ring.Map{}, &client.Error{Code: client.Unavailable, Err: client.ErrNoDirectory}
	}
	m, refusal := directory.Apply(c.Map().Map, command)
	if refusal != nil {
		return ring.Map{}, refusal
	}
	c.m = m
	return m, nil
}

func (c *scriptedCluster) reachGoal() {
	c.m, _ = directory.Goal(c.m)
	c.m.Members = slices.DeleteFunc(slices.Clone(c.m.Members), func(m ring.Member) bool { return m.State == ring.Removing })
}

func (c *scriptedCluster) loseNode4() {
	c.silent, c.m.Members[3].Down, c.m.Members[3].Downtime = []ring.NodeID{4}, true, 4*time.Minute
}

// dropNode4 removes node 4 before its replicas are rebuilt.
func (c *scriptedCluster) dropNode4() {
	var owners [][]ring.NodeID
	for _, old := range c.m.Owners {
		owners = append(owners, ring.Without(old, []ring.NodeID{4}))
	}
	c.m = c.m.WithOwners(owners)
	c.m.Members, c.m.DirectoryOwners = c.m.Members[:3], []ring.NodeID{1, 2, 3}
}

func TestAdminVerbs(t *testing.T) {
	type (
		script = func(*scriptedCluster)
		action = func(adminRun, context.Context) error
	)
	change := func(c directory.Command, nodes ...string) action {
		return func(r adminRun, ctx context.Context) error { return r.change(ctx, c, nodes) }
	}
	list := func(expected int) action {
		return func(r adminRun, ctx context.Context) error { return r.listNodes(ctx, expected) }
	}
	upgrade := func(without ...string) action {
		return func(r adminRun, ctx context.Context) error { return r.upgrade(ctx, without) }
	}
	static := func(old []ring.NodeID, silent ...ring.NodeID) script {
		return func(c *scriptedCluster) { c.m.Epoch, c.old, c.silent = 1, old, silent }
	}
	drain, remove := directory.Command{Kind: directory.Drain}, directory.Command{Kind: directory.Remove}
	lost := directory.Command{Kind: directory.Remove, Lost: true}
	lead, avoid, allow := directory.Command{Kind: directory.Lead}, directory.Command{Kind: directory.Avoid}, directory.Command{Kind: directory.Allow}
	// single gives the cluster one partition, which the master, node 1, leads.
	single := func(then script) script {
		return func(c *scriptedCluster) {
			c.m.Level, c.m.SentinelMaster, c.m.Owners, c.m.DirectoryOwners = store.Level, 1, [][]ring.NodeID{{1, 2, 3}}, []ring.NodeID{3, 2, 1}
			c.m.MasterEpoch = c.m.Epoch
			for i := range c.m.Members {
				c.m.Members[i].Standalone = fmt.Sprintf("n%d:6379", i+1)
			}
			then(c)
		}
	}
	healthy := single(func(*scriptedCluster) {})
	handOver := func(c *scriptedCluster) {
		c.m.Owners[0], c.m.SentinelMaster, c.m.OutgoingMaster = []ring.NodeID{2, 1, 3}, 2, 0
	}
	reachGoal, loseNode4 := (*scriptedCluster).reachGoal, (*scriptedCluster).loseNode4
	wait, dry := adminFlags{wait: waitLimit(10 * time.Second)}, adminFlags{dryRun: true, wait: forever}
	for _, c := range []struct {
		name         string
		first, later script
		flags        adminFlags
		do           action
		changes      bool
		code         int
		says         string // parts in their order, separated by …
	}{
		{name: "drain", do: change(drain, "4"), changes: true, says: "to drop: 3, from node 4…with --wait"},
		{name: "by addresses", do: change(drain, "N4:7100", "n4:7000"), flags: wait, later: reachGoal, changes: true,
			says: "0 of 3 replicas…drained node 4\n"},
		{name: "dry run", do: change(remove, "4"), flags: dry, says: "dry run…to copy: 3…leaving (removing)"},
		{name: "dry run refused", do: change(remove, "3", "4"), flags: dry, code: 1, says: "Add a node first"},
		{name: "unknown address", do: change(remove, "n9:7100"), code: 1, says: "no node has the address"},
		{name: "remove", do: change(remove, "4"), flags: wait, later: reachGoal, changes: true, says: "removed node 4"},
		{name: "remove again", first: func(c *scriptedCluster) { c.m.NextID = 6 }, do: change(remove, "5"), says: "removed node 5"},
		{name: "lost but up", do: change(lost, "4"), code: 1, says: "is not down"},
		{name: "lost a moment ago", do: change(lost, "4"), later: loseNode4, changes: true, says: "to copy: 3"},
		{name: "lost and not rebuilt", first: loseNode4, do: change(lost, "4"), flags: wait, later: (*scriptedCluster).dropNode4,
			changes: true, code: 1, says: "not done after 10s"},
		{name: "lost, repeated", first: (*scriptedCluster).dropNode4, do: change(lost, "4"), flags: wait, later: reachGoal,
			says: "0 of 3 replicas…removed node 4"},
		{name: "drained onto a damaged replica", do: change(drain, "4"), flags: wait, changes: true, code: 1, says: "on node 2 is down, damaged",
			later: func(c *scriptedCluster) { c.damaged = 2; c.reachGoal() }},
		{name: "keep a node that is down", first: loseNode4, do: change(directory.Command{Kind: directory.Keep}, "4"), flags: wait,
			code: 1, says: "on node 4 is down"},
		{name: "grace while a node is down", first: loseNode4, flags: wait, changes: true, says: "on their assigned nodes",
			do: change(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Grace: time.Hour}})},
		{name: "called off", do: change(drain, "4"), flags: wait, changes: true, code: 1, says: "canceled",
			later: func(c *scriptedCluster) { c.m.Members[3].State = ring.Active }},
		{name: "interrupted", do: change(drain, "4"), flags: adminFlags{wait: forever}, changes: true, code: 130, says: "continues"},
		{name: "moves wait", do: change(drain, "4"), flags: wait, changes: true, code: 1,
			says: "waiting: the directory group and partition 1: full\n…not done after 10s: partition 0 is removing a replica from …: slow",
			later: func(c *scriptedCluster) {
				c.m.Moves = []ring.Move{{To: c.m.Owners[0][:2]}}
				c.waits = []wire.Wait{{Reason: "slow"}, {Partition: ring.Directory, Reason: "full"}, {Partition: 1, Reason: "full"}}
			}},
		{name: "no directory", first: static(nil), do: change(drain, "4"), code: 1, says: "understudy upgrade…Nothing was changed"},

		{name: "lead", first: healthy, do: change(lead, "n2:6379"), flags: wait, later: handOver, changes: true,
			says: "node 1 is draining its Sentinel clients…node 2 is the leader and the Sentinel master"},
		{name: "lead, dry", first: healthy, do: change(lead, "2"), flags: dry, says: "dry run…ROLES…n2:6379…master\n3"},
		{name: "lead where it is", first: healthy, do: change(lead, "1"), says: "node 1 is the leader"},
		{name: "lead, overtaken", first: healthy, do: change(lead, "3"), flags: wait, later: handOver, changes: true, code: 1, says: "canceled…node 2"},
		{name: "lead on a silent node", first: single(func(c *scriptedCluster) { c.silent = []ring.NodeID{2} }), do: change(lead, "2"),
			code: 1, says: "node 2 cannot lead, because it does not answer. Nothing was changed"},
		{name: "lead behind", first: single(func(c *scriptedCluster) { c.behind = 2 }), do: change(lead, "2"), code: 1, says: "is behind"},
		{name: "lead cut off", first: single(func(c *scriptedCluster) { c.cut = 2 }), do: change(lead, "2"), code: 1, says: "cannot reach nodes 1 and 3"},
		{name: "lead withdrawn", first: single(func(c *scriptedCluster) { c.withdrawn = 2 }), do: change(lead, "2"), code: 1, says: "keeps failing"},
		{name: "lead before the upgrade", do: change(lead, "2"), code: 1, says: "needs feature level 12"},
		{name: "lead with several partitions", first: func(c *scriptedCluster) { c.m.Level, c.m.Members[1].Standalone = store.Level, "n2:6379" },
			do: change(lead, "2"), changes: true, says: "node 2 is the Sentinel master; the leaders stay spread"},
		{name: "avoid", first: healthy, do: change(avoid, "1"), flags: wait, later: handOver, changes: true,
			says: "avoiding node 1…rebalancing leaders: partition 0…only if no other node can"},
		{name: "avoid all", first: healthy, do: change(avoid, "1", "2", "3"), flags: wait, changes: true, says: "partition 0: the leader may stay"},
		{name: "allow", first: single(func(c *scriptedCluster) { c.m.Members[1].Avoided = true }), do: change(allow, "2"), changes: true,
			says: "node 2 may lead again"},
		{name: "Sentinel port", first: single(func(c *scriptedCluster) { c.m.Members[1].Sentinel = "n2:26379" }), do: list(0),
			says: "STANDALONE-PORT…SENTINEL-PORT…n2:6379…n2:26379"},
		{name: "named by its Sentinel port", first: single(func(c *scriptedCluster) { c.m.Members[0].Sentinel = "n1:26379" }),
			do: change(lead, "n1:26379"), says: "node 1 is the leader"},
		{name: "roles", first: single(func(c *scriptedCluster) { c.m.Members[1].Avoided, c.m.Members[2].SlowDisk = true, true }), do: list(0),
			says: "ROLES…master\n2…avoided\n3…slow disk\n4"},

		{name: "settled", do: list(4), flags: wait, says: "n4:7100"},
		{name: "damaged", first: func(c *scriptedCluster) { c.damaged = 2 }, do: list(4), flags: wait, code: 1, says: "on node 2 is down, damaged"},
		{name: "fewer nodes than the factor", first: func(c *scriptedCluster) { c.m.Settings.Replicas = 5 }, do: list(4), flags: wait,
			says: "WARNING  partitions 0-3: only 3 of 5 replicas up: add nodes"},
		{name: "too few", do: list(5), flags: wait, code: 1, says: "4 of 5 nodes are up"},
		{name: "down", first: loseNode4, do: list(0), flags: wait, code: 1, says: "only 2 of 3 replicas up…no answer, dead in 11m"},
		{name: "healed", first: loseNode4, do: list(0), flags: wait, says: "node 4 is dead and no longer holds any replicas",
			later: func(c *scriptedCluster) {
				c.m.Members[3].Downtime = c.m.Settings.Grace
				c.reachGoal()
			}},
		{name: "leader elsewhere", first: func(c *scriptedCluster) { slices.Reverse(c.m.Owners[2]) },
			do: list(0), flags: wait, code: 1, says: "rebalancing leaders: partition 2"},
		{name: "no majority", first: func(c *scriptedCluster) { c.silent = []ring.NodeID{2, 3, 4} }, do: list(0),
			says: "the directory group and partitions 0-3: no majority without nodes 2, 3 and 4…understudy recover"},
		{name: "text stays text", first: func(c *scriptedCluster) { c.m.Members[0].Zone = "a\x1b[2J\n" }, do: list(0), says: "a\ufffd[2J\ufffd"},

		{name: "settings", do: adminRun.showSettings, says: "replication factor  3\ngrace period        15m0s"},
		{name: "one copy", do: change(directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: 1}}),
			flags: wait, later: reachGoal, changes: true, says: "loses data…to drop…all replicas are on their assigned nodes"},

		{name: "old nodes", first: static([]ring.NodeID{2, 3}), do: upgrade(), says: "level 1 of…older release is running on nodes 2 and 3"},
		{name: "upgrade ends", do: upgrade(), flags: wait, later: func(c *scriptedCluster) { c.m.Level = store.Level },
			says: "raising partitions 0-3…is complete"},
		{name: "trial", first: onTrial(nil), do: upgrade(), flags: wait, says: "current, with --hold-level…on trial: --hold-level on node 2"},
		{name: "a new feature on trial", first: onTrial(nil), code: 1, says: "on trial, so make it permanent with 'understudy upgrade --finish'",
			do: func(r adminRun, ctx context.Context) error {
				_, err := r.requireLevel(ctx, "a feature", store.Level)
				return err
			}},
		{name: "finish", first: onTrial(nil), do: adminRun.finishUpgrade, flags: wait, changes: true, says: "trial has ended…is complete"},
		{name: "finish, dry", first: onTrial(nil), do: adminRun.finishUpgrade, flags: dry, says: "would rise…on trial"},
		{name: "finish too early", first: onTrial([]ring.NodeID{3}), do: adminRun.finishUpgrade, code: 1, says: "older release is running on node 3"},
		{name: "finish with a node down", first: onTrial(nil, 4), do: adminRun.finishUpgrade, code: 1, says: "no answer from node 4"},
		{name: "finish twice", first: func(c *scriptedCluster) { c.m.Level, c.holding = store.Level, 2 }, do: adminRun.finishUpgrade,
			says: "no upgrade is on trial…is complete"},
		{name: "without", first: static(nil, 3), do: upgrade("3"), flags: wait, changes: true, says: "started without node 3…replace or remove them"},
		{name: "without, dry", first: static(nil, 3), do: upgrade("3"), flags: dry, says: "would start"},
		{name: "without one that runs", first: static([]ring.NodeID{3}), do: upgrade("3"), code: 1, says: "older release is running on node 3"},
		{name: "without another", first: static(nil, 3), do: upgrade("2"), code: 1, says: "no answer from node 3"},
		{name: "without a majority", first: static(nil, 1, 2, 3), do: upgrade("1", "2", "3"), code: 1, says: "needs a majority"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newScriptedCluster(t)
				cluster.later = c.later
				if c.first != nil {
					c.first(cluster)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				var out strings.Builder
				epoch, code := cluster.m.Epoch, cli.ExitOK
				c.flags.Timeout = 5 * time.Second
				if err := c.do(adminRun{c.flags, cluster, &out, &out}, ctx); err != nil {
					code = cli.AsExit(err).Code
					cli.AsExit(err).Print(&out)
				}
				if changed := cluster.m.Epoch != epoch; code != c.code || changed != c.changes {
					t.Errorf("exit code %d, map changed: %v\n%s", code, changed, &out)
				}
				rest, found := out.String(), false
				for part := range strings.SplitSeq(c.says, "…") {
					if _, rest, found = strings.Cut(rest, part); !found {
						t.Fatalf("no %q in\n%s", part, &out)
					}
				}
			})
		})
	}
}

// With --json, standard output holds exactly one object, even if the wait fails.
// A cluster of another release may place its replicas differently.
func TestWaitBelievesTheCluster(t *testing.T) {
	for _, c := range []struct {
		name       string
		isReplaced bool // this release would move replicas
		reported   wire.Backlog
		want       backlog
	}{
		{"settled elsewhere", true, wire.Backlog{Epoch: 2}, backlog{}},
		{"no report", true, wire.Backlog{}, backlog{replicas: 3, activity: "the next moves are about to begin"}},
		{"moves remain", false, wire.Backlog{Epoch: 2, Groups: []wire.UnsettledGroup{{Incoming: 2}}}, backlog{replicas: 2, activity: "the next moves are about to begin"}},
		{"an outdated report", false, wire.Backlog{Epoch: 1}, backlog{activity: "the controller is examining the cluster"}},
	} {
		cluster := newScriptedCluster(t)
		cluster.backlog = c.reported
		if c.isReplaced {
			cluster.m.Members[3].State = ring.Draining
		}
		v := observe(t.Context(), cluster)
		if got := v.untilSettled(0); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
		if got := v.withMap(v.Map).untilPlaced(); (got != backlog{}) != c.isReplaced {
			t.Errorf("%s: a dry run got %+v", c.name, got)
		}
	}
}

func TestAdminJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out, errs strings.Builder
		r := adminRun{adminFlags{json: true, wait: waitLimit(time.Second)}, newScriptedCluster(t), &out, &errs}
		failure := r.change(t.Context(), directory.Command{Kind: directory.Drain}, []string{"4"})
		var got membership
		if err := json.Unmarshal([]byte(out.String()), &got); err != nil || failure == nil {
			t.Fatalf("%v, %v: %s", err, failure, &out)
		}
		if n := got.Nodes[3]; got.Done || got.Pending == "" || n.Membership != "draining" || n.Outgoing != 3 || got.Settings.Grace != 900 {
			t.Error(&out)
		}
	})
}

func TestAdminWrongUse(t *testing.T) {
	for args, want := range map[string]string{
		"node drain":                      "at least one node",
		"node lead 1 2":                   "takes one node",
		"node drain --wait 10m":           "at least one node",
		"node remove four":                "neither a node ID nor an address",
		"node keep 0":                     "neither a node ID",
		"node list --wait=-1s":            "a duration",
		"node list --expect -1":           "choose 0 to",
		"settings 5":                      "expected 0, got 1",
		"settings --replication-factor 0": "choose 1 to",
		"settings --grace 0":              "choose 1s or more",
		"upgrade --without x":             "neither a node ID",
	} {
		if code, _, errs := understudy(t, append(strings.Fields(args), "--addr=")...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %s", args, code, errs)
		}
	}
}

func TestSettingsIgnoreVariablesOfServers(t *testing.T) {
	t.Setenv("UNDERSTUDY_REPLICATION_FACTOR", "1")
	t.Setenv("UNDERSTUDY_JSON", "true")
	flags := newSettings().Flags()
	if err := cli.FromEnvironment(flags); err != nil || flags.Changed("replication-factor") || !flags.Changed("json") {
		t.Errorf("the factor is %v, --json is %v: %v", flags.Lookup("replication-factor").Value, flags.Lookup("json").Value, err)
	}
}

func TestStatusOfDirectory(t *testing.T) {
	c := newScriptedCluster(t)
	c.m.Moves = []ring.Move{{Partition: ring.Directory, To: []ring.NodeID{1, 2, 3, 4}}}
	c.waits = []wire.Wait{{Partition: ring.Directory, Reason: "it is copied"}}
	s := status.Summarize(status.Observe(t.Context(), c))
	var out strings.Builder
	if err := printStatus(&out, s, false); err != nil || !strings.Contains(out.String(), "1-4  it is copied") {
		t.Errorf("%v\n%s", err, &out)
	}
	if !s.Sound() || len(s.Partitions) != 4 || s.Directory.Leader != c.m.DirectoryOwners[0] {
		t.Errorf("while the directory moves: %+v", s)
	}
	c.m.Epoch, c.m.Moves, c.waits = 1, nil, nil
	if s := status.Summarize(status.Observe(t.Context(), c)); !s.Sound() || s.Directory != nil {
		t.Errorf("during an upgrade: %+v", s)
	}
}
