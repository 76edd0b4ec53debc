package apps_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
)

// A cell identifies one run of a Sentinel client.
type cell struct{ client, fault, servers string }

// A table collects outcomes. It is safe for concurrent use.
type table struct {
	mu       sync.Mutex
	outcomes map[cell]outcome
}

func (t *table) add(c cell, o outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outcomes == nil {
		t.outcomes = map[cell]outcome{}
	}
	t.outcomes[c] = o
}

func (t *table) get(c cell) (o outcome, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o, found = t.outcomes[c]
	return o, found
}

// print writes the Markdown table of docs/use/libraries.md for each partition count.
func (t *table) print(w io.Writer, counts []string) {
	if len(t.outcomes) == 0 {
		return
	}
	load, _ := os.ReadFile("/proc/loadavg") // the pauses are valid without it
	for _, count := range counts {
		fmt.Fprintf(w, "Pauses in seconds, Understudy / Redis. Partitions: %s. Load average: %s\n", count, load)
		fmt.Fprint(w, "| Client |")
		for _, f := range faults {
			fmt.Fprintf(w, " %s |", f.name)
		}
		fmt.Fprintf(w, "\n|%s\n", strings.Repeat(" --- |", len(faults)+1))
		for _, c := range sentinelClients {
			fmt.Fprintf(w, "| %s |", c.name)
			for _, f := range faults {
				fmt.Fprintf(w, " %s / %s |", t.text(cell{c.name, f.name, count}), t.text(cell{c.name, f.name, redisServers}))
			}
			fmt.Fprintln(w)
		}
	}
}

func (t *table) text(c cell) string {
	if o, found := t.get(c); found {
		return o.String()
	}
	return "-"
}
