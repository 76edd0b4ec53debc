package resp_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// These tests check the rules of the Redis front end on a simulated cluster whose leaders crash. The mutants in
// scenarios/mutants name them.

// A round sends commands on keys with the given prefix, and checks the replies. It reports false if a fault has made
// the round inconclusive.
type round func(t *testing.T, c *simtest.Cluster, prefix string) (judged bool)

// underFaults plays rounds while leaders crash, and a last one on the healed cluster.
func underFaults(t *testing.T, play round) {
	const rounds = 8
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: simulatedSeeds(), Duration: 10 * time.Second}, func(t *testing.T, c *simtest.Cluster) {
		judged := 0
		for i := range rounds {
			if play(t, c, fmt.Sprintf("round-%d:", i)) {
				judged++
			}
			time.Sleep(time.Second)
		}
		c.Faultless()
		time.Sleep(5 * time.Second)
		if judged < rounds/2 || !play(t, c, lastRound) {
			t.Errorf("too many rounds have failed: %d of %d were judged", judged, rounds)
		}
	})
}

const lastRound = "healed:"

// dialSimulated returns a client with one connection, no retries and no read timeout.
func dialSimulated(c *simtest.Cluster) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: c.Address(), Dialer: c.Dial, PoolSize: 1, MaxRetries: -1, ReadTimeout: -1,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
}

// sendPipeline sends commands in one write. It returns the replies as text, or nil if any has failed.
func sendPipeline(t *testing.T, rdb *redis.Client, commands ...[]any) (replies []string) {
	pipe := rdb.Pipeline()
	for _, command := range commands {
		pipe.Do(t.Context(), command...)
	}
	results, _ := pipe.Exec(t.Context()) // each result has its own error
	for _, result := range results {
		if err := result.Err(); err != nil && !errors.Is(err, redis.Nil) {
			return nil
		}
		replies = append(replies, fmt.Sprint(result.(*redis.Cmd).Val()))
	}
	return replies
}

// An exchange is a list of commands with their expected replies.
type exchange struct {
	commands [][]any
	want     []string
}

func (e *exchange) add(want any, command ...any) {
	e.commands, e.want = append(e.commands, command), append(e.want, fmt.Sprint(want))
}

// play sends the commands as one pipeline, and reports whether all were answered.
func (e *exchange) play(t *testing.T, c *simtest.Cluster) bool {
	rdb := dialSimulated(c)
	defer rdb.Close()
	got := sendPipeline(t, rdb, e.commands...)
	if got != nil && !slices.Equal(got, e.want) {
		t.Errorf("%v\nare answered %q\nwant         %q", e.commands, got, e.want)
	}
	return got != nil
}

// Writes, reads and local commands finish at different times, on different nodes.
func TestSimulatedRepliesKeepTheirOrder(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		var e exchange
		for i := range 12 {
			key := fmt.Sprint(prefix, i)
			e.add(i+1, "INCRBY", key, i+1)
			e.add(key, "ECHO", key)
			e.add(nil, "GET", key+":absent")
			e.add(i+1, "GET", key)
		}
		return e.play(t, c)
	})
}

// The front end joins the writes of a pipeline. They must not overtake the reads and transactions between them.
func TestSimulatedCommandsOfAKeyKeepTheirOrder(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		var e exchange
		for i := range 6 {
			key, before := fmt.Sprint(prefix, i%3), i/3*3
			e.add(before+1, "INCR", key)
			e.add(before+1, "GET", key)
			e.add(before+2, "INCR", key)
			e.add("OK", "MULTI")
			e.add("QUEUED", "INCR", key)
			e.add([]int{before + 3}, "EXEC")
		}
		return e.play(t, c)
	})
}

// The pipeline increments a and b alternately. The keys are in two partitions. A reader must never see a more than 1
// ahead of b.
func TestSimulatedPipelinesKeepTheirOrderAcrossPartitions(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		a, b := "{a}"+prefix, "{b}"+prefix
		var e exchange
		for i := range 200 {
			e.add(i+1, "INCR", a)
			e.add(i+1, "INCR", b)
		}
		judged, reader := make(chan bool, 1), dialSimulated(c)
		defer reader.Close()
		go func() { judged <- e.play(t, c) }()
		var gaps []string
		for len(judged) == 0 {
			gaps = append(gaps, sendPipeline(t, reader,
				[]any{"EVAL_RO", "return (redis.call('get', KEYS[1]) or 0) - (redis.call('get', KEYS[2]) or 0)", 2, a, b})...)
			time.Sleep(time.Millisecond)
		}
		if !<-judged {
			return false
		}
		if slices.ContainsFunc(gaps, func(gap string) bool { return gap != "0" && gap != "1" }) {
			t.Errorf("a was ahead of b by %v", gaps)
		}
		return true
	})
}

func TestSimulatedCommandsOnAllKeysKeepTheirPlace(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		var e exchange
		for i := range 4 {
			key := fmt.Sprint(prefix, i)
			e.add([]string{}, "KEYS", key)
			e.add("OK", "SET", key, "value")
			e.add([]string{key}, "KEYS", key)
			e.add(1, "DEL", key)
		}
		if prefix == lastRound { // no write of an earlier round can still take effect
			for i := range 4 {
				e.add("OK", "SET", fmt.Sprint(prefix, i), "value")
				e.add("OK", "FLUSHALL")
				e.add("OK", "SET", fmt.Sprint(prefix, i+1), "value")
				e.add(1, "DBSIZE")
			}
		}
		return e.play(t, c)
	})
}

// All writes of a log entry have the same version. WATCH must still distinguish the writes before it from those after
// it.
func TestSimulatedWatchKeepsItsPlace(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		var e exchange
		for _, changed := range []bool{false, true} {
			key := fmt.Sprint(prefix, changed)
			var result any = []string{"OK"}
			e.add("OK", "SET", key, "before")
			e.add("OK", "WATCH", key)
			if changed {
				e.add("OK", "SET", key, "behind")
				result = nil
			}
			e.add("OK", "MULTI")
			e.add("QUEUED", "SET", key, "guarded")
			e.add(result, "EXEC")
		}
		return e.play(t, c)
	})
}

func TestSimulatedCommandsWaitBehindABlockedOne(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		blocked, other := dialSimulated(c), dialSimulated(c)
		defer blocked.Close()
		defer other.Close()
		list, before, behind := prefix+"list", prefix+"before", prefix+"behind"
		answered := make(chan []string)
		go func() {
			answered <- sendPipeline(t, blocked, []any{"INCR", before}, []any{"BLPOP", list, 20}, []any{"INCR", behind})
		}()
		time.Sleep(300 * time.Millisecond)
		seen := sendPipeline(t, other, []any{"EXISTS", behind})
		pushed := sendPipeline(t, other, []any{"RPUSH", list, "job"})
		got := <-answered
		if seen == nil || pushed == nil || got == nil {
			return false
		}
		if seen[0] != "0" {
			t.Errorf("%s: a command has run while the BLPOP before it was blocked", prefix)
		}
		if want := []string{"1", "[" + list + " job]", "1"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		return true
	})
}

func TestSimulatedClosedConnectionStopsWaiting(t *testing.T) {
	underFaults(t, func(t *testing.T, c *simtest.Cluster, prefix string) bool {
		blocked, other := dialSimulated(c), dialSimulated(c)
		defer other.Close()
		list := prefix + "list"
		time.AfterFunc(300*time.Millisecond, func() { blocked.Close() })
		sendPipeline(t, blocked, []any{"BLPOP", list, 0})
		time.Sleep(500 * time.Millisecond)
		pushed := sendPipeline(t, other, []any{"RPUSH", list, "job"})
		time.Sleep(700 * time.Millisecond)
		left := sendPipeline(t, other, []any{"LLEN", list})
		if pushed != nil && left != nil && left[0] != "1" {
			t.Errorf("%s: an element was popped for a connection that had been closed", prefix)
		}
		return pushed != nil && left != nil
	})
}
