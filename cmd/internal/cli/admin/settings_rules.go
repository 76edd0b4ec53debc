package admin

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// RuleSettings are what an operator has chosen with the rules subcommand.
type RuleSettings struct {
	Automatic bool `json:"automatic"`
	// Prefixes may hold any bytes, so JSON has them in base64.
	Prefixes [][]byte `json:"prefixesBase64,omitempty"`
	// Groups lists the Prefixes that share partitions.
	Groups    [][][]byte `json:"groupsBase64,omitempty"`
	Forbidden []savedBan `json:"forbidden,omitempty"`
}

type savedBan struct {
	Prefix []byte `json:"prefixBase64"`
	Nested bool   `json:"nested"`
}

func newRuleSettings(m ring.Map) *RuleSettings {
	if m.Level < directory.RulesLevel {
		return nil
	}
	s := &RuleSettings{Automatic: m.AutoRules}
	for rule := range m.Rules.All() {
		if !rule.Automatic {
			s.Prefixes = append(s.Prefixes, []byte(rule.Prefix))
		}
	}
	for rule := range m.RuleGroups.All() {
		group := m.RuleGroup(rule.Prefix)
		if group > len(s.Groups) { // groups are numbered in this order
			s.Groups = append(s.Groups, nil)
		}
		s.Groups[group-1] = append(s.Groups[group-1], []byte(rule.Prefix))
	}
	for _, ban := range m.Bans {
		s.Forbidden = append(s.Forbidden, savedBan{[]byte(ban.Prefix), ban.Nested})
	}
	return s
}

// RuleEdits are commands that add an operator's groups, rules and bans to a cluster.
type RuleEdits []directory.Command

// Edits returns the commands that restore the settings other than Automatic, or an error if they are invalid. The groups come
// first, so that their keys move only once.
func (s RuleSettings) Edits() (edits RuleEdits, err error) {
	add := func(kind directory.Kind, nested bool, prefixes ...[]byte) {
		rules, invalid := rulesOf(prefixes)
		err = cmp.Or(err, invalid)
		edits = append(edits, directory.Command{Kind: kind, Rules: rules, Nested: nested})
	}
	for _, group := range s.Groups {
		add(directory.GroupRules, false, group...)
	}
	if len(s.Prefixes) > 0 {
		add(directory.AddRules, false, s.Prefixes...)
	}
	for _, ban := range s.Forbidden {
		add(directory.ForbidRules, ban.Nested, ban.Prefix)
	}
	return edits, err
}

// MissingFrom leaves out the commands whose effect a map already has.
func (e RuleEdits) MissingFrom(m ring.Map) RuleEdits {
	return slices.DeleteFunc(slices.Clone(e), func(c directory.Command) bool {
		next, refusal := directory.Apply(m, c)
		return refusal == nil && next.Rules == m.Rules && next.RuleGroups == m.RuleGroups && slices.Equal(next.Bans, m.Bans)
	})
}

func rulesOf(prefixes [][]byte) (ring.Rules, error) {
	var list []ring.Rule
	for _, prefix := range prefixes {
		list = append(list, ring.Rule{Prefix: string(prefix)})
	}
	return ring.NewRules(list...)
}
