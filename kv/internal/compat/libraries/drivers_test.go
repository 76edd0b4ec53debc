package libraries_test

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func redisCLI(t *testing.T, address string, cluster bool) driver {
	servertest.NeedProgram(t, "redis-cli")
	flags := []string{"-u", "redis://" + address, "--csv"}
	scripts := map[string]string{
		"string":      "INCR $key; GET $key",
		"hash":        "HINCRBY $key field 1; HGETALL $key",
		"list":        "RPUSH $key $id; LRANGE $key 0 -1",
		"set":         "SADD $key $id; SMEMBERS $key",
		"zset":        "ZINCRBY $key 1 member; ZRANGE $key 0 0 WITHSCORES",
		"transaction": "MULTI; INCRBY $key 1000; DECRBY $key 999; EXEC",
		"pop":         "BLPOP $key 0",
		"expiry":      fmt.Sprintf("SET $key$id x PX %d; PTTL $key$id", lifetime.Milliseconds()),
	}
	if cluster {
		flags = append(flags, "-c")
	}
	return func(task, key, id string) (int, error) {
		cli := exec.CommandContext(t.Context(), "redis-cli", flags...)
		cli.Stdin = strings.NewReader(strings.NewReplacer("$key", key, "$id", id, "; ", "\n").Replace(scripts[task]))
		out, err := cli.CombinedOutput()
		text := strings.TrimSpace(string(out))
		if err != nil || strings.Contains(text, "ERROR") {
			return 0, errors.Join(err, errors.New(text))
		}
		last := strings.Split(text[strings.LastIndex(text, "\n")+1:], ",")
		if task == "list" || task == "set" {
			return len(last), nil
		}
		return strconv.Atoi(strings.Trim(last[len(last)-1], `"`))
	}
}

func goRedis(t *testing.T, address string, cluster bool) driver {
	var c redis.UniversalClient
	if cluster {
		c = redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: []string{address}, MaxRedirects: -1, ClusterStateReloadInterval: time.Second,
		})
	} else {
		c = redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1})
	}
	t.Cleanup(func() { c.Close() })
	ctx := t.Context()
	return func(task, key, id string) (int, error) {
		switch task {
		case "string":
			write, read := c.Incr(ctx, key), c.Get(ctx, key)
			return number(read.Val(), write.Err(), read.Err())
		case "hash":
			write, read := c.HIncrBy(ctx, key, "field", 1), c.HGetAll(ctx, key)
			return number(read.Val()["field"], write.Err(), read.Err())
		case "list":
			write, read := c.RPush(ctx, key, id), c.LRange(ctx, key, 0, -1)
			return number(len(read.Val()), write.Err(), read.Err())
		case "set":
			write, read := c.SAdd(ctx, key, id), c.SMembers(ctx, key)
			return number(len(read.Val()), write.Err(), read.Err())
		case "zset":
			write, read := c.ZIncrBy(ctx, key, 1, "member"), c.ZRangeWithScores(ctx, key, 0, 0)
			return number(lastOf(read.Val()).Score, write.Err(), read.Err())
		case "transaction":
			tx := c.TxPipeline()
			tx.IncrBy(ctx, key, 1000)
			sum := tx.DecrBy(ctx, key, 999)
			_, err := tx.Exec(ctx)
			return number(sum.Val(), err)
		case "pop":
			popped, err := c.BLPop(ctx, 0, key).Result()
			return number(lastOf(popped), err)
		case "expiry":
			write, read := c.Set(ctx, key+id, "x", lifetime), c.PTTL(ctx, key+id)
			return number(read.Val().Milliseconds(), write.Err(), read.Err())
		}
		panic("unknown task " + task)
	}
}

func rueidisClient(t *testing.T, address string, cluster bool) driver {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}, ForceSingleClient: !cluster})
	check(t, err)
	t.Cleanup(c.Close)
	ctx, b := t.Context(), c.B()
	// pipeline sends commands together. It returns the first error reply, or else the last reply.
	pipeline := func(commands ...rueidis.Completed) (reply rueidis.RedisResult) {
		for _, reply = range c.DoMulti(ctx, commands...) {
			if reply.Error() != nil {
				break
			}
		}
		return reply
	}
	return func(task, key, id string) (int, error) {
		switch task {
		case "string":
			return number(pipeline(b.Incr().Key(key).Build(), b.Get().Key(key).Build()).ToString())
		case "hash":
			fields, err := pipeline(b.Hincrby().Key(key).Field("field").Increment(1).Build(),
				b.Hgetall().Key(key).Build()).AsStrMap()
			return number(fields["field"], err)
		case "list":
			elements, err := pipeline(b.Rpush().Key(key).Element(id).Build(),
				b.Lrange().Key(key).Start(0).Stop(-1).Build()).AsStrSlice()
			return len(elements), err
		case "set":
			members, err := pipeline(b.Sadd().Key(key).Member(id).Build(), b.Smembers().Key(key).Build()).AsStrSlice()
			return len(members), err
		case "zset":
			scores, err := pipeline(b.Zincrby().Key(key).Increment(1).Member("member").Build(),
				b.Zrange().Key(key).Min("0").Max("0").Withscores().Build()).AsZScores()
			return number(lastOf(scores).Score, err)
		case "transaction":
			sums, err := pipeline(b.Multi().Build(), b.Incrby().Key(key).Increment(1000).Build(),
				b.Decrby().Key(key).Decrement(999).Build(), b.Exec().Build()).AsIntSlice()
			return number(lastOf(sums), err)
		case "pop":
			popped, err := c.Do(ctx, b.Blpop().Key(key).Timeout(0).Build()).AsStrSlice()
			return number(lastOf(popped), err)
		case "expiry":
			return number(pipeline(b.Set().Key(key+id).Value("x").Px(lifetime).Build(), b.Pttl().Key(key+id).Build()).AsInt64())
		}
		panic("unknown task " + task)
	}
}

// nodeLibrary returns a Node.js library, which runs in driver.js.
func nodeLibrary(name string) library {
	return func(t *testing.T, address string, cluster bool) driver {
		servertest.NeedProgram(t, "node")
		cmd := exec.CommandContext(t.Context(), "node", "driver.js",
			name, "redis://"+address, fmt.Sprint(cluster), fmt.Sprint(lifetime.Milliseconds()))
		in, err := cmd.StdinPipe()
		check(t, err)
		out, err := cmd.StdoutPipe()
		check(t, err)
		servertest.Start(t, cmd)
		results := bufio.NewReader(out)
		// Loading a library takes many seconds on a busy machine, which must not count as the time of a task.
		if line, err := results.ReadString('\n'); line != "connected\n" {
			t.Fatalf("%s did not connect: %q, %v", name, line, err)
		}
		return func(task, key, id string) (int, error) {
			fmt.Fprintln(in, task, key, id)
			line, err := results.ReadString('\n')
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "failed: ") {
				err = errors.New(line)
			}
			return number(line, err)
		}
	}
}

// number converts a value to an integer, or returns the first non-nil error.
func number(value any, errs ...error) (int, error) {
	if err := cmp.Or(errs...); err != nil {
		return 0, err
	}
	return strconv.Atoi(fmt.Sprint(value))
}

func lastOf[T any](list []T) (last T) {
	if len(list) > 0 {
		last = list[len(list)-1]
	}
	return last
}
