package directory

import (
	"slices"
	"strings"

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
		d.regroup(ring.Rules{})
	case GroupRules:
		if refusal := d.addRules(c.Rules); refusal != nil {
			return refusal
		}
		d.regroup(c.Rules)
	case ForbidRules:
		return d.forbidRules(c.Rules, c.Nested)
	case AllowRules:
		d.Bans = withoutBans(d.Bans, c.Rules)
	case AutomateRules:
		d.AutoRules = c.Automatic
		d.Rules = d.Rules.Without(func(rule ring.Rule) bool { return rule.Automatic && !c.Automatic })
	}
	return nil
}

// addRules adds an operator's rules. They replace the automatic rules that they overlap, and further automatic rules if the
// list would exceed [ring.MaxRules].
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

// regroup makes one group of the joined rules and their present groups. It dissolves the groups that have only one rule
// left, and numbers the others in the order of their first prefixes.
func (d *draft) regroup(joined ring.Rules) {
	const joinedGroup = -1
	merged := map[int]bool{}
	for rule := range joined.All() {
		merged[d.RuleGroup(rule.Prefix)] = true
	}
	groups, sizes := map[string]int{}, map[int]int{}
	for rule := range d.Rules.All() {
		group := d.RuleGroup(rule.Prefix)
		if _, isNamed := joined.Find(rule.Prefix); isNamed || (group != 0 && merged[group]) {
			group = joinedGroup
		}
		groups[rule.Prefix] = group
		sizes[group]++
	}
	var members []ring.Rule
	numbers := map[int]uint16{}
	for rule := range d.Rules.All() {
		group := groups[rule.Prefix]
		if group == 0 || sizes[group] == 1 {
			continue
		}
		if numbers[group] == 0 {
			numbers[group] = uint16(len(numbers) + 1)
		}
		members = append(members, ring.Rule{Prefix: rule.Prefix, Slot: numbers[group]})
	}
	d.RuleGroups, _ = ring.NewRules(members...) // a subset of valid prefixes
}

func (d *draft) forbidRules(prefixes ring.Rules, nested bool) *Refusal {
	d.Bans = withoutBans(d.Bans, prefixes)
	for rule := range prefixes.All() {
		d.Bans = append(d.Bans, ring.Ban{Prefix: rule.Prefix, Nested: nested})
	}
	if len(d.Bans) > ring.MaxRules {
		return refuse(Rejected, "%d forbidden prefixes exceed the limit of %d: allow some, or replace several by a shorter prefix with --nested",
			len(d.Bans), ring.MaxRules)
	}
	slices.SortFunc(d.Bans, func(a, b ring.Ban) int { return strings.Compare(a.Prefix, b.Prefix) })
	d.Rules = d.Rules.Without(func(rule ring.Rule) bool { return rule.Automatic && d.Forbids(rule.Prefix) })
	return nil
}

// withoutBans returns a copy of the bans without the given prefixes.
func withoutBans(bans []ring.Ban, prefixes ring.Rules) []ring.Ban {
	return slices.DeleteFunc(slices.Clone(bans), func(ban ring.Ban) bool {
		_, isNamed := prefixes.Find(ban.Prefix)
		return isNamed
	})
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
