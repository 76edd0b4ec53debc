package report

import (
	"bytes"
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/internal/plural"
)

//go:embed page
var files embed.FS

// scripts lists the page's JavaScript files, in the order in which they are concatenated. Each file may use the files
// before it.
var scripts = []string{
	"data", "model", "past", "words", "filter", "view", "palette", "layout", "strip", "lines", "pick", "callouts", "draw", "glass",
	"overview", "panel", "link", "keys", "pointer", "controls", "app",
}

// A head holds the page's data that is not in the columns.
type head struct {
	Scenario   string        `json:"scenario"`
	Seed       string        `json:"seed"` // a string, because a JavaScript number cannot hold 64 bits
	Verdict    string        `json:"verdict"`
	Test       string        `json:"test"` // the Go test that ran, or empty
	Command    string        `json:"command"`
	Hash       string        `json:"hash"` // the hash of the trace
	Facts      []string      `json:"facts"`
	Plan       string        `json:"plan"`
	End        time.Duration `json:"end"`
	Healed     time.Duration `json:"healed"` // when the cluster was healed, or zero
	Late       int64         `json:"late"`   // the travel time from which a packet counts as late, in ns
	Violations []violation   `json:"violations"`
	Bands      []band        `json:"bands"`
	Timelines  []timeline    `json:"timelines"`
	Actors     []actor       `json:"actors"`
	Names      tables        `json:"names"`
	Columns    []*column     `json:"columns"`
}

// A violation is a violation from the report, in the form that the page uses.
type violation struct {
	At       time.Duration `json:"at"`
	Check    string        `json:"check"`
	Text     string        `json:"text"`
	Row      int           `json:"row,omitempty"` // the row in which it was detected, if any
	Callouts []callout     `json:"callouts,omitempty"`
}

// A timeline is the horizontal area of the page that shows one node.
type timeline struct {
	Name   string `json:"name"`
	Client bool   `json:"client"`
}

// An actor describes one actor to the page. The first is a placeholder for no actor, on timeline -1.
type actor struct {
	Timeline int    `json:"timeline"`
	Name     string `json:"name"`
}

// tables holds the lookup tables for the numbers in the columns.
type tables struct {
	Kinds     []string `json:"kinds"`
	Words     []string `json:"words"`
	Roles     []string `json:"roles"`
	Outcomes  []string `json:"outcomes"`
	Blames    []string `json:"blames"`
	Forms     []string `json:"forms"`
	CallForms []string `json:"callForms"`
}

// Write writes the replay page for the run that r has recorded and that report describes. The argument command is the
// command that replays the run.
func Write(w io.Writer, r *Recorder, report cluster.Report, command string) error {
	return write(w, r, report, func(h *head) { h.Command = command })
}

// write writes a page. The function complete fills in the rest of its head.
func write(w io.Writer, r *Recorder, report cluster.Report, complete func(*head)) error {
	sheet, late := r.sheet()
	columns, err := sheet.text()
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	var judged bytes.Buffer
	if err := report.Judgement.Visualize(&judged, report.Bands); err != nil {
		return fmt.Errorf("replay page: linearization: %w", err)
	}
	porcupine, err := compressed(judged.Bytes())
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	h := r.head(report)
	h.Late, h.Columns = late, sheet.columns
	complete(&h)
	return fill(w, h, columns, porcupine)
}

// fill inserts the data into the page's template.
func fill(w io.Writer, h head, columns, porcupine string) error {
	known, err := json.Marshal(h)
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	page, err := template.ParseFS(files, "page/page.html")
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	style, err := files.ReadFile("page/page.css")
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	program, err := program()
	if err != nil {
		return fmt.Errorf("replay page: %w", err)
	}
	return page.Execute(w, map[string]any{
		"Title":     cmp.Or(h.Test, h.Scenario+" "+h.Seed) + ": " + h.Verdict,
		"Test":      h.Test,
		"Style":     template.CSS(style),
		"Script":    template.JS(program),
		"Head":      template.JS(known),
		"Columns":   template.HTML(columns),
		"Porcupine": template.HTML(porcupine),
	})
}

// program concatenates the scripts in one scope, so that none of their names is global.
func program() (string, error) {
	var b strings.Builder
	b.WriteString("(() => {\n'use strict'\n")
	for _, name := range scripts {
		text, err := files.ReadFile("page/" + name + ".js")
		if err != nil {
			return "", err
		}
		b.Write(text)
	}
	b.WriteString("})()\n")
	return b.String(), nil
}

// head collects the data that describes the run as a whole.
func (r *Recorder) head(report cluster.Report) head {
	h := head{ // the page requires empty lists instead of null
		Scenario:   report.Plan.Scenario,
		Seed:       fmt.Sprint(uint64(report.Plan.Seed)),
		Verdict:    report.Verdict.String(),
		Hash:       fmt.Sprintf("%016x", report.Hash),
		Facts:      facts(report),
		Plan:       string(report.Plan.Encode()),
		End:        r.end,
		Healed:     r.healed,
		Violations: []violation{},
		Bands:      r.allBands(report.Plan),
		Names: tables{
			Kinds: rowKindNames[:], Words: r.rows.words.list, Roles: roleNames[:], Outcomes: outcomeNames[:],
			Blames: r.flights.blames.list, Forms: r.rows.texts.forms.list, CallForms: r.calls.texts.forms.list,
		},
	}
	if r.omitted > 0 {
		h.Facts = slices.Insert(h.Facts, 1, fmt.Sprintf("left out: %s between nodes, because the cluster has more than %d nodes; --trace prints them",
			plural.Count(r.omitted, "heartbeat"), maxServersWithHeartbeats))
	}
	for _, v := range report.Violations {
		h.Violations = append(h.Violations, r.violation(v, report.Judgement))
	}
	for _, n := range r.timelines.nodes {
		h.Timelines = append(h.Timelines, timeline{timelineName(n), n.IsClient()})
	}
	for i, a := range r.timelines.actors {
		one := actor{-1, a.Name}
		if i > 0 && a.Node != 0 {
			one.Timeline = r.timelines.of(a.Node)
		}
		h.Actors = append(h.Actors, one)
	}
	return h
}

// violation converts a violation for the page.
func (r *Recorder) violation(v check.Violation, j check.HistoryResult) violation {
	told := violation{At: v.At, Check: v.Check, Text: v.Text, Row: r.seen(v)}
	told.Callouts = r.callouts(v.About, v.At, told.Row)
	if v.Check != j.Check || v.About.Asked != "" {
		return told
	}
	if u, found := j.Unexplained(); found {
		told.Text += "\n" + u.String()
		told.Callouts = r.unexplainedCallouts(u)
	}
	return told
}

// facts summarizes a run in a few lines.
func facts(r cluster.Report) []string {
	list := []string{
		fmt.Sprintf("%s, %s with %s, %s", plural.Count(r.Plan.Cluster.Nodes, "node"), plural.Count(r.Plan.Cluster.Partitions, "partition"),
			plural.Count(r.Plan.Cluster.Replication, "replica"), plural.Count(r.Plan.Work.Clients, "client")),
		fmt.Sprintf("%v simulated", r.Simulated.Round(time.Millisecond)),
		fmt.Sprintf("%s answered, %d refused, %d with an unknown outcome", plural.Count(r.Answered, "operation"), r.Failed, r.Unknown),
		fmt.Sprintf("%s committed in %s", plural.Count(r.Decided, "entry"), plural.Count(r.Terms, "term")),
	}
	if r.Plan.Elastic.Enabled() {
		list = slices.Insert(list, 1, tellElastic(r.Plan.Elastic))
	}
	for _, f := range r.Faults {
		list = append(list, fmt.Sprintf("%s × %d", campaign.FaultLabel(f.Name), f.Count))
	}
	for _, m := range r.Missing {
		list = append(list, "missing: "+m)
	}
	return append(list, fmt.Sprintf("trace %016x", r.Hash))
}

// afterwards lists the checks that run only at the end, on the recorded history.
var afterwards = []string{
	check.Linearizability, check.Progress, check.Convergence, check.TermsAtRest, check.NothingPilesUp, check.NothingLeft,
	check.StatusTrue, check.DeadReplaced, check.MovesEnd, check.LeadersSpread, check.LeadersPlaced, check.ControllerRests,
	check.ExpiryOnTime, check.ExpiredRemoved, check.WaitersServed, check.WaitersInOrder, check.WaitingIsFree, check.MemoryLimited,
	check.DiskLimited, check.SpaceReclaimed, check.SubscribersCatchUp, check.CachesCoherent,
}

// ofEntries are the checks that look at entries when they are applied.
var ofEntries = []string{
	check.StateMachineSafety, check.DurableApplied, check.AppliedAscends, check.DurableCommit, check.StampsAscend, check.StampsKeepTime,
	check.ConfigurationsOverlap, check.StateEquality, check.ExactlyOnce, check.SessionOrder, check.DefiniteFailure,
}

// seen returns the row in which a violation was detected. It returns none for a violation that is a lack of events. A
// disk's action is detected just before its answer, and is shown at the row of the request.
func (r *Recorder) seen(v check.Violation) int {
	if v.Event == 0 || slices.Contains(afterwards, v.Check) {
		return none
	}
	list := r.rows.list
	last := sort.Search(len(list), func(i int) bool { return list[i].seq > v.Event }) - 1
	if last == none || list[last].at != v.At {
		return r.mail.done[v.Event+1]
	}
	return r.rows.meant(v, last)
}

// meant returns the row that a violation is about, among the rows that share their event with the row last. An actor
// may apply many entries between two events of the trace.
func (r *rows) meant(v check.Violation, last int) int {
	first := last
	for r.list[first-1].seq == r.list[last].seq {
		first--
	}
	if !slices.Contains(ofEntries, v.Check) {
		return first
	}
	for i := first; i < last; i++ {
		if r.list[i].kind == apply && speaksOf(v.Text, r.list[i].applied) {
			return i
		}
	}
	return last
}

// indexNamed matches the index of an entry in the text of a violation.
var indexNamed = regexp.MustCompile(`\b(?:index|at) ([0-9]+)`)

// speaksOf reports whether a text mentions the entry at an index.
func speaksOf(text string, index uint64) bool {
	return slices.ContainsFunc(indexNamed.FindAllStringSubmatch(text, -1), func(m []string) bool {
		return m[1] == strconv.FormatUint(index, 10)
	})
}

// sheet encodes the recording as columns. The page reads them in page/data.js.
func (r *Recorder) sheet() (s sheet, late int64) {
	r.calls.finish()
	r.sheetRows(&s)
	sheetTexts(&s, "text", &r.rows.texts)
	late = r.sheetCopies(&s)
	r.sheetStates(&s)
	r.sheetCalls(&s)
	sheetTexts(&s, "call text", &r.calls.texts)
	return s, late
}

func (r *Recorder) sheetRows(s *sheet) {
	at, kind, actor, other := s.column("row at"), s.column("row kind"), s.column("row actor"), s.column("row other")
	group, word, cause := s.column("row group"), s.column("row word"), s.column("row cause")
	applied := s.column("row applied")
	for i, one := range r.rows.list {
		at.addDelta(int64(one.at))
		kind.add(uint64(one.kind))
		actor.add(uint64(one.actor))
		other.add(uint64(one.other))
		group.add(uint64(one.group))
		word.add(uint64(one.word))
		if one.cause == none {
			cause.add(0)
		} else {
			cause.add(uint64(i - one.cause))
		}
		if one.kind == apply {
			applied.add(one.applied)
		}
	}
}

func sheetTexts(s *sheet, name string, t *texts) {
	form, numbers := s.column(name+" form"), s.column(name+" numbers")
	for _, f := range t.form {
		form.add(uint64(f))
	}
	for _, n := range t.numbers {
		numbers.add(n)
	}
}

// The flags of a packet's copy.
const (
	flagAnother = 1 << iota
	flagLate
)

func (r *Recorder) sheetCopies(s *sheet) (late int64) {
	sent, fate, flags := s.column("copy sent"), s.column("copy fate"), s.column("copy flags")
	took, handled, blame := s.column("copy took"), s.column("copy handled"), s.column("copy blame")
	list, limit := r.flights.all(&r.rows, r.end)
	for _, c := range list {
		sent.addDelta(int64(c.sent))
		fate.add(uint64(c.fate))
		var f uint64
		if c.another {
			f |= flagAnother
		}
		if c.late {
			f |= flagLate
		}
		flags.add(f)
		took.add(uint64(c.at - r.rows.list[c.sent].at))
		if c.row == none {
			handled.add(0)
		} else {
			handled.add(uint64(c.row - c.sent))
		}
		blame.add(uint64(c.blame))
	}
	return int64(limit)
}

func (r *Recorder) sheetStates(s *sheet) {
	at, timeline, group := s.column("state at"), s.column("state timeline"), s.column("state group")
	role, term := s.column("state role"), s.column("state term")
	for _, one := range r.replicas.states {
		at.addDelta(int64(one.at))
		timeline.add(uint64(r.timelines.of(one.place.node)))
		group.add(uint64(one.place.group))
		role.add(uint64(one.role))
		term.add(uint64(one.term))
	}
}

func (r *Recorder) sheetCalls(s *sheet) {
	begun, took, timeline := s.column("call begun"), s.column("call took"), s.column("call timeline")
	track, group, outcome := s.column("call track"), s.column("call group"), s.column("call outcome")
	asked, told := s.column("call asked"), s.column("call told")
	text, answer := s.column("call text"), s.column("call answer")
	for _, c := range r.calls.list {
		if c.outcome == Pending && c.ended == 0 {
			c.ended = r.end
		}
		begun.addDelta(int64(c.begun))
		took.add(uint64(c.ended - c.begun))
		timeline.add(uint64(r.timelines.of(c.node)))
		track.add(uint64(c.track))
		group.add(r.groupOfKey(c.key))
		outcome.add(uint64(c.outcome))
		asked.addDelta(int64(c.asked))
		told.addDelta(int64(c.told))
		text.add(uint64(c.text))
		answer.add(uint64(c.answer))
	}
}

// groupOfKey returns the group that a key belongs to, or 0 if there is no key or no map was seen.
func (r *Recorder) groupOfKey(key []byte) uint64 {
	if r.places == nil || key == nil {
		return 0
	}
	return uint64(r.places.Locate(key)) + 1
}
