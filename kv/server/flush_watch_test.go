package server

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// flushLines is a log writer that keeps the lines about flushes.
type flushLines chan string

func (l flushLines) Write(b []byte) (int, error) {
	if _, line, isFlush := strings.Cut(string(b), `level=WARN msg="a client `); isFlush {
		l <- line
	}
	return len(b), nil
}

// expect checks that the lines since the last call match a pattern.
func (l flushLines) expect(t *testing.T, pattern string) {
	t.Helper()
	got := ""
	for len(l) > 0 {
		got += <-l
	}
	if !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		t.Errorf("logged %q, want %q", got, pattern)
	}
}

func TestClusterLogsEachFlushOnce(t *testing.T) {
	const flushed, from = `flushed keys" node=\d command=`, `.* client=127\.0\.0\.1:\d+`
	for _, partitions := range []int{1, 4} {
		log, ctx := make(flushLines, 100), soon(t)
		cluster := must(StartLocal(ctx, LocalConfig{Partitions: partitions, Logger: slog.New(slog.NewTextHandler(log, nil))}))
		t.Cleanup(func() { must(0, cluster.Shutdown(soon(t))) })
		c := must(client.New(ctx, client.Config{Addresses: cluster.Addrs(), Database: 5, Log: quiet}))
		t.Cleanup(func() { c.Close() })

		must(0, c.FlushAll(ctx))
		log.expect(t, flushed+"FLUSHALL db=all"+from+" port=peer.*\n")
		must(0, c.FlushDB(ctx))
		log.expect(t, flushed+"FLUSHDB db=5"+from+" port=peer.*\n")
		script := client.NewScript("return redis.call(ARGV[1])")
		must(c.Eval(ctx, script, nil, "flushdb"))
		log.expect(t, flushed+"FLUSHDB db=5 script=true"+from+" port=peer.*\n")
		must(c.Eval(ctx, script, nil, "dbsize"))
		log.expect(t, "")

		servertest.Dial(t, cluster.RedisAddrs()[0]).Expect("ACL SETUSER alice on >secret ~* +@all", "+OK\r\n")
		for _, address := range []string{cluster.RedisAddrs()[0], cluster.StandaloneAddrs()[0]} {
			conn := servertest.Dial(t, address)
			conn.Expect("AUTH alice secret", "+OK\r\n")
			who := " user=alice client=" + conn.LocalAddr().String() + "\n"
			conn.Do("FLUSHALL")
			log.expect(t, flushed+"FLUSHALL db=all.*"+who)
			conn.Do("EVAL", "redis.call('flushdb')", "0")
			log.expect(t, flushed+"FLUSHDB db=0 script=true.*"+who)
			conn.Do("EVAL", "redis.call('flushdb') string.rep('x', 2^30)", "0") // exceeds a limit, and is undone
			log.expect(t, "")
		}
	}
}

func TestOutcomesOfAGoClientsFlush(t *testing.T) {
	const applied, unknown = "flushed keys.*FLUSHALL.*\n", "may have flushed keys.*FLUSHALL.*\n"
	request := message.Request{ID: 1, Body: store.Command{Ops: []store.Op{{Kind: store.Clear}}}.AppendTo(nil)}
	outcome := func(o message.Outcome) message.Response { return message.Response{ID: 1, Outcome: o} }
	done := func(v store.Verdict, results ...store.Result) message.Response {
		return message.Response{ID: 1, Outcome: message.Done, Body: store.Reply{Verdict: v, Results: results}.AppendTo(nil)}
	}
	ok := done(store.Applied, store.Result{Code: store.OK})
	for name, c := range map[string]struct {
		then []actors.Message
		want string
	}{
		"slow":             {[]actors.Message{outcome(message.Working), ok}, applied},
		"resent":           {[]actors.Message{ok, request, ok}, applied},
		"one copy refused": {[]actors.Message{request, outcome(message.NotLeader)}, unknown},
		"wrong node":       {[]actors.Message{outcome(message.NotLeader)}, ""},
		"invalid":          {[]actors.Message{done(store.Invalid)}, ""},
		"voided":           {[]actors.Message{done(store.Applied)}, ""},
		"aborted":          {[]actors.Message{done(store.Applied, store.Result{Code: store.Aborted})}, ""},
		"leader deposed":   {[]actors.Message{outcome(message.Unknown)}, unknown},
		"session expired":  {[]actors.Message{done(store.SessionExpired)}, unknown},
		"unanswered":       {nil, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			log := make(flushLines, 10)
			w := newFlushWatch(slog.New(slog.NewTextHandler(log, nil)))
			defer w.close()
			for _, m := range append([]actors.Message{request}, c.then...) {
				w.received(actors.ClientBit, actors.Ref{Name: wire.CoordinatorName}, m)
				w.sent(actors.ClientBit, m)
			}
			w.sweep()
			w.sweep()
			log.expect(t, c.want)
			if w.watching.Load() {
				t.Errorf("it still watches %v", w.requests)
			}
		})
	}
}
