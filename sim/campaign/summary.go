package campaign

import (
	"cmp"
	"fmt"
	"hash"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Summary is the result of a campaign.
type Summary struct {
	End   End    `json:"end"`
	Worst string `json:"verdict"` // the final result of [Summary.Verdict]
	First uint64 `json:"firstSeed"`
	Seeds int    `json:"seeds"` // as in [Work]
	Shard string `json:"shard"`
	Totals
	Real    float64 `json:"realSeconds"`
	SpeedUp float64 `json:"speedUp"` // simulated seconds per second
	// NeverStruck lists the fault kinds that the scenarios request but that no run injected. The campaign has not
	// tested them.
	NeverStruck []plan.FaultKind  `json:"neverStruck"`
	Scenarios   []ScenarioSummary `json:"scenarios"`
	Failures    []Failure         `json:"failures"`

	work     Work
	failures failures
	worst    check.Verdict
}

// An End says why a campaign ended.
type End string

// The reasons for the end of a campaign.
const (
	Complete    End = "complete"        // all runs were executed
	TimeUp      End = "time is up"      // the number of runs then depends on the machine
	Enough      End = "enough failures" // [Runner.StopAfter] was reached
	Interrupted End = "interrupted"     // by a signal or a canceled context
	Broken      End = "could not go on" // an error outside the simulator
)

// A ScenarioSummary has the totals of one scenario.
type ScenarioSummary struct {
	Scenario string `json:"scenario"`
	Totals
	Took float64 `json:"runSeconds"` // the sum of the real time of its runs
}

// Totals are statistics over a set of runs.
type Totals struct {
	// Fingerprint is a hash of the traces of all runs, in order. Equal fingerprints mean identical runs.
	Fingerprint string         `json:"fingerprint"`
	Runs        int            `json:"runs"`
	Repeated    int            `json:"repeated"` // in another process
	Verdicts    map[string]int `json:"verdicts"` // by [Kinds]
	Simulated   float64        `json:"simulatedSeconds"`
	Events      uint64         `json:"events"`
	Answered    int            `json:"operationsAnswered"`
	Failed      int            `json:"operationsFailed"`
	Unknown     int            `json:"operationsUnknown"`
	Decided     int            `json:"entriesDecided"`
	Terms       int            `json:"terms"`
	// LongestPause and LongestPauseWithMajority are the [cluster.Pauses] of all runs.
	LongestPause             float64              `json:"longestPauseSeconds"`
	LongestPauseWithMajority float64              `json:"longestPauseWithMajoritySeconds"`
	Faults                   map[string]int       `json:"faults"`
	Marks                    Marks                `json:"marks"`
	Exemptions               map[string]int       `json:"exemptions"` // the number of runs in which each exemption applied
	Mirrors                  cluster.MirrorCounts `json:"mirrors,omitzero"`
	faultNames               []string             // in the order first seen
	traces                   hash.Hash64
	pauses                   cluster.Pauses
	paused                   Run // the run with the longest pause while a majority was healthy
}

func newTotals() Totals {
	return Totals{
		Verdicts: map[string]int{}, Faults: map[string]int{}, Marks: newMarks(), Exemptions: exempt.NewCounts(exempt.Rows(false)),
		traces: fnv.New64a(),
	}
}

func (t *Totals) add(o Outcome) {
	r := o.Report
	fmt.Fprintf(t.traces, "%016x", r.Hash)
	t.Fingerprint = fmt.Sprintf("%016x", t.traces.Sum64())
	t.Runs++
	if o.Repeated {
		t.Repeated++
	}
	t.Verdicts[o.Kind()]++
	t.Simulated += r.Simulated.Seconds()
	t.Events += r.Stats.Events
	t.Answered += r.Answered
	t.Failed += r.Failed
	t.Unknown += r.Unknown
	t.Decided += r.Decided
	t.Terms += r.Terms
	t.Mirrors.Opened += r.Mirrors.Opened
	t.Mirrors.Reads += r.Mirrors.Reads
	t.Mirrors.FromMemory += r.Mirrors.FromMemory
	t.Mirrors.Changes += r.Mirrors.Changes
	t.addPauses(o)
	t.Marks.add(r)
	exempt.Counts(t.Exemptions).Add(r.Exemptions)
	for _, f := range r.Faults {
		if !slices.Contains(t.faultNames, f.Name) {
			t.faultNames = append(t.faultNames, f.Name)
		}
		t.Faults[f.Name] += f.Count
	}
}

func (t *Totals) addPauses(o Outcome) {
	p := o.Report.Pauses
	if p.WithMajority > t.pauses.WithMajority {
		t.pauses.WithMajority, t.paused = p.WithMajority, o.Run
	}
	t.pauses.Longest = max(t.pauses.Longest, p.Longest)
	t.LongestPause, t.LongestPauseWithMajority = t.pauses.Longest.Seconds(), t.pauses.WithMajority.Seconds()
}

// Operations returns the number of client operations that have ended.
func (t *Totals) Operations() int { return t.Answered + t.Failed + t.Unknown }

// Failing returns how many runs did not pass.
func (t *Totals) Failing() int { return t.Runs - t.Verdicts[check.Pass.String()] }

// NewSummary returns an empty summary for some work.
func NewSummary(w Work) *Summary {
	s := &Summary{
		First: uint64(w.First), Seeds: w.Seeds, Shard: w.Shard.String(),
		Totals: newTotals(), work: w, failures: failures{}, Failures: []Failure{},
	}
	for _, scenario := range w.Scenarios {
		s.Scenarios = append(s.Scenarios, ScenarioSummary{Scenario: scenario.Name, Totals: newTotals()})
	}
	return s
}

// Add counts an outcome. Outcomes must be added in the order of the work. It reports whether the run failed with a new
// signature.
func (s *Summary) Add(o Outcome) (news bool) {
	s.Totals.add(o)
	part := &s.Scenarios[o.Scenario]
	part.Totals.add(o)
	part.Took += o.Took.Seconds()
	s.worst = max(s.worst, o.Verdict())
	return !o.Passed() && s.failures.add(o, part.Scenario)
}

// Signatures returns the number of distinct failure signatures.
func (s *Summary) Signatures() int { return len(s.failures) }

// Finish completes the summary with the campaign's duration and the reason for its end.
func (s *Summary) Finish(took time.Duration, end End) {
	s.End = end
	s.Real = took.Seconds()
	s.SpeedUp = s.Simulated / s.Real
	s.Failures = s.failures.list(s.work)
	s.NeverStruck = s.neverStruck()
	s.Worst = s.Verdict().String()
}

// neverStruck returns the fault kinds that were requested but never injected, in the order of [plan.Kinds].
func (s *Summary) neverStruck() []plan.FaultKind {
	asked := map[plan.FaultKind]bool{}
	for _, scenario := range s.work.Scenarios {
		for _, k := range scenario.Kinds() {
			asked[k] = true
		}
	}
	return slices.DeleteFunc(plan.Kinds(), func(k plan.FaultKind) bool { return !asked[k] || s.Faults[string(k)] > 0 })
}

// Verdict returns the worst verdict of any run. It is at best vacuous if nothing ran, and at best inconclusive if the
// campaign was interrupted or broken.
func (s *Summary) Verdict() check.Verdict {
	switch {
	case s.Runs == 0:
		return max(s.worst, check.Vacuous)
	case s.End == Interrupted || s.End == Broken:
		return max(s.worst, check.Inconclusive)
	}
	return s.worst
}

// Marks counts the runs that reached each mark. It has an entry for every mark, so a zero shows what the runs have not
// tested.
type Marks map[string]int

func newMarks() Marks {
	marks := Marks{}
	for _, m := range cluster.Marks() {
		marks[m.Name] = 0
	}
	return marks
}

func (m Marks) add(r cluster.Report) {
	for _, reached := range r.Marks {
		m[reached.Name]++
	}
}

// Unreached returns the marks that no run reached, in the order of [cluster.Marks].
func (m Marks) Unreached() (names []string) {
	for _, mark := range cluster.Marks() {
		if runs, counted := m[mark.Name]; counted && runs == 0 {
			names = append(names, mark.Name)
		}
	}
	return names
}

// Nondeterminism is the kind of failure of a run whose repetition had a different trace. The other checks see only one
// run, so they cannot detect it.
const Nondeterminism = "nondeterminism"

// An Outcome is the result of a run.
type Outcome struct {
	Run
	Report     cluster.Report
	Took       time.Duration    // in real time
	Repeated   bool             // the run was repeated in another process
	Difference *check.Violation // how the repetition differed, or nil
}

// NewOutcome returns the outcome of a run. It drops the large parts of the report, which summaries do not need.
func NewOutcome(r Run, report cluster.Report, took time.Duration) Outcome {
	report.Judgement = check.HistoryResult{Verdict: report.Judgement.Verdict, Key: report.Judgement.Key}
	report.Bands = nil
	return Outcome{Run: r, Report: report, Took: took}
}

// Kinds returns the kinds of outcome, from best to worst.
func Kinds() []string {
	return []string{check.Pass.String(), check.Vacuous.String(), check.Inconclusive.String(),
		check.Violated.String(), Nondeterminism}
}

// FormatCount formats a number with one of [Kinds] or a regular noun, as in "2 pass", "2 violations" and "1 entry".
func FormatCount(n int, kind string) string {
	if kind != check.Violated.String() && slices.Contains(Kinds(), kind) { // these kinds have no plural
		return fmt.Sprintf("%d %s", n, kind)
	}
	return plural.Count(n, kind)
}

// Kind returns the kind of the outcome, which is one of [Kinds].
func (o Outcome) Kind() string {
	if o.Difference != nil {
		return Nondeterminism
	}
	return o.Report.Verdict.String()
}

// Verdict returns the run's verdict. Nondeterminism counts as a violation.
func (o Outcome) Verdict() check.Verdict {
	if o.Difference != nil {
		return check.Violated
	}
	return o.Report.Verdict
}

// Passed reports whether the run passed.
func (o Outcome) Passed() bool { return o.Verdict() == check.Pass }

// Problems returns the reasons for which the run did not pass, the most important first. The reasons for a vacuous or
// inconclusive verdict are included as violations, with the verdict as the name of the check.
func (o Outcome) Problems() (list []check.Violation) {
	if o.Difference != nil {
		list = append(list, *o.Difference)
	}
	list = append(list, o.Report.Violations...)
	if o.Report.Verdict == check.Inconclusive {
		list = append(list, o.problem(check.Inconclusive, "the linearizability check (Porcupine) timed out"))
	}
	for _, m := range o.Report.Missing {
		list = append(list, o.problem(check.Vacuous, "missing "+m))
	}
	return list
}

// problem formats the reason for a vacuous or inconclusive verdict as a violation.
func (o Outcome) problem(v check.Verdict, text string) check.Violation {
	return check.Violation{Check: v.String(), At: o.Report.Simulated, Text: text}
}

// Signature returns a key that groups failed outcomes with probably the same cause. The outcome must not have passed.
func (o Outcome) Signature() string { return o.Problems()[0].Signature() }

// cheaper reports whether o is the better example of a failure. It prefers fewer events, then the earlier scenario,
// then the lower seed.
func (o Outcome) cheaper(than Outcome) bool {
	x, y := o.Report.Stats.Events, than.Report.Stats.Events
	if x != y {
		return x < y
	}
	if o.Scenario != than.Scenario {
		return o.Scenario < than.Scenario
	}
	return o.Seed < than.Seed
}

// A Failure groups all runs that failed with the same signature. Its example is the run with the fewest events. Ties go
// to the earlier scenario, and then to the lower seed.
type Failure struct {
	Signature string   `json:"signature"`
	Kind      string   `json:"kind"` // one of [Kinds]
	Runs      int      `json:"runs"`
	Scenarios []Share  `json:"scenarios"`
	Scenario  string   `json:"scenario"` // this and the following fields describe the example
	Seed      uint64   `json:"seed"`
	Events    uint64   `json:"events"`
	Texts     []string `json:"texts"`
	Replay    string   `json:"replay"`           // the command that reproduces it
	Shrink    string   `json:"shrink,omitempty"` // the command that minimizes its plan
	Plan      string   `json:"plan,omitempty"`   // file that holds its plan, if one was written
	Example   Outcome  `json:"-"`
}

// A Share is the part of a [Failure] that belongs to one scenario.
type Share struct {
	Scenario string  `json:"scenario"`
	Runs     int     `json:"runs"`
	Example  Outcome `json:"-"` // the run with the fewest events
}

// failures groups the failed runs by signature, and then by scenario.
type failures map[string]map[int]*Share

// add records a failed outcome, and reports whether its signature is new.
func (f failures) add(o Outcome, scenario string) (first bool) {
	signature := o.Signature()
	shares := f[signature]
	if shares == nil {
		shares = map[int]*Share{}
		f[signature] = shares
	}
	share := shares[o.Scenario]
	if share == nil {
		share = &Share{Scenario: scenario, Example: o}
		shares[o.Scenario] = share
	}
	share.Runs++
	if o.cheaper(share.Example) {
		share.Example = o
	}
	return len(shares) == 1 && share.Runs == 1
}

// list returns the failures: the worst kind first, then the most frequent.
func (f failures) list(w Work) []Failure {
	list := make([]Failure, 0, len(f))
	for signature, shares := range f { // any order: the list is sorted below
		list = append(list, newFailure(w, signature, shares))
	}
	kinds := Kinds()
	slices.SortFunc(list, func(a, b Failure) int {
		return cmp.Or(
			cmp.Compare(slices.Index(kinds, b.Kind), slices.Index(kinds, a.Kind)),
			cmp.Compare(b.Runs, a.Runs),
			strings.Compare(a.Signature, b.Signature))
	})
	return list
}

func newFailure(w Work, signature string, shares map[int]*Share) Failure {
	f := Failure{Signature: signature}
	for _, s := range shares { // any order: the shares are sorted below, and cheaper is a total order
		f.Runs += s.Runs
		f.Scenarios = append(f.Scenarios, *s)
		if f.Example.Report.Stats.Events == 0 || s.Example.cheaper(f.Example) {
			f.Example = s.Example
		}
	}
	slices.SortFunc(f.Scenarios, func(a, b Share) int { return cmp.Compare(a.Example.Scenario, b.Example.Scenario) })
	e := f.Example
	f.Kind = e.Kind()
	for _, c := range e.Problems() {
		f.Texts = append(f.Texts, c.String())
	}
	f.Scenario, f.Seed, f.Events = w.Scenarios[e.Scenario].Name, uint64(e.Seed), e.Report.Stats.Events
	f.Replay = w.Reproduce(e)
	if f.Kind == check.Violated.String() {
		f.Shrink = w.Shrink(e.Run)
	}
	return f
}

// SetPlanFile records the path of the file with the plan of a failure's example.
func (s *Summary) SetPlanFile(f *Failure, path string) {
	f.Plan = path
	if f.Shrink != "" {
		f.Shrink = Command(s.work.Program, "shrink", path)
	}
}

// FileName returns a file name for the plan of the example. It consists of the check's name and a hash of the
// signature, so that each failure has its own file.
func (f Failure) FileName() string {
	rule, _, _ := strings.Cut(f.Signature, ":")
	sum := fnv.New32a()
	sum.Write([]byte(f.Signature))
	return fmt.Sprintf("%s-%08x.yaml", rule, sum.Sum32())
}
