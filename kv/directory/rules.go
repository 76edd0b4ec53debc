package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// The map lists the rules that the cluster should have, and they can be edited at any time. The controller starts a change
// of the layout when the rules in force differ from them.

// editRules applies an operator's command.
func (d *draft) editRules(c Command) *Refusal {
	if refusal := c.Kind.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	switch c.Kind {
	case AddRules:
		return d.addRules(c.Rules)
	case RemoveRules:
		d.Rules = d.Rules.Without(func(rule ring.Rule) bool {
			_, named := c.Rules.Find(rule.Prefix)
			return named
		})
	case AutomateRules:
		d.AutoRules = c.Automatic
		d.Rules = d.Rules.Without(func(rule ring.Rule) bool { return rule.Automatic && !c.Automatic })
	}
	return nil
}

// addRules adds an operator's rules. They replace the automatic rules that they overlap, or that leave no room for them.
func (d *draft) addRules(added ring.Rules) *Refusal {
	list := slices.Collect(d.Rules.All())
	for rule := range added.All() {
		list = slices.DeleteFunc(list, func(old ring.Rule) bool {
			return old.Prefix == rule.Prefix || (old.Automatic && old.Overlaps(rule.Prefix))
		})
		if i := slices.IndexFunc(list, isAutomatic); i >= 0 && len(list) == ring.MaxRules {
			list = slices.Delete(list, i, i+1)
		}
		list = append(list, ring.Rule{Prefix: rule.Prefix})
	}
	var err error
	if d.Rules, err = ring.NewRules(list...); err != nil {
		return refuse(Rejected, "%v", err)
	}
	return nil
}

func isAutomatic(rule ring.Rule) bool { return rule.Automatic }

// advanceRules applies one of the controller's steps [ChooseRules] and [PlaceRules].
func (d *draft) advanceRules(s ResizeStep) *Refusal {
	switch {
	case d.Level < RulesLevel:
		return AddRules.CheckLevel(d.Level)
	case s.Kind == ChooseRules && d.AutoRules && s.Rules.Without(isAutomatic) == d.Rules.Without(isAutomatic):
		d.Rules = s.Rules
	case s.Kind == PlaceRules && !d.Resizing():
		d.Resize = ring.Resize{Partitions: d.Partitions(), From: d.Partitions(), Epoch: d.Epoch + 1, Rules: s.Rules}
	case s.Kind == PlaceRules && d.Resize.Epoch != 0:
		d.Resize.Epoch, d.Resize.Rules = d.Epoch+1, s.Rules
	default:
		return refuse(Rejected, "step %d does not apply to the cluster's rules", s.Kind)
	}
	return nil
}
