package raft

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// A MessageKind is the type of a [Message].
type MessageKind uint8

// The message kinds. Each comment lists the fields that the kind uses. From, To and Term are always set.
const (
	// RequestPreVote asks whether To would vote for From in Term, which From has not entered yet (§9.6 of the
	// dissertation). Index and LogTerm identify the sender's last entry.
	RequestPreVote MessageKind = iota + 1
	// GrantPreVote grants a pre-vote. Term is the requested term.
	GrantPreVote
	// RefusePreVote rejects a pre-vote. Term is the sender's current term.
	RefusePreVote
	// RequestVote asks for a vote in Term. Index and LogTerm identify the sender's last entry.
	RequestVote
	// GrantVote grants a vote.
	GrantVote
	// RefuseVote rejects a vote request, for example because From has already voted or the candidate's log is not up to
	// date.
	RefuseVote
	// AppendEntries carries Entries and the leader's commit index. Index and LogTerm identify the entry that precedes
	// them. Without entries, it is a probe.
	AppendEntries
	// AcceptEntries reports that the sender's log matches the leader's log up to Index, and is durable that far.
	AcceptEntries
	// RejectEntries reports that the sender's log does not match the leader's log at Index. Hint and LogTerm identify
	// the sender's last entry, up to Index, that could match.
	RejectEntries
	// Heartbeat asks To to confirm the sender's leadership in the given Round. Index and LogTerm identify an entry that
	// To is known to have, and Commit is the leader's commit index.
	Heartbeat
	// AcceptHeartbeat confirms that the sender knows no later term than the leader's. It echoes Round, and may set
	// Abstains. Hint and Paused hold the sender's [FetchReport].
	AcceptHeartbeat
	// Outdated tells a leader or candidate of an earlier term that From is in Term.
	Outdated
	// OfferSnapshot tells To that the leader has compacted the entries that To needs next. It offers the snapshot at
	// Index and LogTerm instead. Hint, unless zero, is the first entry in the leader's log.
	OfferSnapshot
	// TimeoutNow asks To to campaign immediately, as part of a leadership transfer. Index and LogTerm identify the
	// leader's last entry, which To is known to have.
	TimeoutNow
	// Quiesce offers to stop heartbeats until there is work. Index and LogTerm identify the leader's last entry, which
	// is committed. Round numbers the offer.
	Quiesce
	// AskTerm asks for the receiver's term and committed configuration. The sender is damaged, was removed, or has had
	// no leader for an election timeout. The answer echoes Round. Term is the sender's term, which may be zero. Neither
	// this message nor its answers trigger the usual term update. A leader whose log ends at Index appends an entry,
	// which the sender needs for its repair.
	AskTerm
	// TellTerm answers AskTerm. Term is the sender's durable term, and Index is its last index if it is the leader.
	// Commit and LogTerm identify its last committed entry, and Data is the configuration at that entry.
	TellTerm
	// TellDamage is like TellTerm, but comes from a damaged or removed replica, which is never the leader.
	TellDamage
	// AcceptQuiesce reports that the sender has quiesced. It echoes Round.
	AcceptQuiesce
	// AskCommit asks the leader for the index that the sending follower's reads must observe. Round numbers the
	// request.
	AskCommit
	// TellCommit answers AskCommit with Commit, and with the leader's [Replica.TimeOfDay] in Clock.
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
	// Forced, in RequestVote, means that the previous leader asked From to campaign. Receivers then vote despite their
	// vote leases.
	Forced bool
	// Data, in the answers to AskTerm, is the encoded [Configuration] at Commit, if the sender knows it. It is empty in
	// all other messages.
	Data []byte
	// Abstains, in AcceptHeartbeat, means that From acknowledges entries but does not vote, because it is damaged or
	// has not reached its [Floor].
	Abstains bool
	// Paused, in AcceptHeartbeat, is [FetchReport.Paused].
	Paused bool
	// SnapshotKiB, in OfferSnapshot, is the approximate length of the snapshot. The sender's caller may set it.
	SnapshotKiB uint32
	// Needed, in AppendEntries and OfferSnapshot, means that the group has stopped committing entries, and that To is a
	// voter. The sender's caller may set it.
	Needed bool
	// Clock is the group's time in a Heartbeat, and the sender's [Clock] reading in GrantVote and AcceptHeartbeat. Zero
	// means that it is not reported.
	Clock Stamp
	// MachineClock, in GrantVote and AcceptHeartbeat, is the sender's unfiltered wall clock time. In a Heartbeat, it is the
	// leader's [Replica.TimeOfDay].
	MachineClock Stamp
	// LeaseTime, in a Heartbeat, is how long the leader relies on the receiver's vote lease. It is constant within a
	// term. A value that is not positive means the whole election timeout.
	LeaseTime time.Duration
	// Closed, in a Heartbeat and in AppendEntries, guarantees that no entry after Commit is or will be committed with a
	// stamp at or below it.
	Closed Stamp
	// TermStarts, in requests for votes, in a probe and in OfferSnapshot, lists the most recent terms of the sender's log. In the
	// answers to AskTerm, it lists those up to Commit. See conflict.go.
	TermStarts []TermStart
	// Delayed, in AppendEntries, means that the receiver has held the message back. It then does not count as contact
	// with the leader, which may have failed since. The field is set by the receiver and is never sent.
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

// String prints the entry's index and term, and its kind unless it is a command.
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

// positions formats the first and last of entries.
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

// AppendTo appends the protobuf encoding of m to b. The fields are numbered from 1, and zero values are omitted.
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
	b = field.AppendNumber(b, 17, uint64(m.Closed))
	b = field.AppendBool(b, 18, m.Paused)
	b = field.AppendNumber(b, 19, uint64(m.SnapshotKiB))
	b = field.AppendBool(b, 20, m.Needed)
	return appendTermStarts(b, 21, m.TermStarts)
}

// DecodeMessage is the inverse of [Message.AppendTo]. The Data of the message and of its entries aliases b. The message
// is not validated until it is passed to [Replica.Step].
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
		case 18:
			m.Paused = d.Bool()
		case 19:
			m.SnapshotKiB = uint32(d.Uint())
		case 20:
			m.Needed = d.Bool()
		case 21:
			m.TermStarts = readTermStarts(&d)
		}
	}
	if err := d.Err("raft message"); err != nil {
		return Message{}, err
	}
	return m, nil
}

// AppendTo appends the protobuf encoding of e to b. The fields are numbered from 1 in declaration order, and zero
// values are omitted.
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

// AppendTo appends the protobuf encoding of v to b. The fields are numbered from 1 in declaration order, and zero
// values are omitted.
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

// numberSize returns how many bytes [field.AppendNumber] appends for a field number below 16.
func numberSize(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(v)
}

// appendEntry decodes the current field of d and appends it to entries. It fails d if there are too many entries.
func appendEntry(entries []Entry, d *field.Reader) []Entry {
	e, err := DecodeEntry(d.Bytes())
	d.Check(err == nil && len(entries) < maxMessageEntries)
	if d.Failed() {
		return nil
	}
	return append(entries, e)
}

// valid reports whether a correct replica could have sent m to this replica. It does not check that From is a member,
// because the entry that added the sender may not have arrived yet. Such a message is checked against the term and the
// log like any other.
func (r *Replica) valid(m *Message) bool {
	aboutTerms := m.Kind == AskTerm || m.Kind == TellTerm || m.Kind == TellDamage
	return m.To == r.config.ID && m.From != m.To && m.From != None && m.Kind.known() &&
		(m.Term >= 1 || aboutTerms) && m.Term <= maxTerm && m.LogTerm <= m.Term &&
		max(m.Index, m.Hint, m.Commit) <= maxIndex && m.Closed <= maxEntryStamp &&
		(m.Kind != OfferSnapshot || (m.Index >= 1 && m.LogTerm >= 1)) &&
		(len(m.Data) == 0 || aboutTerms) && validEntries(m)
}

// validEntries reports whether the entries of m are a valid continuation of the entry at m.Index and m.LogTerm.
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

// validChanges reports whether each configuration in entries is well formed and may follow its predecessor.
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

// validPosition reports whether i and term are in the valid range for an entry.
func validPosition(i Index, term Term) bool {
	return i >= 1 && i <= maxIndex && term >= 1 && term <= maxTerm
}
