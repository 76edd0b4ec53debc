package gate

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestCostlyCommandsRunWithinTheBudget(t *testing.T) {
	b := newBench(t, shopRules)
	for _, o := range []store.Op{{Kind: store.Join}, store.NewScript(nil).Op(nil, 0, false), store.DoOp([][]byte{[]byte("spop"), []byte("shop:1")})} {
		if !b.send(replica, requestFor(o)) || !b.passedCommand().Large {
			t.Errorf("%v has not passed as a large command", o)
		}
	}
}

func TestPaddingHoldsNoMemory(t *testing.T) {
	b, q := newBench(t, shopRules), requestFor(put("shop:1"))
	q.Body = field.AppendBytes(q.Body, 1000, make([]byte, 1<<20))
	b.send(replica, q)
	if bytes := cap(b.passed.(message.Request).Body); bytes > 1<<10 {
		t.Errorf("the request holds %d bytes", bytes)
	}
}

func TestWaiterSendsOnlyBlockingCommands(t *testing.T) {
	q := requestFor(put("shop:1"))
	q.Wait = &message.Wait{Step: message.Take, Keys: []string{"shop:1"}, Type: uint8(collection.ListType)}
	if newBench(t, shopRules).send(replica, q) {
		t.Error("a put has passed")
	}
}

func TestOnlyTheOwnerStoresAUsersKey(t *testing.T) {
	verdicts := map[store.Verdict]int{}
	for partition := range 2 {
		b := newStoreBench(t)
		b.apply(store.RaisePartition(store.Level, partition, 2))
		reply, _ := store.DecodeReply(b.run(requestFor(put("shop:1"))))
		verdicts[reply.Verdict]++
	}
	if verdicts[store.Applied] != 1 || verdicts[store.Misplaced] != 1 {
		t.Errorf("the verdicts are %v", verdicts)
	}
}

func TestPositionsAreLimited(t *testing.T) {
	c, _ := store.DecodeCommand(requestFor(put("shop:1")).Body)
	for p := range maxPositions + 1 {
		c.After = append(c.After, store.MessagePosition{Partition: p})
	}
	if newBench(t, shopRules).send(replica, message.Request{Body: c.AppendTo(nil)}) {
		t.Errorf("%d positions have passed", len(c.After))
	}
}

func TestOnlyAMirrorGetsNoticesAndItNamesItsUser(t *testing.T) {
	pass := func(user string, o store.Op) (notify, follower uint64) {
		b, q := newBench(t, shopRules), requestFor(o)
		b.conn, _ = b.Login(user, []byte("secret"), "client")
		q.Notify = 7
		b.send(replica, q)
		return b.passed.(message.Request).Notify, b.passedCommand().Ops[0].Version
	}
	forged := store.FollowOp(0, "shop:", nil)
	forged.SetFollower(1)
	notify, shop := pass("shop", forged)
	if _, other := pass("other", forged); notify != 7 || shop <= 1 || shop == other {
		t.Errorf("the mirror passes with the notice %d, and its users are %d and %d", notify, shop, other)
	}
	if notify, _ := pass("shop", store.Op{Kind: store.Get, Key: []byte("shop:1")}); notify != 0 {
		t.Error("a Get may ask for a notice")
	}
}
