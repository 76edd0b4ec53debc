package store

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/scope"
)

// chooseActions gives each run its own mix, in which some actions are missing and others are frequent.
func (r *modelRun) chooseActions() {
	r.actions = slices.Repeat([]func(){r.write, r.write, r.write, r.write, r.share, r.share, r.read}, 12)
	r.actions = append(r.actions, slices.Repeat([]func(){r.chooseFavorites, r.refill}, 6)...)
	for _, a := range []struct {
		weight int
		action func()
	}{
		{8, r.repeat}, {6, r.wait}, {5, r.runRound}, {2, r.swapDatabases}, {3, r.watch}, {3, r.confirm}, {3, r.scan}, {2, r.evict},
		{2, r.moveKeys}, {2, r.burst}, {2, r.restart}, {1, r.crowd}, {1, r.upload}, {1, r.abandon}, {2, r.manageScripts},
		{1, r.setNotifications}, {1, r.setEviction}, {1, r.setRedelivery}, {1, r.changeMaster}, {1, r.upgrade},
		{3, r.exceedMemoryLimit}, {1, r.holdLongReply}, {2, r.changeLibraries}, {1, r.replaceLibrariesInRound},
	} {
		factor := draw.OneOf(r.Generator, 0, 1, 2, 6)
		if r.isNarrow {
			factor = draw.OneOf(r.Generator, 0, 0, 0, 1, 3)
		}
		r.actions = append(r.actions, slices.Repeat([]func(){a.action}, a.weight*factor)...)
	}
}

func (r *modelRun) act() {
	r.depth++
	draw.OneOf(r.Generator, r.actions...)()
	r.depth--
}

// interleave runs up to n other actions in the middle of an action.
func (r *modelRun) interleave(n int) {
	const maxDepth = 3
	for i := r.IntN(n + 1); i > 0 && r.depth < maxDepth; i-- {
		r.act()
	}
}

// callerOps draws the operations of one caller.
func (r *modelRun) callerOps() []Op {
	switch r.IntN(8) {
	case 0:
		return []Op{r.script()}
	case 1, 2, 3:
		return r.transaction()
	}
	return r.ops(1 + r.IntN(4))
}

func (r *modelRun) write() {
	c := Command{Ops: r.callerOps(), Large: r.OneIn(2), MasterEpoch: r.masterEpoch}
	if !c.Large && r.OneIn(3) {
		c.Parts = []uint8{uint8(len(c.Ops))}
		for range 1 + r.IntN(3) {
			part := r.callerOps()
			c.Ops, c.Parts = append(c.Ops, part...), append(c.Parts, uint8(len(part)))
		}
	}
	r.sendTo(r.home(c.Ops...), c, r.OneIn(4))
}

func (r *modelRun) refill() { r.send(Command{Ops: r.refilling(r.translate(r.expand(r.theme.fill())))}) }

// refilling returns the operations that create a key again, if it is far from the size that a fill would give it.
func (r *modelRun) refilling(fill []Op) []Op {
	o := fill[0]
	old := liveRecord(r.home(o).reference, o.DB, o.Key)
	if old != nil && old.MemoryBytes() > o.Bytes()*3/4 && old.MemoryBytes() < 3*(r.valueBytes+o.Bytes()) {
		return nil
	}
	return []Op{{Kind: Delete, DB: o.DB, Key: o.Key}, o}
}

// crossThreshold lets the theme's first key grow from just below its threshold to just above it.
func (r *modelRun) crossThreshold() {
	fill := strings.Replace(r.theme.fill(), "K", r.keys[0], 1)
	head, repeated, isCollection := strings.Cut(fill, "MANY")
	threshold := r.valueBytes
	if isCollection {
		threshold = r.Size
	}
	for _, part := range []struct{ first, count int }{{0, threshold - 1}, {threshold - 1, 1}, {threshold, 1}} {
		args := []string{"append", r.keys[0], r.text(part.count)}
		if isCollection {
			args = append(strings.Fields(head), r.elements(repeated, part.first, part.count)...)
		}
		ops := r.translate(args)
		SetDB(ops, 0)
		r.send(Command{Ops: ops})
	}
}

// swapDatabases gives a key different values in two databases, and reads both before and after a swap.
func (r *modelRun) swapDatabases() {
	other := r.translate(r.expand(r.theme.fill()))[0].in(1)
	reads := r.translate(r.expand(strings.ReplaceAll(r.theme.reads, "K", string(other.Key))))
	for _, o := range []Op{other, swapOp(0, 1)} {
		r.send(Command{Ops: []Op{o}})
		r.ask(r.home(), reads[0].in(1))
		r.ask(r.home(), reads[0].in(0))
	}
}

// burst repeats a few writes so often that they fill pages, blocks and the undo log.
func (r *modelRun) burst() {
	templates, ops := r.pick(r.theme.shortWrites())+","+r.pick(r.theme.shortWrites()), []Op{begin}
	fails, count := r.OneIn(2), r.IntN(draw.OneOf(r.Generator, 10, 20, 120))
	if fails && r.theme.group != "string" {
		count += r.IntN(min(2*r.Size, 500))
	}
	for range count {
		ops = append(ops, r.translate(r.expand(templates))...)
	}
	if fails {
		ops = append(ops, r.failingGuard())
	}
	if !fails && r.OneIn(2) {
		ops = ops[1:] // a limit undoes single operations of a batch
	}
	r.sendTo(r.home(), Command{Ops: ops, Large: true}, r.OneIn(2))
}

// share repeats one write, so that the store may begin to make it in place. It then lets something else refer to the value, and
// continues: a copy, a snapshot, the undo log or the result of a read.
func (r *modelRun) share() {
	on := func(key int, template string) []Op {
		ops := r.translate(r.expandOn(key, template))
		SetDB(ops, 0)
		return ops
	}
	send := func(ops ...[]Op) { r.send(Command{Ops: slices.Concat(ops...), Large: r.OneIn(2)}) }
	write, read := r.pick(r.theme.shortWrites()), r.pick(r.theme.reads)
	send(r.refilling(on(0, r.theme.fill())), on(0, write), on(0, read), on(0, write), on(0, read))
	if r.OneIn(2) {
		r.home().captureUpTo(r.keys[0])
	}
	if r.OneIn(2) {
		undone := draw.OneOf(r.Generator, on(0, "del K, rename K O"), slices.Concat(on(0, write), on(0, write), on(0, write)))
		send([]Op{begin}, undone, []Op{r.failingGuard()})
	}
	switch r.IntN(8) {
	case 0:
		r.dump()
		restore := r.translate([]string{"restore", r.keys[1], "0", r.payload, "replace"})
		send(restore, on(1, write), on(0, write))
	case 1, 2, 3:
		send(on(0, write))
	default:
		first := r.IntN(2)
		send(on(0, "copy K O replace, copy K O replace, rename K O"), on(first, write), on(1-first, write))
	}
}

// exceedMemoryLimit sends a batch in which only the longest writes are undone.
func (r *modelRun) exceedMemoryLimit() {
	var ops []Op
	for range 8 {
		ops = append(ops, r.translate(r.expandOn(0, r.theme.writes))...)
	}
	if c, ok := r.supported(Command{Ops: ops, Session: r.nextSession()}); ok {
		g := r.home()
		r.append(g, modelEntry{encoded: g.busy.WithMemoryLimit(c.AppendTo(nil), r.IntN(3*r.memberBytes+32)), command: c})
	}
}

// retryRefusals sends a command to the wrong partition, then with too little memory, and finally as it is.
func (r *modelRun) retryRefusals() {
	c := Command{Session: r.nextSession(), Large: true, Ops: r.translate(r.expandOn(0, r.theme.shortWrites()))}
	for read := range strings.SplitSeq(r.theme.reads, ",") {
		c.Ops = append(c.Ops, r.translate(r.expandOn(0, read))...)
	}
	partition, encoded := r.layout.Locate([]byte(r.keys[0])), c.AppendTo(nil)
	g := r.groups[partition]
	r.append(r.groups[1-partition], modelEntry{encoded: encoded, command: c})
	r.append(g, modelEntry{encoded: g.busy.WithAllowance(encoded, 1, MaxAllowance), command: c})
	r.append(g, modelEntry{encoded: encoded, command: c})
}

// writeDraft writes a value of several units between other actions and under limits. It drops a draft that was refused.
func (r *modelRun) writeDraft() {
	key, value := []byte(modelPrefix+"draft"), []byte(r.text(2*DraftUnitBytes+r.IntN(3)))
	var id uint64
	for at := 0; at < len(value); at += DraftUnitBytes {
		o := WriteDraftOp(key, id, value[at:min(at+DraftUnitBytes, len(value))], int64(at), int64(len(value)))
		reply := r.sendTo(r.home(o), Command{Ops: []Op{o}, Large: true}, r.OneIn(3))
		if reply.Verdict != Applied || reply.Results[0].Code != OK {
			r.send(Command{Ops: []Op{DropDraftOp(key, id)}})
			return
		}
		id = reply.Results[0].DraftID()
		if at+DraftUnitBytes < len(value) {
			r.interleave(4)
		} else if string(plainValueOf(r.home(o).reference, 0, key).text) != string(value) {
			r.fail("the draft has left a wrong value")
		}
	}
}

// holdLongReply begins a snapshot while a session remembers a reply that shares the memory of an element.
func (r *modelRun) holdLongReply() {
	key, element := modelPrefix+"long", r.text(r.near(r.scale.Bytes(longStringBytes)))
	ops := []Op{redisOp("rpush " + key + " " + element), redisOp("lpop " + key)}
	r.send(Command{Ops: ops})
	r.home(ops...).pauseNewCapture()
	draw.OneOf(r.Generator, r.repeat, r.abandon, r.write)()
}

// dump provides the payload of later RESTOREs.
func (r *modelRun) dump() {
	if result := r.ask(r.home(), redisOp("dump "+r.keys[0])); result.Code == OK {
		payload, _, _ := reply.First(result.Value)
		r.payload, r.dumped = string(payload.Text), nil
		// A stream may get other blocks, and fields may expire meanwhile.
		s, key := r.home().reference, []byte(r.keys[0])
		if old := liveRecord(s, 0, key); old != nil && !old.Value.IsStream() && old.Value.FirstFieldDeadline() == 0 {
			r.dumped = plainValueOf(s, 0, key)
			r.dumped.expires = 0
		}
	}
}

func (r *modelRun) read() {
	reads := [][]Op{slices.DeleteFunc(r.ops(4), Op.IsWrite)}
	for template := range strings.SplitSeq(r.theme.reads, ",") {
		reads = append(reads, r.translate(r.expand(template)))
	}
	if r.OneIn(3) {
		script := r.script()
		script.Kind = EvalReadOnly
		r.ask(r.home(), script)
	}
	var commands []Command
	for _, ops := range reads {
		if c, ok := r.supported(Command{Ops: ops, Large: r.OneIn(8)}); ok {
			commands = append(commands, c)
		}
	}
	r.home().query(commands...)
}

func (r *modelRun) scan() {
	o := Op{Kind: Scan, DB: r.db(), Limit: r.IntN(5), WithValues: r.OneIn(2)}
	o.Cursor = Cursor(r.ask(r.home(), o).Next, longCursorBits)
	r.ask(r.home(), o)
	r.ask(r.home(), Op{Kind: RandomKey})
	args := bytesOf([]string{modelPrefix + "cursor", modelPrefix + "*"})
	r.ask(r.home(), scanningScript.Op(args, 1, true))
	r.send(Command{Ops: []Op{scanningScript.Op(args, 1, false)}})
}

// repeat logs a recent command again.
func (r *modelRun) repeat() {
	c := r.sent[len(r.sent)-1-r.IntN(min(len(r.sent), 6))]
	if !c.isOfRound() || c.group.answered[Session{c.Session.ID, c.Session.Born, c.Session.Serial, 0}].Verdict == Applied {
		r.append(c.group, modelEntry{encoded: c.AppendTo(nil), command: c.Command})
	}
}

// wait lets time pass, or sets the wall clock back.
func (r *modelRun) wait() {
	switch r.IntN(12) {
	case 0:
		r.lag += r.Uint64N(uint64(10 * time.Second))
	case 1:
		if r.depth == 1 && r.OneIn(3) {
			r.stamp += SessionTTL
		}
	case 2, 3:
		for range 1 + r.IntN(6) {
			r.stamp += sweepInterval * millisecond
			r.append(r.home(), modelEntry{})
		}
	default:
		r.stamp += r.Uint64N(draw.OneOf[uint64](r.Generator, 30, 3000) * millisecond)
	}
}

func (r *modelRun) watch() {
	guard := Op{Kind: Exists, DB: r.db(), Key: r.key()}.ForWatch()
	remove := Command{Ops: []Op{{Kind: Delete, DB: guard.DB, Key: guard.Key}}}
	isAbsent := r.OneIn(3)
	if isAbsent {
		r.send(remove)
	}
	guard.Version = r.ask(r.home(guard), guard).Version
	guard.Kind, guard.Since = Require, r.stamp
	r.interleave(4)
	if isAbsent {
		r.send(remove)
	}
	r.send(Command{Ops: append([]Op{begin, guard}, r.ops(1)...)})
}

func (r *modelRun) confirm() {
	if n := len(r.receipts); n > 0 {
		evidence := draw.OneOf(r.Generator, ReplyAcknowledged, ReplyAcknowledged, ReplyMoving, ReplyReset)
		r.send(Command{Ops: []Op{evidence.Op(r.receipts[n-1-r.IntN(min(n, 8))])}})
	}
}

// crowd adds enough keys for a bulk load, and removes most of them again, so that a snapshot shrinks their table.
func (r *modelRun) crowd() {
	if r.depth == 1 {
		puts, deletes := r.drawCrowd(draw.OneOf(r.Generator, 20, r.near(bulkOps), 600), draw.OneOf[int64](r.Generator, 3, 3000))
		r.send(Command{Ops: puts, Large: true})
		r.interleave(8)
		r.send(Command{Ops: deletes, Large: true})
	}
}

// compactTable deletes so many keys that the others move in memory, and then changes those and lets them expire.
func (r *modelRun) compactTable() {
	puts, deletes := r.drawCrowd(9000, 3000)
	r.send(Command{Ops: append(puts, deletes...), Large: true})
	r.evict()
	var appends []Op
	for _, key := range changedKeys(r.home(puts...).data, nil) {
		if strings.Contains(key.key, "crowd") {
			appends = append(appends, op(Append, key.key, "+").in(key.table))
		}
	}
	r.send(Command{Ops: appends, Large: true})
	r.stamp += uint64(time.Minute)
	r.append(r.home(puts...), modelEntry{})
}

func (r *modelRun) drawCrowd(count int, longestTTL int64) (puts, deletes []Op) {
	db := r.db()
	for i, n := range r.Perm(count) {
		put := op(Put, fmt.Sprint(modelPrefix, "crowd:of:keys:", n), fmt.Sprint(i)).in(db)
		if !r.OneIn(3) {
			put.Kind, put.TTL = PutExpiring, 1+r.Int64N(longestTTL)
		}
		puts = append(puts, put)
		if n >= 10+count/50 {
			deletes = append(deletes, Op{Kind: Delete, DB: db, Key: put.Key})
		}
	}
	return puts, deletes
}

// upload sends a command in pieces.
func (r *modelRun) upload() {
	c, ok := r.supported(Command{Ops: r.callerOps(), Large: true})
	if !ok || !c.Large {
		return
	}
	g, encoded := r.home(c.Ops...), slices.Concat(c.Segments()...)
	pieces := slices.Collect(slices.Chunk(encoded, len(encoded)/2+1))
	c.Session = r.newSession()
	for _, i := range r.Perm(len(pieces)) {
		c.Session.Serial = uint64(i + 1)
		piece := Command{Session: c.Session, Ops: []Op{PieceOp(pieces[i], c.Level())}}
		r.append(g, modelEntry{encoded: piece.AppendTo(nil), command: piece})
		r.interleave(1)
	}
	c.Session.Acked, c.Session.Serial = uint64(len(pieces)), uint64(len(pieces)+1)
	join := Command{Session: c.Session, Ops: []Op{{Kind: Join}}, Large: true}.AppendTo(nil)
	for _, encoded := range [][]byte{g.busy.WithCeiling(join, draw.OneOf(r.Generator, 1, 1<<30), false), join} {
		verdict := r.append(g, modelEntry{encoded: encoded, command: c}).Verdict
		if verdict == Invalid || (verdict == PiecesLost && !g.abandoned[c.Session.ID]) {
			r.fail("a complete upload is %v", verdict)
		}
	}
	r.reached["kind join"]++
}

// abandon frees the long replies and pieces of idle sessions.
func (r *modelRun) abandon() {
	r.stamp += uint64(AbandonedRepliesTime)
	g := r.home()
	if encoded := g.busy.ChooseAbandoned(r.stamp, func(uint64) bool { return false }); encoded != nil {
		for session := range AbandonedIn(encoded) {
			g.abandoned[session.ID] = true
		}
		r.interleave(1)
		r.append(g, modelEntry{encoded: encoded})
		r.repeat()
	}
}

func (r *modelRun) evict() {
	evictable := func(s *Store) Evictable {
		for s.SurveyEvictable().Incomplete {
		}
		return s.SurveyEvictable()
	}
	g := r.home()
	if got, want := evictable(g.busy), evictable(g.reloaded()); got != want {
		r.fail("the busy replica may evict %+v, and the reference %+v", got, want)
	}
	if encoded := g.busy.ChooseVictims(r.IntN(1 + g.busy.MemoryBytes())); encoded != nil {
		r.interleave(3)
		r.append(g, modelEntry{encoded: encoded})
	}
}

func (r *modelRun) manageScripts() {
	script := draw.OneOf(r.Generator, callingScript, scanningScript, NewScript(fmt.Appendf(nil, "return %d", r.IntN(3))))
	load := Op{Kind: LoadScript, Value: script.text}
	r.send(Command{Ops: []Op{draw.OneOf(r.Generator, load, load, script.Op(nil, 0, false), Op{Kind: FlushScripts})}})
	r.ask(r.home(), FindScriptOp(script.hash))
}

func (r *modelRun) changeSetting(change Op, read Kind) {
	r.send(Command{Ops: []Op{change}})
	r.ask(r.home(), Op{Kind: read})
}

func (r *modelRun) setNotifications() {
	r.changeSetting(SetNotificationsOp(draw.OneOf(r.Generator, 0, notify.All)), GetNotifications)
}

func (r *modelRun) drawScope() scope.Scope {
	return draw.OneOf(r.Generator, scope.Scope{}, scope.Scope{}, scope.Scope{Databases: 1}, scope.Scope{Prefixes: r.keys[:1]})
}

func (r *modelRun) setEviction() {
	policy := eviction.Policy(r.IntN(int(eviction.AllKeysLRM) + 1))
	r.changeSetting(SetEvictionOp(eviction.NewSetting(policy, r.drawScope()), eviction.AllParts), GetEviction)
}

func (r *modelRun) setRedelivery() {
	setting := Redelivery{On: !r.OneIn(4), Scope: r.drawScope(), AcceptResets: r.OneIn(4)}
	r.changeSetting(SetRedeliveryOp(setting, scope.AllParts), GetRedelivery)
}

// changeMaster fences the master, and then sends one of its commands.
func (r *modelRun) changeMaster() {
	if r.level < FencingLevel {
		return
	}
	g := r.home()
	r.masterEpoch += 2
	fence := r.sendTo(g, Command{Ops: r.ops(1), MasterEpoch: r.masterEpoch}, false)
	late := r.sendTo(g, Command{Ops: r.ops(1), MasterEpoch: r.masterEpoch - 1}, false)
	if fence.Verdict == Applied && late.Verdict == Applied {
		r.fail("a former master is not fenced")
	}
}

func (r *modelRun) restart() { r.home().restart() }

func (r *modelRun) upgrade() {
	if r.level < Level {
		r.raise(r.level + 1 + r.Uint64N(Level-r.level))
	}
}

func (r *modelRun) raise(level uint64) {
	r.level = level
	for partition, g := range r.groups {
		r.append(g, modelEntry{encoded: RaisePartition(level, partition, 1)})
	}
}
