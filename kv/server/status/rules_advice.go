package status

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/kv/wire"
)

// adviceCalls is the number of calls per minute that a rule must take from a busy coordinator to be worth advising.
const adviceCalls = 10 * rules.MinCalls

// coordinatorAdvice returns what would relieve the coordinator. It names no prefix, because the status page shows it. Rules do
// nothing for keys with hash tags, or for commands and pipelines on unrelated keys.
func coordinatorAdvice(s rules.Inputs, encodedReport string) string {
	report := related.DecodeReport(encodedReport)
	var suggested []string
	if !s.Map.AutoRules { // otherwise the cluster adds each useful rule itself, and has rejected the others
		suggested = s.Suggestions()
	}
	var unruled uint64
	for _, rate := range report.Rates {
		if slices.ContainsFunc(suggested, func(prefix string) bool { return strings.HasPrefix(rate.Prefix, prefix) }) {
			unruled = max(unruled, rate.Last)
		}
	}
	switch {
	case max(unruled, report.Unprefixed) < adviceCalls:
		return "give related keys one hash tag"
	case unruled >= report.Unprefixed:
		return "give related keys a rule with 'understudy rules' or one hash tag"
	}
	return "their keys share no prefix, so group them with 'understudy rules add --together' or one hash tag"
}

func (v View) ruleStatistics() rules.Inputs {
	s := v.state()
	return rules.NewInputs(s.Survey, s.Ledger, v.Goal)
}

// A measurer is a [Nodes] that can ask for the sizes of prefixes.
type measurer interface {
	Nodes
	StatusWithSizes(context.Context, actors.NodeID, []string) (wire.NodeStatus, error)
}

type measuringNodes struct {
	measurer
	prefixes []string
}

func (n measuringNodes) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	return n.StatusWithSizes(ctx, id, n.prefixes)
}

// measureCandidates asks the nodes again if the view would suggest rules, because the cost of a rule depends on its keys.
func (v View) measureCandidates(ctx context.Context, nodes Nodes) {
	m, canMeasure := nodes.(measurer)
	if !canMeasure || v.AutoRules || v.Level < directory.RulesLevel {
		return
	}
	s := v.ruleStatistics()
	if candidates := s.BusiestCandidates(); len(candidates) > 0 {
		prefixes := append(slices.Sorted(maps.Keys(s.Sizes)), candidates...)
		Ask(ctx, measuringNodes{m, prefixes}, slices.Sorted(maps.Keys(v.Answers)), v.Answers)
	}
}
