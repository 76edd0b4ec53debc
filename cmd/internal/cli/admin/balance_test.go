package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// An unevenCluster has six nodes and replicas of 10 MiB. Node 1 holds seven, and has the only memory limit, of 75 MiB.
type unevenCluster struct {
	*scriptedCluster
	// conflicts is how many changes of the balance will meet a newer map.
	conflicts int
	// isChased puts all calls on whichever node leads the most partitions.
	isChased bool
	// undoes makes the cluster restore the former balance instead of moving anything.
	undoes bool
	out    strings.Builder
}

func newUnevenCluster(t *testing.T) (*unevenCluster, adminRun) {
	var members []ring.Member
	for id := ring.NodeID(1); id <= 6; id++ {
		members = append(members, ring.Member{ID: id})
	}
	m, err := directory.FirstMap(7, "test", members, 16, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch, m.Level = 2, store.Level
	c := &unevenCluster{scriptedCluster: &scriptedCluster{m: m}}
	r := adminRun{adminFlags{wait: waitLimit(time.Hour)}, c, &c.out, &c.out}
	r.Timeout = time.Minute
	return c, r
}

func (c *unevenCluster) Status(ctx context.Context, node actors.NodeID) (wire.NodeStatus, error) {
	s, err := c.scriptedCluster.Status(ctx, node)
	led := make([]int, len(c.m.Members)+1)
	for _, owners := range c.m.Owners {
		led[owners[0]]++
	}
	for i := range s.Replicas {
		r := &s.Replicas[i]
		r.Summary.MemoryBytes = 10 << 20
		r.Raft.Leader, r.Raft.Vote.Term = raft.ID(c.m.Owners[wire.Partition(r.Group)][0]), 1
		if c.isChased && int(node) == slices.Index(led, slices.Max(led)) {
			r.CallRate = 1000
		}
	}
	if node == 1 {
		s.MaxMemory = 75 << 20
	}
	return s, err
}

// Admin completes the moves of a new balance after a second.
func (c *unevenCluster) Admin(ctx context.Context, command directory.Command) (ring.Map, error) {
	if command.Kind == directory.Reconcile && c.conflicts > 0 {
		c.conflicts--
		c.m.Epoch++
	} else if command.Kind == directory.Reconcile {
		c.laterAt = time.Now().Add(time.Second)
		c.later = func(c *scriptedCluster) { c.m, _ = directory.Goal(c.m) }
		if c.undoes {
			before := c.m.Balance
			c.later = func(c *scriptedCluster) { c.m.Balance = before }
		}
	}
	return c.scriptedCluster.Admin(ctx, command)
}

func TestBalanceRelievesANodeAndRefusesToFillIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newUnevenCluster(t)
		dry := r
		dry.dryRun = true
		if err := dry.runBalance(t.Context()); err != nil || c.m.Epoch != 2 || !strings.Contains(c.out.String(), "node 1 is 93% full") {
			t.Fatalf("a dry run: %v, at epoch %d\n%s", err, c.m.Epoch, &c.out)
		}
		p := slices.IndexFunc(c.m.Owners, func(owners []ring.NodeID) bool { return !slices.Contains(owners, 1) })
		refuses := func(want string, edit balanceEdit) {
			t.Helper()
			epoch := c.m.Epoch
			if err := r.editBalance(t.Context(), edit); !strings.Contains(fmt.Sprint(err), want) || c.m.Epoch != epoch {
				t.Errorf("got %v and %d changes of the map, want %q and none", err, c.m.Epoch-epoch, want)
			}
		}
		refuses("would fill node 1 to 107%", moveByHand(p, []string{fmt.Sprint(c.m.Owners[p][0]), "1"}))
		refuses("and not on node 1", moveByHand(p, []string{"1", fmt.Sprint(c.m.Owners[p][0])}))
		refuses("has no node 9", moveByHand(p, []string{"9"}))
		refuses("partition 16 does not exist", resetExceptions([]int{16}))
		c.damaged = c.m.Owners[p][1]
		refuses("damaged", moveByHand(p, []string{fmt.Sprint(c.damaged)}))

		c.damaged, c.conflicts = 0, 2
		if err := r.runBalance(t.Context()); err != nil || len(c.m.PartitionsOf(1)) > 6 {
			t.Fatalf("%v, and node 1 holds %v\n%s", err, c.m.PartitionsOf(1), &c.out)
		}
		second := c.m.PartitionsOf(1)[0]
		to := ring.Without([]ring.NodeID{2, 3, 4}, c.m.Owners[second])[0]
		if err := r.editBalance(t.Context(), moveByHand(second, []string{"1", fmt.Sprint(to)})); err != nil {
			t.Fatal(err)
		}
		refuses("would fill node 1 to 93%", resetExceptions(nil))
		moved := c.m.Balance.Exceptions[0].Partition
		if err := r.editBalance(t.Context(), resetExceptions([]int{moved})); err != nil || !c.m.Owns(1, moved) {
			t.Errorf("resetting one partition: %v, with the owners %v", err, c.m.Owners[moved])
		}
	})
}

func TestBalanceRunEndsUnderAShiftingLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newUnevenCluster(t)
		c.isChased = true
		if err := r.runBalance(t.Context()); !strings.Contains(fmt.Sprint(err), "still uneven after") {
			t.Errorf("%v\n%s", err, &c.out)
		}
	})
}

func TestMoveByHandFailsIfItIsUndone(t *testing.T) {
	c, r := newUnevenCluster(t)
	lead := status.BalanceChange{Partition: 3, To: c.m.Owners[3][1], Manual: true}
	if _, err := r.await(t.Context(), untilChanged([]status.BalanceChange{lead})); !strings.Contains(fmt.Sprint(err), "another command") {
		t.Errorf("got %v", err)
	}
}

func TestMoveByHandMeetsAPlannedMove(t *testing.T) {
	const p = 7
	c, _ := newUnevenCluster(t)
	owners := c.m.Owners[p]
	others := ring.Without(owners, []ring.NodeID{1})
	from, stays, to := others[0], others[1], ring.Without([]ring.NodeID{2, 3, 4, 5, 6}, owners)[0]
	c.m.Balance.Exceptions = []ring.Exception{{Partition: p, From: from, To: to}}
	move := func(from, to ring.NodeID) (ring.Balance, []status.BalanceChange, error) {
		return moveByHand(p, []string{fmt.Sprint(from), fmt.Sprint(to)})(observe(t.Context(), c))
	}
	for _, stage := range []string{"under way", "complete"} {
		next, changes, err := move(from, to)
		if err != nil || !next.Exceptions[0].Manual || !changes[0].Manual || c.m.Balance.Exceptions[0].Manual {
			t.Errorf("%s: the same move stores %+v and reports %+v, %v", stage, next, changes, err)
		}
		if _, changes, err = move(from, stays); err == nil {
			t.Errorf("%s: a move to another owner reports %+v", stage, changes)
		}
		next, changes, err = move(to, from)
		if err != nil || len(next.Exceptions) > 0 || changes[0].Manual || !strings.Contains(changes[0].Reason, "may move it again") {
			t.Errorf("%s: the move back stores %+v and reports %+v, %v", stage, next, changes, err)
		}
		c.m, _ = directory.Goal(c.m)
	}
}

func TestBalanceWaitFailsIfAMoveIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newUnevenCluster(t)
		c.undoes, r.json = true, true
		if err := r.runBalance(t.Context()); !strings.Contains(fmt.Sprint(err), "canceled or redirected") || c.m.Epoch != 3 {
			t.Errorf("run: %v, after %d requests", err, c.m.Epoch-2)
		}
		owners := c.m.Owners[7]
		from, to := ring.Without(owners, []ring.NodeID{1})[1], ring.Without([]ring.NodeID{2, 3, 4, 5, 6}, owners)[0]
		for _, e := range []ring.Exception{{Partition: 7, From: from, To: to}, {Partition: 7, To: owners[1]}} {
			c.m.Balance.Exceptions = []ring.Exception{e}
			c.m, _ = directory.Goal(c.m)
			if err := r.editBalance(t.Context(), resetExceptions(nil)); !strings.Contains(fmt.Sprint(err), "canceled or redirected") {
				t.Errorf("reset of %+v: %v", e, err)
			}
		}
		if strings.Contains(c.out.String(), `"done":true`) {
			t.Errorf("a canceled move is reported as done:\n%s", &c.out)
		}
	})
}

func TestDrainFitsThanksToBalancing(t *testing.T) {
	for _, mode := range []ring.BalanceMode{ring.BalanceOn, ring.BalanceOff} {
		c, r := newUnevenCluster(t)
		c.m.Balance.Mode, r.wait = mode, 0
		err := r.change(t.Context(), directory.Command{Kind: directory.Drain}, []string{"6"})
		if (err == nil) != (mode == ring.BalanceOn) || (err != nil && !strings.Contains(err.Error(), "understudy balance on")) {
			t.Errorf("mode %d: %v", mode, err)
		}
		if strings.Contains(c.out.String(), "to nodes 1") {
			t.Errorf("mode %d: copies are announced for the small node:\n%s", mode, &c.out)
		}
	}
}

func TestBalanceWrongUse(t *testing.T) {
	for args, want := range map[string]string{
		"move 1 2": "expected 3 arguments", "lead x 1": "not the number of a partition", "move 1 0 2": "neither a node ID",
		"reset all": "not the number of a partition", "on 1": "wrong number of arguments",
		"reset 3 --wait 7": "could be a time or a partition",
	} {
		if code, _, errs := understudy(t, strings.Fields("balance "+args)...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("balance %s: exit code %d, want %q: %s", args, code, want, errs)
		}
	}
}

func TestStatusNamesTheTopOfManyPartitions(t *testing.T) {
	s := status.Cluster{Nodes: []status.Node{{ID: 1, CallsPerSecond: 5}}}
	for p := range 1000 {
		s.Partitions = append(s.Partitions, status.Partition{Partition: p, DataBytes: uint64(p) << 10, Leader: 1, Replicas: []status.Replica{{Node: 1}}})
	}
	s.Partitions[70].CallsPerSecond = 5
	const want = "1     5        70 (5/s)           999 (999 KiB)\n"
	var out strings.Builder
	if err := printStatus(&out, s, false); err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("%v; the output ends with %q", err, out.String()[out.Len()-len(want):])
	}
}
