package store

import "testing"

func newCountingClient(t *testing.T, level uint64) *client {
	c := newClient(t)
	c.stamp = 1e18
	c.store.Apply(c.stamp, RaisePartition(level, 0, 1))
	return c
}

func TestScriptsUseTheCountsOfTheirOperation(t *testing.T) {
	for _, row := range []struct {
		level   uint64
		call    string
		reply   string
		missing Audience
	}{
		{Level, `return 0 + redis.call('publish', 'c', 'm')`, ":3 ", ""},
		{Level, `return (redis.pcall('SPUBLISH', 'c', 'm'))`, ":2 ", ""},
		{Level, `return redis.call('pubsub', 'numsub', 'c')`, "*2 $1 c :1 ", ""},
		{Level, `redis.call('publish', 'other', 'm') return 7`, ":7 ", ""},
		{Level, `return redis.call('publish', string.rep('c', 20000), 'm')`, "-ERR", ""},
		{Level, `return {redis.call('publish', 'other', 'm')}`, "", "pother"},
		{Level, `local function send() return redis.call('spublish', '', 'm') end return send() + 1`, "", "s"},
		{Level, `return select(2, pcall(redis.call, 'pubsub', 'numsub', 'c', 'd'))`, "", "nd"},
		{Level, `return pcall(redis.call, 'publish', 'd', 'm')`, "", "pd"},
		{StandaloneLevel, `return 0 + redis.call('publish', 'c', 'm')`, ":0 ", ""},
		{StandaloneLevel, `return 0 + redis.call('publish', 'other', 'm')`, ":0 ", ""},
		{StandaloneLevel, `return redis.call('pubsub', 'numsub', 'c')`, "-ERR PUBSUB NUMSUB needs", ""},
	} {
		c := newCountingClient(t, row.level)
		op := script(`redis.call('incr', 'runs') redis.call('publish', 'first', 'm') ` + row.call)
		op.AddCount("pc", 3)
		op.AddCount("sc", 2)
		op.AddCount("nc", 1)
		result := c.eval(op)
		if missing, _ := result.MissingCount(); missing != row.missing {
			t.Errorf("%s: the missing count is %q, want %q", row.call, missing, row.missing)
		}
		if row.missing == "" {
			c.says(result, OK, row.reply)
			continue
		}
		if events := c.store.TakeEvents(); events != nil && len(events.Messages) > 0 {
			t.Errorf("%s: the undone script has published %v", row.call, events.Messages)
		}
		c.says(c.eval(script(`return redis.call('exists', 'runs')`)), OK, ":0 ")
	}
}

func TestAReturnedCountIsThatOfTheDeliveredMessage(t *testing.T) {
	for level, want := range map[uint64]string{StandaloneLevel: ":0 ", Level: ":5 "} {
		c := newCountingClient(t, level)
		op := script(`redis.call('publish', 'first', 'm') return redis.call('publish', 'c', 'm')`)
		encoded := c.apply(c.next(true, Op{Kind: Begin}, op)).AppendTo(nil)
		counted, err := DecodeReply(WithReceivers(encoded, c.store.TakeEvents().Messages, []uint64{9, 5}))
		if err != nil {
			t.Fatal(err)
		}
		c.says(counted.Results[1], OK, want)
	}
}

func TestScriptsUseACensusFromLevel11On(t *testing.T) {
	for _, level := range []uint64{StandaloneLevel, Level} {
		c, op := newCountingClient(t, level), script(`return redis.call('pubsub', 'numsub', 'c', 'd')`)
		op.SetCensus([]string{"c"}, []int{4})
		c.says(c.eval(op), OK, "*4 $1 c :4 $1 d :0 ")
	}
}

func FuzzCounts(f *testing.F) {
	var op Op
	op.AddCount("pnews", 300)
	op.AddCount("s", 0)
	f.Add(op.counts(), []byte("news"))
	f.Add(op.counts()[:7], []byte("news"))
	f.Add([]byte{0, 0, 0xff, 0xff, 0x7f}, []byte{})
	f.Fuzz(func(t *testing.T, counts, channel []byte) {
		count, found := findCount(counts, ChannelReceivers, channel)
		if !found {
			return
		}
		var again Op
		again.AddCount(Audience("p"+string(channel)), count)
		if same, _ := findCount(again.counts(), ChannelReceivers, channel); same != count || count < 0 {
			t.Errorf("the count %d became %d", count, same)
		}
	})
}
