package simtest

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
)

// The environment variables of [Run].
const (
	// seedsVariable overrides [Config.Seeds].
	seedsVariable = "SIMTEST_SEEDS"
	// planVariable names a plan file, which runs instead of the scenario.
	planVariable = "SIMTEST_PLAN"
	// shrinkVariable is how long to spend on minimizing the faults of the first failure, such as 30s.
	shrinkVariable = "SIMTEST_SHRINK"
	// hashVariable prints the hash of each run. Identical runs have the same hash.
	hashVariable = "SIMTEST_HASH"
	// exactVariable makes the strict build turn off preemption and garbage collection during each run.
	exactVariable = "SIMTEST_EXACT"
)

var seedInFilter = regexp.MustCompile(`seed=(\d+)\$?$`)

// chooseSeeds returns the seeds to run: the one that go test -run names, or else the first count seeds.
func chooseSeeds(count int) (seeds []sim.Seed, err error) {
	if f := flag.Lookup("test.run"); f != nil {
		if named := seedInFilter.FindStringSubmatch(f.Value.String()); named != nil {
			seed, err := strconv.ParseUint(named[1], 10, 64)
			return []sim.Seed{sim.Seed(seed)}, err
		}
	}
	if text := os.Getenv(seedsVariable); text != "" {
		if count, err = strconv.Atoi(text); err != nil || count < 1 {
			return nil, fmt.Errorf("%s must be a number of seeds, such as 1000, not %q", seedsVariable, text)
		}
	}
	for seed := range sim.Seed(max(count, 1)) {
		seeds = append(seeds, seed+1)
	}
	return seeds, nil
}

// strictFlags are the flags of go test that select the strict build.
const strictFlags = "-tags simtest_strict -ldflags=-checklinkname=0"

// tellCommands prints the commands that reproduce a failed run.
func tellCommands(out io.Writer, test string) {
	again := testCommand(test)
	fmt.Fprintf(out, "run it again:            %s\n", again)
	if _, shrinking := os.LookupEnv(shrinkVariable); !shrinking {
		fmt.Fprintf(out, "find the fewest faults:  %s=1m %s -v\n", shrinkVariable, again)
	}
}

// testCommand returns the shell command that runs one test.
func testCommand(test string) string {
	if name := os.Getenv(planVariable); name != "" {
		return planCommand(name, test)
	}
	return plainCommand(test)
}

// planCommand returns the command that runs a test with the faults of a plan file.
func planCommand(file, test string) string {
	if path, err := filepath.Abs(file); err == nil { // tests run in the folder of their package
		file = path
	}
	return planVariable + "=" + quote(file) + " " + plainCommand(test)
}

func plainCommand(test string) string {
	command := "go test"
	if Strict {
		command += " " + strictFlags
	}
	if build, ok := debug.ReadBuildInfo(); ok && build.Path != "" {
		command += " " + strings.TrimSuffix(build.Path, ".test")
	}
	return command + " -run " + quote(testFilter(test))
}

// testFilter returns the argument of go test -run that selects one test.
func testFilter(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}

// quote quotes a word for a shell.
func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// printHash prints the hash of a run if hashVariable is set.
func printHash(t *testing.T, hash uint64) {
	if os.Getenv(hashVariable) != "" {
		fmt.Printf("hash %s %016x\n", t.Name(), hash)
	}
}
