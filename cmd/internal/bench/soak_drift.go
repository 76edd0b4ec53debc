package bench

import "fmt"

// Tolerances are the percentages by which figures may grow during a soak test.
type Tolerances struct {
	SpacePercent   int // memory and disk use
	LatencyPercent int
	CPUPercent     int
}

// A Drift compares one figure in the last quarter of a soak test with the second quarter.
type Drift struct {
	Figure  string  `json:"figure"`
	Early   float64 `json:"early"`
	Last    float64 `json:"last"`
	Limit   float64 `json:"limit"`
	Drifted bool    `json:"drifted"`
}

// comparedQuarters returns the second and the last quarter of at least four windows. During the first quarter, the data
// and the logs grow to their steady size.
func comparedQuarters(windows []SoakWindow) (early, last []SoakWindow) {
	n := len(windows) / 4
	return windows[n : 2*n], windows[len(windows)-n:]
}

// drifts compares the peaks of memory and disk use, because snapshots, compactions and restarts make them sawtooths that
// span several windows. A journal may be compacted early, or only after it has grown by a generation, so disk use has
// that much more tolerance. For times, it compares the medians of the windows, so that a short disturbance does not count.
func (f *Soak) drifts(windows []SoakWindow) (all []Drift) {
	early, last := comparedQuarters(windows)
	median := func(s spread) float64 { return s.Median }
	peak := func(s spread) float64 { return s.Max }
	compare := func(name string, percent, slack int, summary func(spread) float64, of func(SoakWindow) float64) {
		over := func(quarter []SoakWindow) float64 {
			var figures []float64
			for _, w := range quarter {
				figures = append(figures, of(w))
			}
			return summary(spreadOf(figures))
		}
		d := Drift{Figure: name, Early: over(early), Last: over(last)}
		d.Limit = d.Early*float64(100+percent)/100 + float64(slack)
		d.Drifted = d.Last > d.Limit
		all = append(all, d)
	}
	for i := range soakNodes {
		compare(fmt.Sprintf("node %d RSS MiB", i+1), f.SpacePercent, 0, peak, func(w SoakWindow) float64 { return float64(w.Resident[i]) / mib })
	}
	for i := range soakNodes {
		compare(fmt.Sprintf("node %d disk MiB", i+1), f.SpacePercent, f.Generation, peak, func(w SoakWindow) float64 { return float64(w.Disk[i]) / mib })
	}
	compare("p50 ms", f.LatencyPercent, 0, median, func(w SoakWindow) float64 { return w.P50 })
	compare("p99 ms", f.LatencyPercent, 0, median, func(w SoakWindow) float64 { return w.P99 })
	compare("CPU µs per command", f.CPUPercent, 0, median, func(w SoakWindow) float64 { return w.CPU })
	return all
}
