package report_test

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/report"
)

var rewrite = flag.Bool("rewrite", false, "write the golden stories anew")

// times matches times, which shift with every change to the replicas' behavior and are not the subject of these tests.
var times = regexp.MustCompile(`[0-9.]+ ?s\b`)

func TestStories(t *testing.T) {
	for _, name := range []string{"crash", "hopeless"} {
		file := filepath.Join("testdata", name+".yaml")
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.Parse(file, text)
		if err != nil {
			t.Fatal(err)
		}
		teller := report.NewStory()
		told := times.ReplaceAllString(teller.Tell(cluster.Run(p, teller.Observe)), "# s")
		golden := filepath.Join("testdata", name+".txt")
		if *rewrite {
			if err := os.WriteFile(golden, []byte(told), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || told != string(want) {
			t.Errorf("%s: %v\ntold:\n%s\nwant:\n%s", name, err, told, want)
		}
	}
}

// The tutorial shows this story. The reply to its GET arrives after the violation. Times may differ from the page.
func TestStoryOfStaleRead(t *testing.T) {
	const file = "../../docs/examples/stale-read.yaml"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(file, text)
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/start/tutorial.md")
	if err != nil {
		t.Fatal(err)
	}
	calls := func(story string) string {
		lines := regexp.MustCompile(`(?m)^At .* s client .*$`).FindAllString(story, -1)
		return times.ReplaceAllString(strings.Join(lines, "\n"), "# s")
	}
	teller := report.NewStory()
	told := teller.Tell(cluster.Run(p, teller.Observe))
	if shown := calls(string(page)); calls(told) != shown || !strings.Contains(told, check.LeaseDisjointness+" FAILED") {
		t.Errorf("the tutorial shows a stale read with the calls\n%s\nbut the story is\n%s", shown, told)
	}
}

// A world feeds a story with events, one per second. They cover everything that a story can describe.
type world struct {
	teller *report.Story
	now    time.Duration
}

func (w *world) see(e sim.Event) {
	w.now += time.Second
	e.At = w.now
	w.teller.Observe(&e)
}

func (w *world) raft(kind sim.Kind, m raft.Message) {
	to := actors.Ref{Node: actors.NodeID(m.To), Name: "peer/1"}
	w.see(sim.Event{Kind: kind, Node: actors.NodeID(m.From), To: to, Message: m})
}

func TestStoryOfElection(t *testing.T) {
	w := &world{teller: report.NewStory()}
	w.see(sim.Event{Kind: sim.Appended, Node: 1, Log: "log", Record: []byte("a")})
	w.see(sim.Event{Kind: sim.Crashed, Node: 1})
	w.see(sim.Event{Kind: sim.Restarted, Node: 1, Mark: 2})
	w.see(sim.Event{Kind: sim.OpenDone, Node: 1, Log: "log", Message: actors.LogOpened{}})
	w.raft(sim.Delivered, raft.Message{Kind: raft.GrantVote, From: 2, To: 3, Term: 4})
	w.raft(sim.Sent, raft.Message{Kind: raft.Heartbeat, From: 3, To: 2, Term: 4})
	c := raft.Configuration{Voters: []raft.ID{2, 3}}
	w.see(sim.Event{Kind: sim.Shown, Node: 3, Message: cluster.Applied{Group: 1, Entry: raft.Entry{
		Index: 1, Term: 4, Kind: raft.Membership, Data: c.AppendTo(nil)}}})
	told := w.teller.Tell(cluster.Report{
		Plan: plan.Plan{Network: plan.Network{Loss: 0.25}, Strikes: []plan.Strike{{At: time.Second, Kind: plan.CutLink, To: 2, Struck: 1}, {Kind: plan.Clog}}},
		Violations: []check.Violation{
			{Check: check.OneVote, At: w.now, Text: "partition 0: node 2 voted twice\nand so on", About: check.About{Group: 1, Index: 1}},
			{Check: check.Progress, At: w.now, Text: "late"},
		},
	})
	for _, want := range []string{
		"\nConditions for the whole run: network.loss 0.25.\n",
		"At 1.000 s packets from node 1 to node 2 were dropped",
		"At 2.000 s node 1 crashed; after the crash, log was missing 1 record.",
		"At 3.000 s node 1 restarted.",
		"At 6.000 s node 3 became leader of partition 0 in term 4, with votes from itself and node 2.",
		"At 6.000 s a message was sent in partition 0: 3→2 Heartbeat term=4",
		"At 7.000 s the members of partition 0 became",
		"At 7.000 s entry 1 of term 4 was committed in partition 0, and node 3 was the first to apply it.",
		"At 7.000 s check one-vote-per-term FAILED: partition 0: node 2 voted twice.\n  and so on\n",
		"The run had 1 more violation after that.",
	} {
		if !strings.Contains(told, want) {
			t.Errorf("the story lacks %q:\n%s", want, told)
		}
	}
	if strings.Contains(told, "delayed") {
		t.Errorf("a strike that had no target is told:\n%s", told)
	}
}

func TestStoryLength(t *testing.T) {
	w := &world{teller: report.NewStory()}
	for range 100 {
		w.see(sim.Event{Kind: sim.Paused, Node: 1})
	}
	broken := w.now
	w.see(sim.Event{Kind: sim.Panicked, Node: 1, Text: "later"})
	told := w.teller.Tell(cluster.Report{Violations: []check.Violation{{Check: check.Progress, At: broken, Text: "late"}}})
	lines := strings.Split(strings.TrimSpace(told), "\n")
	if len(lines) != 42 || lines[1] != "Omitted: 61 events of lower importance." || !strings.HasSuffix(lines[41], "FAILED: late.") {
		t.Errorf("%d lines:\n%s", len(lines), told)
	}
}

func TestStoryLeaderWithoutVotes(t *testing.T) {
	w := &world{teller: report.NewStory()}
	w.raft(sim.Sent, raft.Message{Kind: raft.Heartbeat, From: 3, To: 2, Term: 4})
	if told := w.teller.Tell(cluster.Report{Simulated: w.now}); !strings.Contains(told, "node 3 became leader of partition 0 in term 4, with only its own vote.") {
		t.Error(told)
	}
}

func TestStoryPanic(t *testing.T) {
	w := &world{teller: report.NewStory()}
	w.raft(sim.Sent, raft.Message{Kind: raft.RequestVote, From: 3, To: 2, Term: 4})
	w.raft(sim.Sent, raft.Message{Kind: raft.RequestVote, From: 3, To: 1, Term: 4})
	told := w.teller.Tell(cluster.Report{Violations: []check.Violation{{Check: check.NoPanic, At: w.now, Text: "oh", About: check.About{Node: 2}}}})
	if !strings.Contains(told, "sent in partition 0: 3→2 RequestVote") || strings.Contains(told, "3→1") {
		t.Error(told)
	}
}

// If no linearization explains a read, the story says why.
func TestStoryUnexplainedAnswer(t *testing.T) {
	var h check.History
	p, key := h.NewProcess(), []byte("k")
	p.Invoke(1, store.Op{Kind: store.Get, Key: key})
	p.Answer(2, store.Result{Code: store.OK, Value: []byte("a")})
	told := report.NewStory().Tell(cluster.Report{
		Judgement:  h.Check(time.Minute),
		Violations: []check.Violation{{Check: check.Linearizability, At: time.Second, Text: "no order"}},
	})
	if !strings.Contains(told, "FAILED: no order.\n  the longest valid order ends with nothing") {
		t.Error(told)
	}
}
