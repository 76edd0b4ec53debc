package admin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// A table of more than shortTable partitions is followed by the topPartitions largest and busiest.
	shortTable    = 16
	topPartitions = 4
)

// loadColumns formats the MEMORY and CALLS/S of a partition.
func loadColumns(p status.Partition) string {
	switch {
	case p.Partition == ring.Directory || len(p.Replicas) == 0:
		return "-\t-"
	case !slices.ContainsFunc(p.Replicas, func(r status.Replica) bool { return r.Node == p.Leader }):
		return sizeCell(p.DataBytes) + "\t-"
	}
	return fmt.Sprintf("%s\t%d", sizeCell(p.DataBytes), p.CallsPerSecond)
}

func sizeCell(bytes uint64) string { return terminal.Size(int64(bytes)) }

func callsCell(n status.Node) string {
	if n.State == status.NoAnswer {
		return "-"
	}
	return fmt.Sprint(n.CallsPerSecond)
}

// printTopPartitions names the largest and the busiest partitions.
func printTopPartitions(w io.Writer, partitions []status.Partition) {
	line := func(title string, value func(status.Partition) uint64, format func(uint64) string) string {
		ranked := slices.DeleteFunc(slices.Clone(partitions), func(p status.Partition) bool { return value(p) == 0 })
		if len(ranked) == 0 {
			return ""
		}
		slices.SortStableFunc(ranked, func(a, b status.Partition) int { return cmp.Compare(value(b), value(a)) })
		var names []string
		for _, p := range ranked[:min(len(ranked), topPartitions)] {
			names = append(names, fmt.Sprintf("%d (%s)", p.Partition, format(value(p))))
		}
		return fmt.Sprintf("%s partitions: %s\n", title, strings.Join(names, ", "))
	}
	perSecond := func(calls uint64) string { return fmt.Sprint(calls, "/s") }
	largest := line("Largest", func(p status.Partition) uint64 { return p.DataBytes }, sizeCell)
	busiest := line("Busiest", func(p status.Partition) uint64 { return p.CallsPerSecond }, perSecond)
	if largest != "" || busiest != "" {
		fmt.Fprint(w, "\n", largest, busiest)
	}
}
