package directory

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// NewGroups returns the groups that m lacks for count partitions, each with its initial voters among the members.
func NewGroups(m ring.Map, count int, members []ring.Member) (groups []ring.Move, err error) {
	owners, err := place(members, count, m.Replicas)
	for p := len(m.Owners); p < len(owners); p++ {
		groups = append(groups, ring.Move{Partition: p, To: owners[p]})
	}
	return groups, err
}

// A ResizeStep is the controller's next step in changing the layout. Its Kind determines which of the other
// fields are used. The zero value does nothing.
type ResizeStep struct {
	Kind       ResizeStepKind
	Partitions int
	Groups     []ring.Move
	Layout     ring.Layout
	Rules      ring.Rules
}

// A ResizeStepKind says what a [ResizeStep] does.
type ResizeStepKind uint8

// The kinds, in the order in which a change takes them. Their numbers are part of the format.
const (
	// Grow requests the count Partitions for a cluster that grows automatically.
	Grow ResizeStepKind = iota + 1
	// AddGroups appends the Groups, as [NewGroups] returns them.
	AddGroups
	// GroupsStarted records that all groups have had a leader.
	GroupsStarted
	// MoveKeys sets [ring.Resize.Epoch] and the Rules of the new layout, which lets the coordinator begin.
	MoveKeys
	// Finish records the Layout with which the coordinator has completed the change.
	Finish
	// Return requests the count Partitions that [ReturnDue] names. It needs [AvailabilityLevel].
	Return
	// ChooseRules sets [ring.Map.Rules] to Rules, which may differ only in automatic rules.
	ChooseRules
	// PlaceRules starts a change to a layout with these Rules, or makes them the goal of the running change.
	PlaceRules
)

// resize handles an operator's request for a partition count.
func (d *draft) resize(c Command) *Refusal {
	if refusal := Resize.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	d.AutoGrow = c.Automatic && d.Level >= AvailabilityLevel
	if d.AutoGrow {
		return nil
	}
	return d.requestCount(c.Partitions, c.Force)
}

// requestCount starts, cancels or reverses a change of the partition count.
func (d *draft) requestCount(count int, force bool) *Refusal {
	if most := min(ring.Slots, ring.MaxReplicas/d.Settings.Replicas); count < 1 || count > most {
		return refuse(Rejected, "invalid partition count %d: choose 1 to %d", count, most)
	}
	running := d.Resize
	switch {
	case !d.Resizing() && count == d.Partitions():
	case !d.Resizing():
		d.Resize = ring.Resize{Partitions: count, From: d.Partitions(), Forced: force}
	case count == running.Partitions:
		d.Resize.Forced = running.Forced || force
	case d.ChangingRules():
		return refuse(TryAgain, "cannot change the partition count to %d while keys are moving for a prefix rule: wait with "+
			"'understudy rules --wait'", count)
	case d.Reversing():
		return refuse(Rejected, "cannot change the partition count to %d while it is returning from %d to %d: wait with "+
			"'understudy partitions --wait'", count, running.From, running.Partitions)
	case count != d.Partitions():
		return refuse(Rejected, "cannot change the partition count to %d while it is changing from %d to %d: wait with "+
			"'understudy partitions --wait', or reverse the change with 'understudy partitions %[2]d'", count, running.From, running.Partitions)
	case running.Epoch == 0: // no key has moved
		d.Resize = ring.Resize{}
	default: // a reversal starts immediately, because it is the way out of a change that has run out of space
		d.Resize = ring.Resize{Partitions: count, Epoch: d.Epoch + 1, From: running.Partitions, Rules: d.Layout.Rules}
	}
	return nil
}

// advanceResize applies one of the controller's steps.
func (d *draft) advanceResize(s ResizeStep) *Refusal {
	preparing := d.Resizing() && d.Resize.Epoch == 0
	switch {
	case s.Kind == 0:
	case d.Level < ResizeLevel:
		return Resize.CheckLevel(d.Level)
	case s.Kind == ChooseRules || s.Kind == PlaceRules:
		return d.advanceRules(s)
	case s.Kind == Grow && d.AutoGrow && !d.Resizing() && s.Partitions > d.Partitions():
		d.Resize = ring.Resize{Partitions: s.Partitions, From: d.Partitions()}
	case s.Kind == Return && d.AutoGrow && d.Level >= AvailabilityLevel:
		return d.requestCount(s.Partitions, false)
	case s.Kind == AddGroups && preparing && len(d.Owners)+len(s.Groups) == d.Resize.Partitions:
		d.addGroups(s.Groups)
	case s.Kind == GroupsStarted:
		d.Founding = 0
	case s.Kind == MoveKeys && preparing:
		d.Resize.Epoch, d.Resize.Rules = d.Epoch+1, s.Rules
	case s.Kind == Finish && Completes(s.Layout, d.Resize):
		d.Layout = s.Layout
	default:
		return refuse(Rejected, "step %d does not apply to the request %+v", s.Kind, d.Resize)
	}
	return nil
}

// Completes reports whether l is the final layout of the change z.
func Completes(l ring.Layout, z ring.Resize) bool {
	return z.Epoch != 0 && l.Epoch == z.Epoch && !l.Changing() && l.Count == z.Partitions && l.Rules == z.Rules
}

func (d *draft) addGroups(groups []ring.Move) {
	d.Owners, d.Founders = slices.Clone(d.Owners), slices.Clone(d.Founders)
	for _, g := range groups {
		d.Owners = append(d.Owners, g.To)
		if d.Founders != nil {
			d.Founders = append(d.Founders, g.To)
		}
	}
	d.Added += len(groups)
	d.Founding += len(groups)
}

func (s ResizeStep) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Kind))
	b = field.AppendNumber(b, 2, uint64(s.Partitions))
	b = appendAll(b, 3, s.Groups)
	b = field.AppendBytes(b, 4, s.Layout.AppendTo(nil))
	return field.AppendBytes(b, 5, s.Rules.AppendTo(nil))
}

func readResizeStep(outer *field.Reader) (s ResizeStep) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			s.Kind = ResizeStepKind(r.Byte())
		case 2:
			s.Partitions = r.Int(ring.Slots)
		case 3:
			r.Check(len(s.Groups) < ring.Slots)
			s.Groups = append(s.Groups, ring.ReadMove(&r))
		case 4:
			s.Layout = ring.ReadLayout(&r)
		case 5:
			s.Rules = ring.ReadRules(&r)
		}
	}
	outer.Check(!r.Failed())
	return s
}

// CountName formats a partition count for messages, as in "1 partition" or "16 partitions".
func CountName(count int) string {
	if count == 1 {
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", count)
}
