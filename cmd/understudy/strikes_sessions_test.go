package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/kv"
)

const (
	countersOfRound = 8
	sessionsOfRound = 4
	// roundStaleness is the MaxStaleness of the first session of a round.
	roundStaleness = 200 * time.Millisecond
)

// sessionWork is what the sessions of a round do to its counters.
type sessionWork struct {
	*round
	calls        [sessionsOfRound][]counted    // of the Go sessions
	acknowledged [countersOfRound]atomic.Int64 // a value that an increment has returned
	reads        atomic.Int64
	portReads    atomic.Int64
}

// workInSessions lets sessions increment and read counters until ctx ends, and checks what they were told.
func (r *round) workInSessions(ctx context.Context) {
	w := &sessionWork{round: r}
	var wait sync.WaitGroup
	for i := range sessionsOfRound {
		wait.Go(func() { w.work(ctx, i) })
	}
	connections := make([][][]counted, len(r.Replica))
	for node := range connections {
		wait.Go(func() { connections[node] = w.workAtReplicaPort(ctx, node) })
	}
	wait.Wait()
	r.sessionReads, r.portReads = int(w.reads.Load()), int(w.portReads.Load())
	if err := orderSessions(append(slices.Concat(connections...), w.calls[:]...)); err != nil {
		r.t.Errorf("seed %d: the sessions are not sequentially consistent: %v", r.seed, err)
	}
}

func (w *sessionWork) counter(key int) string { return fmt.Sprintf("counter-%d-%d", w.seed, key) }

// work is one user, who now and then continues in a new session with the token of the old one.
func (w *sessionWork) work(ctx context.Context, number int) {
	chance := rand.New(rand.NewPCG(w.seed, uint64(number)+100))
	var config client.SessionConfig
	if number == 0 {
		config.MaxStaleness = roundStaleness
	}
	session := w.client.Session(config)
	for ctx.Err() == nil {
		key := chance.IntN(countersOfRound)
		name, atLeast := w.counter(key), int64(0)
		op := kv.Op{Kind: kv.Get, Key: []byte(name)}
		before := w.acknowledged[key].Load()
		switch chance.IntN(20) {
		case 0:
			config.After = session.Token()
			session = w.client.Session(config)
		case 1:
			if config.MaxStaleness > 0 {
				time.Sleep(config.MaxStaleness)
				atLeast = before
			} else if session.Sync(ctx, name) == nil {
				atLeast = before
			}
		case 2, 3, 4, 5:
			op.Kind, op.Delta = kv.Add, 1
		}
		switch results, err := session.Do(ctx, op); {
		case errors.Is(err, client.ErrToken):
			w.t.Errorf("seed %d: %v", w.seed, err)
			return
		case err != nil:
		case op.Kind == kv.Add:
			w.acknowledged[key].Store(results[0].Number)
			w.calls[number] = append(w.calls[number], counted{key, results[0].Number, true})
		default:
			value, _ := strconv.ParseInt(string(results[0].Value), 10, 64) // an absent counter is zero
			w.reads.Add(1)
			if value < atLeast {
				w.t.Errorf("seed %d: despite Sync or MaxStaleness, session %d read %d from %s after %d was acknowledged", w.seed, number, value, name, atLeast)
			}
			w.calls[number] = append(w.calls[number], counted{key, value, false})
		}
		time.Sleep(time.Duration(chance.IntN(int(4 * time.Millisecond))))
	}
}

// workAtReplicaPort is a Redis client of one node's replica port. It returns the calls of each connection that it
// has made, because each connection is a session.
func (w *sessionWork) workAtReplicaPort(ctx context.Context, node int) (sessions [][]counted) {
	chance := rand.New(rand.NewPCG(w.seed, uint64(node)+200))
	for ; ctx.Err() == nil; sleep(ctx, 10*time.Millisecond) {
		if c, err := bench.Dial(ctx, w.Replica[node], nil); err == nil {
			sessions = append(sessions, w.workOnConnection(ctx, c, chance))
			c.Close()
		}
	}
	return sessions
}

// workOnConnection increments and reads counters until the connection breaks or ctx ends.
func (w *sessionWork) workOnConnection(ctx context.Context, c *bench.Conn, chance *rand.Rand) (calls []counted) {
	for ctx.Err() == nil {
		key := chance.IntN(countersOfRound)
		op := kv.Op{Kind: kv.Get, Key: []byte(w.counter(key))}
		if chance.IntN(5) == 0 {
			op.Kind, op.Delta = kv.Add, 1
		}
		switch result, err := askRedis(ctx, c, op); {
		case errors.Is(err, errReply):
		case err != nil:
			return calls
		case op.Kind == kv.Add:
			w.acknowledged[key].Store(result.Number)
			calls = append(calls, counted{key, result.Number, true})
		default:
			value, _ := strconv.ParseInt(string(result.Value), 10, 64) // an absent counter is zero
			w.portReads.Add(1)
			calls = append(calls, counted{key, value, false})
		}
		time.Sleep(time.Duration(chance.IntN(int(4 * time.Millisecond))))
	}
	return calls
}
