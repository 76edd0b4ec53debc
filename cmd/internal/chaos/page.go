package chaos

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

//go:embed page.html
var pageTemplate string

// WritePage writes a self-contained HTML page about the run. Replay is the command that runs the plan again.
func (r *Result) WritePage(out io.Writer, replay string) error {
	step := r.timeline.step
	p := page{Result: r, Replay: replay, length: max(r.Ended, r.Plan.Duration).Truncate(step) + step}
	functions := template.FuncMap{
		"x":       p.percent,
		"seconds": func(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) },
		"join":    strings.Join,
	}
	return template.Must(template.New("page").Funcs(functions).Parse(pageTemplate)).Execute(out, p)
}

// A page computes the layout of a result. Positions are percentages of a chart's width or height, so the page needs no
// script.
type page struct {
	*Result
	Replay string
	length time.Duration // of the time axis
}

func (p page) percent(d time.Duration) float64 {
	return math.Round(10000*float64(min(d, p.length))/float64(p.length)) / 100
}

// Omitted returns the omissions by reason.
func (p page) Omitted() []Omission { return groupOmissions(p.Omissions()) }

// Injected returns how many faults were injected.
func (p page) Injected() int { return len(withOutcome(p.Faults, Injected)) }

// A tick is a label on an axis.
type tick struct {
	At    float64
	Label string
}

// Times returns the labels of the time axis.
func (p page) Times() (ticks []tick) {
	const most = 7
	step := time.Second
	for _, seconds := range []time.Duration{2, 5, 10, 20, 30, 60, 120, 300, 600, 1200} {
		if p.length/step >= most {
			step = seconds * time.Second
		}
	}
	for t := time.Duration(0); t <= p.length; t += step {
		ticks = append(ticks, tick{p.percent(t), fmt.Sprintf("%.0f s", t.Seconds())})
	}
	return ticks
}

// A track has the faults that hit one node, or those that hit no single node. Faults that overlap are in different rows.
type track struct {
	Name string
	Rows [][]band
}

type band struct {
	*Fault
	Width float64
	Class string
}

// Tracks returns a track for each initial node, and for everything else that a fault has hit.
func (p page) Tracks() (tracks []track) {
	rows := map[ring.NodeID][][]band{}
	for n := range p.Plan.Cluster.Nodes {
		rows[ring.NodeID(n+1)] = [][]band{nil}
	}
	for _, f := range withOutcome(p.Faults, Injected) {
		fitsInto := func(row []band) bool { return len(row) == 0 || row[len(row)-1].Until <= f.From }
		i := slices.IndexFunc(rows[f.Node], fitsInto)
		if i < 0 {
			i = len(rows[f.Node])
			rows[f.Node] = append(rows[f.Node], nil)
		}
		rows[f.Node][i] = append(rows[f.Node][i], band{f, p.percent(f.Until - f.From), classOf(f.Kind)})
	}
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		name := fmt.Sprint("node ", id)
		if id == 0 {
			name = "cluster"
		}
		tracks = append(tracks, track{name, rows[id]})
	}
	return tracks
}

// classOf returns the style of a kind of fault.
func classOf(k plan.FaultKind) string {
	switch k.Family() {
	case plan.Cuts, plan.Clogs, plan.LostClients:
		return "network"
	case plan.SlowDisks, plan.FailingDisks, plan.Damage:
		return "disk"
	case plan.Growth:
		return "membership"
	}
	return "process"
}

// A chart has one column of overlapping bars for each interval of the timeline.
type chart struct {
	Title   string
	Series  []series // the highest bars first
	Scale   []tick
	Width   float64 // of a column
	Columns []column
}

type series struct{ Class, Name string }

type column struct {
	At      float64
	Text    string
	Heights []float64 // by series
}

// Charts returns the charts of latency, throughput and errors.
func (p page) Charts() []chart {
	return []chart{
		p.latencyChart(),
		p.rateChart("Answered commands per second", []series{{"answered", "answered"}}, func(in interval) []int {
			return []int{in.answered}
		}),
		p.rateChart("Errors per second", []series{{"unknown", "unknown outcome"}, {"refused", "no effect"}}, func(in interval) []int {
			return []int{in.unknown, in.refused}
		}),
	}
}

// latencyChart has a logarithmic scale.
func (p page) latencyChart() chart {
	const lowest, decades = 100 * time.Microsecond, 5.3
	height := func(d time.Duration) float64 {
		return math.Round(min(max(100*math.Log10(float64(d)/float64(lowest))/decades, 1), 100))
	}
	c := chart{
		Title: "Latency of answered commands", Width: p.percent(p.timeline.step),
		Series: []series{{"slowest", "slowest"}, {"median", "median"}},
	}
	for d := time.Millisecond; d <= 10*time.Second; d *= 10 {
		c.Scale = append(c.Scale, tick{height(d), d.String()})
	}
	for i, in := range p.timeline.intervals {
		if len(in.latencies) == 0 {
			continue
		}
		slices.Sort(in.latencies)
		slowest, median := slices.Max(in.latencies), in.latencies[len(in.latencies)/2]
		text := fmt.Sprintf("median %.1f ms, slowest %.1f ms", 1000*median.Seconds(), 1000*slowest.Seconds())
		c.Columns = append(c.Columns, p.column(i, text, []float64{height(slowest), height(median)}))
	}
	return c
}

// rateChart stacks the counts of each series, with the first series on top.
func (p page) rateChart(title string, all []series, count func(interval) []int) chart {
	c := chart{Title: title, Series: all, Width: p.percent(p.timeline.step)}
	rate := func(counts []int) (sum float64) {
		for _, n := range counts {
			sum += float64(n) / p.timeline.step.Seconds()
		}
		return sum
	}
	top := 10.0
	for _, in := range p.timeline.intervals {
		top = max(top, rate(count(in)))
	}
	unit := 2 * math.Pow(10, math.Floor(math.Log10(top/2)))
	top = math.Ceil(top/unit) * unit
	c.Scale = []tick{{50, fmt.Sprintf("%.0f", top/2)}, {100, fmt.Sprintf("%.0f", top)}}
	for i, in := range p.timeline.intervals {
		counts := count(in)
		var heights []float64
		var texts []string
		for s, n := range counts {
			heights = append(heights, math.Ceil(100*rate(counts[s:])/top))
			texts = append(texts, fmt.Sprintf("%d %s", n, all[s].Name))
		}
		if rate(counts) > 0 {
			c.Columns = append(c.Columns, p.column(i, strings.Join(texts, ", "), heights))
		}
	}
	return c
}

func (p page) column(interval int, text string, heights []float64) column {
	from := time.Duration(interval) * p.timeline.step
	return column{p.percent(from), fmt.Sprintf("%.2f to %.2f s: %s", from.Seconds(), (from + p.timeline.step).Seconds(), text), heights}
}

type errorCount struct {
	failedCall
	Count int
}

// Errors returns the errors that clients saw, the most frequent first.
func (p page) Errors() (list []errorCount) {
	for call, count := range p.timeline.errors {
		list = append(list, errorCount{call, count})
	}
	slices.SortFunc(list, func(a, b errorCount) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Error, b.Error)) })
	return list
}
