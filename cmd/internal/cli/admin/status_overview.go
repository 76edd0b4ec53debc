package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// An overview is what status prints in a terminal. It fits one screen, and leaves the rest to --all.
type overview struct {
	view    status.View
	summary status.Cluster
	width   int
}

// The limits of an overview, in lines.
const (
	screenLines     = 40
	maxProblemLines = 20
	maxNodeRows     = 16
	maxGroupRows    = 4
	// Notes may fill leastLines, or spareLines more than the table of nodes has.
	leastLines, spareLines = 15, 8
)

const seeAll = ": see 'understudy status --all'"

func (o overview) String() string {
	head := slices.Concat(o.wrap("", o.verdict()), o.problems(), []string{""})
	tail := o.troubledGroups()
	if text := o.summary.Survival.Summary; text != "" && o.unavailable() == 0 {
		tail = slices.Concat(tail, []string{""}, o.wrap("", text))
	}
	nodes := o.nodes(min(maxNodeRows, screenLines-len(head)-len(tail)-2)) // two lines are for the heading and the notes
	lines := slices.Concat(head, nodes, tail)
	lines = append(lines, o.notes(max(leastLines, len(nodes)+spareLines)-len(lines))...)
	return strings.Join(lines, "\n") + "\n"
}

func (o overview) wrap(label, text string) []string {
	return strings.Split(terminal.Wrap(label, terminal.Printable(text), o.width), "\n")
}

func (o overview) unavailable() (partitions int) {
	for _, p := range o.summary.Partitions {
		if p.Unavailable {
			partitions++
		}
	}
	return partitions
}

func (o overview) verdict() string {
	s, down := o.summary, o.unavailable()
	switch {
	case len(o.view.Answers) == 0:
		return "The cluster does not answer."
	case down == len(s.Partitions):
		return "The cluster is DOWN: it serves no keys."
	case down > 0:
		return fmt.Sprintf("The cluster is PARTLY DOWN: %d of %d partitions cannot serve.", down, len(s.Partitions))
	case !s.Sound():
		return "The cluster is serving, but needs attention."
	case len(s.Moves) > 0 || s.Resize != nil:
		return "The cluster is healthy, and is moving data between its nodes."
	}
	return "The cluster is healthy."
}

func (o overview) problems() (lines []string) {
	for i, p := range o.summary.Problems {
		item := slices.Concat([]string{""}, o.wrap("PROBLEM  ", p.Cause),
			o.wrap("  Effect   ", p.Effect), o.wrap("  Outlook  ", p.Outlook), o.wrap("  Next     ", p.Action))
		if i > 0 && len(lines)+len(item) > maxProblemLines {
			return append(lines, "", more(len(o.summary.Problems)-i, "problem"))
		}
		lines = append(lines, item...)
	}
	return lines
}

func more(count int, noun string) string {
	if count > 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d more %s%s", count, noun, seeAll)
}

var byUrgency = []status.Condition{
	status.NodeDown, status.NodeDead, status.NodeImpaired, status.NodeUnreachable, status.NodeStarting, status.NodeLeaving, status.NodeUp,
}

// nodes returns the table of nodes. If they do not all fit into so many rows, it prefers the most urgent, and then the fullest.
func (o overview) nodes(rows int) []string {
	shown := slices.Clone(o.summary.Nodes)
	var omitted []string
	if rows = max(rows, 2); len(shown) > rows {
		slices.SortStableFunc(shown, func(a, b status.Node) int {
			return cmp.Or(slices.Index(byUrgency, a.Condition)-slices.Index(byUrgency, b.Condition), fullness(b)-fullness(a))
		})
		rest := shown[rows-1:]
		shown, omitted = shown[:rows-1], []string{more(len(rest), "node")}
		if rest[0].Condition == status.NodeUp {
			omitted[0] = fmt.Sprintf("The other %d nodes are up, and at most %d%% full.", len(rest), fullness(rest[0]))
		}
		slices.SortFunc(shown, func(a, b status.Node) int { return cmp.Compare(a.ID, b.ID) })
	}
	const headings = "ZONE\tMEMORY\tDISK-USED\tCALLS/S\tSTATE"
	withAddress, plain := []string{"NODE\tADDRESS\t" + headings}, []string{"NODE\t" + headings}
	for _, n := range shown {
		cells := strings.Join([]string{textCell(n.Zone), memoryShareCell(n.Memory), diskShareCell(n.Disk), callsCell(n), n.Describe()}, "\t")
		withAddress = append(withAddress, fmt.Sprintf("%d\t%s\t%s", n.ID, textCell(n.Address), cells))
		plain = append(plain, fmt.Sprintf("%d\t%s", n.ID, cells))
	}
	table := align(withAddress)
	if slices.ContainsFunc(table, func(line string) bool { return utf8.RuneCountInString(line) > o.width }) {
		table = align(plain)
	}
	return append(o.clip(table), omitted...)
}

func memoryPercent(m status.Memory) int {
	if m.Limit == 0 {
		return 0
	}
	return int(100 * m.Data / m.Limit)
}

func diskPercent(d *status.Disk) int {
	if d == nil || d.Size == 0 {
		return 0
	}
	return 100 - int(100*d.Free/d.Size)
}

func fullness(n status.Node) int { return max(memoryPercent(n.Memory), diskPercent(n.Disk)) }

func memoryShareCell(m status.Memory) string {
	if m.Limit == 0 {
		return memoryCell(m)
	}
	return fmt.Sprint(memoryPercent(m), "%")
}

func diskShareCell(d *status.Disk) string {
	if d == nil {
		return "-"
	}
	return fmt.Sprint(diskPercent(d), "%")
}

// troubledGroups returns a table of the groups that are unavailable, lack a copy or move. Groups in the same state share a row.
func (o overview) troubledGroups() []string {
	var states []string
	groups := map[string][]int{}
	add := func(state string, p int) {
		if groups[state] == nil {
			states = append(states, state)
		}
		groups[state] = append(groups[state], p)
	}
	v := o.view
	for _, p := range v.GroupsWhere(func(p int) bool { return !v.Spare(p) && len(v.Answers) > 0 }) {
		working, wanted := v.WorkingOwners(p), len(v.Goal.OwnersOf(p))
		state := fmt.Sprintf("%d of %d copies", len(working), wanted)
		if missing := ring.Without(v.OwnersOf(p), working); len(missing) > 0 {
			state += ", without " + status.Numbered("node", slices.Sorted(slices.Values(missing)))
		}
		if v.Unavailable(p) {
			add("UNAVAILABLE: "+state, p)
		} else if _, moves := v.Move(p); moves {
			add("moving: "+state, p)
		} else if len(working) < wanted {
			add(state, p)
		}
	}
	if len(states) == 0 {
		return nil
	}
	isUnavailable := func(state string) bool { return v.Unavailable(groups[state][0]) }
	states = append(slices.DeleteFunc(slices.Clone(states), func(state string) bool { return !isUnavailable(state) }), slices.DeleteFunc(states, isUnavailable)...)
	rows, omitted := []string{"PARTITIONS\tSTATE"}, 0
	for i, state := range states {
		if i < maxGroupRows {
			rows = append(rows, groupsCell(groups[state])+"\t"+state)
		} else {
			omitted += len(groups[state])
		}
	}
	lines := append([]string{""}, o.clip(align(rows))...)
	if omitted > 0 {
		lines = append(lines, more(omitted, "partition"))
	}
	return lines
}

// groupsCell lists groups, or counts them if the list would be long.
func groupsCell(groups []int) string {
	const maxBytes = 24
	partitions := slices.DeleteFunc(slices.Clone(groups), func(p int) bool { return p == ring.Directory })
	text := status.Ranges(partitions)
	if len(text) > maxBytes {
		text = fmt.Sprint(len(partitions), " partitions")
	}
	if len(partitions) < len(groups) {
		text = strings.TrimPrefix(text+", "+groupCell(ring.Directory), ", ")
	}
	return text
}

// notes returns the most urgent notes that fit into so many lines, and counts the others. [status.Survival.Summary] stands for the
// notes about survival.
func (o overview) notes(room int) (lines []string) {
	s := o.summary
	all := slices.Concat(s.BypassWarnings(), s.ZoneNotes, generalNotes(s), s.PrefixRules.Notes, s.Balance.Notes, s.Survival.Advice(), s.OpenPortNotes())
	for i, note := range all {
		item, countLines := o.wrap("NOTE  ", note), min(len(all)-i-1, 1)
		if len(lines)+len(item)+countLines > room {
			return append(lines, more(len(all)-i, "note"))
		}
		lines = append(lines, item...)
	}
	return lines
}

// align turns rows with tabs into the lines of a table.
func align(rows []string) []string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, strings.Join(rows, "\n"))
	w.Flush() // a strings.Builder does not fail
	return strings.Split(text.String(), "\n")
}

// clip shortens the lines that the terminal would break.
func (o overview) clip(lines []string) []string {
	for i, line := range lines {
		if runes := []rune(line); len(runes) > o.width {
			lines[i] = string(runes[:o.width-1]) + "…"
		}
	}
	return lines
}
