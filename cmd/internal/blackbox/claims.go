package blackbox

import (
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/jobs"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/switches"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A claim is a guarantee that depends on the Redis front end, so that a run without Redis clients cannot check it.
type claim struct {
	text     string // follows the word "that"
	workload string // checks it
	// aims reports whether a plan is made for the guarantee.
	aims func(plan.Plan) bool
}

var claims = []claim{
	{"commands abandoned at a former Sentinel master overwrite no newer data", switches.Name, strikesMaster},
	{"planned work doubles no write and loses no job", switches.Name, func(p plan.Plan) bool { return p.Planned }},
	{"Redis applications are served, and keep their connections to healthy nodes", ApplicationsWorkload, testsApplications},
	{"a node confirms only the jobs that have reached their workers", jobs.Name, func(p plan.Plan) bool { return p.Work.Jobs > 0 }},
	{"Redis connections obey the current users", "users", changesUsers},
	{"Redis subscribers get their messages in order with replies, or are disconnected", "pubsub", testsMessages},
	{"Redis subscribers get the events of keys, or are disconnected", "events", testsEvents},
	{"Redis clients get their invalidations in order with replies, or are disconnected", "caches", testsCaches},
}

// ClaimsOf returns the guarantees for which a plan is made, and which only the workloads of this package check.
func ClaimsOf(p plan.Plan) (texts []string) {
	for _, c := range claims {
		if c.aims(p) && canRun(c.workload, ConditionsOf(p)) {
			texts = append(texts, c.text)
		}
	}
	return texts
}

// mainShare is the share from which a feature is a main part of a plan's workload.
const mainShare = 0.5

func testsMessages(p plan.Plan) bool { return p.Work.Publishing >= mainShare }
func testsEvents(p plan.Plan) bool   { return p.Work.Notifications >= mainShare }
func testsCaches(p plan.Plan) bool   { return p.Work.Tracking >= mainShare }

// testsApplications knows one scenario by its name, because ordinary faults do not reveal what a scenario is made for.
func testsApplications(p plan.Plan) bool {
	return p.Lasting.Enabled() || p.Scenario == "ordinary-failovers"
}

func changesUsers(p plan.Plan) bool {
	return slices.ContainsFunc(p.Strikes, func(s plan.Strike) bool { return s.Kind == plan.ChangeUsers })
}
