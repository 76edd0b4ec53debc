package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
)

const (
	bankAccounts   = 8
	openingBalance = 100
	queuedJobs     = 3000
)

// A bank is work across partitions, without hash tags. Tellers transfer money between accounts, and write each transfer
// into a ledger in the same transaction. Workers move jobs from one list to another. Auditors read the totals meanwhile.
type bank struct {
	t                     *testing.T
	name                  string
	accounts              []string
	ledger, waiting, done string

	audits   atomic.Int64
	mu       sync.Mutex
	outcomes map[string]error // of each transfer, by its line in the ledger
	moved    []string         // the jobs that workers were given
	unsure   int              // moves whose outcome is unknown
}

const (
	openingScript = `if redis.call('EXISTS', KEYS[2]) == 1 then return end
		for job = 1, tonumber(ARGV[1]) do redis.call('RPUSH', KEYS[1], job) end
		for i = 2, #KEYS do redis.call('SET', KEYS[i], ARGV[2]) end`
	// transferScript does not declare the ledger.
	transferScript = `local from, to = redis.call('GET', KEYS[1]) - ARGV[1], redis.call('GET', KEYS[2]) + ARGV[1]
		if from < 0 then return end
		redis.call('SET', KEYS[1], from)
		redis.call('SET', KEYS[2], to)
		return redis.call('RPUSH', ARGV[2], ARGV[3])`
)

func openBank(ctx context.Context, t *testing.T, name string, m ring.Map, addresses []string) *bank {
	b := &bank{t: t, name: name, ledger: name + "-ledger", waiting: name + "-waiting", done: name + "-done", outcomes: map[string]error{}}
	for m.Locate([]byte(b.done)) == m.Locate([]byte(b.waiting)) {
		b.done += "+"
	}
	for i := range bankAccounts {
		b.accounts = append(b.accounts, fmt.Sprint(name, "-account-", i))
	}
	keys := append([]string{b.waiting}, b.accounts...)
	b.insist(ctx, addresses, slices.Concat([]string{"EVAL", openingScript, fmt.Sprint(len(keys))}, keys, []string{fmt.Sprint(queuedJobs), fmt.Sprint(openingBalance)}))
	return b
}

// insist repeats commands until they succeed, and returns the last reply.
func (b *bank) insist(ctx context.Context, addresses []string, commands ...[]string) reply.Value {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	c := &roamingConn{addresses: addresses}
	defer c.hangUp()
	for {
		replies, err := c.send(ctx, commands...)
		if err == nil {
			return replies[len(replies)-1]
		}
		sleep(ctx, 50*time.Millisecond)
		if ctx.Err() != nil {
			b.t.Fatalf("%s: %.60q: %v", b.name, commands, err)
		}
	}
}

// work runs until ctx ends. One auditor uses the replica ports.
func (b *bank) work(ctx context.Context, seed uint64, addresses, replicas []string) {
	var wait sync.WaitGroup
	jobs := []func(context.Context, *roamingConn, *rand.Rand){
		b.audit, b.audit, b.transferWatched, b.transferWatched, b.transferByScript, b.transferByScript, b.moveJob, b.moveJob,
	}
	for i, job := range jobs {
		c, chance := &roamingConn{addresses: addresses, next: i}, rand.New(rand.NewPCG(seed, uint64(i)+300))
		if i == 0 {
			c.addresses = replicas
		}
		wait.Go(func() {
			defer c.hangUp()
			for ; ctx.Err() == nil; sleep(ctx, time.Duration(chance.IntN(int(20*time.Millisecond)))) {
				job(ctx, c, chance)
			}
		})
	}
	wait.Wait()
}

// draw returns a transfer, and its unique line for the ledger.
func (b *bank) draw(chance *rand.Rand) (from, to string, amount int, line string) {
	pair, amount := chance.Perm(bankAccounts), 1+chance.IntN(openingBalance/2)
	return b.accounts[pair[0]], b.accounts[pair[1]], amount, fmt.Sprint(pair[0], pair[1], amount, chance.Uint64())
}

func (b *bank) transferWatched(ctx context.Context, c *roamingConn, chance *rand.Rand) {
	from, to, amount, line := b.draw(chance)
	read, err := c.send(ctx, []string{"UNWATCH"}, []string{"WATCH", from, to}, []string{"MGET", from, to})
	if !b.succeeded(err) || numberIn(read[2].Items[0]) < amount {
		return
	}
	left, right := fmt.Sprint(numberIn(read[2].Items[0])-amount), fmt.Sprint(numberIn(read[2].Items[1])+amount)
	replies, err := c.send(ctx, []string{"MULTI"}, []string{"SET", from, left}, []string{"SET", to, right}, []string{"RPUSH", b.ledger, line}, []string{"EXEC"})
	b.noteTransfer(line, replies, err)
}

func (b *bank) transferByScript(ctx context.Context, c *roamingConn, chance *rand.Rand) {
	from, to, amount, line := b.draw(chance)
	replies, err := c.send(ctx, []string{"EVAL", transferScript, "2", from, to, fmt.Sprint(amount), b.ledger, line})
	b.noteTransfer(line, replies, err)
}

func (b *bank) noteTransfer(line string, replies []reply.Value, err error) {
	if b.succeeded(err) && replies[len(replies)-1].Null {
		err = errNothing
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outcomes[line] = err
}

func (b *bank) moveJob(ctx context.Context, c *roamingConn, _ *rand.Rand) {
	replies, err := c.send(ctx, []string{"LMOVE", b.waiting, b.done, "LEFT", "RIGHT"})
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.succeeded(err) && !replies[0].Null {
		b.moved = append(b.moved, string(replies[0].Text))
	} else if err != nil && !errors.Is(err, errNothing) {
		b.unsure++
	}
}

func (b *bank) audit(ctx context.Context, c *roamingConn, chance *rand.Rand) {
	commands, want := [][]string{append([]string{"MGET"}, b.accounts...)}, bankAccounts*openingBalance
	if chance.IntN(3) == 0 {
		commands, want = [][]string{{"MULTI"}, {"LLEN", b.waiting}, {"LLEN", b.done}, {"EXEC"}}, queuedJobs
	}
	replies, err := c.send(ctx, commands...)
	if !b.succeeded(err) {
		return
	}
	total, items := 0, replies[len(replies)-1].Items
	for _, v := range items {
		total += numberIn(v)
	}
	// A session at a replica may not have seen the opening of the bank yet.
	unopened := !slices.ContainsFunc(items, func(v reply.Value) bool { return !v.Null && numberIn(v) != 0 })
	if total == want {
		b.audits.Add(1)
	} else if !unopened || c.sawBank {
		b.t.Errorf("%s: %q gave %q, which add up to %d instead of %d", b.name, commands, textsIn(replies[len(replies)-1]), total, want)
	}
	c.sawBank = c.sawBank || !unopened
}

// succeeded also fails the test at an error that no fault explains.
func (b *bank) succeeded(err error) bool {
	if errors.Is(err, errReply) && !errors.Is(err, errNothing) && !strings.Contains(err.Error(), "UNKNOWN") {
		b.t.Errorf("%s: %v", b.name, err)
	}
	return err == nil
}

// close checks the books, and returns how many transfers and moves were acknowledged.
func (b *bank) close(ctx context.Context, addresses []string) (transfers, moves int) {
	books := b.insist(ctx, addresses, []string{"MULTI"}, append([]string{"MGET"}, b.accounts...), []string{"LRANGE", b.ledger, "0", "-1"},
		[]string{"LRANGE", b.done, "0", "-1"}, []string{"LRANGE", b.waiting, "0", "-1"}, []string{"EXEC"}).Items
	return b.checkLedger(textsIn(books[0]), textsIn(books[1])), b.checkQueue(textsIn(books[2]), textsIn(books[3]))
}

// checkLedger replays the ledger. It must explain the balances, and hold each acknowledged transfer once.
func (b *bank) checkLedger(balances, ledger []string) (acknowledged int) {
	replayed, written := slices.Repeat([]int{openingBalance}, bankAccounts), map[string]bool{}
	for _, line := range ledger {
		if err, sent := b.outcomes[line]; !sent || written[line] || errors.Is(err, errNothing) {
			b.t.Errorf("%s: the transfer %q took effect; sent: %v, in the ledger before: %v, error: %v", b.name, line, sent, written[line], err)
		}
		var from, to, amount int
		_, _ = fmt.Sscan(line, &from, &to, &amount) // a teller wrote it
		written[line], replayed[from], replayed[to] = true, replayed[from]-amount, replayed[to]+amount
		if replayed[from] < 0 {
			b.t.Errorf("%s: the transfer %q has overdrawn its account", b.name, line)
		}
	}
	if fmt.Sprint(balances) != fmt.Sprint(replayed) {
		b.t.Errorf("%s: the balances are %v, but the ledger gives %v", b.name, balances, replayed)
	}
	for line, err := range b.outcomes {
		if err != nil {
			continue
		}
		acknowledged++
		if !written[line] {
			b.t.Errorf("%s: the acknowledged transfer %q is lost", b.name, line)
		}
	}
	return acknowledged
}

// checkQueue wants all jobs in their order, and one moved job for each move that has taken effect.
func (b *bank) checkQueue(done, waiting []string) (acknowledged int) {
	for i, job := range slices.Concat(done, waiting) {
		if job != strconv.Itoa(i+1) || len(done)+len(waiting) != queuedJobs {
			b.t.Errorf("%s: of %d done and %d waiting jobs, number %d is %s", b.name, len(done), len(waiting), i+1, job)
			break
		}
	}
	given := map[string]bool{}
	for _, job := range b.moved {
		if given[job] || !slices.Contains(done, job) {
			b.t.Errorf("%s: job %s was given to two workers, or is still waiting", b.name, job)
		}
		given[job] = true
	}
	if len(done) > len(b.moved)+b.unsure {
		b.t.Errorf("%s: %d jobs were moved by %d acknowledged and %d unknown commands", b.name, len(done), len(b.moved), b.unsure)
	}
	return len(b.moved)
}

func numberIn(v reply.Value) int {
	n, _ := strconv.Atoi(string(v.Text)) // an absent key is zero
	return n
}

func textsIn(v reply.Value) (texts []string) {
	for _, item := range v.Items {
		texts = append(texts, string(item.Text))
	}
	return texts
}

// A roamingConn is a Redis connection that moves on to the next node when it breaks.
type roamingConn struct {
	addresses []string
	next      int
	conn      *bench.Conn // or nil
	sawBank   bool        // on this connection
}

// send sends a pipeline. It returns the replies, or the first error among them.
func (c *roamingConn) send(ctx context.Context, commands ...[]string) (replies []reply.Value, err error) {
	if c.conn == nil {
		c.next++
		if c.conn, err = bench.Dial(ctx, c.addresses[c.next%len(c.addresses)], nil); err != nil {
			return nil, errNothing
		}
	}
	var text []byte
	for _, command := range commands {
		var words [][]byte
		for _, word := range command {
			words = append(words, []byte(word))
		}
		text = bench.AppendCommand(text, words...)
	}
	_ = c.conn.SetDeadline(time.Now().Add(10 * time.Second)) // if it fails, so does the write
	_, err = c.conn.Write(text)
	for len(replies) < len(commands) && err == nil {
		var v reply.Value
		v, err = reply.Read(c.conn.Replies)
		replies = append(replies, v)
	}
	if err != nil {
		c.hangUp()
		return nil, err
	}
	for _, v := range replies {
		if v.IsError() {
			_, err := resultOf(v)
			return nil, err
		}
	}
	return replies, nil
}

func (c *roamingConn) hangUp() {
	if c.conn != nil {
		c.conn.Close()
	}
	c.conn, c.sawBank = nil, false
}
