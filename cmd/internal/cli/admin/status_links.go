package admin

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/understudy-kv/understudy/kv/server/status"
)

// printMaster names the node to which Sentinel clients are sent, if the cluster has a port for them.
func printMaster(w *tabwriter.Writer, s status.Cluster, hasPorts bool) {
	for _, n := range s.Nodes {
		if n.ID == s.SentinelMaster {
			fmt.Fprintf(w, "\nSentinel master: node %d at %s\n", n.ID, textCell(n.StandaloneAddress))
			return
		}
	}
	if hasPorts {
		fmt.Fprintln(w, "\nSentinel master: none yet; the first Sentinel client to ask gets one")
	}
}

// printLinks writes a line for each link.
func printLinks(out io.Writer, links []status.Link) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "\nLINK\tSTATE\tROUND TRIP\n")
	for _, l := range links {
		arrow, roundTrip := "<->", "-"
		if l.Directed() {
			arrow = "->"
		}
		if l.RoundTrip > 0 {
			roundTrip = l.RoundTrip.Milliseconds()
		}
		fmt.Fprintf(w, "%d%s%d\t%s\t%s\n", l.From, arrow, l.To, l.State, roundTrip)
	}
	return w.Flush()
}
