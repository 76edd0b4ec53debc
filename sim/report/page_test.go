package report_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/report"
)

// page runs a scenario for a while and returns its page. The function change may modify the report, and the observers
// also receive the run's events.
func page(t *testing.T, scenario string, seed sim.Seed, d time.Duration, change func(*cluster.Report),
	observers ...func(*sim.Event)) ([]byte, cluster.Report) {
	t.Helper()
	s, err := library.Find(scenario)
	if err != nil {
		t.Fatal(err)
	}
	s.Duration = d
	recorder := report.NewRecorder()
	result := cluster.Run(plan.Draw(s, seed), append(observers, recorder.Observe)...)
	if change != nil {
		change(&result)
	}
	var b bytes.Buffer
	if err := report.Write(&b, recorder, result, "understudy sim replay "+scenario); err != nil {
		t.Fatal(err)
	}
	return b.Bytes(), result
}

// A head is the part of the page's data that the tests read.
type head struct {
	Scenario, Seed, Verdict, Command, Plan string
	Healed                                 time.Duration
	Timelines                              []struct{ Name string }
	Violations                             []struct {
		Check, Text string
		Callouts    []struct {
			Label string
			Call  int
		}
	}
	Bands   []band
	Columns []struct {
		Name  string
		Count int
	}
}

// A band is a highlighted time interval on the page.
type band struct {
	Kind      string
	Timelines []int
	From, To  time.Duration
}

func headOf(t *testing.T, page []byte) (h head) {
	t.Helper()
	_, rest, _ := bytes.Cut(page, []byte(`id="head">`))
	text, _, found := bytes.Cut(rest, []byte("</script>"))
	if !found {
		t.Fatal("the page carries no head")
	}
	if err := json.Unmarshal(text, &h); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h head) count(column string) int {
	for _, c := range h.Columns {
		if c.Name == column {
			return c.Count
		}
	}
	return -1
}

func TestPageDeterminism(t *testing.T) {
	one, _ := page(t, "everything", 7, 5*time.Second, nil)
	two, _ := page(t, "everything", 7, 5*time.Second, nil)
	if !bytes.Equal(one, two) {
		t.Error("the pages of two equal runs differ")
	}
}

func TestRecorderChangesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates long runs")
	}
	s, err := library.Find("leader-crash")
	if err != nil {
		t.Fatal(err)
	}
	s.Duration = 3 * time.Second
	_, seen := page(t, "leader-crash", 2, s.Duration, nil)
	if unseen := cluster.Run(plan.Draw(s, 2)); unseen.Hash != seen.Hash {
		t.Errorf("the trace is %x with a recorder and %x without", seen.Hash, unseen.Hash)
	}
}

func TestPageMatchesReport(t *testing.T) {
	text, result := page(t, "leader-crash", 3, 6*time.Second, nil)
	h := headOf(t, text)
	if h.Scenario != "leader-crash" || h.Seed != "3" || h.Verdict != result.Verdict.String() {
		t.Errorf("the page is about %s %s %s", h.Scenario, h.Seed, h.Verdict)
	}
	if h.Command != "understudy sim replay leader-crash" || !strings.Contains(h.Plan, "crash") {
		t.Errorf("command %q, plan:\n%s", h.Command, h.Plan)
	}
	if want := result.Plan.Cluster.Nodes + result.Plan.Work.Clients; len(h.Timelines) != want {
		t.Errorf("%d timelines, want %d", len(h.Timelines), want)
	}
	if h.Healed < result.Plan.Duration {
		t.Errorf("healed at %v, before the faults ended", h.Healed)
	}
	proofs := result.Plan.Cluster.Partitions // the progress check writes once to each partition
	calls := result.Answered + result.Failed + result.Unknown + proofs
	if got := h.count("call begun"); got != calls {
		t.Errorf("%d operations, want %d", got, calls)
	}
	if got := h.count("row applied"); got < result.Decided {
		t.Errorf("%d entries were applied; decided were %d", got, result.Decided)
	}
	if got := h.count("copy sent"); uint64(got) < result.Stats.Sent {
		t.Errorf("%d journeys of %d packets", got, result.Stats.Sent)
	}
	crashes := 0
	for _, b := range h.Bands {
		if b.Kind == "crash" {
			crashes++
		}
	}
	if uint64(crashes) != result.Stats.Crashes || crashes == 0 {
		t.Errorf("%d bands for %d crashes", crashes, result.Stats.Crashes)
	}
}

func TestLargePageLeavesOutHeartbeats(t *testing.T) {
	for nodes, omits := range map[int]bool{20: false, 21: true} {
		s, err := library.Find("calm")
		if err != nil {
			t.Fatal(err)
		}
		s.Duration, s.Cluster.Nodes = 500*time.Millisecond, plan.Range{Min: nodes, Max: nodes}
		recorder, sent, heartbeats := report.NewRecorder(), 0, 0
		result := cluster.Run(plan.Draw(s, 1), recorder.Observe, func(e *sim.Event) {
			if _, is := e.Message.(node.Heartbeat); e.Kind == sim.Sent && is && omits {
				heartbeats++
			} else if e.Kind == sim.Sent && e.Packet != 0 {
				sent++
			}
		})
		var b bytes.Buffer
		if err := report.Write(&b, recorder, result, ""); err != nil {
			t.Fatal(err)
		}
		if got := headOf(t, b.Bytes()).count("copy sent"); got != sent {
			t.Errorf("%d nodes: the page has %d packets, want %d", nodes, got, sent)
		}
		if says := bytes.Contains(b.Bytes(), fmt.Appendf(nil, "left out: %d heartbeats", heartbeats)); says != omits {
			t.Errorf("%d nodes: the page says that %d heartbeats are left out: %t", nodes, heartbeats, says)
		}
	}
}

func TestPageIsSelfContained(t *testing.T) {
	text, _ := page(t, "calm", 1, time.Second, nil)
	for _, trace := range []string{"src=", "href=\"http", "@import", "url(", "fetch(", "XMLHttpRequest", "import("} {
		if bytes.Contains(text, []byte(trace)) {
			t.Errorf("the page contains %q: it may load something", trace)
		}
	}
}

// A split affects every node that lost a packet to it, not only its target.
func TestCutOnPage(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates long runs")
	}
	for seed := range sim.Seed(20) {
		text, result := page(t, "partitioned", seed, 6*time.Second, nil)
		for _, b := range headOf(t, text).Bands {
			if b.Kind != "split" {
				continue
			}
			if len(b.Timelines) < result.Plan.Cluster.Nodes {
				t.Errorf("seed %d: a split of %d nodes is on timelines %v", seed, result.Plan.Cluster.Nodes, b.Timelines)
			}
			return
		}
	}
	t.Error("no seed had a split")
}

func TestAbsenceOnPage(t *testing.T) {
	for seed := range sim.Seed(60) {
		text, result := page(t, "partitioned", seed, time.Second, nil)
		for _, a := range result.Plan.Absent {
			if a.From == 0 || a.Kind == plan.Down {
				continue
			}
			shown := func(b band) bool {
				return b.Kind == "absent" && len(b.Timelines) == 1 && b.From == a.From && b.To == a.To
			}
			if all := headOf(t, text).Bands; !slices.ContainsFunc(all, shown) {
				t.Errorf("seed %d: nothing tells of %+v: %+v", seed, a, all)
			}
			return
		}
	}
	t.Error("in no seed did a server stay away")
}

func TestViolationsOnPage(t *testing.T) {
	text, _ := page(t, "calm", 1, time.Second, func(r *cluster.Report) {
		r.Violations = append(r.Violations, check.Violation{Check: check.OneVote, At: time.Second / 2, Text: "</script>"})
	})
	h := headOf(t, text)
	if len(h.Violations) != 1 || h.Violations[0].Check != check.OneVote {
		t.Errorf("the page tells of %v", h.Violations)
	}
}

// noOrder adds a violation to a report, which claims that the progress check's first write fits into no linearization.
func noOrder(r *cluster.Report) {
	var h check.History
	p := h.NewProcess()
	p.Invoke(r.Plan.Duration, store.Op{Kind: store.Put, Key: []byte("probe-0"), Value: []byte("alive")})
	p.Answer(r.Plan.Duration+1, store.Result{Code: store.Mismatch})
	r.Judgement = h.Check(time.Minute)
	r.Violations = append(r.Violations, check.Violation{Check: check.Linearizability, At: r.Simulated, Text: "no order of those on \"probe-0\""})
}

func TestUnexplainedOperationOnPage(t *testing.T) {
	text, _ := page(t, "calm", 1, time.Second, noOrder)
	h := headOf(t, text)
	if v := h.Violations[0]; len(v.Callouts) != 1 || v.Callouts[0].Call >= h.count("call begun") || !strings.Contains(v.Text, "cannot include put \"probe-0\"") {
		t.Errorf("the page tells of %+v", v)
	}
}

// Each kind of fault has a color, which shows the component that is at fault.
func TestFaultColours(t *testing.T) {
	text, _ := page(t, "calm", 1, time.Second, nil)
	_, rest, _ := bytes.Cut(text, []byte("const faultGroups = {"))
	groups, _, _ := bytes.Cut(rest, []byte("\n}"))
	for _, k := range append(plan.Kinds(), "absent") {
		if n := bytes.Count(groups, []byte("'"+string(k)+"'")); n != 1 {
			t.Errorf("%s is in %d groups of faults", k, n)
		}
	}
}
