package status

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

func TestLastingWaitsAreNotesAndNotWarnings(t *testing.T) {
	v := View{Answers: map[ring.NodeID]wire.NodeStatus{}}
	m := ring.Map{Owners: [][]ring.NodeID{{1}}}
	for i, w := range []*wire.CommandWaits{
		{Lasting: waits.Tallies{waits.ReplyMemory: {Waits: 4, Time: 2 * time.Second}}},
		{Total: waits.Tallies{waits.Lock: {Waits: 9, Time: time.Hour}}},
		{Lasting: waits.Tallies{waits.ReplyMemory: {Waits: 1, Time: time.Second / 4}, waits.Eviction: {Waits: 2, Time: 6 * time.Second}}},
		nil, // an older release
	} {
		id := ring.NodeID(i + 1)
		m.Members = append(m.Members, ring.Member{ID: id})
		v.Answers[id] = wire.NodeStatus{Recovered: true, Process: wire.ProcessStatus{Waits: w}}
	}
	want := []string{
		"node 3: commands wait about 3.0s for " + waits.Eviction.Awaits() + " (eviction). " + waits.Eviction.Remedy(),
		"nodes 1,3: commands wait about 0.5s for " + waits.ReplyMemory.Awaits() + " (reply_memory). " + waits.ReplyMemory.Remedy(),
	}
	s := Summarize(v.WithMap(m))
	if !slices.Equal(s.WaitNotes, want) || strings.Contains(strings.Join(s.Warnings, " "), "commands wait") {
		t.Errorf("got the notes %q and the warnings %q, want only the notes %q", s.WaitNotes, s.Warnings, want)
	}
}

func TestTheManualListsEveryReasonToWait(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/operate/slow-commands.md")
	if err != nil {
		t.Fatal(err)
	}
	want := "| Reason | Layer | Commands wait for | Remedy |\n| --- | --- | --- | --- |\n"
	for r := range waits.Reasons {
		want += "| " + strings.Join([]string{r.String(), r.Layer(), r.Awaits(), r.Remedy()}, " | ") + " |\n"
	}
	if !strings.Contains(strings.ReplaceAll(string(manual), "`", "")+"\n", want+"\n") {
		t.Errorf("apart from backquotes, docs/operate/slow-commands.md must have this table:\n%s", want)
	}
}
