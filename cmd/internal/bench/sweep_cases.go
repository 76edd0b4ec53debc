package bench

import (
	"bytes"
	_ "embed"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
)

//go:embed sweep_cases.txt
var sweepCasesText string

// A template is a command whose words may contain variables. sweep_cases.txt lists them.
type template []string

// A sweepGroup is data, and the cases that use it.
type sweepGroup struct {
	data  []template
	cases []sweepCase
}

// A sweepCase is a command to measure. The commands before and after it may be empty.
type sweepCase struct {
	name                   string // as in the command table
	writes                 bool
	before, command, after template
}

func sweepGroups() (groups []sweepGroup) {
	for paragraph := range strings.SplitSeq(sweepCasesText, "\n\n") {
		var g sweepGroup
		for line := range strings.Lines(paragraph) {
			switch line[0] {
			case '#':
			case '+':
				g.data = append(g.data, strings.Fields(line[1:]))
			default:
				g.cases = append(g.cases, parseSweepCase(line))
			}
		}
		groups = append(groups, g)
	}
	return groups
}

func parseSweepCase(line string) sweepCase {
	var before string
	if line[0] == '[' {
		before, line, _ = strings.Cut(line[1:], "]")
	}
	command, after, _ := strings.Cut(strings.TrimRight(line, "]\n"), "[")
	c := sweepCase{before: strings.Fields(before), command: strings.Fields(command), after: strings.Fields(after)}
	c.name = strings.ToLower(c.command[0])
	if row := redis.Find(bytes.Fields([]byte(command))); row != nil {
		c.name, c.writes = row.Name, row.Is(redis.Write)
	}
	return c
}

// SweptCommands returns the names of all rows of the command table, and of the reads of a whole database.
func SweptCommands() []string {
	names := []string{"dbsize", "keys", "randomkey", "scan"}
	for _, row := range redis.Table() {
		names = append(names, row.Name)
	}
	return names
}

// sweepValues supplies the variables of templates for one size of data.
type sweepValues struct {
	size, keys  int
	value, dump string
}

const (
	// sweepElements is the least number of elements in all keys together.
	sweepElements = 20_000
	// MaxSweepSize is the largest size of data for a [Sweep].
	MaxSweepSize = 500_000
	// firstSweepNumber is the lowest value of $n. As a TTL in milliseconds, it outlasts the benchmark.
	firstSweepNumber = 10_000_000
)

func newSweepValues(size int) sweepValues {
	return sweepValues{size: size, keys: max(sweepElements/size, 1), value: randomText(10 * size)}
}

// expand returns the words of command number n. Successive numbers visit each element of each key once, in a scattered order.
func (v *sweepValues) expand(t template, n int) []string {
	const prime = 1_000_003
	scattered := func(limit int) int { return int(int64(n/v.keys) * prime % int64(limit)) }
	return v.expandFor(t, n, scattered(v.size), scattered(len(v.value)))
}

func (v *sweepValues) expandFor(t template, n, element, offset int) []string {
	variable := func(name string) string {
		switch name {
		case "k":
			return strconv.Itoa(n % v.keys)
		case "e":
			return strconv.Itoa(1 + element)
		case "s":
			return strconv.Itoa(1 + element%1000)
		case "o":
			return strconv.Itoa(offset)
		case "n":
			return strconv.Itoa(firstSweepNumber + n)
		case "r":
			return strconv.Itoa(rand.IntN(1e6))
		case "x":
			return strconv.FormatFloat(10*rand.Float64(), 'f', 5, 64)
		case "v":
			return v.value
		case "d":
			return v.dump
		}
		panic("bench: sweep_cases.txt uses the unknown variable " + name)
	}
	words := make([]string, len(t))
	for i, word := range t {
		words[i] = os.Expand(word, variable)
	}
	return words
}

// commands returns count encoded commands from a number on, or none for an empty template.
func (v *sweepValues) commands(t template, from, count int) (encoded [][]byte) {
	for n := from; n < from+count && len(t) > 0; n++ {
		encoded = append(encoded, commandOf(v.expand(t, n)...))
	}
	return encoded
}

// dataCommands returns the commands of a line that creates data.
func (v *sweepValues) dataCommands(t template) (encoded [][]byte) {
	head, repeated, elements, perCommand := t, template(nil), 1, 100
	if bar := slices.Index(t, "|"); bar >= 0 {
		head, repeated, elements = t[:bar], t[bar+1:], v.size
	}
	if len(head) == 0 {
		perCommand = 1
	}
	for key := range v.keys {
		for from := 0; from < elements; from += perCommand {
			words := v.expandFor(head, key, 0, len(v.value)-1)
			for element := from; element < min(from+perCommand, elements); element++ {
				words = append(words, v.expandFor(repeated, key, element, 0)...)
			}
			encoded = append(encoded, commandOf(words...))
		}
	}
	return slices.CompactFunc(encoded, bytes.Equal)
}
