// Package mutants plants bugs into Understudy's code, each with a small patch, and hunts them in the simulator. They
// are bugs that other replicated stores have had. A simulator that misses them would miss Understudy's own bugs too.
//
// The package reads the index and the patches from a source tree, and builds the mutants with go build -overlay, so the
// released program contains no code for their sake.
package mutants

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/parser"

	"github.com/understudy-kv/understudy/sim/plan"
)

// Folder is the folder of the index and the patches, relative to the root of the source tree.
const Folder = "scenarios/mutants"

// A Mutant is the program with a bug. Its patch is the file ID.patch.
type Mutant struct {
	ID        string   `yaml:"id"`
	Bug       string   `yaml:"bug"`       // what the program does wrong
	Source    string   `yaml:"source"`    // the system that had the bug
	Scenarios []string `yaml:"scenarios"` // scenarios that expose the bug; they run in rotation
	// Checks lists checks of sim/check, one of which must be the first to fail. A mutant without checks is harmless, so
	// any failure on it is a false alarm.
	Checks []string `yaml:"checks"`
	// Package, unless empty, is the folder of a Go package, and Checks are tests in it. This is for rules that 'sim
	// run' does not reach. Scenarios then names the scenario in which package simtest runs the tests, if any.
	Package string `yaml:"package"`
	// FrontEnd is set if Redis clients hunt the mutant through the real front end, as in 'make frontend'. Checks may then
	// also name the checks of those clients.
	FrontEnd bool `yaml:"frontend"`
	// Workloads, unless empty, names the only workloads that those clients run, separated by commas. Runs are then
	// shorter, and none lacks the workload that exposes the bug.
	Workloads string `yaml:"workloads"`
	Fast      bool   `yaml:"fast"` // it is caught quickly, so CI hunts it

	root string // the root of the source tree
}

// Harmless reports whether no check should catch the mutant.
func (m Mutant) Harmless() bool { return len(m.Checks) == 0 }

// Open reads the index of a source tree.
func Open(root string) ([]Mutant, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(root, Folder, "index.yaml")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s is not the Understudy source tree, which has its mutants in %s: %w", root, Folder, err)
	}
	all, err := decodeIndex(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, yaml.FormatError(err, false, true))
	}
	seen := map[string]bool{}
	for i := range all {
		m := &all[i]
		m.root = root
		switch {
		case m.ID == "" || m.Bug == "" || (len(m.Scenarios) == 0 && m.Package == ""):
			return nil, fmt.Errorf("%s: mutant %q needs an id, a bug and scenarios", path, cmp.Or(m.ID, m.Bug))
		case m.Workloads != "" && !m.FrontEnd:
			return nil, fmt.Errorf("%s: mutant %q lists workloads, which need 'frontend: true'", path, m.ID)
		case seen[m.ID]:
			return nil, fmt.Errorf("%s: mutant %q is listed twice", path, m.ID)
		}
		seen[m.ID] = true
	}
	return all, nil
}

// decodeIndex returns the mutants, which are the last YAML document of an index. The document before them has the rules that they
// break, and is read only by the tests of the manual.
func decodeIndex(text []byte) (all []Mutant, err error) {
	file, err := parser.ParseBytes(text, 0)
	if err != nil || len(file.Docs) == 0 {
		return nil, err
	}
	if list := file.Docs[len(file.Docs)-1].Body; list != nil {
		err = yaml.NodeToValue(list, &all, yaml.Strict())
	}
	return all, err
}

// Select returns the mutants with the given IDs, in the order of the index. Without IDs it returns all mutants. If fast
// is set, it returns only those that are caught quickly. An ID such as M02 also selects M02.a.
func Select(all []Mutant, ids []string, fast bool) ([]Mutant, error) {
	var chosen []Mutant
	known := map[string]bool{}
	for _, m := range all {
		family, _, _ := strings.Cut(m.ID, ".")
		known[family], known[m.ID] = true, true
		named := len(ids) == 0 || slices.Contains(ids, m.ID) || slices.Contains(ids, family)
		if named && (m.Fast || !fast) {
			chosen = append(chosen, m)
		}
	}
	for _, id := range ids {
		if !known[id] {
			return nil, fmt.Errorf("no mutant %q in %s/index.yaml%s", id, Folder, plan.Suggest(id, slices.Sorted(maps.Keys(known))))
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("none of %s is marked as fast", strings.Join(ids, ", "))
	}
	return chosen, nil
}
