package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
)

func TestBlockingStreamReads(t *testing.T) {
	c, ctx := connect(), soon(t)
	if err := c.XGroupCreate(ctx, "s", "g", "$"); err != nil {
		t.Fatal(err)
	}
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := c.XRead(brief, fields{"s": "$"}, client.Block()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a read of an empty stream: %v", err)
	}
	got := make(chan string)
	go func() { got <- fmt.Sprint(c.XReadGroup(ctx, "g", "ann", fields{"s": ">"}, client.Block())) }()
	must(c.XAdd(ctx, "s", fields{"a": "1"}, client.EntryID("1")))
	if read := <-got; read != "map[s:[{1-0 map[a:1]}]] <nil>" {
		t.Errorf("the group read %s", read)
	}
	if p := must(c.XPending(ctx, "s", "g", "-", "+", 9)); len(p) != 1 || p[0].Consumer != "ann" || p[0].Deliveries != 1 {
		t.Errorf("pending: %v", p)
	}
	if err := c.NewBatch().XRead(fields{"s": "0"}, client.Block()).Err(); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a blocking read in a batch: %v", err)
	}
}
