package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/client"
)

func ExampleClient_Eval() {
	c, ctx := connect(), context.Background()

	limiter := client.NewScript(`
		local count = redis.call('INCR', KEYS[1])
		if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[2]) end
		return count <= tonumber(ARGV[1]) and 'allowed' or 'denied'`)
	for range 3 {
		fmt.Println(c.Eval(ctx, limiter, []string{"requests:ada"}, 2, 60))
	}
	// Output:
	// allowed <nil>
	// allowed <nil>
	// denied <nil>
}

func TestScripts(t *testing.T) {
	c, ctx := connect(), soon(t)
	keys := []string{"{a}n"}
	count, get := client.NewScript("return redis.call('incrby', KEYS[1], ARGV[1])"), client.NewScript("return redis.call('get', KEYS[1])")

	b := c.NewBatch()
	first, second, read := b.Eval(count, keys, 1), b.Command("EVAL", "return redis.call('incr', KEYS[1])", 1, keys), b.EvalReadOnly(get, keys)
	must(0, b.Exec(ctx))
	var third *client.Result[client.Reply]
	must(0, c.Transaction(ctx, func(tx *client.Batch) error {
		tx.Command("INCR", "{a}n")
		third = tx.Eval(client.NewScript("return redis.call('decrby', KEYS[1], 10)"), keys)
		return nil
	}))
	inSession := must(c.Session(client.SessionConfig{MaxStaleness: 1}).EvalReadOnly(ctx, get, keys))
	if got := fmt.Sprint(must(first.Value()), must(second.Value()), must(read.Value()), must(third.Value()), inSession); got != "1 2 2 -7 -7" {
		t.Errorf("got %s", got)
	}

	move := client.NewScript("return redis.call('incrby', '{b}n', redis.call('getdel', KEYS[1]))")
	if n := must(must(c.Eval(ctx, move, keys)).Int()); n != -7 || must(c.Exists(ctx, "{a}n")) {
		t.Errorf("a script with a key of another partition returned %d", n)
	}
	must(c.Set(ctx, "{a}n", "1"))

	for text, code := range map[string]string{
		"return (": "ERR", "redis.call('lpush', KEYS[1], 1)": "WRONGTYPE",
	} {
		var failure *client.RedisError
		if _, err := c.Eval(ctx, client.NewScript(text), keys); !errors.Is(err, client.ErrInvalid) || !errors.As(err, &failure) || failure.Code != code {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := c.EvalReadOnly(ctx, count, keys, 1); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a write in a read-only script: %v", err)
	}
}
