package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/store"
)

// A recorder keeps what a hook has seen.
type recorder struct {
	mu     sync.Mutex
	traces []client.Trace
	ctx    context.Context // of the last trace
}

func (r *recorder) hook(ctx context.Context, trace client.Trace) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traces, r.ctx = append(r.traces, trace), ctx
}

func (r *recorder) take() []client.Trace {
	r.mu.Lock()
	defer r.mu.Unlock()
	traces := r.traces
	r.traces = nil
	return traces
}

func connectWithHook(t *testing.T) (*client.Client, *recorder) {
	connect()
	r := new(recorder)
	c := must(client.New(t.Context(), client.Config{
		Addresses: shared.cluster.addresses, Timeout: time.Minute, WaitForCluster: time.Minute, Hook: r.hook,
	}))
	t.Cleanup(func() { c.Close() })
	return c, r
}

func queueTwo(b *client.Batch) error {
	b.Set("text", "x")
	b.LPush("text", "x")
	return nil
}

// sampleArguments returns arguments for a method. All keys and values are the given word.
func sampleArguments(ctx context.Context, method reflect.Type, word string) (args []reflect.Value) {
	samples := []any{
		ctx, word, []byte(word), []string{word}, map[string]string{word: "0"}, int64(1), time.Hour, client.Left, queueTwo,
		actors.NodeID(1), client.NewScript("return 1"), bytes.NewBufferString(word), []store.Op{{Kind: store.Get, Key: []byte(word)}},
	}
	for parameter := range method.Ins() {
		arg := reflect.Zero(parameter)
		if i := slices.IndexFunc(samples, func(s any) bool { return reflect.TypeOf(s).AssignableTo(parameter) }); i >= 0 {
			arg = reflect.ValueOf(samples[i])
		}
		args = append(args, arg)
	}
	return args
}

// callMethod calls a method, drains or closes what it returns, and returns its error.
func callMethod(method reflect.Value, args []reflect.Value) (err error) {
	call := method.Call
	if method.Type().IsVariadic() {
		call = method.CallSlice
	}
	for _, result := range call(args) {
		switch v := result.Interface().(type) {
		case error:
			err = v
		case iter.Seq2[client.Entry, error]:
			for _, err = range v {
			}
		case io.Closer:
			if !result.IsNil() {
				v.Close()
			}
		}
	}
	return err
}

func TestHookSeesEveryMethodOnce(t *testing.T) {
	c, r := connectWithHook(t)
	batch := c.NewBatch()
	queueTwo(batch)
	receivers := []any{must(c.Lock(t.Context(), "lock")), must(c.Subscribe(t.Context())), batch, c.Session(client.SessionConfig{})}
	r.take()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{t.Context(), canceled} {
		for _, receiver := range receivers {
			for m, method := range reflect.ValueOf(receiver).Methods() {
				takesContext := method.Type().NumIn() > 0 && method.Type().In(0) == reflect.TypeFor[context.Context]()
				if !takesContext || m.Name == "Receive" {
					continue
				}
				word := "private" + m.Name
				if strings.HasPrefix(m.Name, "B") { // a blocking command returns an element or WRONGTYPE
					must(shared.client.RPush(t.Context(), word, "x"))
				}
				err := callMethod(method, sampleArguments(ctx, method.Type(), word))
				traces := r.take()
				if len(traces) != 1 {
					t.Errorf("%T.%s has the traces %v", receiver, m.Name, traces)
					continue
				}
				got := traces[0]
				uncounted := got.Name == "ADMIN" || got.Name == "MIRROR" || got.Name == "STATUS" || strings.HasSuffix(got.Name, "SUBSCRIBE")
				sendsNothing := ctx == canceled && m.Name != "Unlock"
				switch {
				case r.ctx != ctx, got.Err != err, got.Start.IsZero(), got.Name == "", strings.Contains(got.Name, "PRIVATE"):
					t.Errorf("%T.%s returned %v, and has the trace %+v", receiver, m.Name, err, got)
				case sendsNothing && got.Attempts > 0, ctx != canceled && err == nil && !uncounted && got.Attempts == 0:
					t.Errorf("%T.%s returned %v after %d attempts", receiver, m.Name, err, got.Attempts)
				}
			}
		}
	}
}

func TestHookSeesCommandsAndNotTheirSteps(t *testing.T) {
	c, r := connectWithHook(t)
	ctx := t.Context()
	for _, test := range []struct {
		want     string
		attempts int // at least, in the last trace
		run      func()
	}{
		{"KEYS", 1, func() { c.Command(ctx, "keys", "*") }},
		{"DBSIZE", 1, func() { c.Command(ctx, "dbsize") }},
		{"BLPOP", 1, func() { c.Command(ctx, "blpop", "a", "b", "0.001") }},
		{"MGET", 1, func() { c.MGet(ctx, "a", "b", "c", "d") }},
		{"EVAL", 2, func() { c.Eval(ctx, client.NewScript(fmt.Sprint("return ", time.Now().UnixNano())), nil) }},
		{"BATCH SET:true LPUSH:false", 1, func() {
			b := c.NewBatch()
			queueTwo(b)
			b.Exec(ctx)
		}},
		{"SET SET WATCH SET:true LPUSH:false", 3, func() {
			conflicts := 0
			c.Watch(ctx, func(tx *client.Batch) error {
				if conflicts < 2 {
					conflicts++
					must(0, c.Put(ctx, "watched", nil))
				}
				return queueTwo(tx)
			}, "watched")
		}},
		{"LOCK UNLOCK", 1, func() {
			lock := must(c.Lock(ctx, "lock", client.TTL(time.Second)))
			time.Sleep(250 * time.Millisecond) // it is renewed meanwhile
			lock.Unlock(ctx)
		}},
		{"SUBMIT SUBMIT", 1, func() {
			done := make(chan *client.Call, 1)
			c.Submit([]*client.Call{{Ops: []store.Op{{Kind: store.Get}}, Done: func(call *client.Call) { done <- call }}})
			c.Submit([]*client.Call{<-done})
			<-done
		}},
	} {
		test.run()
		var words []string
		attempts := 0
		for _, trace := range r.take() {
			words, attempts = append(words, trace.Name), trace.Attempts
			for _, cmd := range trace.Commands {
				words = append(words, fmt.Sprint(cmd.Name, ":", !errors.Is(cmd.Err, client.ErrWrongType)))
			}
		}
		if got := strings.Join(words, " "); got != test.want || attempts < test.attempts {
			t.Errorf("got %q with %d attempts, want %q with at least %d", got, attempts, test.want, test.attempts)
		}
	}
}
