package listappend

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
)

// An edge requires that its source takes effect before its target.
type edge struct {
	from, to int
	reason   string
}

// The reasons for an edge.
const (
	writeWrite      = "write-write"
	writeRead       = "write-read"
	readWrite       = "read-write"
	realTime        = "real time"
	connectionOrder = "connection order"
)

// A graph has the outgoing edges of each vertex. The first vertices are the transactions. The others are moments at
// which a transaction ended, which express the order in real time with a linear number of edges.
type graph [][]edge

func (g graph) add(from, to int, reason string) {
	if from != to {
		g[from] = append(g[from], edge{from, to, reason})
	}
}

// tookEffect reports whether a transaction is known to have committed, from its reply or from a read of its elements.
func (c *checker) tookEffect(t int) bool {
	isSeen := func(op Op) bool { return op.Append != 0 && c.elements[op.Append].position != 0 }
	return c.history[t].Outcome == Committed || slices.ContainsFunc(c.history[t].Ops, isSeen)
}

func (c *checker) checkCycles() {
	g := make(graph, 2*len(c.history))
	c.addDependencies(g)
	c.addConnectionOrder(g)
	c.addRealTime(g)
	vertex, found := g.vertexOnCycle()
	if !found {
		return
	}
	var transactions []int
	var reasons []string
	for _, e := range g.shortestCycle(vertex) {
		if e.from < len(c.history) {
			transactions, reasons = append(transactions, e.from), append(reasons, e.reason)
		}
	}
	c.fail(NoCycles, fmt.Sprintf("each of these transactions must precede the next, and the last must precede the first [%s]",
		strings.Join(reasons, ", ")), transactions...)
}

func (c *checker) addDependencies(g graph) {
	writer := func(element int) int { return c.elements[element].transaction }
	// An append that took effect but that no read has seen follows everything that is known about its list.
	unseen := map[string][]int{}
	for t, op := range c.operations {
		if op.Append != 0 && c.elements[op.Append].position == 0 && c.tookEffect(t) {
			unseen[op.Key] = append(unseen[op.Key], t)
		}
	}
	// precede orders a transaction before the appends that follow the first n elements of a list.
	precede := func(t int, key string, n int, reason string) {
		if order := c.lists[key].order; n < len(order) {
			g.add(t, writer(order[n]), reason)
			return
		}
		for _, later := range unseen[key] {
			g.add(t, later, reason)
		}
	}
	for _, key := range c.keys {
		for i, element := range c.lists[key].order {
			precede(writer(element), key, i+1, writeWrite)
		}
	}
	for t, op := range c.operations {
		if op.Append != 0 {
			continue
		}
		if n := len(op.Read); n > 0 {
			g.add(writer(op.Read[n-1]), t, writeRead)
		}
		precede(t, op.Key, len(op.Read), readWrite)
	}
}

// addConnectionOrder orders the commands of a pipeline. A write whose outcome is unknown may take effect after later
// commands (docs/start/guarantees.md), so it precedes nothing.
func (c *checker) addConnectionOrder(g graph) {
	previous := map[string]int{} // the last committed transaction of the pipeline, by key or under the empty key
	for t, transaction := range c.history {
		if !transaction.Follows {
			clear(previous)
		}
		keys := []string{""}
		if transaction.ByKey {
			keys = nil
			for _, op := range transaction.Ops {
				keys = append(keys, op.Key)
			}
		}
		for _, key := range keys {
			if p, found := previous[key]; found && c.tookEffect(t) {
				g.add(p, t, connectionOrder)
			}
			if transaction.Outcome == Committed {
				previous[key] = t
			}
		}
	}
}

// addRealTime orders each committed transaction before all that began after it had ended.
func (c *checker) addRealTime(g graph) {
	var byEnd []int
	for t, transaction := range c.history {
		if transaction.Outcome == Committed {
			byEnd = append(byEnd, t)
		}
	}
	slices.SortStableFunc(byEnd, func(a, b int) int { return cmp.Compare(c.history[a].Ended, c.history[b].Ended) })
	moment := func(i int) int { return len(c.history) + i }
	for i, t := range byEnd {
		g.add(t, moment(i), realTime)
		if i > 0 {
			g.add(moment(i-1), moment(i), realTime)
		}
	}
	for t, transaction := range c.history {
		ended := sort.Search(len(byEnd), func(i int) bool { return c.history[byEnd[i]].Ended >= transaction.Began })
		if ended > 0 && c.tookEffect(t) {
			g.add(moment(ended-1), t, realTime)
		}
	}
}

// vertexOnCycle returns a vertex that lies on a cycle, if there is one.
func (g graph) vertexOnCycle() (vertex int, found bool) {
	// Remove vertices without predecessors until none is left, as a topological sort does.
	predecessors := make([]int, len(g))
	for _, edges := range g {
		for _, e := range edges {
			predecessors[e.to]++
		}
	}
	var removable []int
	for v, n := range predecessors {
		if n == 0 {
			removable = append(removable, v)
		}
	}
	for i := 0; i < len(removable); i++ {
		for _, e := range g[removable[i]] {
			predecessors[e.to]--
			if predecessors[e.to] == 0 {
				removable = append(removable, e.to)
			}
		}
	}
	if len(removable) == len(g) {
		return 0, false
	}
	// Every remaining vertex has a remaining predecessor, so a walk backwards must enter a cycle.
	predecessor := make([]int, len(g))
	for v, edges := range g {
		if predecessors[v] > 0 {
			for _, e := range edges {
				predecessor[e.to], vertex = v, e.to
			}
		}
	}
	for range g {
		vertex = predecessor[vertex]
	}
	return vertex, true
}

// shortestCycle returns the edges of a shortest cycle through a vertex that lies on one.
func (g graph) shortestCycle(start int) (cycle []edge) {
	reachedBy := map[int]edge{}
	for queue := []int{start}; len(queue) > 0; queue = queue[1:] {
		for _, e := range g[queue[0]] {
			if _, reached := reachedBy[e.to]; !reached {
				reachedBy[e.to], queue = e, append(queue, e.to)
			}
		}
	}
	for v := start; v != start || cycle == nil; v = reachedBy[v].from {
		cycle = append(cycle, reachedBy[v])
	}
	slices.Reverse(cycle)
	return cycle
}
