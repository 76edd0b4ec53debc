package resp

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
)

// slowCommands returns the entries of the slow log, the oldest first, and their commands.
func slowCommands(c *servertest.Conn) (entries []reply.Value, commands []string) {
	list := c.Do("SLOWLOG", "GET", "-1")
	slices.Reverse(list.Items)
	for _, entry := range list.Items {
		var args [][]byte
		for _, arg := range entry.Items[3].Items {
			args = append(args, arg.Text)
		}
		commands = append(commands, string(bytes.Join(args, []byte(" "))))
	}
	return list.Items, commands
}

func TestSlowLogWithoutAThreshold(t *testing.T) {
	_, address := startLeased(t, Config{}, nil)
	c := resp3(t, address, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 7", "PING", "GET b", "SET b "+long(130),
		"DEL"+strings.Repeat(" k", 32), "HELLO 3 AUTH default secret", "MULTI", "INCR n", "PING", "EXEC")
	want := []string{"PING", "GET b", "SET b " + long(128) + "... (2 more bytes)", "DEL" + strings.Repeat(" k", 30) + " ... (2 more arguments)",
		"HELLO 3 AUTH (redacted) (redacted)", "MULTI", "EXEC INCR PING"}
	if _, got := slowCommands(c); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	c.Expect("CONFIG SET slowlog-max-len 2 slowlog-log-slower-than -1", "+OK\r\n")
	c.Expect("SLOWLOG LEN", ":2\r\n")
	c.Expect("SLOWLOG RESET", "+OK\r\n")
	c.Expect("SLOWLOG GET", "*0\r\n")
	c.Expect("SLOWLOG GET -2", "-ERR count should be greater than or equal to -1\r\n")
	c.Expect("CONFIG SET slowlog-max-len -1",
		"-ERR CONFIG SET failed (possibly related to argument 'slowlog-max-len') - argument must be between 0 and 100000 inclusive\r\n")
}

func TestSlowLogMeasuresTheStore(t *testing.T) {
	const delay = 300 * time.Millisecond
	f := newFake()
	f.late = func(calls []*router.Call) {
		for _, call := range calls {
			if bytes.HasPrefix(call.Ops[0].Key, []byte("slow")) {
				time.AfterFunc(delay, func() { call.Done(call) })
			} else {
				call.Done(call)
			}
		}
	}
	s, address := start(t, Config{Store: f})
	blocked := resp3(t, address, "CONFIG SET slowlog-log-slower-than 290000")
	blocked.SendRaw("BLPOP list 0\r\n")
	untilBlocked(t, s, 1)
	// LRANGE only waits for the replies before it, and the two writes wait together.
	sendAndQuit(resp3(t, address, "CLIENT SETNAME me"), "SET slow 1|SET slow 2|LRANGE list 0 -1")
	c := resp3(t, address, "RPUSH list x")
	blocked.ReceiveRaw()
	entries, commands := slowCommands(c)
	if !slices.Equal(commands, []string{"SET slow 1"}) {
		t.Fatalf("got %q", commands)
	}
	e := entries[0].Items
	at, _ := redis.ParseInt(e[1].Text)
	took, _ := redis.ParseInt(e[2].Text)
	if time.Since(time.Unix(at, 0)).Abs() > time.Minute || took < delay.Microseconds() || string(e[5].Text) != "me" {
		t.Errorf("got %v", e)
	}
}
