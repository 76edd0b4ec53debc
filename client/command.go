package client

import (
	"context"
	"encoding"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// Command runs any Redis data command and returns its decoded reply:
//
//	reply, err := c.Command(ctx, "SETBIT", "seen", 1234, 1)
//
// Arguments may be strings, byte slices, integers, floats, booleans (sent as 1 or 0), values that implement
// [encoding.TextMarshaler], and string slices, which are expanded. An error reply is returned as an error that wraps a
// [*RedisError]. A blocking command waits until its own timeout or until ctx ends, as described at [Client.BLPop].
//
// Commands about a Redis connection or one server, such as MULTI, SELECT, PING and INFO, fail with [ErrInvalid].
func (c *Client) Command(ctx context.Context, name string, args ...any) (Reply, error) {
	words, mistake := commandWords(name, args)
	if run := clusterCommands[strings.ToLower(name)]; run != nil && mistake == nil {
		c, t := c.startTrace(ctx, name)
		r, err := c.runOnCluster(ctx, words, run)
		return r, t.end(err)
	}
	if row := redis.Find([][]byte{[]byte(name)}); row.Is(redis.Blocking) && mistake == nil && row.Blocks(asArguments(words)) {
		v, err := c.block(ctx, words...)
		return Reply{v}, err
	}
	return result(c.NewBatch().queueUnless(mistake, words...), asReply).run(ctx)
}

// Command queues [Client.Command]. It rejects blocking commands, and commands on the whole cluster such as DBSIZE.
func (b *Batch) Command(name string, args ...any) *Result[Reply] {
	words, mistake := commandWords(name, args)
	if clusterCommands[strings.ToLower(name)] != nil {
		mistake = fmt.Errorf("%s reaches all partitions and cannot be part of a batch or transaction", strings.ToUpper(name))
	}
	return result(b.queueUnless(mistake, words...), asReply)
}

// commandWords converts arguments to text. If one is invalid, it returns the words before it and an error.
func commandWords(name string, args []any) ([]string, error) {
	words := append(make([]string, 0, 1+len(args)), name)
	for i, arg := range args {
		if list, ok := arg.([]string); ok {
			words = append(words, list...)
			continue
		}
		word, err := argumentText(arg)
		if err != nil {
			return words, fmt.Errorf("argument %d: %w", i+1, err)
		}
		words = append(words, word)
	}
	return words, nil
}

func asArguments(words []string) [][]byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

func argumentText(arg any) (string, error) {
	v := reflect.ValueOf(arg)
	if !v.IsValid() || (v.Kind() == reflect.Pointer && v.IsNil()) {
		return "", errors.New("nil is not supported")
	}
	switch arg := arg.(type) {
	case time.Duration:
		return "", errors.New("a time.Duration is ambiguous; pass the seconds or milliseconds that the command expects")
	case encoding.TextMarshaler:
		text, err := arg.MarshalText()
		return string(text), err
	}
	switch {
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return string(v.Bytes()), nil
	case v.CanInt():
		return itoa(v.Int()), nil
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10), nil
	case v.CanFloat():
		return strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits()), nil
	case v.Kind() == reflect.Bool && v.Bool():
		return "1", nil
	case v.Kind() == reflect.Bool:
		return "0", nil
	}
	return "", fmt.Errorf("the type %T is not supported; pass a string, bytes or a number", arg)
}

// alternatives has advice on what to use instead of the commands that only the Redis port has.
var alternatives = []struct{ names, advice string }{
	{"multi exec discard", "use Client.Transaction"},
	{"watch unwatch", "use Client.Watch"},
	{"evalsha evalsha_ro script", "use Client.Eval, which sends the text of a script when it is needed"},
	{"scan", "use Client.Scan"},
	{"subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe", "use Client.Subscribe"},
	{"auth hello", "set Config.User and Config.Password, or Config.Secret"},
	{"select", "set Config.Database"},
	{"wait waitaof", "every write is already on a majority of replicas when it returns"},
	{"ping", "use Client.Ping"},
	{"info cluster", "use Client.Status or Client.Map"},
	{"acl asking client command config echo fcall fcall_ro function latency memory monitor pfselftest pubsub quit readonly " +
		"readwrite replconf sync lastsave lolwut module reset role sentinel slowlog swapdb time", "send it to the Redis port with a Redis client"},
}

// whyUnknown returns the error for arguments that name no data command.
func whyUnknown(args []string) error {
	name := strings.ToLower(args[0])
	for _, a := range alternatives {
		if slices.Contains(strings.Fields(a.names), name) {
			return fmt.Errorf("%s only works on a Redis connection; %s", strings.ToUpper(name), a.advice)
		}
	}
	if name == "object" || name == "xgroup" || name == "xinfo" {
		sub := strings.Join(args[1:min(len(args), 2)], "")
		return redisError(fmt.Sprintf("ERR unknown subcommand %.64q of %s", sub, strings.ToUpper(name)))
	}
	if strings.Contains(name, " ") {
		return redisError(fmt.Sprintf("ERR unknown command %.64q; pass each argument separately", args[0]))
	}
	return redisError(fmt.Sprintf("ERR unknown command %.64q", args[0]))
}

// A clusterCommand runs a command on every partition and writes its reply.
type clusterCommand func(ctx context.Context, c *Client, args []string, w *reply.Writer) error

var clusterCommands = map[string]clusterCommand{
	"dbsize": runDBSize, "keys": runKeys, "randomkey": runRandomKey,
	"flushall": runFlush((*Client).FlushAll), "flushdb": runFlush((*Client).FlushDB),
}

var errArguments = &Error{Code: Invalid, Err: redisError(redis.SyntaxError)}

func (c *Client) runOnCluster(ctx context.Context, words []string, run clusterCommand) (Reply, error) {
	w := reply.Writer{RESP3: true}
	if err := run(ctx, c, words[1:], &w); err != nil {
		return Reply{}, renamed(err, strings.ToUpper(words[0]), "")
	}
	v, _, err := reply.Parse(w.Buf)
	return Reply{v}, err
}

func runDBSize(ctx context.Context, c *Client, args []string, w *reply.Writer) error {
	if len(args) > 0 {
		return errArguments
	}
	n, err := c.DBSize(ctx)
	w.Integer(n)
	return err
}

func runFlush(flush func(*Client, context.Context) error) clusterCommand {
	return func(ctx context.Context, c *Client, args []string, w *reply.Writer) error {
		if mode := strings.ToLower(strings.Join(args, " ")); len(args) > 0 && mode != "sync" && mode != "async" {
			return errArguments
		}
		w.OK()
		return flush(c, ctx)
	}
}

func runKeys(ctx context.Context, c *Client, args []string, w *reply.Writer) error {
	if len(args) != 1 {
		return errArguments
	}
	r := Range{Match: args[0]}
	if r.Match == "" {
		r.To = "\x00" // the empty pattern matches only the empty key
	}
	var keys []string
	for entry, err := range c.scanAs(ctx, "keys", r) {
		if err != nil {
			return err
		}
		keys = append(keys, entry.Key)
	}
	w.Array(len(keys))
	for _, key := range keys {
		w.Text(key)
	}
	return nil
}

// runRandomKey gets a random key from each partition, and picks one with a probability proportional to its partition's
// key count.
func runRandomKey(ctx context.Context, c *Client, args []string, w *reply.Writer) error {
	if len(args) > 0 {
		return errArguments
	}
	offers, err := c.onEachPartition(ctx, "RANDOMKEY", store.Op{Kind: store.RandomKey})
	random := rand.New(rand.NewPCG(c.streams.Add(1), 0)) // the same in each run of a simulation
	var key []byte
	var keys int64
	for _, offer := range offers {
		if keys += offer.Number; keys > 0 && random.Int64N(keys) < offer.Number {
			key = offer.Value
		}
	}
	w.Value(key)
	return err
}
