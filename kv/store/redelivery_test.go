package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/scope"
)

// afterReturn is a time by which the elements that were popped at roundTime have returned.
const afterReturn = roundTime + 11_000

// newQueue returns a store in which redelivery covers the list q, which holds a, b, c and d.
func newQueue(t *testing.T) *client {
	c := newClient(t)
	c.raise(Level)
	c.logAt(roundTime, SetRedeliveryOp(Redelivery{On: true, Scope: scope.Scope{Prefixes: []string{"q"}}}, scope.AllParts))
	c.logAt(roundTime, lineOp("rpush q a b c d"))
	return c
}

func coveredPop(line string) Op {
	o := lineOp(line)
	o.Redeliver = true
	return o
}

func (c *client) pop(now uint64, line string) Receipt {
	o := coveredPop(line)
	receipt, _ := c.logAt(now, o).Results[0].Receipt(&o)
	return receipt
}

// tickUntil applies the entries that an idle leader would append, each a second late.
func (c *client) tickUntil(end uint64) {
	for due := c.store.Due(); due != 0 && due/millisecond+999 <= end; due = c.store.Due() {
		c.evict(max(due/millisecond+999, uint64(c.store.clock)), nil)
	}
}

func describeLists(items func(func(*Item) bool)) string {
	var words []string
	for item := range items {
		words = append(words, fmt.Sprintf("%d/%s:", item.DB, item.Key))
		if item.Collection != nil {
			for element := range item.Collection.Elements(0) {
				words = append(words, element)
			}
		}
	}
	return strings.Join(words, " ")
}

func TestUnconfirmedElementsReturn(t *testing.T) {
	swap := Op{Kind: Swap, OtherDB: 3}
	for name, test := range map[string]struct {
		pops      []string
		meanwhile []Op
		confirmed []int
		want      string
	}{
		"both ends":            {pops: []string{"lpop q", "brpop none q 0", "lmpop 1 q left count 2"}, want: "0/q: a b c d"},
		"some confirmed":       {pops: []string{"rpop q", "blmpop 0 2 none q right count 2", "rpop q"}, confirmed: []int{1}, want: "0/q: a d"},
		"all confirmed, twice": {pops: []string{"lpop q 9"}, confirmed: []int{0, 0}},
		"deleted":              {pops: []string{"rpop q"}, meanwhile: []Op{lineOp("del q")}, want: "0/q: d"},
		"renamed":              {pops: []string{"rpop q"}, meanwhile: []Op{lineOp("rename q r")}, want: "0/q: d 0/r: a b c"},
		"retyped":              {pops: []string{"rpop q"}, meanwhile: []Op{lineOp("set q 1")}, want: "0/q:"},
		"flushed":              {pops: []string{"rpop q"}, meanwhile: []Op{{Kind: Clear, OnlyDB: true}}},
		"other flushed":        {pops: []string{"rpop q"}, meanwhile: []Op{{Kind: Clear, OnlyDB: true, DB: 1}}, want: "0/q: a b c d"},
		"flush undone":         {pops: []string{"rpop q"}, meanwhile: []Op{{Kind: Begin}, {Kind: Clear}, {Kind: Require, Version: 1}}, want: "0/q: a b c d"},
		"swapped":              {pops: []string{"rpop q", "rpop q"}, meanwhile: []Op{swap}, confirmed: []int{1}, want: "3/q: a b d"},
		"turned off":           {pops: []string{"rpop q"}, meanwhile: []Op{SetRedeliveryOp(Redelivery{}, scope.AllParts)}, want: "0/q: a b c d"},
		"not covered":          {meanwhile: []Op{lineOp("rpop q"), lineOp("rename q r"), coveredPop("rpop r")}, want: "0/r: a b"},
	} {
		c := newQueue(t)
		var receipts []Receipt
		for _, line := range test.pops {
			receipts = append(receipts, c.pop(roundTime, line))
		}
		c.logAt(roundTime, test.meanwhile...)
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 64))
		c.tickUntil(roundTime + uint64(ConfirmationTime.Milliseconds()))
		for _, i := range test.confirmed {
			c.logAt(uint64(c.store.clock), ConfirmPopsOp(receipts[i]))
		}
		backup, streamed := describeLists(c.store.Items()), c.streamedLists()
		c.tickUntil(afterReturn)
		if got := describeLists(c.store.visibleItems()); got != test.want || backup != got || streamed != got || c.store.Due() != 0 {
			t.Errorf("%s: got %q after the backups %q and %q, want %q; the next sweep is at %d", name, got, backup, streamed, test.want, c.store.Due())
		}
	}
}

// streamedLists describes the store as a backup of its snapshot would.
func (c *client) streamedLists() string {
	var items []*Item
	l := NewLoader()
	l.Stream(func(item *Item) { items = append(items, new(*item)) })
	l.Add(all(c.store.Snapshot(), 64))
	rest, err := l.Store()
	if err != nil {
		c.t.Fatal(err)
	}
	return describeLists(rest.WithUnconfirmed(slices.Values(items)))
}

func TestElementsReturnAfterTheClockIsSetBack(t *testing.T) {
	const day = 24 * 3600_000
	c := newQueue(t)
	c.pop(roundTime+day, "rpop q")
	if !c.store.NeedsRescheduling(roundTime*millisecond) || c.store.NeedsRescheduling((roundTime+day)*millisecond) {
		t.Error("only the earlier time must need an entry")
	}
	c.evict(roundTime, nil)
	c.tickUntil(afterReturn)
	if got := describeLists(c.store.visibleItems()); got != "0/q: a b c d" {
		t.Errorf("the lists are %q", got)
	}
}

func TestLateConfirmationDoesNotCoverTheNextPop(t *testing.T) {
	c := newQueue(t)
	late := c.pop(roundTime, "rpop q")
	c.tickUntil(afterReturn)
	c.pop(afterReturn, "rpop q")
	c.logAt(afterReturn, ConfirmPopsOp(late))
	c.tickUntil(2 * afterReturn)
	c.reads(":4", "llen q")
	if returned, _ := c.store.Redelivered(); returned != 2 {
		t.Errorf("%d returns were counted", returned)
	}
}

func TestConfirmationMayFollowALongOutage(t *testing.T) {
	const hour = 3_600_000
	c := newQueue(t)
	c.logAt(hour, ConfirmPopsOp(c.pop(roundTime, "rpop q")))
	c.tickUntil(2 * hour)
	c.reads(":3", "llen q")
}

func TestManyElementsReturnInOrder(t *testing.T) {
	c := newQueue(t)
	for i := range 2 * expiredPerEmptyEntry {
		c.logAt(roundTime, lineOp(fmt.Sprint("rpush q ", i)))
	}
	want, bytes := describeLists(c.store.visibleItems()), c.store.MemoryBytes()
	c.pop(roundTime, "lpop q 99999")
	if c.store.Len() != 0 || c.store.MemoryBytes() < bytes {
		t.Errorf("the unconfirmed elements count as %d keys and %d bytes", c.store.Len(), c.store.MemoryBytes())
	}
	c.tickUntil(afterReturn)
	if got := describeLists(c.store.visibleItems()); got != want || c.store.MemoryBytes() != bytes {
		t.Errorf("got %.40s with %d bytes, want %d bytes", got, c.store.MemoryBytes(), bytes)
	}
}

// logOnFullDisk is logAt with a final ceiling that permits no growth.
func (c *client) logOnFullDisk(now uint64, ops ...Op) Reply {
	c.stamp++
	c.serial++
	command, _ := c.store.WithoutDiskGrowth(Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: ops, Large: true}.AppendTo(nil))
	return c.decode(c.store.Apply(c.stamp, WithTime(c.store.WithCeiling(command, 1, true), c.stamp, now*millisecond)))
}

func TestQueueDrainsOnAFullDisk(t *testing.T) {
	c, pop := newQueue(t), coveredPop("rpop q 4")
	receipt, _ := c.logOnFullDisk(roundTime, pop).Results[0].Receipt(&pop)
	c.logOnFullDisk(roundTime, ConfirmPopsOp(receipt))
	if bytes := c.store.MemoryBytes(); bytes != 0 {
		t.Errorf("%d bytes are left", bytes)
	}
}

// Expiry gives a collection the stamp of the entry before the entry's step runs.
func TestDryRunIsUndoneAfterExpiryInItsEntry(t *testing.T) {
	c := newQueue(t)
	c.pop(roundTime, "rpop q")
	c.logAt(roundTime, lineOp("hset h a 1 b 2"), lineOp("hpexpire h 10500 fields 1 a"))
	c.tickUntil(afterReturn - 1500)
	c.logOnFullDisk(afterReturn, stepOps(stepID(1, 1), StepID{}, "lpop q", "hpexpire h 50000 fields 1 b")...)
	c.logAt(afterReturn, stepOps(stepID(2, 0), StepID{})...)
	c.reads(":4", "llen q")
	c.reads("*1 :-1", "httl h fields 1 b")
}

func FuzzDecodeRedelivery(f *testing.F) {
	f.Add(Redelivery{On: true, Scope: scope.Scope{Databases: 5, Prefixes: []string{"queue:"}}}.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		first, _ := DecodeRedelivery(b)
		if again, err := DecodeRedelivery(first.AppendTo(nil)); err != nil || fmt.Sprint(again) != fmt.Sprint(first) {
			t.Errorf("%v became %v: %v", first, again, err)
		}
	})
}

func TestOnlyRenewedElementsWaitLonger(t *testing.T) {
	c := newQueue(t)
	c.pop(roundTime, "lpop q")
	slow := c.pop(roundTime, "lpop q 2")
	c.pop(roundTime, "lpop q")
	now := uint64(roundTime)
	for range 10 {
		now += 5000
		c.tickUntil(now)
		c.logAt(now, ReplyMoving.Op(slow))
	}
	c.wantQueued("a d")
	c.tickUntil(now + 7000)
	c.wantQueued("a d")
	c.tickUntil(now + 11_000)
	c.wantQueued("b c a d")
}

func TestManyRenewalsKeepAllTheirElements(t *testing.T) {
	const pops = 3 * MaxReceipts
	c := newQueue(t)
	c.logAt(roundTime, lineOp("rpush q"+strings.Repeat(" x", pops)))
	var receipts []Receipt
	for range pops {
		receipts = append(receipts, c.pop(roundTime, "rpop q"))
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(pops, func(i, j int) { receipts[i], receipts[j] = receipts[j], receipts[i] })
	c.tickUntil(roundTime + 6000)
	for some := range slices.Chunk(receipts, MaxReceipts) {
		c.logAt(roundTime+6000, ReplyMoving.Op(some...))
	}
	c.tickUntil(afterReturn)
	c.wantQueued("a b c d")
	c.tickUntil(afterReturn + 7000)
	c.wantQueued("a b c d" + strings.Repeat(" x", pops))
}

func TestNewEvidenceWaitsForItsLevel(t *testing.T) {
	receipt := Receipt{Key: "q", Count: 1}
	for _, o := range []Op{ReplyMoving.Op(receipt), ReplyReset.Op(receipt), SetRedeliveryOp(Redelivery{On: true, AcceptResets: true}, scope.AllParts)} {
		if level := (Command{Ops: []Op{o}}).Level(); level != FidelityLevel {
			t.Errorf("%v needs level %d", o, level)
		}
	}
}

// wantQueued checks the elements of q that clients can see.
func (c *client) wantQueued(want string) {
	c.t.Helper()
	encoded := c.logAt(uint64(c.store.clock), lineOp("lrange q 0 -1")).Results[0].Value
	isHeader := func(word string) bool { return strings.ContainsAny(word, "*$") }
	if got := strings.Join(slices.DeleteFunc(strings.Fields(string(encoded)), isHeader), " "); got != want {
		c.t.Errorf("the list holds %.50q, want %.50q", got, want)
	}
}

func TestClockOfTheCoordinatorDoesNotHurrySweeps(t *testing.T) {
	const now = 100_000
	for _, offset := range []int64{-5000, 5000} {
		for _, op := range []Op{coveredPop("rpop q"), {Kind: Size}} {
			c := newQueue(t)
			c.logAt(now, lineOp("rpush q e f g h i j k l"))
			c.pop(now, "rpop q")
			for round := uint64(1); round <= 20; round += 2 {
				c.logAt(now, StepHeader{ID: stepID(round, 1), Time: now + offset}.Op(Step), op)
				c.logAt(now, stepOps(stepID(round+1, 1), stepID(round, 1))...)
			}
			if returned, _ := c.store.Redelivered(); returned > 0 {
				t.Errorf("%v with an offset of %d ms: %d elements have returned at once", op, offset, returned)
			}
			c.tickUntil(now + afterReturn)
			c.reads(":12", "llen q")
		}
	}
}
