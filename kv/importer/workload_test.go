package importer_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

var testDatabases = []int{0, 1, 15}

// smallEncodings makes Redis abandon its compact encodings early, so that the tests cover both kinds of encoding.
var smallEncodings = []string{
	"hash-max-ziplist-entries 6", "zset-max-ziplist-entries 6", "set-max-intset-entries 6", "list-max-ziplist-size 4",
	"list-compress-depth 1", "stream-node-max-entries 4",
}

// In a template, $s, $l, $t, $i, $h, $z, $x and $n are keys of one kind each, and $k is any of them. $v is a value, $m a
// member, $d a digit, $f a score, $at a distant deadline, and $id a stream ID. A server rejects the commands that it lacks.
var (
	oneKeyWrites = strings.Split(`SET $s $v|SET $s $v NX|SET $s $v XX GET|SET $s $v PXAT $at|SET $s $v KEEPTTL|SETNX $s $v|GETSET $s $v|
		APPEND $s $v|SETRANGE $s $d $v|SETBIT $s 9$d 1|BITFIELD $s INCRBY u8 $d 3|GETDEL $s|GETEX $s PERSIST|GETEX $s PXAT $at|
		INCR $n|INCR $n|DECRBY $n $d|INCRBYFLOAT $n 0.5|PEXPIREAT $k $at|PEXPIREAT $k $at GT|PERSIST $k|DEL $k|
		RPUSH $l $v $v $v $v|RPUSH $l $v $v $v|LPUSH $l $v $v|LPOP $l|RPOP $l 2|LSET $l 0 $v|LTRIM $l 0 3$d|LINSERT $l AFTER 1 $v|LREM $l 1 $d|
		SADD $t $m $m $m $v|SADD $i $d $d -$d$d$d$d$d|SPOP $t|SPOP $i 2|SREM $t $m|
		HSET $h $m $v $m $v $m $v|HDEL $h $m|HINCRBY $h count $d|HINCRBYFLOAT $h sum 0.25|HSETNX $h $m $v|
		ZADD $z $f $m $f $m $f $m|ZINCRBY $z 1.5 $m|ZPOPMIN $z|ZREM $z $m|ZREMRANGEBYRANK $z 9 -1|GEOADD $z 1$d 2$d $m|PFADD hll$d $v|
		XADD $x $id f $v|XADD $x $id f $v|XADD $x $id f $v $m $v|XADD $x MAXLEN ~ 2$d $id f $v|XADD $x MINID ~ 1 LIMIT 5 $id f $v|XTRIM $x MAXLEN 1$d|
		XGROUP CREATE $x g$g 0 MKSTREAM|XREADGROUP GROUP g$g c$g COUNT 2 STREAMS $x >|XREADGROUP GROUP g$g c$g COUNT 1 NOACK STREAMS $x >|
		XAUTOCLAIM $x g$g c$g 0 0 COUNT 1|XGROUP DELCONSUMER $x g$g c$d|XGROUP SETID $x g$d 0|XACK $x g$g $old $old $old|XDEL $x $old $old|
		HPEXPIREAT $h $at FIELDS 2 $m $m|HPERSIST $h FIELDS 1 $m|HSETEX $h PXAT $at FIELDS 1 $m $v|HSETEX $h FNX KEEPTTL FIELDS 1 $m $v|
		HGETDEL $h FIELDS 1 $m|HGETEX $h PXAT $at FIELDS 1 $m|SET $s $v IFEQ $d|SET $s $v IFNE $d|DELEX $s IFNE $d|
		XADD $x KEEPREF IDMPAUTO p * f $v|XDELEX $x DELREF IDS 2 $old $old|XACKDEL $x g$g IDS 2 $old $old|PUBLISH news $v`, "|")
	severalKeyWrites = strings.Split(`MSET $s $v $s $v|MSETNX $s $v $s $v|MSETEX 2 $s $v $s $v PXAT $at|DEL $k $k|RENAME $s $s|RENAMENX $l $l|
		COPY $h $h REPLACE|COPY $z $z DB 1|MOVE $k 15|MOVE $k 0|RPOPLPUSH $l $l|LMOVE $l $l LEFT RIGHT|BLPOP $l $l 0.002|SMOVE $t $t $m|
		SUNIONSTORE $t $t $t|ZUNIONSTORE $z 2 $z $z AGGREGATE MAX|ZRANGESTORE $z $z 0 5|BITOP XOR $s $s $s|BITOP DIFF $s $s $s|PFMERGE hll$d hll$d|
		SORT $i STORE $l|SORT $i BY nosort GET # GET n* STORE $l|
		EVAL redis.call('RPUSH',KEYS[1],redis.call('INCR',KEYS[2])) 2 $l $n`, "|")
)

var placeholder = regexp.MustCompile(`\$[a-z]+`)

// A workload makes random writes.
type workload struct {
	*rand.Rand
	templates []string
	databases []int
	keys      int // the number of keys of each type
	ids       int
}

func newWorkload(t *testing.T, keys int) *workload {
	seed := rand.Uint64()
	t.Logf("workload seed %d", seed)
	return &workload{rand.New(rand.NewPCG(seed, 0)), append(oneKeyWrites, severalKeyWrites...), testDatabases, keys, 1}
}

func (w *workload) command() []any {
	args := fields(w.templates[w.IntN(len(w.templates))])
	for i := range args {
		args[i] = placeholder.ReplaceAllStringFunc(args[i].(string), w.expand)
	}
	return args
}

func (w *workload) expand(name string) string {
	switch name {
	case "$k":
		return w.expand("$" + string("sltihzxn"[w.IntN(8)]))
	case "$v":
		return [...]string{
			"", strconv.Itoa(w.IntN(10)), strconv.FormatInt(w.Int64()>>w.IntN(64)-100, 10), fmt.Sprintf("\x00\xff\r\n%x", w.Uint64()),
			strings.Repeat("compressible", w.IntN(12)),
		}[w.IntN(5)]
	case "$m":
		return "m" + strconv.Itoa(w.IntN(12))
	case "$d":
		return strconv.Itoa(w.IntN(10))
	case "$g":
		return strconv.Itoa(w.IntN(2))
	case "$f":
		return [...]string{"inf", "-inf", "3", fmt.Sprint(w.NormFloat64() * 1e6)}[w.IntN(4)]
	case "$at":
		return strconv.FormatInt((time.Now().Unix()+100_000+w.Int64N(100_000))*1000, 10)
	case "$id":
		w.ids++
		return fmt.Sprintf("%d-0", w.ids)
	case "$old":
		return fmt.Sprintf("%d-0", max(w.ids-w.IntN(10*w.keys), 1))
	}
	return name[1:] + strconv.Itoa(w.IntN(w.keys))
}

// run sends about n commands, some of them in transactions. Many fail, as they would in an application.
func (w *workload) run(e *endpoint, n int) {
	ctx := context.Background()
	for ; n > 0; n -= 50 {
		_, _ = e.db(w.databases[w.IntN(len(w.databases))]).Pipelined(ctx, func(p redis.Pipeliner) error {
			for range 44 {
				p.Do(ctx, w.command()...)
			}
			for _, command := range [][]any{{"MULTI"}, w.command(), w.command(), w.command(), w.command(), {"EXEC"}} {
				p.Do(ctx, command...)
			}
			return nil
		})
	}
}
