package bench

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// An ErrorCount counts the errors of one kind that clients saw.
type ErrorCount struct {
	Kind    string `json:"kind"` // the first word of an error reply, or "connection"
	Count   int    `json:"count"`
	Example string `json:"example"`
}

// A tally counts the outcomes of the commands of concurrent clients.
type tally struct {
	progress func(int)

	mu         sync.Mutex
	successes  int
	errors     []ErrorCount
	reported   int // the successes that progress has been told of
	reportedAt time.Time
}

func (t *tally) succeed(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.successes += n
	if time.Since(t.reportedAt) > sampleEvery { // drawing a bar for each reply would slow the clients down
		t.progress(t.successes - t.reported)
		t.reported, t.reportedAt = t.successes, time.Now()
	}
}

func (t *tally) fail(kind, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.errors, func(e ErrorCount) bool { return e.Kind == kind })
	if i < 0 {
		i, t.errors = len(t.errors), append(t.errors, ErrorCount{Kind: kind, Example: text})
	}
	t.errors[i].Count++
}

// read reads and counts one reply. It returns an error only if the connection has failed.
func (t *tally) read(c *processes.Conn) (reply.Value, error) {
	v, err := reply.Skip(c.Replies)
	if len(v.Items) > 0 { // an error inside an array
		v = v.Items[0]
	}
	switch {
	case err != nil:
		t.fail("connection", err.Error())
	case v.IsError():
		kind, _, _ := strings.Cut(string(v.Text), " ")
		t.fail(kind, string(v.Text))
	default:
		t.succeed(1)
	}
	return v, err
}

func (t *tally) result() (successes int, errors []ErrorCount) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.successes, append([]ErrorCount{}, t.errors...)
}
