package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

// With tinyBudget and tinyScale, a command of 42 KiB is the largest, and takes the paths that 42 MiB take in production.
const tinyBudget, tinyScale = 512 << 10, 60

var commandBytes = int(budget.Divide(tinyBudget).CommandBytes())

// newTinyWorld returns three nodes, which all hold all partitions.
func newTinyWorld(t *testing.T, partitions int) *world {
	owners := make([][]ring.NodeID, partitions)
	for p := range owners {
		owners[p] = []ring.NodeID{ring.NodeID(1 + p%3), ring.NodeID(1 + (p+1)%3), ring.NodeID(1 + (p+2)%3)}
	}
	return newWorldOf(t, tinyScale, owners, tinyBudget)
}

// In these commands, X is the element and SRC its key. NEAR is a key of the same partition. FAR and THIRD are keys of two other
// partitions, if there are that many. A transaction is written as commands with " ; " between them.
var waysInAndOut = []struct {
	in  []string
	out []wayOut
}{
	{[]string{"LPUSH SRC X", "RPUSH SRC X next"}, []wayOut{
		{take: "LPOP SRC"}, {take: "BLPOP SRC 1"}, {take: "BLPOP FAR THIRD SRC 1"}, {take: "LMPOP 2 FAR SRC LEFT"},
		{take: "LINDEX SRC 0"}, {take: "LPOP SRC ; INCR NEAR"}, {take: "INCR FAR ; LPOP SRC ; INCR THIRD"},
		{"LMOVE SRC NEAR LEFT RIGHT", "RPOP NEAR"}, {"LMOVE SRC FAR LEFT RIGHT", "BRPOP FAR 1"},
		{"BLMOVE SRC NEAR LEFT LEFT 1", "LPOP NEAR"}, {"BLMOVE SRC FAR LEFT LEFT 1", "LPOP FAR"},
		{"RENAME SRC FAR", "LPOP FAR"},
		{take: "lua return redis.call('LPOP', 'SRC')"},
		{"lua local x = redis.call('LPOP', 'SRC') redis.call('RPUSH', 'NEAR', x) return {1, x}", "LPOP NEAR"},
		{"lua redis.call('INCR', 'THIRD') local x = redis.call('LPOP', 'SRC') redis.call('SET', 'FAR', x) return x", "GETDEL FAR"},
	}},
	{[]string{"SET SRC X", "APPEND SRC X"}, []wayOut{
		{take: "GET SRC"}, {take: "GETDEL SRC"}, {take: "SET SRC short GET"}, {take: "GETEX SRC PERSIST"},
		{take: "GETDEL SRC ; INCR FAR ; INCR THIRD"}, {"RENAME SRC NEAR", "GET NEAR"}, {"RENAME SRC FAR", "GET FAR"},
		{"lua local x = redis.call('GETDEL', 'SRC') redis.call('SET', 'NEAR', x) return x", "GET NEAR"},
		{"lua local x = redis.call('GETDEL', 'SRC') redis.call('SADD', 'FAR', x) return x", "SPOP FAR"},
	}},
	{[]string{"SADD SRC X"}, []wayOut{
		{take: "SPOP SRC"}, {"SMOVE SRC NEAR X", "SPOP NEAR"}, {"SMOVE SRC FAR X", "SPOP FAR"},
	}},
	{[]string{"ZADD SRC 1 X"}, []wayOut{
		{take: "ZPOPMIN SRC"}, {take: "BZPOPMAX FAR SRC 1"},
		{"lua local x = redis.call('ZPOPMIN', 'SRC') redis.call('ZADD', 'FAR', x[2], x[1]) return x", "ZPOPMIN FAR"},
	}},
	{[]string{"HSET SRC field X"}, []wayOut{
		{take: "HGETDEL SRC FIELDS 1 field"}, {take: "HGET SRC field ; HDEL SRC field"},
		{take: "lua return redis.call('HGETDEL', 'SRC', 'FIELDS', 1, 'field')"},
	}},
	{[]string{"XGROUP CREATE SRC group 0 MKSTREAM ; XGROUP CREATE FAR group 0 MKSTREAM | XADD SRC 1-1 field X"}, []wayOut{
		{take: "XREADGROUP GROUP group worker STREAMS SRC >"}, {take: "XREADGROUP GROUP group worker STREAMS FAR SRC > >"},
		{take: "lua return redis.call('XREADGROUP', 'GROUP', 'group', 'worker', 'STREAMS', 'SRC', '>')"},
	}},
}

// A wayOut is a command that returns the element, unless it moves the element without returning it. If it moves the element,
// then is a command that returns it from its new key.
type wayOut struct{ take, then string }

// A job is an element on one of its ways through the store.
type job struct {
	in      string
	out     wayOut
	keys    *strings.Replacer
	element string
}

func newJobs() (jobs []*job) {
	for _, ways := range waysInAndOut {
		for _, in := range ways.in {
			for _, out := range ways.out {
				n := fmt.Sprintf("%03d", len(jobs))
				keys := strings.NewReplacer("SRC", "{a}src"+n, "NEAR", "{a}near"+n, "FAR", "{b}far"+n, "THIRD", "{c}third"+n)
				jobs = append(jobs, &job{in: keys.Replace(in), out: out, keys: keys})
			}
		}
	}
	return jobs
}

// run runs a command or a transaction, and returns its reply.
func (w *world) run(text string) string {
	w.t.Helper()
	var c *command
	if commands := strings.Split(text, " ; "); len(commands) > 1 {
		c = w.parseTransaction(commands)
	} else {
		c = w.parse(text)
	}
	if script := c.Ops[0].Script; script != nil { // it starts in the partition of the element
		c.Ops[0] = script.Op([][]byte{[]byte("a")}, 1, false)
	}
	w.submit(c)
	w.RunUntil(func() bool { return c.reply != "" }, time.Minute)
	if c.Err != nil {
		return c.Err.Error()
	}
	return c.reply
}

// store stores the longest element that the job's commands can carry.
func (j *job) store(w *world) {
	w.t.Helper()
	preparation, in, isPrepared := strings.Cut(j.in, " | ")
	if isPrepared {
		w.run(preparation)
	} else {
		in = preparation
	}
	overhead := 0
	for _, text := range []string{in, j.keys.Replace(j.out.take)} {
		if strings.Contains(text+" ", " X ") {
			overhead = max(overhead, w.parse(text).Ops[0].MemoryBytes()-len("X"))
		}
	}
	j.element = "<" + strings.Repeat("x", commandBytes-overhead-2) + ">"
	if got := w.run(j.with(in)); strings.Contains(got, "memory") {
		w.t.Fatalf("%s: %.300s", in, got)
	}
}

// with returns a command with the job's keys and element.
func (j *job) with(text string) string {
	return strings.Replace(j.keys.Replace(text)+" ", " X ", " "+j.element+" ", 1)
}

func (j *job) takeOut(w *world) {
	w.t.Helper()
	got := w.run(j.with(j.out.take))
	returnsElement := !strings.HasPrefix(j.out.take, "RENAME") && !strings.HasPrefix(j.out.take, "SMOVE")
	if returnsElement && !strings.Contains(got, j.element) {
		w.t.Errorf("%s, %s: %.300s", j.in, j.out.take, got)
	}
	if j.out.then != "" && !strings.Contains(w.run(j.with(j.out.then)), j.element) {
		w.t.Errorf("%s, %s: the element has not moved: %.300s", j.in, j.out.take, got)
	}
}

func TestLongestElementComesOutInEveryWay(t *testing.T) {
	for _, partitions := range []int{1, 3, 16} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			w := newTinyWorld(t, partitions)
			located := map[int]bool{}
			for _, key := range []string{"a", "b", "c"} {
				located[ring.Partition(ring.Slot([]byte(key)), partitions)] = true
			}
			if len(located) != min(partitions, 3) {
				t.Fatalf("the keys are only in the partitions %v", located)
			}
			if got := w.run("LPUSH a " + strings.Repeat("x", commandBytes)); !strings.Contains(got, "--memory-budget") {
				t.Fatalf("a command beyond the limit returned %.100s", got)
			}
			for _, j := range newJobs() {
				j.store(w)
				j.takeOut(w)
			}
		})
	}
}

func TestLongestElementComesOutAfterTheCountHasChanged(t *testing.T) {
	w := newTinyWorld(t, 4)
	var jobs []*job
	for i, j := range newJobs() {
		if i%4 == 0 {
			j.store(w)
			jobs = append(jobs, j)
		}
	}
	var layout ring.Layout
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.CoordinatorStatus); is && status.Layout.Number > layout.Number {
			layout = status.Layout
		}
	})
	m := w.clusterMap
	m.Epoch, m.Resize = 2, ring.Resize{Partitions: 3, Epoch: 2, From: 4}
	for n := range actors.NodeID(3) {
		w.Send(actors.Ref{Node: n + 1, Name: wire.CoordinatorName}, wire.ClusterMap{Map: m})
	}
	for began := w.Now(); layout.Count != 3; w.Run(time.Second) {
		if w.Now()-began > 5*time.Minute {
			t.Fatalf("the change has reached %v", layout)
		}
		for n := range actors.NodeID(3) {
			w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
		}
	}
	for _, j := range jobs {
		j.takeOut(w)
	}
}

// The results of all partitions together have one allowance, however unequal they are.
func TestResultsAcrossPartitionsShareTheAllowance(t *testing.T) {
	w := newTinyWorld(t, 16)
	var pops []string
	for i := range 12 {
		w.do(fmt.Sprintf("LPUSH key%d %s", i, strings.Repeat("x", commandBytes/3-1000)), "[1]")
		pops = append(pops, fmt.Sprint("LPOP key", i))
	}
	if got := w.run(strings.Join(pops, " ; ")); !strings.Contains(got, "--memory-budget on all nodes to at least 512MiB") {
		t.Errorf("four times the limit returned %.300s", got)
	}
	for i := 3; i < len(pops); i++ {
		pops[i] = fmt.Sprint("LLEN key", i)
	}
	got := w.run(strings.Join(pops, " ; "))
	if strings.Count(got, "x") != 3*(commandBytes/3-1000) || strings.Count(got, "1") != len(pops)-3 {
		t.Errorf("three thirds of the limit returned %.300s", got)
	}
}

// An element from a node with a larger budget can be imported, and comes out of its partition.
func TestImportedElementMayExceedTheLimit(t *testing.T) {
	w := newTinyWorld(t, 3)
	element := strings.Repeat("x", 3*commandBytes/2)
	for _, take := range []string{"LPOP a", "BLPOP a 1", "LMOVE a {a}2 LEFT LEFT", "lua return redis.call('LPOP', 'a')", "LINDEX a 0"} {
		c := w.parse("LPUSH a " + element)
		c.Imports = true
		w.submit(c)
		w.expect([]*command{c}, "[1]")
		if got := w.run(take); !strings.Contains(got, element) {
			t.Errorf("%s: %.300s", take, got)
		}
	}
}

// Three leaders start a heavy write each, at the same moment. Every node applies all of them, but one after another.
func TestNodeAppliesOneHeavyWriteAtATime(t *testing.T) {
	w := newTinyWorld(t, 3)
	holders, waited := map[actors.NodeID]string{}, 0
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case peer.Permit:
			if holder := holders[e.To.Node]; holder != "" {
				t.Errorf("%v gets the permit that %s holds", e.To, holder)
			}
			holders[e.To.Node] = e.To.Name
		case peer.PermitRequest:
			if holders[e.From.Node] == e.From.Name {
				delete(holders, e.From.Node)
			} else if m.Stamp != 0 && holders[e.From.Node] != "" {
				waited++
			}
		}
	})
	var scripts []*command
	for _, key := range []string{"a", "b", "c"} {
		c := w.parse("lua local t = {} for i = 1, 20000 do t[i % 200 + 1] = i end return #t")
		c.Ops[0] = c.Ops[0].Script.Op([][]byte{[]byte(key)}, 1, false)
		w.submit(c)
		scripts = append(scripts, c)
	}
	w.expect(scripts, "[200][200][200]")
	w.Run(time.Second)
	if waited == 0 || len(holders) > 0 {
		t.Errorf("%d jobs have waited for a permit, and the permits of %v are still held", waited, holders)
	}
}

// parseTransaction is like parse. The reply holds the values and numbers of all results.
func (w *world) parseTransaction(texts []string) *command {
	c := new(command)
	for _, text := range texts {
		c.Ops = append(c.Ops, w.parse(text).Ops...)
	}
	c.Ops = append([]store.Op{{Kind: store.Begin, Key: c.Ops[0].Key}}, c.Ops...)
	c.Done = func(*router.Call) {
		c.reply = "["
		for _, r := range c.Results {
			c.reply += replyLengths.ReplaceAllString(string(r.Value), "")
		}
	}
	return c
}

func (w *world) submit(c *command) { w.Send(client, router.Submit{Calls: []*router.Call{&c.Call}}) }
