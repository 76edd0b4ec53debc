package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
)

// Large measures large commands and their effect on other partitions. Percent scales the size of the commands.
type Large struct {
	Percent int
	Options
}

// A largeCase is a pipeline to measure. The value of its last reply, or the length if that is a string or array, must
// equal want.
type largeCase struct {
	name     string
	commands func() (encoded []byte, count int)
	want     int
}

// largeTag is the hash tag of all keys of the cases.
const largeTag = "{large}"

func (f *Large) cases() []largeCase {
	n, valueBytes := 10_000*f.Percent, 64*mib/100*f.Percent
	if f.Percent == 100 {
		valueBytes = 64 * mib
	}
	// command returns a generator for one command: head, followed by format for each number from 0 to n-1. In both, @
	// stands for the hash tag.
	command := func(head, format string, n int) func() ([]byte, int) {
		return func() ([]byte, int) {
			text := []byte(head)
			for i := range n {
				text = fmt.Appendf(text, " "+format, i, i+n/2)
			}
			return processes.AppendCommand(nil, bytes.Fields(bytes.ReplaceAll(text, []byte("@"), []byte(largeTag)))...), 1
		}
	}
	short := func(text string) func() ([]byte, int) { return command(text, "", 0) }
	set := func() ([]byte, int) {
		return processes.AppendCommand(nil, []byte("SET"), []byte(largeTag+"v"), make([]byte, valueBytes)), 1
	}
	transaction := func() ([]byte, int) {
		return slices.Concat([]byte("MULTI\r\n"), bytes.Repeat([]byte("RPUSH "+largeTag+"l x\r\n"), n/10), []byte("EXEC\r\n")), n/10 + 2
	}
	return []largeCase{
		{fmt.Sprintf("SET %v", ByteSize(valueBytes)), set, 0},
		{fmt.Sprintf("GET %v", ByteSize(valueBytes)), short("GET @v"), valueBytes},
		{fmt.Sprintf("MGET %v", ByteSize(4*valueBytes)), short("MGET @v @v @v @v"), 4},
		{fmt.Sprint("EXEC ", n/10), transaction, n / 10},
		{fmt.Sprint("MSET ", n), command("MSET", "@k%d %d", n), 0},
		{fmt.Sprint("KEYS ", n), short("KEYS @k*"), n},
		{fmt.Sprint("MGET ", n), command("MGET", "@k%[1]d", n), n},
		{fmt.Sprint("DEL ", n), command("DEL", "@k%[1]d", n), n},
		{fmt.Sprint("SADD ", n), command("SADD @a", "m%[1]d", n), n},
		{fmt.Sprint("ZADD ", n), command("ZADD @z", "%d m%d", n), n},
		{fmt.Sprint("SMEMBERS ", n), short("SMEMBERS @a"), n},
		{fmt.Sprint("SUNIONSTORE ", n), short("SUNIONSTORE @b @a @a"), n},
		{fmt.Sprint("SINTER ", n), short("SINTER @a @b"), n},
		{fmt.Sprint("ZUNIONSTORE ", n+n/2), short("ZUNIONSTORE @y 2 @a @z"), n + n/2},
	}
}

// A LargeRow holds the measurements of one case.
type LargeRow struct {
	Command   string  `json:"command"`
	Seconds   float64 `json:"seconds"`
	P99       float64 `json:"othersP99Ms"`
	Longest   float64 `json:"othersMaxMs"`
	Elections int     `json:"elections"`
	Resident  int64   `json:"residentBytes"` // the largest resident memory of any node afterwards
}

// Measure runs the benchmark and prints its report to out. It fails if an election occurs.
func (f *Large) Measure(ctx context.Context, out, _ io.Writer) error {
	return f.with(ctx, 3, nil, func(cluster *processes.Cluster, c *client.Client) error {
		// The other clients load the nodes unevenly, so the balancer would move leaders, and each move begins a new term.
		if err := setBalancing(ctx, c, ring.BalanceOff); err != nil {
			return err
		}
		const width = 12
		if !f.JSON {
			printLine(out, width, fmt.Sprintf("%-20s", "command"), "seconds", "others p99", "others max", "elections", "resident")
		}
		w := &observer{cluster: cluster, client: c}
		var rows []LargeRow
		for _, test := range f.cases() {
			row, err := f.run(ctx, w, test)
			if err != nil {
				return fmt.Errorf("%s: %w", test.name, err)
			}
			rows = append(rows, row)
			if !f.JSON {
				printLine(out, width, fmt.Sprintf("%-20s", row.Command), fmt.Sprintf("%.2f", row.Seconds), fmt.Sprintf("%.0f ms", row.P99),
					fmt.Sprintf("%.0f ms", row.Longest), row.Elections, ByteSize(row.Resident))
			}
		}
		if f.JSON {
			if err := json.NewEncoder(out).Encode(rows); err != nil {
				return err
			}
		}
		if slices.ContainsFunc(rows, func(r LargeRow) bool { return r.Elections > 0 }) {
			return errors.New("an election occurred")
		}
		return nil
	})
}

// largeAftermath is how long the other clients are still measured after the reply, because followers apply the command
// and take snapshots later.
const largeAftermath = time.Second

func (f *Large) run(ctx context.Context, w *observer, test largeCase) (row LargeRow, err error) {
	commands, count := test.commands()
	conn, err := processes.DialAs(ctx, w.cluster.Redis[0], f.TLS, nil)
	if err != nil {
		return row, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * processes.ReplyTimeout)) // after an error, the write fails too
	before, began := w.views(ctx), time.Now()
	stop := f.startOthers(ctx, w)
	go conn.Write(commands) // a failure shows in the replies
	got := 0
	for i := 0; i < count && err == nil; i++ {
		got, err = measureReply(conn)
	}
	row = LargeRow{Command: test.name, Seconds: time.Since(began).Seconds()}
	sleep(ctx, largeAftermath*time.Duration(f.Percent)/100)
	latencies, failure := stop()
	if err == nil && got != test.want {
		err = fmt.Errorf("the reply has size %d, expected %d", got, test.want)
	}
	slices.Sort(latencies)
	row.P99, row.Longest, row.Elections = quantile(latencies, 0.99), quantile(latencies, 1), w.views(ctx).elections(before)
	for i := range w.cluster.Commands {
		row.Resident = max(row.Resident, w.cluster.Resident(i))
	}
	return row, cmp.Or(err, failure)
}

// startOthers starts the clients of the other partitions. Stop returns their latencies.
func (f *Large) startOthers(ctx context.Context, w *observer) (stop func() ([]time.Duration, error)) {
	const clients, interval = 200, 500 * time.Millisecond
	var running sync.WaitGroup
	latencies, failures := make([][]time.Duration, clients), make([]error, clients)
	stopped, cancel := context.WithCancel(ctx)
	m, began := w.client.Map(), time.Now()
	for i := range clients {
		running.Go(func() {
			conn, err := processes.DialAs(ctx, w.cluster.Redis[0], f.TLS, nil)
			failures[i] = err
			if err != nil {
				return
			}
			defer conn.Close()
			for n, due := i, began.Add(interval*time.Duration(i)/clients); stopped.Err() == nil && failures[i] == nil; n += clients {
				key := keyNumber(n)
				if m.Locate(key) == m.Locate([]byte(largeTag)) {
					continue
				}
				command := processes.AppendCommand(nil, []byte("GET"), key)
				if i%2 == 0 {
					command = processes.AppendCommand(nil, []byte("SET"), key, key)
				}
				sleep(stopped, time.Until(due))
				if time.Now().Before(due) {
					return
				}
				_ = conn.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
				failures[i] = conn.Do(command, 1)
				latencies[i], due = append(latencies[i], time.Since(due)), due.Add(interval)
			}
		})
	}
	return func() ([]time.Duration, error) {
		cancel()
		running.Wait()
		return slices.Concat(latencies...), cmp.Or(failures...)
	}
}

// measureReply reads one reply, and returns its integer, the length of its string, or the number of its elements.
func measureReply(c *processes.Conn) (int, error) {
	switch v, err := reply.Skip(c.Replies); {
	case err != nil || v.IsError():
		return 0, c.Refusal(v, err)
	case len(v.Items) > 0:
		return 0, c.Refusal(v.Items[0], nil)
	case v.Kind == ':':
		return strconv.Atoi(string(v.Text))
	default:
		return v.Len, nil
	}
}
