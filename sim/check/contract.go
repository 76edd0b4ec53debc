package check

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Contract checks the guarantees that clients get. It matches the outcome that a client saw for an operation with the
// results of the commands that the client sent for it. A command matches an operation if it contains the same ops,
// possibly in a batch with the ops of other calls.
type Contract struct {
	// Sequential, unless nil, receives the clients' operations and the effect of each entry.
	Sequential *Sequential
	// Messages, unless nil, receives each command when it first runs.
	Messages *Messages
	// SessionTTL is how long stores keep an idle session. In a cluster that is younger than this, no session can have
	// expired.
	SessionTTL time.Duration
	// Exemptions, unless nil, records what the checks have excused.
	Exemptions *exempt.Tally

	now       func() time.Duration
	report    func(Violation)
	clients   map[Client]*clientState
	commands  map[commandID]*command
	sessions  map[session]uint64   // the serial up to which each session's client has acknowledged replies
	newest    map[Group]raft.Index // the newest entry that any node has applied
	uploads   map[session]*upload
	chosenIDs map[uint64]uint64 // see SessionRenamed
	eviction  eviction.Setting  // see evictions.go
	evictions int               // the keys that committed entries have evicted
	buffer    []byte            // scratch space for hashing and comparing

	firstStamp, lastStamp raft.Stamp // the lowest and highest stamps of all entries
}

// A Client identifies a client process.
type Client uint64

// A clientState is the state of a running client process.
type clientState struct {
	client      Client
	open        []*Operation
	newestStamp raft.Stamp // the highest stamp in any reply that the client has received
}

// An Operation is one call that a client was asked to make. Its ops travel in one command.
type Operation struct {
	contract    *Contract
	client      *clientState
	write       bool
	ops         []store.Op
	hashes      []uint64      // the hash of each element of ops
	otherForm   []uint64      // see MayBeSentAs
	readInRound bool          // see ReadInRound
	sent        []part        // the commands that the client has sent for it
	reduced     []part        // commands that may stand for it, with growing ops withheld or in its other form
	ambiguous   bool          // another operation has the same ops, so commands cannot be attributed
	newestStamp raft.Stamp    // the highest stamp that the client had seen when the call began
	waitsFor    []*Operation  // operations that must end before this one begins
	deadline    time.Duration // when the client may give up
	pipelined   bool          // it may be sent together with the operations in waitsFor
	done        bool
	ranAt       raft.Stamp // the stamp of the entry that ran it, once it is answered; zero if unknown
	ranFrom     int        // the position of its first op in that entry
}

// A part locates the ops of one call within a command.
type part struct {
	commandID
	from int
}

// A session belongs to one client and one group.
type session struct {
	group    Group
	id, born uint64
}

// A commandID identifies a command. All retries have the same ID.
type commandID struct {
	session
	serial uint64
}

func commandIDOf(g Group, s store.Session) commandID {
	return commandID{session{g, s.ID, s.Born}, s.Serial}
}

// idOf returns the ID under which the client has sent a command.
func (c *Contract) idOf(g Group, s store.Session) commandID {
	return commandID{c.sessionOf(g, s.ID, s.Born), s.Serial}
}

func (c *Contract) sessionOf(g Group, id, born uint64) session {
	return session{g, cmp.Or(c.chosenIDs[id], id), born}
}

// SessionRenamed records that a node has replaced the session ID that a user's client chose.
func (c *Contract) SessionRenamed(chosen, stored uint64) { c.chosenIDs[stored] = chosen }

// String prints the serial of a command and its session.
func (id commandID) String() string { return fmt.Sprintf("#%d of session %d", id.serial, id.id) }

// A command holds the observations of all copies that were sent with one ID.
type command struct {
	sent      bool          // its client has sent it
	seen      raft.Stamp    // the stamp that its first copy carried
	ops       []store.Op    // set only if it was sent to the coordinator
	hash      uint64        // the hash of its operations
	index     raft.Index    // the index at which it ran, or zero
	stamp     raft.Stamp    // the stamp of that entry
	reply     []byte        // its encoded reply
	refused   store.Verdict // the verdict with which it was finally refused, or zero
	failed    bool          // its client was told that it will never run
	forgotten bool          // it appeared in the log again after the store had dropped its reply
}

// NewContract returns an empty Contract. The function now returns the simulated time, and report receives every
// violation.
func NewContract(now func() time.Duration, report func(Violation)) *Contract {
	return &Contract{
		now: now, report: report, commands: map[commandID]*command{}, sessions: map[session]uint64{},
		clients: map[Client]*clientState{}, newest: map[Group]raft.Index{}, uploads: map[session]*upload{},
		chosenIDs: map[uint64]uint64{},
	}
}

// Begin is called when a client was asked to do ops.
func (c *Contract) Begin(client Client, ops []store.Op) *Operation {
	a := c.clients[client]
	if a == nil {
		a = &clientState{client: client}
		c.clients[client] = a
	}
	o := &Operation{
		contract: c, client: a, write: store.Command{Ops: ops}.IsWrite(), ops: ops, hashes: c.hashEach(ops), newestStamp: a.newestStamp,
	}
	o.noteAmbiguities()
	a.open = append(a.open, o)
	if c.Sequential != nil {
		c.Sequential.Track(ops)
	}
	return o
}

// ClientRestarted records that a client's process starts. The new process knows nothing of earlier operations.
func (c *Contract) ClientRestarted(client Client) {
	delete(c.clients, client)
	if c.Sequential != nil {
		c.Sequential.ClientRestarted(client)
	}
}

// CommandSent records that a client sent an encoded command to a group.
func (c *Contract) CommandSent(client Client, g Group, body []byte) {
	c.CommandSentAfter(client, g, body, 0)
}

// CommandSentAfter is like [Contract.CommandSent], for a request that carries the highest stamp that its sender has seen. The
// command must run above that stamp, whether or not it belongs to an [Operation].
func (c *Contract) CommandSentAfter(client Client, g Group, body []byte, seen raft.Stamp) {
	sent, err := store.DecodeCommand(body)
	if err != nil || sent.Session.ID == 0 {
		return
	}
	id := c.idOf(g, sent.Session)
	cmd := c.command(id)
	if cmd.sent {
		return // this is a retry, so it cannot belong to an operation that began since
	}
	cmd.sent, cmd.seen = true, seen
	if c.pieceSent(id, sent.Ops) {
		return
	}
	ops := c.joined(id, sent.Ops)
	open := c.openOperations(client)
	if len(open) == 0 {
		return
	}
	hashes := c.hashEach(ops)
	for _, o := range open {
		starts := occurrences(o.hashes, hashes)
		for _, from := range starts {
			o.sent = append(o.sent, part{id, from})
		}
		if (starts == nil && o.Ready() && o.reducedTo(ops, hashes)) || (o.otherForm != nil && slices.Equal(hashes, o.otherForm)) {
			o.reduced = append(o.reduced, part{id, 0})
		}
	}
}

func (c *Contract) openOperations(client Client) []*Operation {
	if a := c.clients[client]; a != nil {
		return a.open
	}
	return nil
}

// occurrences returns each index at which run begins in all. A batch may contain the same operations for several calls.
func occurrences(run, all []uint64) (starts []int) {
	for i := 0; i+len(run) <= len(all); i++ {
		if slices.Equal(all[i:i+len(run)], run) {
			starts = append(starts, i)
		}
	}
	return starts
}

// EntryApplied records that a node applied e, with the encoded reply. Only the first node to apply an entry counts.
func (c *Contract) EntryApplied(g Group, e raft.Entry, reply []byte) {
	if e.Index <= c.newest[g] {
		return
	}
	c.newest[g] = e.Index
	c.firstStamp, c.lastStamp = min(cmp.Or(c.firstStamp, e.Stamp), e.Stamp), max(c.lastStamp, e.Stamp)
	if e.Kind != raft.Command {
		return
	}
	run, err := store.DecodeCommand(e.Data)
	answer, unreadable := store.DecodeReply(reply)
	if err != nil || unreadable != nil {
		return
	}
	if run.Session.ID == 0 {
		c.replay(g, e, run.Ops, answer)
		return
	}
	id := c.idOf(g, run.Session)
	cmd := c.command(id)
	if answer.Verdict == store.Invalid && isValidJoin(run) {
		c.replay(g, e, run.Ops, store.Reply{}) // only its upload is invalid, so its entry has let time pass
	}
	run.Ops = c.joined(id, run.Ops)
	if cmd.index == 0 && answer.Verdict != store.Denied {
		c.replay(g, e, run.Ops, answer)
	} else {
		c.replay(g, e, run.Ops, store.Reply{Verdict: answer.Verdict})
	}
	switch hash := c.hashOps(withoutRules(run.Ops)); {
	case len(run.Ops) == 0: // the command fetches the reply of a blocking pop, or takes that pop's place
	case slices.ContainsFunc(run.Ops, withheld):
	case cmd.hash == 0:
		cmd.hash = hash
	case cmd.hash != hash:
		c.violate(ExactlyOnce, g, "index %d contains command %v, but a different command already had that ID", e.Index, id)
	}
	switch answer.Verdict {
	case store.Applied:
		results := c.encode(answer.Results)
		if cmd.index == 0 {
			cmd.index, cmd.stamp, cmd.reply = e.Index, e.Stamp, bytes.Clone(results)
			c.mayRun(id, cmd)
			if c.Messages != nil {
				c.Messages.Ran(g, run.Ops, answer.Results)
			}
			c.pieceAnswered(id, answer.Results)
			c.noteEvictionSetting(run.Ops, answer.Results)
			if len(run.Ops) == 1 {
				if d, decides := run.Ops[0].Decision(); decides {
					c.decided(g, e, d, answer.Results[0])
				}
			}
		} else if !bytes.Equal(results, cmd.reply) {
			c.violate(ExactlyOnce, g, "command %v ran at index %d and again at %d", id, cmd.index, e.Index)
		}
		c.sessions[id.session] = max(c.sessions[id.session], run.Session.Acked)
	case store.Forgotten:
		if cmd.index == 0 {
			c.violate(ExactlyOnce, g, "command %v was answered as a duplicate at index %d, but it had never run", id, e.Index)
		}
		mayPop := slices.ContainsFunc(run.Ops, func(op store.Op) bool { return op.Kind == store.Do || op.IsScript() })
		if mayPop {
			c.violate(ExactlyOnce, g, "the reply to command %v was discarded at index %d, although it may contain popped elements", id, e.Index)
		}
		cmd.forgotten = true
	case store.Misplaced:
		if cmd.index != 0 {
			c.violate(ExactlyOnce, g, "command %v ran at index %d, but was sent to another partition at %d", id, cmd.index, e.Index)
		}
		cmd.refused = answer.Verdict
	case store.Fenced:
		if cmd.index != 0 {
			c.violate(ExactlyOnce, g, "command %v ran at index %d, but was refused as fenced at %d", id, cmd.index, e.Index)
		}
	case store.SessionExpired, store.StaleSerial, store.PiecesLost:
		cmd.refused = answer.Verdict
	}
}

// withoutRules returns ops without the rules of their user, which may differ between the copies of a command.
func withoutRules(ops []store.Op) []store.Op {
	if !store.HasScript(ops) {
		return ops
	}
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Rules = ""
	}
	return ops
}

func isValidJoin(c store.Command) bool {
	return len(c.Ops) == 1 && c.Ops[0].Kind == store.Join && c.Validate() == nil
}

// replay passes a valid command on to [Sequential].
func (c *Contract) replay(g Group, e raft.Entry, ops []store.Op, answer store.Reply) {
	if c.Sequential != nil && answer.Verdict != store.Invalid {
		c.Sequential.EntryApplied(g, e, ops, answer.Results)
	}
}

// withheld reports whether op is the marker with which a leader replaces an operation that needs more memory, or a
// script that the leader has marked for the same reason.
func withheld(op store.Op) bool {
	return (op.Kind > store.RandomKey && op.Kind < store.Piece) || op.Refusal != 0
}

// mayRun checks that a command that has just run for the first time was allowed to run.
func (c *Contract) mayRun(id commandID, cmd *command) {
	if cmd.refused != 0 {
		c.violate(ExactlyOnce, id.group, "command %v ran at index %d after it had been permanently rejected: %v", id, cmd.index, cmd.refused)
	}
	if acked := c.sessions[id.session]; id.serial <= acked {
		c.violate(SessionOrder, id.group, "command %v ran at index %d after its client had acknowledged all commands up to %d", id, cmd.index, acked)
	}
	if cmd.stamp <= cmd.seen {
		c.violate(SessionOrder, id.group, "command %v ran at index %d with timestamp %d, but its sender had already seen timestamp %d",
			id, cmd.index, cmd.stamp, cmd.seen)
	}
	if cmd.failed && hadEffect(cmd.results()) {
		c.violate(DefiniteFailure, id.group, "command %v ran at index %d after its client had received a definite failure", id, cmd.index)
	}
}

// WaitFor records that other must end before o begins, because they share a key and a call stream.
func (o *Operation) WaitFor(other *Operation) { o.waitsFor = append(o.waitsFor, other) }

// Pipelined records that o may be sent together with the operations that it waits for. If o is cancelled, its outcome
// can then be unknown before those operations have ended.
func (o *Operation) Pipelined() { o.pipelined = true }

// Ready reports whether all operations that o waits for have ended.
func (o *Operation) Ready() bool {
	return !slices.ContainsFunc(o.waitsFor, func(other *Operation) bool { return !other.done })
}

// SetDeadline records the time until which the client must keep retrying.
func (o *Operation) SetDeadline(until time.Duration) { o.deadline = until }

// Cancelled records that the caller has stopped waiting, because it cancelled the operation or its process exited.
func (o *Operation) Cancelled() { o.deadline = 0 }

// Answered records the results that the client returned for the operation.
func (o *Operation) Answered(results []store.Result) {
	o.mustKeepStreamOrder()
	o.close()
	for _, r := range results {
		o.client.newestStamp = max(o.client.newestStamp, raft.Stamp(r.Version))
	}
	hasRun := func(p part) bool { return o.contract.commands[p.commandID].index != 0 }
	if o.write && !o.contract.Exemptions.Excuses(exempt.IdenticalCalls, o.ambiguous && slices.ContainsFunc(slices.Concat(o.sent, o.reduced), hasRun)) {
		o.mustHaveRun(results)
	}
}

// RanAt returns the stamp of the first entry in which the operation ran with these results, or zero. If all results are
// TooLarge, it uses the last such entry. The result certain is false if the entry may belong to another operation. That
// happens if the client had an identical operation open at the same time, or if several entries match and the client
// has sent refusal markers, which look the same for all operations.
func (o *Operation) RanAt(results []store.Result) (stamp raft.Stamp, certain bool) {
	// A batch that exceeds its size limit also gets TooLarge. The router then retries the call by itself, so only the
	// last such reply counts.
	retried := !slices.ContainsFunc(results, func(r store.Result) bool { return r.Code != store.TooLarge })
	stamps := o.Candidates(results)
	switch {
	case len(stamps) == 0:
	case retried:
		stamp = stamps[len(stamps)-1]
	default:
		stamp = stamps[0]
	}
	return stamp, !o.ambiguous && (len(stamps) < 2 || len(o.reduced) == 0 || o.otherForm != nil)
}

// Candidates returns the sorted stamps of all entries in which the operation may have run with these results.
func (o *Operation) Candidates(results []store.Result) (stamps []raft.Stamp) {
	c := o.contract
	reply := bytes.Clone(c.encode(results))
	for _, p := range slices.Concat(o.sent, o.reduced) {
		if cmd := c.commands[p.commandID]; cmd.index != 0 && bytes.Equal(c.encode(o.resultsIn(p)), reply) {
			stamps = append(stamps, cmd.stamp)
		}
	}
	slices.Sort(stamps)
	return stamps
}

// Failed records that the client reported a definite failure: the operation had no effect and never will. The timeout
// of a blocking pop counts as such a failure.
func (o *Operation) Failed() {
	o.mustUseItsTime()
	o.Refused()
}

// Refused is like Failed, for an operation that a leader has finally rejected. Such an operation may end before its
// deadline.
func (o *Operation) Refused() {
	o.close()
	if !o.write || o.contract.Exemptions.Excuses(exempt.IdenticalCalls, o.ambiguous) {
		return
	}
	for _, id := range o.sent {
		cmd := o.contract.command(id.commandID)
		cmd.failed = true
		if cmd.index != 0 && hadEffect(o.resultsIn(id)) {
			o.violate(DefiniteFailure, cmd.index, "received a definite failure for command %v, but the command ran at index %d\nrequest: %v",
				id, cmd.index, o.ops)
		}
	}
}

// OutcomeUnknown records that the client does not know whether the operation has taken effect or still will.
func (o *Operation) OutcomeUnknown() {
	if cancelled := o.deadline == 0; !o.pipelined || !cancelled {
		o.mustKeepStreamOrder()
	}
	o.mustUseItsTime()
	o.close()
}

func (o *Operation) close() {
	o.done = true
	o.client.open = slices.DeleteFunc(o.client.open, func(other *Operation) bool { return other == o })
}

// mustKeepStreamOrder checks that an operation has no effect before the operations that it waits for have ended.
func (o *Operation) mustKeepStreamOrder() {
	if !o.Ready() {
		o.violate(StreamOrder, 0, "received the result of %v before an earlier operation in the same stream had finished", o.ops)
	}
}

// mustUseItsTime checks that an unanswered operation ends only at its deadline, unless a store has forgotten the
// session or the reply.
func (o *Operation) mustUseItsTime() {
	mayExpire := o.contract.lastStamp-o.contract.firstStamp >= raft.Stamp(o.contract.SessionTTL)
	forgotten := func(p part) bool {
		cmd := o.contract.commands[p.commandID]
		return cmd != nil && (cmd.forgotten || (mayExpire && cmd.refused == store.SessionExpired))
	}
	left := o.deadline - o.contract.now()
	if left > 0 && !o.contract.Exemptions.Excuses(exempt.ForgottenSession, slices.ContainsFunc(slices.Concat(o.sent, o.reduced), forgotten)) {
		o.violate(TriedToTheEnd, 0, "gave up %v before its deadline\nrequest: %v", left, o.ops)
	}
}

// mustHaveRun checks that an acknowledged write has run and produced the results that the client got. Its stamp must be
// higher than any that the client had seen when the call began.
func (o *Operation) mustHaveRun(results []store.Result) {
	c, reply := o.contract, bytes.Clone(o.contract.encode(results))
	var ran *command
	var group Group
	same := false
	for _, p := range slices.Concat(o.sent, o.reduced) {
		cmd := c.commands[p.commandID]
		if cmd.index == 0 {
			continue
		}
		// The end of one call and the start of the next may look like o. A later match in the same batch is then the real one.
		matches := bytes.Equal(c.encode(o.resultsIn(p)), reply)
		if !same || (matches && cmd == ran && slices.ContainsFunc(o.waitsFor, o.ranBefore)) {
			ran, same = cmd, matches
			o.ranAt, o.ranFrom, group = cmd.stamp, p.from, p.group
		}
	}
	story := func() string { return fmt.Sprintf("request: %v; result: %v", o.ops, results) }
	switch {
	case ran == nil:
		o.violate(AcknowledgedDecided, 0, "received an acknowledgement for a write, but none of the commands %v ran\n%s", o.sent, story())
		return
	case !same:
		o.violate(AcknowledgedDecided, ran.index, "received a result that differs from the result of its write at index %d\n%s; actual result: %v",
			ran.index, story(), ran.results())
	case ran.stamp <= o.newestStamp:
		o.violate(SessionOrder, ran.index, "wrote with timestamp %d, but had already seen timestamp %d before the request\n%s", ran.stamp, o.newestStamp, story())
	}
	o.client.newestStamp = max(o.client.newestStamp, ran.stamp)
	if c.Sequential != nil && c.Sequential.KeysMove {
		c.Sequential.WriteAcknowledged(o.client.client, o.ops, ran.stamp)
	}
	if c.Sequential != nil {
		// A script may end before it uses its keys in other partitions. It then runs without a round, and writes nothing there.
		written := []Group{group}
		if ran.ops != nil {
			written = append(written, c.Sequential.groupsOf(o.ops)...)
		}
		for _, g := range written {
			c.Sequential.Acknowledged(o.client.client, g, ran.stamp)
		}
	}
	if !hadEffect(results) {
		o.ranAt = 0 // a batch that exceeds its size limit gets the same reply
		return
	}
	for _, before := range o.waitsFor {
		if o.ranBefore(before) {
			o.violate(StreamOrder, ran.index, "has writes in the log in a different order than it sent them\n%v is before %v", o.ops, before.ops)
		}
	}
}

func (o *Operation) ranBefore(other *Operation) bool {
	return o.ranAt < other.ranAt || (o.ranAt == other.ranAt && o.ranFrom < other.ranFrom)
}

func (c *Contract) command(id commandID) *command {
	if c.commands[id] == nil {
		c.commands[id] = &command{}
	}
	return c.commands[id]
}

// hadEffect reports whether the results may show an effect. They show none if nothing was popped, a Redis command
// failed, a limit was reached, or a script was missing or needed another partition.
func hadEffect(results []store.Result) bool {
	return slices.ContainsFunc(results, func(r store.Result) bool {
		return !slices.Contains([]store.Code{store.Absent, store.Failed, store.TooLarge, store.MissingScript, store.Elsewhere, store.Aborted}, r.Code)
	})
}

// resultsIn returns the results of o within a command that has run.
func (o *Operation) resultsIn(p part) []store.Result {
	all := o.contract.commands[p.commandID].results()
	return all[min(p.from, len(all)):min(p.from+len(o.ops), len(all))]
}

// results returns the results of a command that has run.
func (c *command) results() []store.Result {
	reply, err := store.DecodeReply(c.reply)
	if err != nil {
		panic(fmt.Sprintf("check: cannot decode a reply: %v", err))
	}
	return reply.Results
}

// hashOps returns a hash that distinguishes different operations.
func (c *Contract) hashOps(ops []store.Op) uint64 {
	c.buffer = store.Command{Ops: ops}.AppendTo(c.buffer[:0])
	return extendHash(0, raft.Entry{Data: c.buffer})
}

func (c *Contract) hashEach(ops []store.Op) (hashes []uint64) {
	for i := range ops {
		hashes = append(hashes, c.hashOps(ops[i:i+1]))
	}
	return hashes
}

// encode returns results as bytes for comparison. The bytes are valid until the next call.
func (c *Contract) encode(results []store.Result) []byte {
	c.buffer = store.Reply{Verdict: store.Applied, Results: results}.AppendTo(c.buffer[:0])
	return c.buffer
}

func (c *Contract) violate(check string, g Group, format string, args ...any) {
	c.report(Violation{
		Check: check, At: c.now(), Text: fmt.Sprintf("%v: ", g) + fmt.Sprintf(format, args...), About: About{Group: g},
	})
}

// violate reports a violation that concerns a client's operation, with the index of the entry if there is one.
func (o *Operation) violate(check string, index raft.Index, format string, args ...any) {
	about, text := About{Index: index}, fmt.Sprintf("client %d ", o.client.client)+fmt.Sprintf(format, args...)
	if len(o.sent) > 0 {
		about.Group = o.sent[0].group
		text = fmt.Sprintf("%v: %s", about.Group, text)
	}
	o.contract.report(Violation{Check: check, At: o.contract.now(), Text: text, About: about})
}
