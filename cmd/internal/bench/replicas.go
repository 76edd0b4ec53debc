package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// Replicas measures the reads of a Go client beside one of three distant nodes. Its fields are the flags of "bench replicas".
type Replicas struct {
	RoundTrip time.Duration // between any two nodes
	Duration  time.Duration // of each row
	Options
}

// A ReplicaRow describes the reads of one caller with a new client. A read is near if it takes less than a round trip between nodes.
type ReplicaRow struct {
	Load        string  `json:"load"`
	Reads       int     `json:"reads"`
	NearPercent float64 `json:"nearPercent"`
	MeanMillis  float64 `json:"meanMilliseconds"`
}

// A replicaLoad is the setup of a [ReplicaRow].
type replicaLoad struct {
	name         string
	linearizable bool
	zone         string
	otherWriters int // callers that write the same keys meanwhile
	writePercent int // the caller's own writes
}

var replicaLoads = []replicaLoad{
	{name: "linearizable", linearizable: true},
	{name: "session"},
	{name: "session with Zone", zone: "zone3"},
	{name: "beside 32 writers", otherWriters: 32},
	{name: "5% own writes", writePercent: 5},
}

// Measure runs the benchmark and prints its report to out.
func (f *Replicas) Measure(ctx context.Context, out, _ io.Writer) error {
	var proxies [3]delayingProxy
	var addresses []string
	for i := range proxies {
		l, err := net.Listen("tcp", processes.Loopback(0))
		if err != nil {
			return err
		}
		defer l.Close()
		proxies[i].listener, addresses = l, append(addresses, l.Addr().String())
		proxies[i].delay.Store(int64(f.RoundTrip / 2))
	}
	options := f.Options
	options.prepareNode = func(node int, cmd *exec.Cmd) { // the nodes advertise the proxies
		list := &cmd.Args[slices.Index(cmd.Args, "--members")+1]
		listed := processes.Cluster{Members: strings.Split(*list, ",")}
		for i, proxy := range addresses {
			*list = strings.Replace(*list, "="+listed.PeerAddress(i)+"/", "="+proxy+"/", 1)
		}
		cmd.Args = append(cmd.Args, "--listen", listed.PeerAddress(node), "--zone", fmt.Sprint("zone", node+1))
		go proxies[node].serve(listed.PeerAddress(node))
	}
	cluster, err := options.start(ctx, len(proxies))
	if err != nil {
		return err
	}
	defer cluster.Stop()
	proxies[2].delay.Store(0) // the nodes are connected by now, so only clients are beside node 3

	const width = 18
	if !f.JSON {
		printLine(out, width, "load", "reads", "near", "mean, ms")
	}
	var rows []ReplicaRow
	for _, load := range replicaLoads {
		row, err := f.measure(ctx, client.Config{Addresses: addresses, TLS: f.TLS, Zone: load.zone}, load)
		if err != nil {
			return fmt.Errorf("%s: %w", load.name, err)
		}
		rows = append(rows, row)
		if !f.JSON {
			printLine(out, width, row.Load, row.Reads, fmt.Sprintf("%.1f%%", row.NearPercent), fmt.Sprintf("%.2f", row.MeanMillis))
		}
	}
	if f.JSON {
		return json.NewEncoder(out).Encode(rows)
	}
	return nil
}

func (f *Replicas) measure(ctx context.Context, config client.Config, load replicaLoad) (ReplicaRow, error) {
	c, err := client.New(ctx, config)
	if err != nil {
		return ReplicaRow{}, err
	}
	defer c.Close()
	reader := c
	if !load.linearizable {
		reader = c.Session(client.SessionConfig{}).Client
	}
	key := func() string { return string(appendKey(nil, rand.N(1000))) }
	stopWriters := closedLoop{callers: load.otherWriters, exchange: func(int) error { return c.Put(ctx, key(), nil) }}.start(ctx)
	reads, err := closedLoop{
		callers: 1,
		prepare: func(int) error {
			if rand.N(100) < load.writePercent {
				return reader.Put(ctx, key(), nil)
			}
			return nil
		},
		exchange: func(int) error {
			_, _, err := reader.Get(ctx, key())
			return err
		},
	}.runFor(f.Duration)
	_, writeErr := stopWriters()
	row := ReplicaRow{Load: load.name, Reads: reads.operations}
	for _, latency := range reads.latencies {
		row.MeanMillis += latency.Seconds() * 1000 / float64(row.Reads)
		if latency < f.RoundTrip {
			row.NearPercent += 100 / float64(row.Reads)
		}
	}
	return row, errors.Join(err, writeErr)
}

// A delayingProxy forwards connections. Each keeps the one-way delay that was set when it was accepted.
type delayingProxy struct {
	listener net.Listener
	delay    atomic.Int64
}

// serve forwards connections to an address until the listener is closed.
func (p *delayingProxy) serve(address string) {
	for {
		in, err := p.listener.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", address)
		if err != nil { // the node is still starting
			in.Close()
			continue
		}
		delay := time.Duration(p.delay.Load())
		go copyDelayed(in, out, delay)
		go copyDelayed(out, in, delay)
	}
}

func copyDelayed(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		due  time.Time
		data []byte
	}
	chunks := make(chan chunk, 4096)
	defer close(chunks)
	go func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // the copy in the other direction notices a broken connection
		}
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		chunks <- chunk{time.Now().Add(delay), slices.Clone(buffer[:n])}
	}
}
