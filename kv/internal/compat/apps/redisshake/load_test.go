package redisshake_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// fill writes count strings of 256 bytes, large values, and keys whose names need quoting.
func fill(t *testing.T, c *servertest.Conn, count int) {
	random := rand.NewChaCha8([32]byte{})
	text := func(size int) string {
		b := make([]byte, size)
		_, _ = random.Read(b) // never fails
		return string(b)
	}
	for first := 0; first < count; first += 1000 {
		args := []string{"MSET"}
		for i := first; i < min(first+1000, count); i++ {
			args = append(args, fmt.Sprintf("cold:{%d}:%d", first, i), text(256))
		}
		do(t, c, args...)
	}
	do(t, c, "SET", "large:string", text(8<<20))
	for _, command := range []string{"RPUSH", "SADD", "HSET", "ZADD"} {
		args := []string{command, "large:" + command}
		for i := range 10_000 {
			args = append(args, strconv.Itoa(i), text(20))
		}
		do(t, c, args...)
	}
	for _, key := range oddKeys {
		do(t, c, "SET", key, "v")
	}
	do(t, c, "XADD", "stream "+oddKeys[1], "*", "f", "v")
}

var oddKeys = []string{"", "a \"b\" 'c' \\ & \n\t\x00\xff", "(error) 1) \"x\""}

// writes are the groups of commands that the load chooses from. In each, # is one of a few numbers, and @ is unique.
var writes = [][]string{
	{"SET string:# @", "APPEND string:# x", "SETBIT bits:# @ 1"},
	{"SET ttl:# @ EX 3600"},
	{"SET ttl:# @", "EXPIRE ttl:# 7200"},
	{"PERSIST ttl:#"},
	{"PEXPIRE ttl:# 1"},
	{"SET brief:@ v PX 200"},
	{"DEL string:#", "UNLINK set:#"},
	{"SET deleted:@ v", "DEL deleted:@"},
	{"SET string:# @", "RENAME string:# renamed:#"},
	{"MOVE renamed:# 9"},
	{"COPY hash:# copy:# REPLACE"},
	{"RPUSH list:# a @", "LMOVE list:# other:# LEFT RIGHT"},
	{"LPOP list:# 3"},
	{"SADD set:# @ a b", "SPOP set:#", "SUNIONSTORE union:# set:# set:0"},
	{"HSET hash:# f@ v n 1", "HINCRBYFLOAT hash:# n 0.1"},
	{"ZADD zset:# @.1 m@ -inf low", "ZINCRBY zset:# 0.3 n"},
	{"ZPOPMIN zset:#"},
	{"PFADD hll:# @", "PFCOUNT hll:#", "PFMERGE merged:# hll:# hll:0"},
	{"GEOADD geo:# 13.@ 52.# p@"},
	{"XADD stream:# MAXLEN 50 @-1 f v", "XADD stream:# @-2 f v"},
	{"XREADGROUP GROUP g c@ COUNT 2 STREAMS stream:# >"},
	{"XAUTOCLAIM stream:# g thief 0 0 COUNT 1"},
	{"MULTI", "DECRBY account:# 5", "INCRBY savings:# 5", "EXEC"},
	{"EVAL redis.call('INCR',KEYS[1]);redis.call('RPUSH',KEYS[2],ARGV[1]) 2 calls:# log:# @"},
}

var fieldTTLWrites = [][]string{
	{"HSET fields:# long@ v plain v", "HEXPIRE fields:# 3600 FIELDS 1 long@"},
	{"HSET fields:# brief v", "HPEXPIRE fields:# 200 FIELDS 1 brief"},
}

// A load writes all types to three databases. Database 5 is empty until its first write.
type load struct {
	t        *testing.T
	c        *servertest.Conn
	writes   [][]string
	random   *rand.Rand
	rounds   int
	commands int
}

const keysPerKind = 20

func newLoad(t *testing.T, address string, fieldTTLs bool) *load {
	l := &load{t: t, c: servertest.Dial(t, address), writes: writes, random: rand.New(rand.NewPCG(1, 2))}
	if fieldTTLs {
		l.writes = append(fieldTTLWrites, writes...)
	}
	return l
}

// run sends a pipeline of 20 groups every 50 ms, or as fast as the replies allow, until done reports true.
func (l *load) run(databases []int, done func() bool) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for ; !done(); <-tick.C {
		commands := []string{"SELECT 0", "INCR rounds", fmt.Sprint("SELECT ", databases[l.rounds%len(databases)])}
		for i := range 20 {
			numbers := strings.NewReplacer("#", strconv.Itoa(l.random.IntN(keysPerKind)), "@", strconv.Itoa(l.rounds*20+i+1))
			group := l.writes[l.random.IntN(len(l.writes))]
			if group[0][0] == 'X' {
				commands = append(commands, numbers.Replace("XGROUP CREATE stream:# g 0 MKSTREAM"))
			}
			for _, command := range group {
				commands = append(commands, numbers.Replace(command))
			}
		}
		l.c.SendRaw(encode(commands))
		for _, command := range commands {
			if v := l.c.Receive(); v.IsError() && !strings.HasPrefix(string(v.Text), "BUSYGROUP") {
				l.t.Errorf("%s: %s", command, v.Text)
			}
		}
		l.rounds++
		l.commands += len(commands)
	}
}

func encode(commands []string) string {
	var pipeline strings.Builder
	for _, command := range commands {
		pipeline.WriteString(servertest.Encode(strings.Fields(command)...))
	}
	return pipeline.String()
}

func after(d time.Duration) func() bool {
	began := time.Now()
	return func() bool { return time.Since(began) > d }
}
