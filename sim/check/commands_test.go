package check_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

// The commands of a script are 100 ms apart. The arrow is followed by the lines of the reply, or by ? if there was no
// reply.
func TestCommandModels(t *testing.T) {
	const pass, noOrder, notOnTime = "", check.Linearizability, check.ExpiryOnTime
	for _, c := range []struct{ name, script, want string }{
		{"fields in any order", "HSET k a 1 b 2 → :2; HGETALL k → %2 b 2 a 1", pass},
		{"values of other fields", "HSET k a 1 b 2 → :2; HGETALL k → %2 b 1 a 2", noOrder},
		{"lost increment runs late", "ZINCRBY k 2 a → ?; ZRANGE k 0 -1 WITHSCORES → *0; ZPOPMIN k 1 → *2 a ,2", pass},
		{"lost increment runs twice", "HINCRBY k a 2 → ?; HINCRBY k a 1 → :5", noOrder},
		{"lost pop takes any member", "SADD k a b c → :3; SPOP k → ?; SMEMBERS k → ~2 c a", pass},
		{"lost pop takes two", "SADD k a b c → :3; SPOP k → ?; SMEMBERS k → ~1 c", noOrder},
		{"element repeated", "RPUSH k a → :1; BLPOP k 0 → *2 k a; LPOP k 1 → *1 a", noOrder},
		{"element lost", "RPUSH k a → :1; RPUSH k b → :1", noOrder},
		{"move to another type", "RPUSH {t}l a → :1; SADD {t}s a → :1; LMOVE {t}l {t}s LEFT RIGHT → -WRONGTYPE; LPOP {t}l 1 → *1 a", pass},
		{"half a move", "SADD {t}a m → :1; SMOVE {t}a {t}b m → ?; SMEMBERS {t}b → *1 m; SMEMBERS {t}a → *1 m", noOrder},
		{"on time", "SADD k a → :1; PEXPIRE k 150 → :1; PTTL k → :50; PTTL k → :-2", pass},
		{"early", "SADD k a → :1; PEXPIRE k 105 → :1; SMEMBERS k → *0", notOnTime},
		{"late", "SADD k a → :1; PEXPIRE k 95 → :1; SMEMBERS k → *1 a", notOnTime},
		{"wrong time to live", "SADD k a → :1; PEXPIRE k 150 → :1; PTTL k → :150", notOnTime},
		{"back after expiry", "SADD k a → :1; PEXPIRE k 100 → :1; SMEMBERS k → *0; SMEMBERS k → *1 a", noOrder},
		{"persistent key expires", "SADD k a → :1; PEXPIRE k 150 → :1; PERSIST k → :1; SMEMBERS k → *0", noOrder},
		{"rename drops the time", "SADD {t}a m → :1; PEXPIRE {t}a 900 → :1; RENAME {t}a {t}b → +OK; PTTL {t}b → :-1", noOrder},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := check.History{ClockError: time.Millisecond}
			for i, step := range strings.Split(c.script, "; ") {
				command, reply, _ := strings.Cut(step, " → ")
				p, now := h.NewProcess(), time.Duration(i+1)*100*time.Millisecond
				p.Invoke(now, store.DoOp(bytes.Fields([]byte(command))))
				if reply != "?" {
					p.Answer(now, store.Result{Code: store.OK, Value: []byte(strings.ReplaceAll(reply, " ", "\r\n"))})
				}
			}
			if got := h.Check(time.Minute); got.Check != c.want {
				t.Errorf("%v %q, want %q", got.Verdict, got.Check, c.want)
			}
		})
	}
}
