package check

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Group identifies a Raft group.
type Group uint64

// DirectoryGroup is the group that replicates the map of an elastic cluster.
const DirectoryGroup Group = ring.Directory + 1

// String names the directory group, or the partition that the group replicates. Group n holds partition n-1.
func (g Group) String() string { return ring.GroupName(int(g) - 1) }

// A Node identifies a server. The server's replicas use the same ID.
type Node = raft.ID

// A Violation describes a failed check.
type Violation struct {
	Check string        // such as "election-safety"
	At    time.Duration // simulated time
	Text  string        // what was expected and what was seen
	Event uint64        // the number of the last trace event at that time, or zero if unknown
	About About
}

// An About identifies the subject of a violation. A field is zero if its value is unknown or not unique.
type About struct {
	Group Group
	Node  Node
	Index raft.Index // the index of an entry in the group's log
	Key   string     // the [Domain] of a call in a session

	// Asked and Called identify a call that got a wrong answer, as in [UnexplainedAnswer].
	Asked  string
	Called time.Duration
	// Missed is the stamp of an entry that a stale read should have seen.
	Missed raft.Stamp
}

// String prints v in one line.
func (v Violation) String() string {
	return fmt.Sprintf("%s at %v: %s", v.Check, v.At, v.Text)
}

// Signature identifies violations that probably have the same cause in different runs. It consists of the check's name
// and the text without the details that vary between runs. The first line of a text therefore needs a wording that is
// correct for every count: a choice between singular and plural would change the signature while a run is shrunk.
func (v Violation) Signature() string {
	line, _, _ := strings.Cut(v.Text, "\n")
	return v.Check + ": " + particulars.ReplaceAllString(line, "#")
}

// particulars matches the details that vary between runs: numbers, addresses, lists and quoted text.
var particulars = regexp.MustCompile(`"[^"]*"|\[[^\]]*\]|[0-9][0-9a-fx.µmnsh]*|\b[0-9a-f]{8,}\b`)

// A Verdict is the overall result of a run. Only Pass is a success.
type Verdict uint8

// The verdicts, from best to worst.
const (
	// Pass: the run did meaningful work, and no check failed.
	Pass Verdict = iota
	// Vacuous: no check failed, but too little happened for the run to prove anything.
	Vacuous
	// Inconclusive: a check could not finish.
	Inconclusive
	// Violated: a check failed.
	Violated
)

// String returns the verdict as the command line prints it.
func (v Verdict) String() string {
	switch v {
	case Pass:
		return "pass"
	case Vacuous:
		return "vacuous"
	case Inconclusive:
		return "inconclusive"
	case Violated:
		return "violation"
	}
	return fmt.Sprintf("verdict(%d)", uint8(v))
}
