package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"
)

// print writes the report, and returns how many commands have failed.
func (f *Latency) print(out io.Writer, runs []*latencyRun) (failed int) {
	const format = "%-9s %-10s %7s %8s %8s %9s %9s %9s\n"
	figures := func(r LatencyRow) []float64 {
		return []float64{r.Seconds, r.Reads.P50, r.Reads.P99, r.Writes.P50, r.Writes.P99, max(r.Reads.Max, r.Writes.Max)}
	}
	printRow := func(phase, server string, values []float64) {
		cells := []any{phase, server}
		for _, v := range values {
			cells = append(cells, figure("%.1f", v))
		}
		fmt.Fprintf(out, format, cells...)
	}
	if !f.JSON {
		fmt.Fprintf(out, "%d keys of type %s, %d commands per second; latencies in ms\n", f.Keys, f.Type, f.Rate)
		fmt.Fprintf(out, format, "phase", "server", "seconds", "read p50", "read p99", "write p50", "write p99", "longest")
	}
	for i, own := range runs[0].rows {
		for _, r := range runs {
			row := r.rows[i]
			failed += row.Reads.Failed + row.Writes.Failed
			if f.JSON {
				_ = json.NewEncoder(out).Encode(row) // a failed write cancels the benchmark
			} else {
				printRow(row.Phase, row.Server, figures(row))
			}
		}
		if f.JSON || len(runs) == 1 {
			continue
		}
		ratios := figures(runs[1].rows[i])
		for j, v := range figures(own) {
			if ratios[j] > 0 {
				ratios[j] = v / ratios[j]
			}
		}
		printRow("", "ratio", ratios)
	}
	return failed
}

// The layout of a latency chart, in pixels. Each server has a panel, in which each phase has the same width.
const (
	timelineLeft, timelineHeight, timelineGap = 64, 160, 64
	phaseWidth                                = 102
	// The vertical axis is logarithmic, and spans these powers of ten of a millisecond.
	lowestPower, highestPower = -1, 3

	readColor, writeColor = "#0072b2", "#d55e00"
)

// latencyChart draws the p99 over time as an SVG image.
func latencyChart(runs []*latencyRun) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, chartHeader, chartWidth, chartTop+len(runs)*(timelineHeight+timelineGap))
	fmt.Fprintf(&b, `<text x="%d" y="22" font-size="14" font-weight="bold">p99 of <tspan fill="%s">reads</tspan> and `+
		`<tspan fill="%s">writes</tspan> over time, with %d keys</text>`+"\n", chartMargin, readColor, writeColor, runs[0].Keys)
	for i, r := range runs {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)"><text y="-10" font-weight="bold">%s</text>`+"\n",
			timelineLeft, chartTop+i*(timelineHeight+timelineGap), r.name)
		for power := lowestPower; power <= highestPower; power++ {
			ms := math.Pow10(power)
			fmt.Fprintf(&b, `<path d="M0 %.0fh%d" stroke="#e1e4e8"/><text x="-6" y="%.0f" text-anchor="end">%v ms</text>`+"\n",
				timelineY(ms), len(r.rows)*phaseWidth, timelineY(ms)+4, ms)
		}
		for j, row := range r.rows {
			fmt.Fprintf(&b, `<path d="M%d 0v%d" stroke="#8c959f"/><text x="%d" y="%d" text-anchor="middle">%s, %.3g s</text>`+"\n",
				j*phaseWidth, timelineHeight, j*phaseWidth+phaseWidth/2, timelineHeight+16, row.Phase, row.Seconds)
			r.drawPhase(&b, j, false, readColor)
			r.drawPhase(&b, j, true, writeColor)
		}
		b.WriteString("</g>\n")
	}
	return append(b.Bytes(), "</svg>\n"...)
}

// drawPhase draws a line with a step for each interval of a phase.
func (r *latencyRun) drawPhase(b *bytes.Buffer, phase int, write bool, color string) {
	const shortestInterval, mostIntervals = 200 * time.Millisecond, phaseWidth / 2
	begin, length := r.rows[phase].begin, r.rows[phase].end.Sub(r.rows[phase].begin)
	intervals := min(int(length/shortestInterval)+1, mostIntervals)
	interval := length / time.Duration(intervals)
	fmt.Fprintf(b, `<polyline fill="none" stroke="%s" points="`, color)
	for i := range intervals {
		if l := r.load.between(begin, begin.Add(interval), write); l.Count > 0 {
			left, y := phase*phaseWidth, timelineY(l.P99)
			fmt.Fprintf(b, "%d,%.0f %d,%.0f ", left+i*phaseWidth/intervals, y, left+(i+1)*phaseWidth/intervals, y)
		}
		begin = begin.Add(interval)
	}
	b.WriteString("\"/>\n")
}

func timelineY(ms float64) float64 {
	power := min(max(math.Log10(ms), lowestPower), highestPower)
	return timelineHeight * (highestPower - power) / (highestPower - lowestPower)
}
