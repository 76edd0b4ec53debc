package cluster

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// A tag has three streams. The queue has a consumer group, and entries are removed from it. The log only grows, so a
// reader knows which entries it must not miss. The third stream takes its IDs from the clock.
var (
	streamWrites = []string{
		"XADD queue 1-* f job", "XADD queue 1-* f job", "XADD queue MAXLEN 5 1-* f job", "XADD log 1-* f job", "XADD log 1-* f job",
		"XADD clock MAXLEN 2 * f job", "XADD clock MAXLEN 2 * f job", "XGROUP CREATE queue g 0 MKSTREAM",
		"XREADGROUP GROUP g name COUNT 2 STREAMS queue >", "XREADGROUP GROUP g name COUNT 3 STREAMS queue 0",
		"XACK queue g recent older", "XAUTOCLAIM queue g name 0 0 COUNT 2", "XDEL queue recent",
	}
	rareStreamWrites = []string{"DEL queue", "XGROUP DESTROY queue g", "XTRIM queue MAXLEN 1"}
	streamReads      = []string{"XRANGE queue - +", "XPENDING queue g", "XPENDING queue g", "XREAD STREAMS queue older"}
	streamWaits      = []string{
		"XREADGROUP GROUP g name COUNT 1 BLOCK wait STREAMS queue >", "XREADGROUP GROUP g name COUNT 3 BLOCK wait STREAMS queue >",
		"XREAD BLOCK wait STREAMS log $", "XREAD BLOCK wait STREAMS log $", "XREAD BLOCK wait STREAMS queue recent",
	}
)

// drawStreamed generates a command or a transaction on streams. The first thread of a client never waits.
func (t *thread) drawStreamed() *operation {
	e := drawTag(t.keys.streams, t.chance)
	e.streams, e.blocks = true, t.number > 0 && t.chance.Chance(0.6)
	templates, commands := streamWrites, 1
	switch {
	case e.blocks:
		templates = streamWaits
		if !t.chance.Chance(0.1) {
			e.wait = t.drawTime(longestWait)
		}
	case t.chance.Chance(t.plan.Work.Reads):
		templates = streamReads
	case t.chance.Chance(0.04):
		templates = rareStreamWrites
	case t.chance.Chance(0.15):
		e.ops, commands = []store.Op{t.drawCommand(e, "MULTI key")}, 3
	}
	queue := string(e.name) + "a"
	last := int(t.seen[queue].version)
	filler := strings.NewReplacer("queue", queue, "log", string(e.name)+"b", "clock", string(e.name)+"c",
		"wait", fmt.Sprint(e.wait.Milliseconds()), "recent", fmt.Sprint("1-", last), "older", fmt.Sprint("1-", max(last-1-t.chance.IntN(4), 0)))
	for range commands {
		e.ops = append(e.ops, t.drawCommand(e, filler.Replace(pick(t, templates))))
	}
	e.pipelined = !e.blocks
	return e
}

var (
	sequenceNumber = regexp.MustCompile(`\n1-(\d+)\r`)
	lastDelivered  = regexp.MustCompile(`last-delivered-id\s+\S+\s+(\S+)`)
)

// watchStreams checks that a reader at $ gets every entry that is added after it has begun to wait. It also remembers
// an ID of the queue for later commands.
func (t *thread) watchStreams(e *operation) {
	op, done := &e.ops[len(e.ops)-1], e.call.Done
	e.unseen = -1
	if e.blocks && bytes.HasSuffix(op.Key, []byte("b")) {
		e.call.Parked = func() {
			if length := t.peek(t.locate(op.Key), doOp("XLEN", string(op.Key))); length.Code == store.OK {
				e.unseen, _ = strconv.Atoi(strings.Trim(string(length.Value), ":\r\n"))
			}
		}
	}
	e.call.Done = func(c *router.Call) {
		if c.Err == nil {
			result := &c.Results[len(c.Results)-1]
			if id := sequenceNumber.FindSubmatch(result.Value); id != nil {
				first, _ := strconv.Atoi(string(id[1]))
				t.seen[string(op.Key)] = (seenValue{version: uint64(first)})
				if e.unseen >= 0 && first > e.unseen {
					t.fail(check.WaitersServed, fmt.Sprintf("client %d missed the entry 1-%d while it was blocked\nrequest: %v", t.clientNumber(), e.unseen, c))
				}
			}
			if bytes.Contains(result.Value, []byte("no longer exists")) { // the checks compare the reply with the store's
				result.Value = fmt.Appendf(nil, "-NOGROUP No such key '%s' or consumer group 'g' in XREADGROUP with GROUP option\r\n", op.Key)
			}
		}
		done(c)
	}
}

// readerHasEntry reports whether a blocking read of a stream has no reason to wait.
func (r *run) readerHasEntry(e *operation) bool {
	op := e.ops[0]
	partition, key, after := r.locate(op.Key), string(op.Key), string(op.Args[len(op.Args)-1])
	if exists := r.peek(partition, store.Op{Kind: store.Exists, Key: op.Key}); exists.Type != collection.StreamType {
		return after == ">" && exists.Code == store.OK
	}
	switch after {
	case "$":
		return e.unseen >= 0 && sequenceNumber.Match(r.peek(partition, doOp("XRANGE", key, fmt.Sprint("1-", e.unseen), "+")).Value)
	case ">":
		id := lastDelivered.FindSubmatch(r.peek(partition, doOp("XINFO", "GROUPS", key)).Value)
		if id == nil {
			return true
		}
		after = string(id[1])
	}
	return sequenceNumber.Match(r.peek(partition, doOp("XRANGE", key, "("+after, "+")).Value)
}

// checkStreamReaders checks that one entry wakes all readers of a stream, and that its deletion wakes a group's reader.
func (r *run) checkStreamReaders() {
	if r.plan.Work.Streams == 0 {
		return
	}
	l := &line{run: r, key: "readers"}
	defer l.dismiss()
	if !r.prepares(doOp("XGROUP", "CREATE", l.key, "g", "$", "MKSTREAM")) {
		return
	}
	var waiting []*router.Call
	block := func(command ...string) {
		settled := false
		c := &router.Call{Ops: []store.Op{doOp(command...)}, Block: true, Timeout: healLimit, Parked: func() { settled = true }}
		c.Done = func(*router.Call) {
			settled, waiting = true, slices.DeleteFunc(waiting, func(other *router.Call) bool { return other == c })
		}
		r.world.Send(r.clients[len(l.waiters)%len(r.clients)], router.Submit{Calls: []*router.Call{c}})
		l.waiters, waiting = append(l.waiters, c), append(waiting, c)
		r.waitFor(func() bool { return settled }, healLimit)
	}
	wakeAll := func(op store.Op) {
		if r.prepares(op) && !r.waitFor(func() bool { return len(waiting) == 0 }, healLimit) && !r.over() {
			r.failf(check.WaitersServed, "%d of the readers of a stream stayed blocked for %v after %v", len(waiting), healLimit, op)
		}
	}
	for range lineLength {
		block("XREAD", "BLOCK", "0", "STREAMS", l.key, "$")
	}
	wakeAll(doOp("XADD", l.key, "1-0", "f", "v"))
	if r.prepares(doOp("XGROUP", "SETID", l.key, "g", "$")) {
		block("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", l.key, ">")
		wakeAll(store.Op{Kind: store.Delete, Key: []byte(l.key)})
	}
}
