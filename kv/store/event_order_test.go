package store

import (
	"reflect"
	"testing"
)

func newOrderedParticipant(t *testing.T, level uint64) *client {
	c := newClient(t)
	c.stamp++
	c.store.Apply(c.stamp, RaisePartition(level, 1, 2))
	return c
}

func TestOnlyTheCorrectionLevelPlacesMessages(t *testing.T) {
	after := []MessagePosition{{0, 7}}
	for _, level := range []uint64{MigrationLevel, CorrectionLevel} {
		c := newOrderedParticipant(t, level)
		command := Command{Session: Session{1, 1, 1, 0}, Ops: []Op{lineOp("PUBLISH c m")}, After: after}
		reply := c.apply(command)
		order := c.store.TakeEvents().Messages[0].Order
		var wantPublished []MessagePosition
		var wantOrder *MessageOrder
		if level == CorrectionLevel {
			wantPublished, wantOrder = []MessagePosition{{1, c.stamp}}, &MessageOrder{After: after}
		}
		if !reflect.DeepEqual(reply.Published, wantPublished) || !reflect.DeepEqual(order, wantOrder) {
			t.Errorf("level %d: published at %v with the order %v", level, reply.Published, order)
		}
		if again := c.apply(command); !reflect.DeepEqual(again.Published, wantPublished) {
			t.Errorf("level %d: a repeated command has published at %v", level, again.Published)
		}
	}
}

func TestARoundLocksMessagesAndTime(t *testing.T) {
	c := newOrderedParticipant(t, CorrectionLevel)
	order := &MessageOrder{Round: stepID(1, 0), Partitions: []int{0, 1}}
	const reserved = roundTime*1000 + 500
	c.logAt(roundTime, append(stepOps(stepID(1, 1), StepID{}, "SPUBLISH a m"), ReserveTimeOp(reserved), order.Op([]uint64{3}))...)
	if events := c.store.TakeEvents(); events != nil && len(events.Messages) > 0 {
		t.Errorf("the dry run has published %v", events.Messages)
	}
	readsTime := script("return redis.call('time')[2]")
	for _, op := range []Op{lineOp("PUBLISH c m"), script("redis.call('publish', 'c', 'm')"), readsTime} {
		c.logs("locked", op)
	}
	c.logs("$-1", script("redis.call('set', 'd', 'v')"))
	c.logs("ok", stepOps(stepID(2, 0), stepID(1, 1))...)
	want := []Event{
		{Kind: ShardPublished, Name: "a", Payload: []byte("m"), Order: order, Rank: 3, countFor: inRound},
		{Kind: OrderEnd, Order: order, Rank: lastRank},
	}
	if got := c.store.TakeEvents().Messages; !reflect.DeepEqual(got, want) {
		t.Errorf("the release has published %+v", got)
	}
	c.logs("$6 100501", readsTime)
}

func FuzzMessageOrder(f *testing.F) {
	f.Add((&MessageOrder{After: []MessagePosition{{3, 4}}, Round: stepID(1, 0), Partitions: []int{0, 300}}).Op([]uint64{1}).Value)
	f.Fuzz(func(t *testing.T, b []byte) {
		order, err := DecodeMessageOrder(b)
		if err != nil {
			return
		}
		if again, err := DecodeMessageOrder(order.AppendTo(nil)); err != nil || !reflect.DeepEqual(again, order) {
			t.Errorf("%+v became %+v, %v", order, again, err)
		}
	})
}
