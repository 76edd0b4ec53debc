package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
)

// What is struck, and for how long, is drawn from a seed. The first variable sets it, the
// second for how long clusters are struck altogether, in rounds of a new seed each:
//
//	UNDERSTUDY_TEST_STRIKES=1h go test ./cmd/understudy -run ProcessesUnderStrikes -timeout 0 -v
const (
	seedVariable = "UNDERSTUDY_TEST_SEED"
	timeVariable = "UNDERSTUDY_TEST_STRIKES"
	strikeTime   = 6 * time.Second // of a round
)

// TestProcessesUnderStrikes kills, stops and halts serve processes while clients of both
// kinds work on the same keys, and then looks for an order of all that they were told.
// Meanwhile sessions read counters at any replica, and must be sequentially consistent. They are Go
// sessions and connections to replica ports. A [bank] works across partitions, and each round
// begins by killing its coordinator. Backups are taken all the while, and must hold a consistent bank.
func TestProcessesUnderStrikes(t *testing.T) {
	if testing.Short() {
		t.Skip("short: starts processes and strikes them for some seconds")
	}
	seed, total := uint64(1), strikeTime
	if text := os.Getenv(seedVariable); text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		seed = n
	}
	if text := os.Getenv(timeVariable); text != "" {
		d, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}
		total = d
	}
	ctx := t.Context()
	if deadline, some := t.Deadline(); some { // the binary must not end before its children do
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-5*time.Second))
		defer cancel()
	}
	for began := time.Now(); !t.Failed() && (time.Since(began) < total); {
		// A cluster lives for some rounds, so that its logs are compacted and begun anew.
		seed = strikeCluster(ctx, t, seed, func() bool { return time.Since(began) < total })
	}
}

// strikeCluster strikes one cluster for up to ten rounds, and returns the next seed.
func strikeCluster(ctx context.Context, t *testing.T, seed uint64, goOn func() bool) uint64 {
	logs, err := os.Create(filepath.Join(t.TempDir(), "logs"))
	if err != nil {
		t.Fatal(err)
	}
	defer logs.Close()
	p := &localCluster{
		Data: t.TempDir(), Errors: logs, ReplicaPorts: true,
		Commands: make([]*exec.Cmd, 3+2*int(seed/10%2)),
		Flags: []string{
			"--partitions", "4", "--election-timeout", "500ms", "--heartbeat", "50ms",
			"--snapshot-every", "1", "--journal-generation", "1",
		},
	}
	if err := p.Begin(ctx); err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	c, err := p.Dial(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	answered, sessionReads, portReads := 0, 0, 0
	var transfers, moves, audits int
	for last := seed + 10; seed < last && goOn() && !t.Failed(); seed++ {
		r := &round{t: t, localCluster: p, client: c, seed: seed, began: time.Now(), chance: rand.New(rand.NewPCG(seed, 0))}
		r.run(ctx)
		answered, sessionReads, portReads = answered+r.history.Answered(), sessionReads+r.sessionReads, portReads+r.portReads
		transfers, moves, audits = transfers+r.transfers, moves+r.moves, audits+r.audits
	}
	if min(transfers, moves, audits) < 5 {
		t.Errorf("before seed %d only %d transfers, %d moves and %d audits were answered: this shows nothing", seed, transfers, moves, audits)
	}
	if answered < 100 || sessionReads < 20 || portReads < 20 {
		t.Errorf("before seed %d only %d calls, %d reads in Go sessions and %d reads at replica ports were answered: this shows nothing",
			seed, answered, sessionReads, portReads)
	}
	if t.Failed() {
		if text, err := os.ReadFile(logs.Name()); err == nil {
			t.Logf("the end of what the nodes logged:\n%s", text[max(0, len(text)-8000):])
		}
	}
	return seed
}

// A round is some seconds of work and of strikes.
type round struct {
	t *testing.T
	*localCluster
	client *client.Client
	seed   uint64
	began  time.Time
	chance *rand.Rand
	struck []string

	sessionReads int // that were answered in Go sessions
	portReads    int // that were answered at replica ports

	transfers, moves, audits int // that were answered in the bank

	mu      sync.Mutex // over history
	history check.History
}

func (r *round) run(ctx context.Context) {
	b := openBank(ctx, r.t, fmt.Sprint("bank-", r.seed), r.client.Map().Map, r.Redis)
	working, rest := context.WithTimeout(ctx, strikeTime)
	defer rest()
	var wait sync.WaitGroup
	for i := range 3 {
		wait.Go(func() { r.work(working, i, r.askClient) })
		wait.Go(func() { r.work(working, 3+i, r.redisUser(i)) })
	}
	wait.Go(func() { r.workInSessions(working) })
	wait.Go(func() { b.work(working, r.seed, r.Redis, r.Replica) })
	var backups []bankBackup
	if _, err := exec.LookPath("redis-server"); err != nil {
		r.t.Log("no backups are taken, because there is no redis-server to load them")
	} else {
		wait.Go(func() {
			if backups = r.takeBackups(working, b); len(backups) == 0 {
				r.t.Errorf("seed %d: no backup was taken", r.seed)
			}
		})
	}
	r.killCoordinator(working)
	for working.Err() == nil && !r.t.Failed() {
		r.strike()
	}
	r.heal(ctx)
	wait.Wait()
	r.demandAgreement(ctx)
	r.readAll(ctx)
	r.transfers, r.moves = b.close(ctx, r.Redis)
	r.audits = int(b.audits.Load())
	for _, backup := range backups {
		b.checkBackup(ctx, backup)
	}
	r.t.Logf("seed %d: %d transfers, %d moves, %d audits and %d backups", r.seed, r.transfers, r.moves, r.audits, len(backups))
	judgement := r.history.Check(30 * time.Second)
	r.t.Logf("seed %d, %d nodes: %d calls answered, %d open, %d session reads, %d reads at replica ports; %v after %v", r.seed, len(r.Commands),
		r.history.Answered(), r.history.Unanswered(), r.sessionReads, r.portReads, judgement.Verdict, r.struck)
	if judgement.Verdict == check.Violated {
		misfit, _ := judgement.Unexplained()
		r.t.Errorf("seed %d: the answers about %q have no order: %v", r.seed, judgement.Key, misfit)
	}
}

// killCoordinator kills the leader of partition 0 while it is busy, and starts it again.
func (r *round) killCoordinator(ctx context.Context) {
	sleep(ctx, 500*time.Millisecond)
	if leader := int(observe(ctx, r.client).Leader(0)); leader != 0 {
		r.struck = append(r.struck, fmt.Sprintf("%v kill the coordinator [%d]", time.Since(r.began).Round(time.Millisecond), leader-1))
		r.End(leader-1, syscall.SIGKILL)
		sleep(ctx, 500*time.Millisecond)
		r.startAll()
	}
}

// strike does something to one node, or to several at once, and undoes it.
func (r *round) strike() {
	victims := r.chance.Perm(len(r.Commands))[:1]
	switch r.chance.IntN(10) {
	case 0:
		victims = r.chance.Perm(len(r.Commands))
	case 1, 2:
		victims = r.chance.Perm(len(r.Commands))[:2]
	}
	between := func(low, high time.Duration) time.Duration {
		return low + time.Duration(r.chance.Int64N(int64(high-low)))
	}
	away, pause := between(0, 1500*time.Millisecond), between(0, time.Second)
	kind := []string{"kill", "kill", "pause", "stop", "hang up"}[r.chance.IntN(5)]
	r.struck = append(r.struck, fmt.Sprintf("%v %s %v", time.Since(r.began).Round(time.Millisecond), kind, victims))
	r.demandLife()
	switch kind {
	case "kill":
		r.together(victims, func(i int) { r.End(i, syscall.SIGKILL) })
		time.Sleep(away)
		r.startAll()
	case "stop":
		r.together(victims, r.terminate)
		r.startAll()
	case "pause":
		r.signal(victims, syscall.SIGSTOP)
		time.Sleep(away)
		r.signal(victims, syscall.SIGCONT)
	case "hang up":
		for _, i := range victims { // a process that has hardly begun ends of it, as any does
			for !r.listens(i) && !r.t.Failed() {
				time.Sleep(10 * time.Millisecond)
				r.demandLife()
			}
		}
		r.signal(victims, syscall.SIGHUP)
	}
	time.Sleep(pause)
}

// terminate ends a node in order. It hands over what it leads and gives up in time.
func (r *round) terminate(i int) {
	late := time.AfterFunc(20*time.Second, func() {
		r.t.Errorf("seed %d: node %d did not end for 20 s after SIGTERM", r.seed, i+1)
		r.signal([]int{i}, syscall.SIGKILL)
	})
	defer late.Stop()
	r.End(i, syscall.SIGTERM)
}

func (r *round) signal(nodes []int, s os.Signal) {
	for _, i := range nodes {
		if cmd := r.Commands[i]; cmd != nil {
			_ = cmd.Process.Signal(s) // it may have ended by itself, which the next strike finds
		}
	}
}

func (r *round) together(nodes []int, do func(int)) {
	var wait sync.WaitGroup
	for _, i := range nodes {
		wait.Go(func() { do(i) })
	}
	wait.Wait()
}

func (r *round) startAll() {
	for i, cmd := range r.Commands {
		if cmd != nil {
			continue
		}
		if err := r.Start(i); err != nil {
			r.t.Errorf("seed %d: node %d does not start: %v", r.seed, i+1, err)
		}
	}
}

// demandLife reports processes that ended by themselves.
func (r *round) demandLife() {
	for i := range r.Commands {
		if !r.lives(i) {
			r.t.Errorf("seed %d: after %v: node %d ended by itself", r.seed, r.struck, i+1)
		}
	}
}

// listens reports whether a node has begun to serve.
func (r *round) listens(i int) bool {
	c, err := net.Dial("tcp", r.Redis[i])
	return err == nil && c.Close() == nil
}

// lives reports whether a process has not ended by itself, as far as the system tells.
func (r *round) lives(i int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.Commands[i].Process.Pid))
	return err != nil || !strings.Contains(string(text), "\tZ (zombie)")
}

// heal lets all nodes work again.
func (r *round) heal(ctx context.Context) {
	defer r.demandLife()
	if err := r.Ready(ctx); err != nil {
		r.t.Errorf("seed %d: after %v: %v", r.seed, r.struck, err)
	}
}

// demandAgreement waits until all replicas of each partition hold the same.
func (r *round) demandAgreement(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		err := r.disagreement(ctx)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			r.t.Errorf("seed %d: after %v: %v", r.seed, r.struck, err)
			return
		}
		sleep(ctx, 50*time.Millisecond)
	}
}

func (r *round) disagreement(ctx context.Context) error {
	replicas := map[raft.GroupID]message.Status{}
	for _, m := range r.client.Map().Members {
		s, err := r.client.Status(ctx, actors.NodeID(m.ID))
		if err != nil {
			return err
		}
		for _, mine := range s.Replicas {
			if mine.Stopped != "" || mine.Raft.Damaged {
				return fmt.Errorf("the replica of group %d on node %d is damaged or stopped: %s", mine.Group, m.ID, mine.Stopped)
			}
			other, known := replicas[mine.Group]
			if known && (mine.Raft.Delivered != other.Raft.Delivered || mine.Summary != other.Summary) {
				return fmt.Errorf("the replicas of group %d on nodes %d and %d are at entries %d and %d, with states %v and %v",
					mine.Group, other.Raft.ID, mine.Raft.ID, other.Raft.Delivered, mine.Raft.Delivered, other.Summary, mine.Summary)
			}
			replicas[mine.Group] = mine
		}
	}
	return nil
}

// A user asks for one operation. Without an answer err says whether nothing came of it.
type user func(ctx context.Context, op kv.Op) (kv.Result, error)

// errNothing is the error of what certainly had no effect.
var errNothing = errors.New("nothing happened")

// keysOfRound are few, so that calls meet.
const keysOfRound = 12

func (r *round) key(i int) []byte { return fmt.Appendf(nil, "round-%d-%d", r.seed, i) }

// work lets a user do one operation after the other, and notes what it was told.
func (r *round) work(ctx context.Context, number int, ask user) {
	chance := rand.New(rand.NewPCG(r.seed, uint64(number)+1))
	process := r.newProcess()
	for n := 0; ctx.Err() == nil; n++ {
		op := kv.Op{Kind: kv.Get, Key: r.key(chance.IntN(keysOfRound))}
		switch chance.IntN(8) {
		case 0, 1, 2:
			op.Kind = kv.Put
			op.Value = fmt.Appendf(nil, "%d-%d %s", number, n, strings.Repeat("x", chance.IntN(4000)))
		case 3:
			op.Kind, op.Value = kv.Append, fmt.Appendf(nil, " %d-%d", number, n)
		case 4:
			op.Kind = kv.Delete
		}
		r.do(process, op, ask)
		time.Sleep(time.Duration(chance.IntN(int(5 * time.Millisecond))))
	}
}

func (r *round) newProcess() *check.Process {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.NewProcess()
}

// do notes an operation and what came of it. It is tried to its end, also when the strikes
// are over. Redis does not tell versions, so none are compared.
func (r *round) do(process *check.Process, op kv.Op, ask user) {
	r.mu.Lock()
	process.Invoke(time.Since(r.began), op)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	result, err := ask(ctx, op)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err == nil:
		result.Version = 0
		process.Answer(time.Since(r.began), result)
	case errors.Is(err, errNothing):
		process.Fail()
	default:
		process.OutcomeUnknown()
	}
}

// readAll notes what all keys hold in the end.
func (r *round) readAll(ctx context.Context) {
	process := r.newProcess()
	for i := range keysOfRound {
		if ctx.Err() == nil {
			r.do(process, kv.Op{Kind: kv.Get, Key: r.key(i)}, r.askClient)
		}
	}
}

// askClient asks by way of the Go client.
func (r *round) askClient(ctx context.Context, op kv.Op) (kv.Result, error) {
	results, err := r.client.Do(ctx, op)
	switch {
	case errors.Is(err, client.ErrUnavailable):
		return kv.Result{}, errNothing
	case err != nil:
		return kv.Result{}, err
	}
	return results[0], nil
}

// redisUser returns one that has a connection to a node, and takes the next node when it
// breaks.
func (r *round) redisUser(node int) user {
	var c *bench.Conn
	return func(ctx context.Context, op kv.Op) (kv.Result, error) {
		for c == nil {
			var err error
			if c, err = bench.Dial(ctx, r.Redis[node%len(r.Redis)], nil); err != nil {
				c = nil
				node++
				sleep(ctx, 10*time.Millisecond)
				if ctx.Err() != nil {
					return kv.Result{}, errNothing
				}
			}
		}
		result, err := askRedis(ctx, c, op)
		if err != nil && !errors.Is(err, errReply) {
			c.Close()
			c = nil
			node++
		}
		return result, err
	}
}

// errReply is wrapped by errors that are answers: the connection goes on.
var errReply = errors.New("an error reply")

// askRedis does an operation with the command of Redis that is the same.
func askRedis(ctx context.Context, c *bench.Conn, op kv.Op) (kv.Result, error) {
	if deadline, some := ctx.Deadline(); some {
		if err := c.SetDeadline(deadline); err != nil {
			return kv.Result{}, err
		}
	}
	words := map[kv.Kind][][]byte{
		kv.Get: {[]byte("GET"), op.Key}, kv.Put: {[]byte("SET"), op.Key, op.Value},
		kv.Append: {[]byte("APPEND"), op.Key, op.Value}, kv.Delete: {[]byte("DEL"), op.Key},
		kv.Add: {[]byte("INCRBY"), op.Key, strconv.AppendInt(nil, op.Delta, 10)},
	}[op.Kind]
	if _, err := c.Write(bench.AppendCommand(nil, words...)); err != nil {
		return kv.Result{}, err
	}
	return readResult(c.Replies)
}

// readResult reads a reply as the result of an operation.
func readResult(b *bufio.Reader) (kv.Result, error) {
	v, err := reply.Read(b)
	if err != nil {
		return kv.Result{}, err
	}
	return resultOf(v)
}

func resultOf(v reply.Value) (kv.Result, error) {
	text := string(v.Text)
	switch v.Kind {
	case '+':
		return kv.Result{Code: kv.OK}, nil
	case ':':
		n, err := strconv.ParseInt(text, 10, 64)
		return kv.Result{Code: kv.OK, Number: n}, err
	case '$':
		if v.Null {
			return kv.Result{Code: kv.Absent}, nil
		}
		return kv.Result{Code: kv.OK, Value: v.Text}, nil
	case '-':
		if strings.Contains(text, "nothing happened") {
			return kv.Result{}, fmt.Errorf("%w: %w: %s", errReply, errNothing, text)
		}
		return kv.Result{}, fmt.Errorf("%w: %s", errReply, text)
	}
	return kv.Result{}, fmt.Errorf("unexpected reply: %c%s", v.Kind, text)
}
