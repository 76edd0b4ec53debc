package raft

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// A MessageKind says what a [Message] asks or answers.
type MessageKind uint8

// The kinds of message. Which fields of a Message each one uses is said here;
// From, To and Term are always set.
const (
	// RequestPreVote asks who would vote for From in Term, a term that no replica
	// has entered yet (§9.6 of the dissertation). Index and LogTerm are the end of the
	// log of From.
	RequestPreVote MessageKind = iota + 1
	// GrantPreVote says yes. Term is the one that was asked for.
	GrantPreVote
	// RefusePreVote says no. Term is the one that From is in.
	RefusePreVote
	// RequestVote asks for a vote in Term. Index and LogTerm are the end of the
	// log of From.
	RequestVote
	// GrantVote is the vote.
	GrantVote
	// RefuseVote says that From has voted for another, or that the log of To lacks something.
	RefuseVote
	// AppendEntries carries Entries that follow the entry Index of LogTerm, and
	// what the leader knows to be committed. Without entries it is a probe.
	AppendEntries
	// AcceptEntries says that From's log is the leader's up to Index, durably.
	AcceptEntries
	// RejectEntries says that From has no entry Index of the term it was shown.
	// Hint and LogTerm say where to look: the last entry of From's log up to Index
	// that could be the leader's.
	RejectEntries
	// Heartbeat asks whether From still leads, in the round number Round. Index and
	// LogTerm are an entry that To is known to hold, and Commit is as in
	// AppendEntries.
	Heartbeat
	// AcceptHeartbeat says that From knows no later term than the leader's, and whether
	// it Abstains. Round comes from the Heartbeat.
	AcceptHeartbeat
	// Outdated tells a leader or candidate of an earlier term that From is in Term.
	Outdated
	// OfferSnapshot says that From, which leads, no longer holds the entries that To
	// needs next, but the snapshot at Index of LogTerm.
	OfferSnapshot
	// TimeoutNow asks To to campaign at once: the leader From hands over to it. Index and
	// LogTerm are the end of the leader's log, which To is known to hold.
	TimeoutNow
	// Quiesce offers to send no heartbeats until there is work. Index and LogTerm are the
	// end of the leader's log, all of which is committed. Round is the number of the offer.
	Quiesce
	// AskTerm asks for the term of To and for the members. From is damaged, or has found no
	// leader for an election timeout, or was removed. Round comes back in the answer. Term is
	// the term of From, which may be zero; no replica enters it because of this message or
	// its answers. A leader whose log ends at Index appends an entry, for the repair of From.
	AskTerm
	// TellTerm says in what Term From durably is and, if it leads, in Index where its
	// log ends. Data is the configuration in force at Commit, its commit index, an entry
	// of LogTerm.
	TellTerm
	// TellDamage says the same of a replica that is damaged, too, or was removed: it never
	// leads.
	TellDamage
	// AcceptQuiesce says that From has quiesced. Round comes from the Quiesce.
	AcceptQuiesce
	// AskCommit asks the leader what the reads of the follower From must see. Round is the number of the question.
	AskCommit
	// TellCommit answers it with Commit, and with the leader's [Replica.TimeOfDay] in Clock.
	TellCommit
)

var kindNames = [...]string{
	RequestPreVote:  "RequestPreVote",
	GrantPreVote:    "GrantPreVote",
	RefusePreVote:   "RefusePreVote",
	RequestVote:     "RequestVote",
	GrantVote:       "GrantVote",
	RefuseVote:      "RefuseVote",
	AppendEntries:   "AppendEntries",
	AcceptEntries:   "AcceptEntries",
	RejectEntries:   "RejectEntries",
	Heartbeat:       "Heartbeat",
	AcceptHeartbeat: "AcceptHeartbeat",
	Outdated:        "Outdated",
	OfferSnapshot:   "OfferSnapshot",
	TimeoutNow:      "TimeoutNow",
	AskTerm:         "AskTerm",
	TellTerm:        "TellTerm",
	TellDamage:      "TellDamage",
	Quiesce:         "Quiesce",
	AcceptQuiesce:   "AcceptQuiesce",
	AskCommit:       "AskCommit",
	TellCommit:      "TellCommit",
}

// known reports whether k is a kind that this version knows.
func (k MessageKind) known() bool { return int(k) < len(kindNames) && kindNames[k] != "" }

// String names the kind.
func (k MessageKind) String() string {
	if !k.known() {
		return fmt.Sprintf("MessageKind(%d)", uint8(k))
	}
	return kindNames[k]
}

// A Message goes from one replica of a group to another. It may be lost, delayed, repeated and
// reordered. The meaning of the fields depends on Kind.
type Message struct {
	Kind    MessageKind
	From    ID
	To      ID
	Term    Term
	Index   Index
	LogTerm Term
	Hint    Index
	Commit  Index
	Round   uint64
	Entries []Entry
	// Forced, in a RequestVote, says that the leader of the term before has asked From to
	// campaign. So receivers vote despite their vote leases.
	Forced bool
	// Data is a [Configuration], encoded: the one in force at Commit, in the answers to
	// AskTerm. It is empty if there is none, and in all other messages.
	Data []byte
	// Abstains, in an AcceptHeartbeat, says that From acknowledges entries and does not vote:
	// it is damaged, or was added again and does not yet hold what it held before.
	Abstains bool
	// Clock is a time of day: in a Heartbeat that of the group, in GrantVote and
	// AcceptHeartbeat that of the sender. Zero: it was not told.
	Clock Stamp
	// MachineClock, in GrantVote and AcceptHeartbeat, is what the machine of the sender shows, believed or not.
	MachineClock Stamp
	// LeaseTime, in a Heartbeat, is for how long From relies on the vote lease of To. It is the same
	// throughout a term. Unless it is positive, that is the whole election timeout.
	LeaseTime time.Duration
	// Closed, in a Heartbeat and in AppendEntries, says that no entry after Commit is or will be committed with a
	// stamp at or below it.
	Closed Stamp
	// Delayed, in AppendEntries, says that the receiver has held the message back. It then does not count as contact
	// with the leader, who may have failed since. The field is set by the receiver and is never sent.
	Delayed bool
	// Bulk, in AppendEntries, asks the transport for its bulk lane: see lane.go. The field is never sent.
	Bulk bool
}

// String prints the message on one line, entries as their positions.
func (m Message) String() string {
	s := fmt.Sprintf("%d→%d %v term=%d", m.From, m.To, m.Kind, m.Term)
	switch m.Kind {
	case RequestVote:
		if m.Forced {
			s += " forced"
		}
		return s + fmt.Sprintf(" last=%d@%d", m.Index, m.LogTerm)
	case RequestPreVote, TimeoutNow:
		return s + fmt.Sprintf(" last=%d@%d", m.Index, m.LogTerm)
	case AppendEntries:
		return s + fmt.Sprintf(" after=%d@%d commit=%d %v", m.Index, m.LogTerm, m.Commit, positions(m.Entries))
	case AcceptEntries:
		return s + fmt.Sprintf(" index=%d", m.Index)
	case RejectEntries:
		return s + fmt.Sprintf(" index=%d try=%d@%d", m.Index, m.Hint, m.LogTerm)
	case Heartbeat:
		return s + fmt.Sprintf(" round=%d match=%d@%d commit=%d", m.Round, m.Index, m.LogTerm, m.Commit)
	case TellTerm, TellDamage:
		c, _ := DecodeConfiguration(m.Data)
		return s + fmt.Sprintf(" round=%d last=%d at=%d@%d %v", m.Round, m.Index, m.Commit, m.LogTerm, c)
	case TellCommit:
		return s + fmt.Sprintf(" round=%d commit=%d", m.Round, m.Commit)
	case AskTerm, AskCommit:
		return s + fmt.Sprintf(" round=%d", m.Round)
	case OfferSnapshot:
		return s + fmt.Sprintf(" snapshot=%d@%d", m.Index, m.LogTerm)
	case Quiesce:
		return s + fmt.Sprintf(" round=%d last=%d@%d", m.Round, m.Index, m.LogTerm)
	case AcceptHeartbeat, AcceptQuiesce:
		if m.Abstains {
			s += " abstains"
		}
		return s + fmt.Sprintf(" round=%d", m.Round)
	}
	return s
}

// String prints the position of the entry, and what it is unless it is a command.
func (e Entry) String() string {
	switch e.Kind {
	case Command:
		return fmt.Sprintf("%d@%d", e.Index, e.Term)
	case NoOp:
		return fmt.Sprintf("%d@%d(no-op)", e.Index, e.Term)
	case Membership:
		if c, err := DecodeConfiguration(e.Data); err == nil {
			return fmt.Sprintf("%d@%d%v", e.Index, e.Term, c)
		}
	}
	return fmt.Sprintf("%d@%d(kind %d)", e.Index, e.Term, e.Kind)
}

// positions prints a run of entries by its ends.
func positions(entries []Entry) string {
	switch len(entries) {
	case 0:
		return "[]"
	case 1:
		return fmt.Sprintf("[%v]", entries[0])
	}
	return fmt.Sprintf("[%v..%v]", entries[0], entries[len(entries)-1])
}

// ErrMalformed is wrapped by the errors of this package's decoders.
var ErrMalformed = field.ErrMalformed

// maxMessageEntries limits how many entries one message may carry.
const maxMessageEntries = 1 << 14

// AppendTo appends the encoding of m to b: a protobuf message with the fields of
// Message in their order, numbered from 1, zeros left out.
func (m Message) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(m.Kind))
	b = field.AppendNumber(b, 2, uint64(m.From))
	b = field.AppendNumber(b, 3, uint64(m.To))
	b = field.AppendNumber(b, 4, uint64(m.Term))
	b = field.AppendNumber(b, 5, uint64(m.Index))
	b = field.AppendNumber(b, 6, uint64(m.LogTerm))
	b = field.AppendNumber(b, 7, uint64(m.Hint))
	b = field.AppendNumber(b, 8, uint64(m.Commit))
	b = field.AppendNumber(b, 9, m.Round)
	for _, e := range m.Entries {
		b = protowire.AppendTag(b, 10, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(e.encodedSize()))
		b = e.AppendTo(b)
	}
	b = field.AppendBool(b, 11, m.Forced)
	b = field.AppendBytes(b, 12, m.Data)
	b = field.AppendBool(b, 13, m.Abstains)
	b = field.AppendNumber(b, 14, uint64(m.Clock))
	b = field.AppendNumber(b, 15, uint64(m.LeaseTime))
	b = field.AppendNumber(b, 16, uint64(m.MachineClock))
	return field.AppendNumber(b, 17, uint64(m.Closed))
}

// DecodeMessage is the inverse of [Message.AppendTo]. Data, also that of entries,
// aliases b. What it returns may still make no sense: [Replica.Step] judges that.
func DecodeMessage(b []byte) (Message, error) {
	var m Message
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			m.Kind = MessageKind(d.Byte())
		case 2:
			m.From = ID(d.Uint())
		case 3:
			m.To = ID(d.Uint())
		case 4:
			m.Term = Term(d.Uint())
		case 5:
			m.Index = Index(d.Uint())
		case 6:
			m.LogTerm = Term(d.Uint())
		case 7:
			m.Hint = Index(d.Uint())
		case 8:
			m.Commit = Index(d.Uint())
		case 9:
			m.Round = d.Uint()
		case 10:
			m.Entries = appendEntry(m.Entries, &d)
		case 11:
			m.Forced = d.Bool()
		case 12:
			m.Data = d.Bytes()
		case 13:
			m.Abstains = d.Bool()
		case 14:
			m.Clock = Stamp(d.Uint())
		case 15:
			m.LeaseTime = time.Duration(d.Uint())
		case 16:
			m.MachineClock = Stamp(d.Uint())
		case 17:
			m.Closed = Stamp(d.Uint())
		}
	}
	if err := d.Err("raft message"); err != nil {
		return Message{}, err
	}
	return m, nil
}

// AppendTo appends the encoding of e to b: a protobuf message with the fields of
// Entry in their order, numbered from 1, zeros left out.
func (e Entry) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(e.Index))
	b = field.AppendNumber(b, 2, uint64(e.Term))
	b = field.AppendNumber(b, 3, uint64(e.Stamp))
	b = field.AppendNumber(b, 4, uint64(e.Kind))
	return field.AppendBytes(b, 5, e.Data)
}

// encodedSize is how many bytes [Entry.AppendTo] appends.
func (e Entry) encodedSize() int {
	n := numberSize(uint64(e.Index)) + numberSize(uint64(e.Term)) +
		numberSize(uint64(e.Stamp)) + numberSize(uint64(e.Kind))
	if len(e.Data) > 0 {
		n += 1 + protowire.SizeBytes(len(e.Data))
	}
	return n
}

// DecodeEntry is the inverse of [Entry.AppendTo]. Data aliases b.
func DecodeEntry(b []byte) (Entry, error) {
	var e Entry
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			e.Index = Index(d.Uint())
		case 2:
			e.Term = Term(d.Uint())
		case 3:
			e.Stamp = Stamp(d.Uint())
		case 4:
			e.Kind = Kind(d.Byte())
		case 5:
			e.Data = d.Bytes()
		}
	}
	d.Check(e.Index != 0 && e.Term != 0 && e.Kind != 0)
	if err := d.Err("raft entry"); err != nil {
		return Entry{}, err
	}
	return e, nil
}

// AppendTo appends the encoding of v to b: a protobuf message with the fields of
// Vote in their order, numbered from 1, zeros left out.
func (v Vote) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(v.Term))
	return field.AppendNumber(b, 2, uint64(v.For))
}

// DecodeVote is the inverse of [Vote.AppendTo].
func DecodeVote(b []byte) (Vote, error) {
	var v Vote
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			v.Term = Term(d.Uint())
		case 2:
			v.For = ID(d.Uint())
		}
	}
	if err := d.Err("raft vote"); err != nil {
		return Vote{}, err
	}
	return v, nil
}

// numberSize is how many bytes [field.AppendNumber] appends for a field below 16.
func numberSize(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(v)
}

// appendEntry appends the current field of d to entries, of which a message holds no
// more than the limit.
func appendEntry(entries []Entry, d *field.Reader) []Entry {
	e, err := DecodeEntry(d.Bytes())
	d.Check(err == nil && len(entries) < maxMessageEntries)
	if d.Failed() {
		return nil
	}
	return append(entries, e)
}

// valid reports whether a correct member of the group could have sent m to this
// replica in some state. Whether From is a member cannot be told: it may have been
// added by an entry that has not come here yet. Its message is judged like any
// other, by its term and by the log.
func (r *Replica) valid(m *Message) bool {
	aboutTerms := m.Kind == AskTerm || m.Kind == TellTerm || m.Kind == TellDamage
	return m.To == r.config.ID && m.From != m.To && m.From != None && m.Kind.known() &&
		(m.Term >= 1 || aboutTerms) && m.Term <= maxTerm && m.LogTerm <= m.Term &&
		max(m.Index, m.Hint, m.Commit) <= maxIndex && m.Closed <= maxEntryStamp &&
		(m.Kind != OfferSnapshot || (m.Index >= 1 && m.LogTerm >= 1)) &&
		(len(m.Data) == 0 || aboutTerms) && validEntries(m)
}

// validEntries reports whether the entries of m continue the log after the one
// entry that m names.
func validEntries(m *Message) bool {
	if m.Kind != AppendEntries {
		return len(m.Entries) == 0
	}
	if (m.Index == 0) != (m.LogTerm == 0) {
		return false
	}
	before := Entry{Index: m.Index, Term: m.LogTerm}
	for _, e := range m.Entries {
		if e.Index != before.Index+1 || e.Term < max(before.Term, 1) || e.Term > m.Term ||
			e.Stamp <= before.Stamp || e.Stamp > maxEntryStamp || e.Kind < Command || e.Kind > Membership {
			return false
		}
		before = e
	}
	return true
}

// validChanges reports whether the configurations among entries are ones, and
// each may follow the one before it.
func validChanges(before Configuration, entries []Entry) bool {
	for _, e := range entries {
		if e.Kind != Membership {
			continue
		}
		c, err := DecodeConfiguration(e.Data)
		if err != nil || !canFollow(before, c) {
			return false
		}
		before = c
	}
	return true
}

// validPosition reports whether an entry can stand there.
func validPosition(i Index, term Term) bool {
	return i >= 1 && i <= maxIndex && term >= 1 && term <= maxTerm
}
