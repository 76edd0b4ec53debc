package admin

import (
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// RuleSettings are what an operator has chosen with the rules subcommand.
type RuleSettings struct {
	Automatic bool `json:"automatic"`
	// Prefixes may hold any bytes, so JSON has them in base64.
	Prefixes [][]byte `json:"prefixesBase64,omitempty"`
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
	return s
}

// Rules returns the operator's rules, or an error if they are invalid.
func (s RuleSettings) Rules() (ring.Rules, error) {
	var list []ring.Rule
	for _, prefix := range s.Prefixes {
		list = append(list, ring.Rule{Prefix: string(prefix)})
	}
	return ring.NewRules(list...)
}
