package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/shrink"
)

// A Shrunk is the result of minimizing a failing plan.
type Shrunk struct {
	Original shrink.Size      `json:"original"`
	Minimal  shrink.Size      `json:"minimal"`
	Runs     int              `json:"runs"` // how many smaller plans were run, whether or not they failed
	Seconds  float64          `json:"cpuSeconds"`
	Complete bool             `json:"complete"`           // nothing more could be removed
	Kinds    []plan.FaultKind `json:"kinds,omitempty"`    // the distinct kinds of the remaining faults
	Families []plan.Family    `json:"families,omitempty"` // the distinct families that remain
}

// shrinkPlan minimizes the plan in a file, using a mutant's binary.
func shrinkPlan(ctx context.Context, p program, file string, limit time.Duration) (*Shrunk, error) {
	minimal := file + ".minimal.yaml"
	cmd := p.command(ctx, "sim", "shrink", file, "--json", "--workers", "1", "--for", limit.String(), "--out", minimal)
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("sim shrink %s: %w", file, err)
	}
	s := &Shrunk{}
	if err := json.Unmarshal(out, s); err != nil {
		return nil, fmt.Errorf("sim shrink %s: %w", file, err)
	}
	s.Seconds = cpuTime(cmd).Seconds()
	text, err := os.ReadFile(minimal)
	if err != nil {
		return nil, err
	}
	shrunk, err := plan.Parse(minimal, text)
	if err != nil {
		return nil, err
	}
	for _, k := range plan.Kinds() {
		if slices.ContainsFunc(shrunk.Strikes, func(f plan.Strike) bool { return f.Kind == k }) {
			s.Kinds = append(s.Kinds, k)
		}
	}
	for _, f := range plan.Families() {
		if shrunk.Has(f) {
			s.Families = append(s.Families, f)
		}
	}
	return s, nil
}
