package directory

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A Command requests a change of the cluster map. Its Kind determines which of the other fields are used.
type Command struct {
	Kind     Kind
	Map      ring.Map
	Member   ring.Member
	Nodes    []ring.NodeID
	Lost     bool
	Settings ring.Settings
	Steps    Steps
	Users    UserChange
	Time     uint64
	GapFrom  uint64

	Partitions int
	Force      bool
	Automatic  bool
	Rules      ring.Rules
	Nested     bool
}

// A Kind says what a command does.
type Kind uint8

// The kinds. Their numbers are part of the format.
const (
	// Bootstrap initializes an empty directory group with Map. It is a command so that replicas which are added later
	// find the map in the log.
	Bootstrap Kind = iota + 1
	// Join adds Member under the next free ID. Only its Nonce, Zone, addresses and Replaces are used. A node that joins
	// at the address of a member that is down replaces that member.
	Join
	// Announce sets the zone and the addresses of Member.
	Announce
	// Drain moves all replicas off Nodes.
	Drain
	// Remove drains Nodes and then removes them from the cluster. Lost declares that they are permanently down, which
	// ends their grace period.
	Remove
	// Keep cancels Drain, Remove and Heal for Nodes.
	Keep
	// Configure applies the nonzero fields of Settings.
	Configure
	// Reconcile applies the controller's Steps. An operator also sends it, to change the balance, or to raise a
	// feature level that a member holds.
	Reconcile
	// Upgrade is sent to each node, and not to the directory group. It lets the directory group start even though Nodes
	// have not been seen running a binary that supports it.
	Upgrade
	// ChangeUsers changes the Users. See [ApplyUserChange].
	ChangeUsers
	// RecordBackup sets [ring.Map.LastBackup] to Time.
	RecordBackup
	// ExportUsers is a query, not a log entry. Its reply has the users with their password hashes, for a backup.
	ExportUsers
	// Resize requests the partition count Partitions, and turns [ring.Map.AutoGrow] off. Requesting the previous count
	// during a change reverses that change. Force sets [ring.Resize.Forced]. From [AvailabilityLevel] on, Automatic
	// turns AutoGrow on instead, and lets the count return to 1 if the cluster is small enough.
	Resize
	// SwitchMaster makes Nodes[1] the master at once, provided that the [ring.Map.ActingMaster] is still Nodes[0]. If both are
	// the same node, it cancels a handover.
	SwitchMaster
	// Lead sets [ring.Map.SentinelMaster] to the single node in Nodes, unless the map shows that it cannot lead. With
	// one partition, the controller then moves leadership there. The sender checks that the node is caught up. From
	// [FencingLevel] on, it begins a handover like [HandOver].
	Lead
	// Avoid sets [ring.Member.Avoided] for Nodes.
	Avoid
	// Allow clears [ring.Member.Avoided] for Nodes.
	Allow
	// RecordArchive sets [ring.Map.LastArchive] to Time. Zero declares that the cluster is no longer archived.
	// With GapFrom, which needs [ArchiveGapsLevel], it instead records a gap from then until Time. If Time is zero, the
	// next RecordArchive ends the gap.
	RecordArchive
	// HandOver is [SwitchMaster] for planned work. The present master becomes the [ring.Map.OutgoingMaster], unless it is down
	// or has no standalone port. The command has no effect during another handover.
	HandOver
	// FinishHandover ends the handover of the single node in Nodes, so that [ring.Map.SentinelMaster] takes over.
	FinishHandover
	// AddRules adds the prefixes of Rules to [ring.Map.Rules]. The sender checks that their keys fit.
	AddRules
	// RemoveRules removes the prefixes of Rules from [ring.Map.Rules].
	RemoveRules
	// AutomateRules sets [ring.Map.AutoRules] to Automatic. Turning it off removes the automatic rules.
	AutomateRules
	// Heal sets [ring.Member.ForceHeal] for Nodes.
	Heal
	// GroupRules is [AddRules] for prefixes that must share a partition. It merges the groups that they are in already.
	GroupRules
	// ForbidRules adds the prefixes of Rules to [ring.Map.Bans], each with Nested, and removes the forbidden automatic rules.
	ForbidRules
	// AllowRules removes the prefixes of Rules from [ring.Map.Bans].
	AllowRules
)

// String names the kind.
func (k Kind) String() string {
	names := [...]string{
		"read", "bootstrap", "join", "announce", "drain", "remove", "keep", "configure", "reconcile", "upgrade", "change users",
		"record backup", "export users", "resize", "switch master", "lead", "avoid", "allow", "record archive",
		"hand over", "finish handover", "add rules", "remove rules", "automate rules", "heal",
		"group rules", "forbid rules", "allow rules",
	}
	if int(k) < len(names) {
		return names[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// CheckLevel returns why a cluster at this feature level refuses commands of kind k, or nil. Senders check it too,
// because the directory group's leader may run a release that does not know the kind.
func (k Kind) CheckLevel(level uint64) *Refusal {
	switch {
	case k == ChangeUsers && level < UsersLevel:
		return refuseLevel("users need", UsersLevel, level)
	case k == RecordBackup && level < BackupLevel:
		return refuseLevel("recording a backup needs", BackupLevel, level)
	case k == RecordArchive && level < ArchiveLevel:
		return refuseLevel("recording the archive's age needs", ArchiveLevel, level)
	case k == Resize && level < ResizeLevel:
		return refuseLevel("changing the partition count needs", ResizeLevel, level)
	case k == SwitchMaster && level < StandaloneLevel:
		return refuseLevel("Sentinel failover needs", StandaloneLevel, level)
	case (k == HandOver || k == FinishHandover) && level < FencingLevel:
		return refuseLevel("a handover of the master needs", FencingLevel, level)
	case (k == AddRules || k == RemoveRules || k == AutomateRules) && level < RulesLevel:
		return refuseLevel("prefix rules need", RulesLevel, level)
	case k == GroupRules && level < ruleGroupsLevel:
		return refuseLevel("keeping several prefixes together needs", ruleGroupsLevel, level)
	case (k == ForbidRules || k == AllowRules) && level < ruleGroupsLevel:
		return refuseLevel("forbidding automatic rules needs", ruleGroupsLevel, level)
	case k == Heal && level < healLevel:
		return refuseLevel("forced healing needs", healLevel, level)
	case (k == Lead || k == Avoid || k == Allow) && level < AvailabilityLevel:
		return refuseLevel("choosing where leaders run needs", AvailabilityLevel, level)
	}
	return nil
}

func refuseLevel(whatNeeds string, needed, present uint64) *Refusal {
	return refuse(Rejected, "%s feature level %d, but the cluster is at level %d: %s", whatNeeds, needed, present, level.Remedy)
}

// Steps are the changes that the controller has decided on in one round. They are applied together, as one epoch.
type Steps struct {
	// Epoch is the epoch of the map on which the steps are based. They are rejected at any other epoch.
	Epoch uint64
	// Members are members whose State, Down, Downtime, SlowDisk or LeftBehind changes, or whose Displaced or ForceHeal ends.
	Members []ring.Member
	// Moves are new moves, or existing moves with a new destination.
	Moves []ring.Move
	// Settle sets each group's owners to To, which is either the destination of a completed move or the current owners
	// in a new order.
	Settle []ring.Move
	// Forget lists members that hold no replicas and are deleted from the map.
	Forget []ring.NodeID
	// Level, if not zero, is a feature level that all members support.
	Level uint64
	// MatchDirectory selects [ring.MatchedDirectory]. It accompanies the Level to which a new cluster is raised.
	MatchDirectory bool
	// Resize advances a change of the partition count.
	Resize ResizeStep
	// Balance, if not nil, replaces [ring.Map.Balance]. See [Except].
	Balance *ring.Balance
}

// Empty reports whether s contains no changes.
func (s Steps) Empty() bool {
	return len(s.Members)+len(s.Moves)+len(s.Settle)+len(s.Forget) == 0 && s.Level == 0 && s.Resize.Kind == 0 && s.Balance == nil
}

// A Reply holds either the map that results from a command or a refusal. Replies to the controller omit the map.
type Reply struct {
	Map     ring.Map
	Refusal *Refusal
	Users   Users // only for [ExportUsers]
}

// A Refusal says why a command had no effect, and what to do instead.
type Refusal struct {
	Code   Code
	Reason string
}

// A Code tells the sender of a refused command how to proceed.
type Code uint8

// The codes. Their numbers are part of the format.
const (
	Rejected    Code = iota + 1 // the command is not allowed; do not retry it
	TryAgain                    // the same command may succeed soon
	NodeRemoved                 // the node has been permanently removed
	Forgotten                   // an earlier copy of the command may have taken effect
)

func (r *Refusal) Error() string { return r.Reason }

func refuse(code Code, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}

// AppendTo appends the encoding of c, as docs/internals/wire.md specifies it, to b.
func (c Command) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(c.Kind))
	b = field.AppendBytes(b, 2, c.Map.AppendTo(nil))
	b = field.AppendBytes(b, 3, c.Member.AppendTo(nil))
	b = field.AppendUints(b, 4, c.Nodes)
	b = field.AppendBool(b, 5, c.Lost)
	b = field.AppendBytes(b, 6, c.Settings.AppendTo(nil))
	b = field.AppendBytes(b, 7, c.Steps.appendTo(nil))
	b = field.AppendBytes(b, 8, c.Users.appendTo(nil))
	b = field.AppendNumber(b, 9, c.Time)
	b = field.AppendNumber(b, 30, c.GapFrom)
	b = field.AppendNumber(b, 10, uint64(c.Partitions))
	b = field.AppendBool(b, 11, c.Force)
	b = field.AppendBytes(b, 13, c.Rules.AppendTo(nil))
	b = field.AppendBool(b, 14, c.Nested)
	return field.AppendBool(b, 12, c.Automatic)
}

// DecodeCommand is the inverse of [Command.AppendTo].
func DecodeCommand(b []byte) (c Command, err error) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			c.Kind = Kind(r.Byte())
		case 2:
			c.Map = readMap(&r)
		case 3:
			c.Member = ring.ReadMember(&r)
		case 4:
			c.Nodes = r.Uints(ring.MaxMembers)
		case 5:
			c.Lost = r.Bool()
		case 6:
			c.Settings = ring.ReadSettings(&r)
		case 7:
			c.Steps = readSteps(&r)
		case 8:
			c.Users = readUserChange(&r)
		case 9:
			c.Time = r.Uint()
		case 30:
			c.GapFrom = r.Uint()
		case 10:
			c.Partitions = int(int64(r.Uint())) // an out-of-range count is rejected by Apply
		case 11:
			c.Force = r.Bool()
		case 12:
			c.Automatic = r.Bool()
		case 13:
			c.Rules = ring.ReadRules(&r)
		case 14:
			c.Nested = r.Bool()
		}
	}
	return c, r.Err("directory command")
}

func (s Steps) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, s.Epoch)
	b = appendAll(b, 2, s.Members)
	b = appendAll(b, 3, s.Moves)
	b = appendAll(b, 4, s.Settle)
	b = field.AppendUints(b, 5, s.Forget)
	b = field.AppendNumber(b, 6, s.Level)
	b = field.AppendBool(b, 8, s.MatchDirectory)
	if s.Balance != nil {
		b = field.AppendElement(b, 90, s.Balance.AppendTo(nil))
	}
	return field.AppendBytes(b, 7, s.Resize.appendTo(nil))
}

func appendAll[T interface{ AppendTo([]byte) []byte }](b []byte, n protowire.Number, list []T) []byte {
	for _, element := range list {
		b = field.AppendElement(b, n, element.AppendTo(nil))
	}
	return b
}

func readSteps(outer *field.Reader) (s Steps) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			s.Epoch = r.Uint()
		case 2:
			r.Check(len(s.Members) < ring.MaxMembers)
			s.Members = append(s.Members, ring.ReadMember(&r))
		case 3:
			r.Check(len(s.Moves) < ring.MaxMoves)
			s.Moves = append(s.Moves, ring.ReadMove(&r))
		case 4:
			r.Check(len(s.Settle) <= ring.Slots)
			s.Settle = append(s.Settle, ring.ReadMove(&r))
		case 5:
			s.Forget = r.Uints(ring.MaxMembers)
		case 6:
			s.Level = r.Uint()
		case 7:
			s.Resize = readResizeStep(&r)
		case 8:
			s.MatchDirectory = r.Bool()
		case 90:
			balance := ring.ReadBalance(&r)
			s.Balance = &balance
		}
	}
	outer.Check(!r.Failed())
	return s
}

// AppendTo appends the encoding of p to b.
func (p Reply) AppendTo(b []byte) []byte {
	if p.Refusal == nil {
		return field.AppendBytes(field.AppendBytes(b, 1, p.Map.AppendTo(nil)), 4, p.Users.AppendTo(nil))
	}
	b = field.AppendNumber(b, 2, uint64(p.Refusal.Code))
	return field.AppendBytes(b, 3, []byte(p.Refusal.Reason))
}

// DecodeReply is the inverse of [Reply.AppendTo].
func DecodeReply(b []byte) (p Reply, err error) {
	var refusal Refusal
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			p.Map = readMap(&r)
		case 2:
			refusal.Code = Code(r.Byte())
		case 3:
			refusal.Reason = string(r.Bytes())
		case 4:
			p.Users = ReadUsers(&r)
		}
	}
	if refusal.Code != 0 {
		p = Reply{Refusal: &refusal}
	}
	return p, r.Err("directory reply")
}

func readMap(r *field.Reader) ring.Map {
	m, err := ring.DecodeMap(r.Bytes())
	r.Check(err == nil)
	return m
}
