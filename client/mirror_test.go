package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server"
)

// A changeLoop is a loop over the changes of a mirror, and what that loop knows.
type changeLoop struct {
	t       *testing.T
	next    func() ([]client.Change, error, bool)
	values  map[string]string
	deleted []client.Change
}

func followChanges(t *testing.T, m *client.Mirror) *changeLoop {
	next, stop := iter.Pull2(m.Changes(soon(t)))
	t.Cleanup(stop)
	return &changeLoop{t: t, next: next, values: map[string]string{}}
}

// take returns the next batch.
func (l *changeLoop) take() []client.Change {
	l.t.Helper()
	changes, err, _ := l.next()
	if err != nil {
		l.t.Fatalf("with %d keys: %v", len(l.values), err)
	}
	for _, change := range changes {
		l.values[change.Key] = change.Value
		if change.Deleted {
			delete(l.values, change.Key)
			l.deleted = append(l.deleted, change)
		}
	}
	return changes
}

func (l *changeLoop) expect(want ...client.Change) {
	l.t.Helper()
	if got := l.take(); len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		l.t.Fatalf("got %+v, want %+v", got, want)
	}
}

func (l *changeLoop) await(want map[string]string) {
	l.t.Helper()
	for !maps.Equal(l.values, want) {
		l.take()
	}
}

func (l *changeLoop) expectEnd(want error) {
	l.t.Helper()
	for {
		if _, err, _ := l.next(); err != nil {
			if !errors.Is(err, want) {
				l.t.Fatalf("the loop has ended with %v, want %v", err, want)
			}
			return
		}
	}
}

func openMirror(t *testing.T, c *client.Client, prefix string, opts ...client.Option) *client.Mirror {
	t.Helper()
	m, err := c.Mirror(soon(t), prefix, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	return m
}

func TestMirrorReportsEachKindOfChange(t *testing.T) {
	c, ctx := connect(), soon(t)
	m := openMirror(t, c, "{m}")
	changes := followChanges(t, m)
	changes.expect()

	must(0, c.MSet(ctx, map[string]string{"{m}b": "2", "{m}a": "1", "outside": "0"}))
	changes.expect(client.Change{Key: "{m}a", Value: "1"}, client.Change{Key: "{m}b", Value: "2"})

	must(c.Set(ctx, "{m}a", "1", client.TTL(time.Hour)))
	must(c.RPush(ctx, "{m}list", "x"))
	must(c.Set(ctx, "{m}empty", ""))
	changes.expect(client.Change{Key: "{m}empty"})

	must(c.Delete(ctx, "{m}a"))
	changes.expect(client.Change{Key: "{m}a", Deleted: true})

	must(c.Expire(ctx, "{m}b", 500*time.Millisecond))
	changes.expect(client.Change{Key: "{m}b", Deleted: true, Expired: true})

	must(0, c.Put(ctx, "{m}empty", long(1<<20+1)))
	changes.expect(client.Change{Key: "{m}empty", TooLong: true})
	followChanges(t, m).expect(client.Change{Key: "{m}empty", TooLong: true})

	must(0, c.FlushAll(ctx))
	changes.expect(client.Change{Key: "{m}empty", Deleted: true})

	m.Close()
	changes.expectEnd(client.ErrMirrorClosed)
}

func TestMirrorAnswersSessionsFromMemory(t *testing.T) {
	c, traces := connectWithHook(t)
	ctx, longValue := soon(t), strings.Repeat("x", 1<<20+1)
	must(0, c.MSet(ctx, map[string]string{"{m}a": "1", "{m}empty": "", "{m}long": longValue, "other": "3"}))
	must(c.RPush(ctx, "{m}list", "x"))
	m := openMirror(t, c, "{m}")
	s := c.Session(client.SessionConfig{AfterOwnWrites: true})
	expect := func(what string, fromMemory bool, want string, results ...any) {
		t.Helper()
		all := traces.take()
		if got, last := fmt.Sprintf("%v", results), all[len(all)-1]; got != want || (last.Attempts == 0) != fromMemory {
			t.Errorf("%s: got %.80s after %d attempts, want %.80s; from memory: %v", what, got, last.Attempts, want, fromMemory)
		}
	}
	list := func(results ...any) []any { return results }
	expect("GetString", true, "[1 true <nil>]", list(s.GetString(ctx, "{m}a"))...)
	expect("Get", true, "[[49] true <nil>]", list(s.Get(ctx, "{m}a"))...)
	expect("an empty value", true, "[[] true <nil>]", list(s.Get(ctx, "{m}empty"))...)
	expect("an absent key", true, "[false <nil>]", list(s.Exists(ctx, "{m}absent"))...)
	expect("MGet", true, "[map[{m}a:1 {m}empty:] <nil>]", list(s.MGet(ctx, "{m}a", "{m}absent", "{m}empty"))...)
	expect("a token", true, "[true <nil>]", list(c.Session(client.SessionConfig{After: s.Token()}).Exists(ctx, "{m}a"))...)

	expect("the client", false, "[1 true <nil>]", list(c.GetString(ctx, "{m}a"))...)
	expect("another prefix", false, "[map[other:3 {m}a:1] <nil>]", list(s.MGet(ctx, "{m}a", "other"))...)
	expect("a list", false, "[true <nil>]", list(s.Exists(ctx, "{m}list"))...)
	expect("a long value", false, "["+longValue+" true <nil>]", list(s.GetString(ctx, "{m}long"))...)
	if _, _, err := s.Get(ctx, "{m}list"); !errors.Is(err, client.ErrWrongType) {
		t.Errorf("Get of a list: %v", err)
	}
	if _, _, err := c.Session(client.SessionConfig{After: "wrong"}).Get(ctx, "{m}a"); !errors.Is(err, client.ErrToken) {
		t.Errorf("a malformed token: %v", err)
	}
	m.Close()
	expect("a closed mirror", false, "[1 true <nil>]", list(s.GetString(ctx, "{m}a"))...)
}

// The wide mirrors lag behind the narrow mirror, but no session may read an older value than the narrow mirror has reported.
func TestReadUnderOverlappingMirrors(t *testing.T) {
	c, traces := connectWithHook(t)
	ctx, writer := soon(t), connect()
	first := openMirror(t, c, "{m}")
	changes := followChanges(t, openMirror(t, c, "{m}a"))
	last := openMirror(t, c, "{m}", client.MaxMemory(1000))
	read := func(when, want string) (fromMemory bool) {
		t.Helper()
		if got, _, err := c.Session(client.SessionConfig{}).GetString(ctx, "{m}a"); got != want {
			t.Fatalf("%s: got %q, %v, want %q", when, got, err, want)
		}
		all := traces.take()
		if len(all) != 1 {
			t.Fatalf("%s: one read has %d traces", when, len(all))
		}
		return all[0].Attempts == 0
	}
	traces.take()
	for n := range 10 {
		value := strconv.Itoa(n)
		time.Sleep(30 * time.Millisecond)    // all mirrors now wait for a notice
		must(writer.Set(ctx, "{m}b", value)) // the wide mirrors read this, and then pause
		must(writer.Set(ctx, "{m}a", value))
		changes.await(map[string]string{"{m}a": value})
		read("after a change", value)
	}

	must(writer.Set(ctx, "{m}long", strings.Repeat("x", 1000)))
	followChanges(t, last).expectEnd(client.ErrMirrorTooLarge)
	first.Close()
	traces.take()
	if !read("after the other mirrors have ended", "9") {
		t.Error("the remaining mirror has not answered")
	}
}

// The writer raises three keys in turn, of which the second is not mirrored. No reader may see them in another order.
func TestMirrorKeepsTheOrderThroughFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("it restarts nodes")
	}
	t.Parallel()
	c, cluster := user(t, 3)
	ctx, keys := soon(t), []string{"m:first", "second", "m:third"}
	want := map[string]string{}
	for i := range 3000 {
		want[fmt.Sprint("m:idle:", i)] = strings.Repeat("x", 500)
	}
	must(0, c.MSet(ctx, want))
	changes := followChanges(t, openMirror(t, c, "m:"))
	changes.await(want)

	var stopping atomic.Bool
	var workers sync.WaitGroup
	read := func(s *client.Session, key string) int {
		value, _, err := s.GetString(ctx, key)
		if err != nil {
			t.Error(err)
		}
		n, _ := strconv.Atoi(value)
		return n
	}
	workers.Go(func() {
		s := c.Session(client.SessionConfig{})
		for n := 1; !stopping.Load(); n++ {
			for _, key := range keys {
				must(s.Set(ctx, key, strconv.Itoa(n)))
				if got := read(s, key); got != n {
					t.Errorf("the writer has read %d after writing %d", got, n)
				}
			}
			want[keys[0]], want[keys[2]] = strconv.Itoa(n), strconv.Itoa(n)
		}
	})
	workers.Go(func() {
		for s := c.Session(client.SessionConfig{}); !stopping.Load(); time.Sleep(time.Millisecond) {
			if third, second, first := read(s, keys[2]), read(s, keys[1]), read(s, keys[0]); first < second || second < third {
				t.Errorf("a session has read %d, and then %d and %d from keys that were written earlier", third, second, first)
			}
		}
	})
	for id := 1; id <= 3; id++ {
		must(0, cluster.StopNode(id))
		must(0, cluster.StartNode(ctx, id))
		must(0, cluster.Ready(ctx))
	}
	must(c.Admin(ctx, directory.Command{Kind: directory.Resize, Partitions: 7}))
	for cluster.Partitions() != 7 && ctx.Err() == nil {
		changes.take()
	}
	stopping.Store(true)
	workers.Wait()
	changes.await(want)
	if len(changes.deleted) > 0 {
		t.Errorf("nothing was deleted, but the mirror has reported %+v", changes.deleted[0])
	}
}

func TestMirrorWithoutTheCluster(t *testing.T) {
	t.Parallel()
	c, cluster := user(t, 1)
	ctx := soon(t)
	must(c.Set(ctx, "m:a", "1"))
	must(c.Set(ctx, "m:expiring", "1", client.TTL(time.Second)))
	m := openMirror(t, c, "m:")
	must(0, cluster.StopNode(1))
	time.Sleep(time.Second)

	if value, _, err := c.Session(client.SessionConfig{}).GetString(ctx, "m:a"); value != "1" || m.Age() < time.Second {
		t.Errorf("got %q, %v and the age %v", value, err, m.Age())
	}
	briefly := func() context.Context {
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	if _, _, err := c.Session(client.SessionConfig{MaxStaleness: time.Second}).Get(briefly(), "m:a"); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("beyond MaxStaleness: %v", err)
	}
	if _, _, err := c.Session(client.SessionConfig{}).Get(briefly(), "m:expiring"); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("beyond the TTL: %v", err)
	}
	if _, err := c.Mirror(briefly(), "new:"); !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a new mirror: %v", err)
	}

	changes := followChanges(t, m)
	must(0, cluster.StartNode(ctx, 1))
	must(c.Set(ctx, "m:a", "2"))
	changes.await(map[string]string{"m:a": "2"})
	c.Close()
	changes.expectEnd(client.ErrClosed)
}

func TestMirrorEndsAtItsMemoryLimit(t *testing.T) {
	c, ctx := connect(), soon(t)
	if _, err := c.Mirror(ctx, "m:", client.MaxMemory(0)); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a limit of 0: %v", err)
	}
	m := openMirror(t, c, "m:", client.MaxMemory(10_000))
	s, value := c.Session(client.SessionConfig{}), strings.Repeat("x", 10_000)
	must(s.Set(ctx, "m:a", value))
	followChanges(t, m).expectEnd(client.ErrMirrorTooLarge)
	if got, _, err := s.GetString(ctx, "m:a"); got != value || !errors.Is(m.Err(), client.ErrMirrorTooLarge) {
		t.Errorf("got %d bytes and %v; the mirror has ended with %v", len(got), err, m.Err())
	}
	if _, err := c.Mirror(ctx, "m:", client.MaxMemory(10_000)); !errors.Is(err, client.ErrMirrorTooLarge) {
		t.Errorf("the first load: %v", err)
	}
}

func TestMirrorEndsWithItsPermission(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+get %R~app:*").connect(), soon(t)
	must(s.operator.Set(ctx, "app:a", "1"))
	_, err := c.Mirror(ctx, "app")
	expectDenied(t, "a wider prefix", err, client.ErrInvalid)

	m := openMirror(t, c, "app:")
	changes := followChanges(t, m)
	changes.expect(client.Change{Key: "app:a", Value: "1"})
	s.allow("+get %R~app:b*")
	changes.expectEnd(client.ErrPermission)
	expectDenied(t, "the mirror", m.Err(), client.ErrInvalid)
	_, _, err = c.Session(client.SessionConfig{}).Get(ctx, "app:a")
	expectDenied(t, "a session", err, client.ErrInvalid)
}

func TestMirroredGetAllocatesOnlyItsValue(t *testing.T) {
	c, ctx := connect(), soon(t)
	must(c.Set(ctx, "{m}a", strings.Repeat("x", 100), client.TTL(time.Hour)))
	openMirror(t, c, "{m}")
	s := c.Session(client.SessionConfig{})
	if n := testing.AllocsPerRun(100_000, func() { s.Get(ctx, "{m}a") }); n != 1 {
		t.Errorf("Get makes %v allocations", n)
	}
}

func BenchmarkMirroredReads(b *testing.B) {
	c, ctx := connect(), b.Context()
	keys, values := make([]string, 1000), map[string]string{}
	for i := range keys {
		keys[i] = "{m}" + strconv.Itoa(i)
		values[keys[i]] = strings.Repeat("x", 256)
	}
	must(0, c.MSet(ctx, values))
	defer must(c.Mirror(ctx, "{m}")).Close()
	run := func(name string, length func(s *client.Session, key string) int) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				s := c.Session(client.SessionConfig{AfterOwnWrites: true})
				for i := 0; pb.Next(); i++ {
					if n := length(s, keys[i%len(keys)]); n != 256 {
						b.Errorf("read %d bytes", n)
						return
					}
				}
			})
		})
	}
	run("Get", func(s *client.Session, key string) int {
		value, _, _ := s.Get(ctx, key)
		return len(value)
	})
	run("GetString", func(s *client.Session, key string) int {
		value, _, _ := s.GetString(ctx, key)
		return len(value)
	})
}
