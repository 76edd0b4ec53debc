package resp

import (
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// flushLines returns the lines of the log so far, without the parts that are equal or random in all tests.
func flushLines(log lines) string {
	noise := regexp.MustCompile(`time=\S+ level=WARN msg="a client |" command=| sha1=\w+| user=default client=127.0.0.1:\d+`)
	var found []string
	for len(log) > 0 {
		found = append(found, strings.Join(strings.Fields(noise.ReplaceAllString(<-log, " ")), " "))
	}
	return strings.Join(found, "; ")
}

func TestFlushesAreLogged(t *testing.T) {
	const (
		all     = "flushed keys FLUSHALL db=all"
		perhaps = "may have flushed keys: the outcome is unknown "
		script  = `EVAL "redis.call('flushall')" 0`
	)
	for _, c := range []struct {
		commands, want string
		level          uint64      // zero for the newest
		failure        router.Code // of all calls, unless zero
	}{
		{commands: "FLUSHALL", want: all},
		{commands: "FLUSHALL", level: store.KeyspaceLevel - 1, want: all},
		{commands: "CLIENT SETNAME job;SELECT 3;FLUSHDB ASYNC", want: "flushed keys FLUSHDB db=3 name=job"},
		{commands: "CLIENT REPLY OFF;FLUSHALL", want: all},
		{commands: "FLUSHALL junk"},
		{commands: "FLUSHALL", failure: router.Unavailable},
		{commands: "FLUSHALL", failure: router.Unknown, want: perhaps + "FLUSHALL db=all"},
		{commands: "FLUSHDB", level: store.KeyspaceLevel - 1, failure: router.Unknown, want: perhaps + "FLUSHDB db=0"},

		{commands: "MULTI;SELECT 2;FLUSHDB;SET a 1;FLUSHALL;EXEC", want: "flushed keys FLUSHDB db=2; " + all},
		{commands: "MULTI;FLUSHALL;EXEC", failure: router.Unknown, want: perhaps + "FLUSHALL db=all"},
		{commands: "MULTI;FLUSHALL;DISCARD"},
		{commands: "MULTI;FLUSHALL"},
		{commands: "MULTI;FLUSHALL;NONSENSE;EXEC"},
		{commands: "WATCH a;SET a 1;MULTI;FLUSHALL;EXEC"},

		{commands: script, want: all + " script=true"},
		{commands: "MULTI;" + script + ";EXEC", want: all + " script=true"},
		{commands: `MULTI;EVAL "redis.call('flushall')" 1 a;EXEC`, want: all + " script=true"},
		{commands: `EVAL "redis.call('select', 15) redis.call(ARGV[1]) error('late')" 0 flushdb`, want: "flushed keys FLUSHDB db=15 script=true"},
		{commands: `EVAL "if ARGV[1] then redis.call('flushall') end" 0`},
		{commands: `EVAL_RO "redis.call('flushall')" 0`},
		{commands: "WATCH a;SET a 1;MULTI;" + script + ";EXEC"},
		{commands: script, failure: router.Unknown, want: perhaps + "EVAL db=0"},
		{commands: `EVAL "redis.call('set', 'a', 1)" 0`, failure: router.Unknown},
		{commands: script, level: store.AvailabilityLevel - 1, want: perhaps + "EVAL db=0"},
	} {
		backend, log := newFake(), make(lines, 10)
		if c.level != 0 {
			backend = newFakeAt(c.level)
		}
		if c.failure != 0 {
			backend.verdict = func(call *router.Call) error { return router.NewError(call, c.failure, errors.New("test")) }
		}
		_, address := start(t, Config{Store: backend, Log: slog.New(slog.NewTextHandler(log, nil))})
		replies := servertest.Exchange(t, address, strings.ReplaceAll(c.commands, ";", "\r\n")+"\r\n")
		if got := flushLines(log); got != c.want {
			t.Errorf("%+v: logged %q; the replies are %q", c, got, replies)
		}
	}
}

func TestFlushIsLoggedAfterItsConnectionHasEnded(t *testing.T) {
	for _, commands := range []string{"FLUSHALL\r\n", "MULTI\r\nFLUSHALL\r\nEXEC\r\n"} {
		backend, log, held := newFake(), make(lines, 10), make(chan []*router.Call, 1)
		backend.late = func(calls []*router.Call) { held <- calls }
		s, address := start(t, Config{Store: backend, Log: slog.New(slog.NewTextHandler(log, nil))})
		servertest.Dial(t, address).SendRaw(commands)
		calls := <-held
		everyone := func(*conn) bool { return true }
		s.findClients(everyone)[0].abort()
		servertest.Await(t, "the end of the connection", func() bool { return len(s.findClients(everyone)) == 0 })
		finish(calls)
		if got := flushLines(log); got != "flushed keys FLUSHALL db=all" {
			t.Errorf("%q: logged %q", commands, got)
		}
	}
}
