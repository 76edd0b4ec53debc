package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"text/tabwriter"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// PlacementCases lists the values of "bench growth --placement".
var PlacementCases = []string{"prefix", "backlogs", "sizes", "backlogs-sizes", "leaders", "bullmq", "celery"}

const (
	placementNodes = 6
	// concurrentCases is how many paced cases run at a time, counting each binary separately.
	concurrentCases = 6
)

// A PlacementRow is one result of a placement case.
type PlacementRow struct {
	Case    string `json:"case"`
	Measure string `json:"measure"`
	// ComparedWith describes the reference of the figures.
	ComparedWith string `json:"comparedWith"`
	Aim          string `json:"aim"`
	PlacementFigures
	// Against has the figures of the other binary, if there is one.
	Against *PlacementFigures `json:"against,omitempty"`
}

// PlacementFigures are the measurements of one binary.
type PlacementFigures struct {
	Value     float64 `json:"value"`
	Reference float64 `json:"reference"`
	// Ratio is Value divided by Reference, or zero if Reference is zero.
	Ratio float64 `json:"ratio"`
	// Pace is the share of its intended rate that a paced load has reached. A slower load gives the cluster more time.
	Pace float64 `json:"pace,omitempty"`
}

func newPlacementFigures(value, reference, pace float64) PlacementFigures {
	figures := PlacementFigures{Value: value, Reference: reference, Pace: pace}
	if reference > 0 {
		figures.Ratio = value / reference
	}
	return figures
}

// pacedCases send a fixed, light load, so they can share the machine.
var pacedCases = map[string]func(context.Context, *Growth) ([]PlacementRow, error){
	"prefix":         measurePrefix,
	"backlogs":       fillCase{backlogs: unevenBacklogs}.measure,
	"sizes":          fillCase{largeNodes: 2}.measure,
	"backlogs-sizes": fillCase{backlogs: unevenBacklogs, largeNodes: 2}.measure,
	"leaders":        measureLeaders,
}

// measurePlacement runs the paced cases concurrently, and then each case that measures a rate. A case that fails does not
// stop the others.
func (f *Growth) measurePlacement(ctx context.Context, out, progress io.Writer) error {
	binaries := []*Growth{f}
	if f.AgainstProgram != "" {
		other := *f
		other.Program = f.AgainstProgram
		binaries = append(binaries, &other)
	}
	bar := terminal.NewStepBar(progress, len(f.Placement)*len(binaries), "runs of up to three minutes")
	_ = bar.RenderBlank()
	results := make([][2][]PlacementRow, len(f.Placement)) // by case and binary
	failures := make([][2]error, len(f.Placement))
	slots := make(chan struct{}, concurrentCases)
	var running sync.WaitGroup
	for i, name := range f.Placement {
		if pacedCases[name] == nil {
			continue
		}
		for j, binary := range binaries {
			slots <- struct{}{}
			running.Go(func() {
				rows, err := pacedCases[name](ctx, binary)
				if err != nil {
					err = fmt.Errorf("%s: %w", cmp.Or(binary.Program, "this binary"), err)
				}
				results[i][j], failures[i][j] = rows, err
				_ = bar.Add(1)
				<-slots
			})
		}
	}
	running.Wait()
	var rows []PlacementRow
	var err error
	for i, name := range f.Placement {
		if library, isRate := queueLibraries[name]; isRate {
			results[i], failures[i][0] = library.measure(ctx, f.driverOf(name), binaries)
			_ = bar.Add(len(binaries))
		}
		if failure := cmp.Or(failures[i][:]...); failure != nil {
			err = errors.Join(err, fmt.Errorf("case %s: %w", name, failure))
		}
		for j, row := range results[i][0] {
			row.Case = name
			if against := results[i][1]; against != nil {
				row.Against = &against[j].PlacementFigures
			}
			rows = append(rows, row)
		}
	}
	_ = bar.Finish()
	if len(rows) == 0 {
		return err
	}
	return cmp.Or(err, f.showPlacement(out, rows))
}

func (f *Growth) showPlacement(out io.Writer, rows []PlacementRow) error {
	if f.JSON {
		for _, r := range rows {
			if err := json.NewEncoder(out).Encode(r); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "case\tmeasure\tcompared with\taim\tresult\tratio\tpace")
	if f.AgainstProgram != "" {
		fmt.Fprint(w, "\tother binary\tratio\tpace")
	}
	for _, r := range rows {
		fmt.Fprintf(w, "\n%s\t%s\t%s\t%s\t%s", r.Case, r.Measure, r.ComparedWith, r.Aim, r.cells())
		if r.Against != nil {
			fmt.Fprint(w, "\t", r.Against.cells())
		}
	}
	fmt.Fprintln(w)
	return w.Flush()
}

func (f PlacementFigures) cells() string {
	return fmt.Sprintf("%.1f / %.1f\t%s\t%s", f.Value, f.Reference, figure("%.2f", f.Ratio), figure("%.0f%%", 100*f.Pace))
}
