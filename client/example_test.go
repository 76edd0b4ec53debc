package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

// This example starts a three-node cluster inside the process. A real program passes the addresses of its nodes.
func Example() {
	ctx := context.Background()
	cluster, err := server.StartLocal(ctx, server.LocalConfig{})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Shutdown(ctx)
	addresses := cluster.Addrs()

	c, err := client.New(ctx, client.Config{Addresses: addresses, WaitForCluster: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, found, err := c.Get(ctx, "greeting") // linearizable
	fmt.Println(string(value), found, err)

	s := c.Session(client.SessionConfig{AfterOwnWrites: true})
	value, found, err = s.Get(ctx, "greeting") // sequentially consistent
	fmt.Println(string(value), found, err)
	// Output:
	// hello true <nil>
	// hello true <nil>
}

func ExampleTrace() {
	config := client.Config{Addresses: []string{"127.0.0.1:7100"}}
	config.Hook = func(ctx context.Context, t client.Trace) {
		slog.DebugContext(ctx, t.Name, "took", t.Duration, "attempts", t.Attempts, "failed", t.Err != nil)
	}
	c, err := client.New(context.Background(), config)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
}

// This example needs the cluster that 'make dev' starts.
func ExampleClient_Put() {
	ctx := context.Background()
	c, err := client.New(ctx, client.Config{Addresses: []string{"127.0.0.1:7100"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, found, err := c.Get(ctx, "greeting")
	fmt.Println(string(value), found, err)
}

func ExampleClient_Set() {
	c, ctx := connect(), context.Background()

	for _, owner := range []string{"ada", "eve"} {
		stored, err := c.Set(ctx, "seat:12", owner, client.IfAbsent(), client.TTL(10*time.Minute))
		fmt.Println(owner, stored, err)
	}
	_, err := c.Set(ctx, "seat:12", "eve", client.IfGreater())
	fmt.Println(err)
	// Output:
	// ada true <nil>
	// eve false <nil>
	// SET "seat:12": the option IfGreater does not apply here; accepted options: TTL, ExpiresAt, KeepTTL, IfAbsent, IfPresent, IfValue
}

func ExampleClient_HSet() {
	c, ctx := connect(), context.Background()

	if _, err := c.HSet(ctx, "user:1", map[string]string{"name": "Ada", "city": "London"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(c.HGetAll(ctx, "user:1"))
	// Output: map[city:London name:Ada] <nil>
}

func ExampleClient_ZRange() {
	c, ctx := connect(), context.Background()

	if _, err := c.ZAdd(ctx, "scores", map[string]float64{"ada": 31, "bob": 12, "eve": 27}); err != nil {
		log.Fatal(err)
	}
	best, err := c.ZRange(ctx, "scores", 0, 1, client.Reverse())
	fmt.Println(best, err)
	// Output: [{ada 31} {eve 27}] <nil>
}

func ExampleClient_Command() {
	c, ctx := connect(), context.Background()

	reply, err := c.Command(ctx, "SETRANGE", "greeting", 0, "hello")
	if err != nil {
		log.Fatal(err)
	}
	length, err := reply.Int()
	fmt.Println(length, err)

	_, err = c.Command(ctx, "MULTI")
	fmt.Println(err)
	// Output:
	// 5 <nil>
	// command: MULTI only works on a Redis connection; use Client.Transaction
}

func ExampleError() {
	c, ctx := connect(), context.Background()
	c.LPush(ctx, "visits", "a list")

	switch _, err := c.Increment(ctx, "visits", 1); {
	case err == nil:
		fmt.Println("counted exactly once")
	case errors.Is(err, client.ErrUnavailable):
		fmt.Println("not counted; safe to retry")
	case errors.Is(err, client.ErrUnknown):
		fmt.Println("possibly counted; a retry may count twice")
	case errors.Is(err, client.ErrWrongType):
		fmt.Println("the key is not a string")
	}
	// Output: the key is not a string
}

func ExampleBatch() {
	c, ctx := connect(), context.Background()

	b := c.NewBatch()
	b.RPush("log", "started", "stopped")
	lines := b.LRange("log", 0, -1)
	runs := b.Increment("runs", 1)
	if err := b.Exec(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(lines.Value())
	fmt.Println(runs.Value())
	// Output:
	// [started stopped] <nil>
	// 1 <nil>
}

func ExampleClient_Transaction() {
	c, ctx := connect(), context.Background()

	var name *client.Optional[string]
	err := c.Transaction(ctx, func(tx *client.Batch) error {
		tx.Set("{ada}:name", "Ada")
		tx.SAdd("{ada}:roles", "admin")
		name = tx.GetString("{ada}:name")
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(name.Value())
	// Output: Ada true <nil>
}

// An order is accepted only while there is stock, however many clients order at once.
func ExampleClient_Watch() {
	c, ctx := connect(), context.Background()
	c.Set(ctx, "{shop}:stock", "1")

	for range 2 {
		err := c.Watch(ctx, func(tx *client.Batch) error {
			stock, _, err := c.GetString(ctx, "{shop}:stock")
			if err != nil {
				return err
			}
			if n, _ := strconv.Atoi(stock); n < 1 {
				return errors.New("sold out")
			}
			tx.Increment("{shop}:stock", -1)
			tx.RPush("{shop}:orders", "ada")
			return nil
		}, "{shop}:stock")
		fmt.Println(err)
	}
	// Output:
	// <nil>
	// sold out
}

func ExampleClient_BLPop() {
	c := connect()
	go c.RPush(context.Background(), "jobs", "resize")

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	list, job, err := c.BLPop(ctx, "urgent", "jobs")
	fmt.Println(list, job, err)
	// Output: jobs resize <nil>
}

func ExampleClient_Lock() {
	c, ctx := connect(), context.Background()

	lock, err := c.Lock(ctx, "{report}:lock")
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)

	report := buildReport(lock.Context()) // canceled if the lock is lost
	err = lock.Transaction(ctx, func(tx *client.Batch) error {
		tx.Set("{report}:text", report)
		return nil
	})
	fmt.Println(err)

	_, err = c.TryLock(ctx, "{report}:lock")
	fmt.Println(errors.Is(err, client.ErrLocked))
	// Output:
	// <nil>
	// true
}

func buildReport(context.Context) string { return "all is well" }

// A system outside the cluster rejects writes from a holder whose lock has passed to someone else.
func ExampleLock_Token() {
	c, ctx := connect(), context.Background()
	var highest uint64
	write := func(token uint64) (accepted bool) {
		highest = max(highest, token)
		return token == highest
	}

	first, err := c.Lock(ctx, "printer")
	if err != nil {
		log.Fatal(err)
	}
	first.Unlock(ctx)
	second, err := c.Lock(ctx, "printer")
	if err != nil {
		log.Fatal(err)
	}
	defer second.Unlock(ctx)
	fmt.Println(write(second.Token()), write(first.Token()))
	// Output: true false
}

// If another client changes the key between the read and the write, read it again.
func ExampleClient_CompareAndSet() {
	c := connect()
	ctx := context.Background()

	created, err := c.CompareAndSet(ctx, "stock", nil, []byte("10"))
	fmt.Println(created, err)
	for {
		old, _, err := c.Get(ctx, "stock")
		if err != nil {
			fmt.Println(err)
			return
		}
		swapped, err := c.CompareAndSet(ctx, "stock", old, append([]byte("about "), old...))
		if err != nil {
			fmt.Println(err)
			return
		}
		if swapped {
			break
		}
	}
	value, _, err := c.Get(ctx, "stock")
	fmt.Printf("%s %v\n", value, err)
	// Output:
	// true <nil>
	// about 10 <nil>
}

// Low-level operations take effect together.
func ExampleClient_Do() {
	c := connect()

	results, err := c.Do(context.Background(),
		store.Op{Kind: store.Put, Key: []byte("{ada}:name"), Value: []byte("Ada")},
		store.Op{Kind: store.Add, Key: []byte("{ada}:logins"), Delta: 1},
		store.Op{Kind: store.Put, Key: []byte("{ada}:name"), Value: []byte("Eve"), If: store.IfAbsent},
	)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(results[0].Code, results[1].Number, results[2].Code)
	// Output: ok 1 mismatch
}

// Submit keeps many calls in flight without a goroutine for each.
func ExampleClient_Submit() {
	c := connect()

	done := make(chan *client.Call, 100)
	var calls []*client.Call
	for i := range 100 {
		calls = append(calls, &client.Call{
			Ops:    []store.Op{{Kind: store.Append, Key: []byte("log"), Value: fmt.Appendf(nil, "%d,", i)}},
			Stream: 1, // calls of one stream and key run in order
			Done:   func(call *client.Call) { done <- call },
		})
	}
	c.Submit(calls)
	for range calls {
		if call := <-done; call.Err != nil {
			fmt.Println(call.Err)
		}
	}
	value, _, err := c.Get(context.Background(), "log")
	fmt.Printf("%.12s… %v\n", value, err)
	// Output: 0,1,2,3,4,5,… <nil>
}

// A scan visits one partition after another, so do not rely on the order of the keys.
func ExampleClient_Scan() {
	c := connect()
	ctx := context.Background()

	for _, key := range []string{"user:1", "user:2", "item:1"} {
		c.Put(ctx, key, []byte("of "+key))
	}
	var found []string
	for entry, err := range c.Scan(ctx, client.Range{Match: "user:*", Values: true}) {
		if err != nil {
			fmt.Println(err)
			return
		}
		found = append(found, fmt.Sprintf("%s: %s", entry.Key, entry.Value))
	}
	slices.Sort(found)
	fmt.Println(found)
	// Output: [user:1: of user:1 user:2: of user:2]
}

// Nodes that use TLS require a client certificate.
func ExampleLoadTLS() {
	tls, err := client.LoadTLS("client.crt", "client.key", "ca.crt")
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(context.Background(), client.Config{Addresses: []string{"10.0.0.1:7100"}, TLS: tls})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
}

func ExampleClient_Session() {
	c, ctx := connect(), context.Background()

	s := c.Session(client.SessionConfig{AfterOwnWrites: true})
	if _, err := s.Set(ctx, "cart:ada", "3 books"); err != nil {
		log.Fatal(err)
	}
	token := s.Token() // for a cookie, or another process

	later := c.Session(client.SessionConfig{After: token, MaxStaleness: time.Second})
	cart, _, err := later.GetString(ctx, "cart:ada")
	fmt.Println(cart, err)
	// Output: 3 books <nil>
}

func ExampleNewScript() {
	c, ctx := connect(), context.Background()

	take := client.NewScript(`return redis.call('DECRBY', KEYS[1], ARGV[1])`)
	left, err := c.Eval(ctx, take, []string{"stock:42"}, 3)
	fmt.Println(left, err)
	// Output: -3 <nil>
}

func ExampleClient_Subscribe() {
	c, ctx := connect(), context.Background()

	sub, err := c.Subscribe(ctx, "orders")
	if err != nil {
		log.Fatal(err)
	}
	defer sub.Close()
	c.Publish(ctx, "orders", "order 17 was paid")
	message, err := sub.Receive(ctx)
	fmt.Println(message.Channel, message.Payload, err)
	// Output: orders order 17 was paid <nil>
}
