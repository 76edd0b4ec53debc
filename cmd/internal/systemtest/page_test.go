package systemtest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

func TestStatusPageInBrowser(t *testing.T) {
	b := startBrowser(t)
	watchNodeFail(t, b)
	viewLargeCluster(t, b)
	viewLinks(t, b)
	viewWaits(t, b)
}

func watchNodeFail(t *testing.T, b *browser) {
	p := startWatchedCluster(t, cli.TLSFlags{})
	defer p.Stop()
	b.open(p.HTTP[1], 1280, "light") // node 2 serves the page, and node 1 has the load
	b.sees(`text('.healthy b')`, "Healthy")
	b.sees(`[all('#matrix .leader').length, all('#matrix .follower').length]`, "5,10") // with the directory group
	b.sees(`all('#network .link text').map((e) => e.textContent.endsWith(' ms'))`, "true,true,true")
	b.sees(`all('#nodes tbody tr').map((row) => parseFloat(row.cells[5].textContent) > 0)`, "true,false,false")
	b.sees(`/Commits per second[1-9].*Keys[1-9].*Last backupNever/.test(text('#totals'))`, true)
	b.sees(`all('#nodes tbody tr').every((row) => row.textContent.includes(' of 64 MiB'))`, true)
	b.sees(`/^Redis reads .* m?s\nRedis writes .* m?s$/.test(text('#latency li'))`, true)
	b.sees(`['#bytes', '#calls'].map((chart) => all(chart + ' .stack [title^=Partition]').length)`, "12,4")

	p.End(2, syscall.SIGKILL)
	b.sees(`text('#matrix [data-node="3"] .down')`, "×\n×\n×\n×\n×")
	b.sees(`all('#matrix .leader').length`, 5)
	b.sees(`text('.absent').includes('node 3 is down (no answer') && !text('.healthy') && document.title.startsWith('⚠')`, true)
	eventuallyNil(t, func() error {
		want := strings.Join(statusOf(t, runningAddress(t, p)).Warnings, "\n")
		if got := b.eval(`text('.reported span')`); got != want || !strings.Contains(got, "only 2 of 3 replicas up") {
			return fmt.Errorf("the page warns %q, and status warns %q", got, want)
		}
		return nil
	})

	p.End(1, syscall.SIGKILL)
	b.sees(`text('#offline:not([hidden]) b')`, "Node 2, which serves this page, is not answering.")
	b.sees(`all('main.stale').length`, 1)
	if err := p.Start(1); err != nil {
		t.Fatal(err)
	}
	b.sees(`all('#offline:not([hidden]), main.stale').length`, 0)
}

const markup = `<img src=x onerror="document.title=1"></td>&amp;`

// newLargeCluster has 1,024 partitions on 30 nodes. Partition 1000 moves, and partitions 1001 to 1003 have problems.
func newLargeCluster() clitest.FakeCluster {
	const nodes = 30
	c := clitest.FakeCluster{Answers: map[ring.NodeID]wire.NodeStatus{}, Layout: ring.Map{
		Name: markup, Replicas: 3, Settings: ring.Settings{Replicas: 3}, LastBackup: uint64(time.Now().Add(-3 * time.Hour).Unix()),
		LastArchive: uint64(time.Now().Add(-2 * time.Minute).Unix()),
	}}
	for id := ring.NodeID(1); id <= nodes; id++ {
		c.Layout.Members = append(c.Layout.Members, ring.Member{ID: id, Address: markup, Redis: markup, Zone: markup})
		c.Answers[id] = wire.NodeStatus{ID: actors.NodeID(id), Recovered: true, Process: wire.ProcessStatus{Version: markup}}
	}
	for p := range 1024 {
		owners := []ring.NodeID{ring.NodeID(p%nodes + 1), ring.NodeID((p+1)%nodes + 1), ring.NodeID((p+2)%nodes + 1)}
		c.Layout.Owners = append(c.Layout.Owners, owners)
		for i, id := range owners {
			r := message.Status{Group: wire.Group(p), Raft: raft.Status{Role: raft.Follower, Commit: 5000, Delivered: 5000}}
			r.Summary.MemoryBytes = 1 << 10
			if p == 700 {
				r.Summary.MemoryBytes = 1 << 20
			}
			switch {
			case i == 0 && p != 1003:
				r.Raft.Role = raft.Leader
			case i == 1 && p == 1001:
				r.Raft.Delivered = 1000
			case i == 1 && p == 1002:
				r.Stopped = markup
			}
			s := c.Answers[id]
			s.Replicas = append(s.Replicas, r)
			c.Answers[id] = s
		}
	}
	c.Layout.Moves = []ring.Move{{Partition: 1000, To: append(slices.Clone(c.Layout.Owners[1000][:2]), nodes)}}
	return c
}

func viewLargeCluster(t *testing.T, b *browser) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	monitor := admin.StartMonitor(newLargeCluster(), 1, func() {})
	defer monitor.Close()
	defer admin.Config{Monitor: monitor, Log: slog.New(slog.DiscardHandler)}.Serve(l).Close()

	b.open(l.Addr().String(), 380, "dark")
	b.sees(`text('#name')`, markup)
	b.sees(`all('#nodes tbody tr:first-child .text').map((e) => e.textContent)`, strings.Join([]string{markup, "–", "–", markup}, ","))
	b.sees(`all('#nodes tbody tr:first-child [data-label=Addresses] div').at(-1).textContent`, markup+" peer")
	b.sees(`text('.reported span').split('\n')[0]`, "node 14, partition 1002: replica stopped: "+markup)
	b.sees(`[all('#bytes .stack').length, all('#bytes .stack span').length, text('#bytes .stack .colour0')]`, "16,19,700\n700\n700")
	b.sees(`all('img[src=x]').length`, 0)
	b.sees(`text('#messages .critical span')`, "1 of 1,024 partitions cannot serve requests.")
	b.sees(`/Largest lag4,000.*Last backup3 h ago.*Archive age[23] min/.test(text('#totals'))`, true)
	b.sees(`document.documentElement.scrollWidth <= document.documentElement.clientWidth`, true)
	b.sees(`getComputedStyle(document.body).backgroundColor.match(/\d+/g).every((part) => part < 50)`, true)
	b.sees(`all('#matrix')[0].scrollWidth <= all('#matrix')[0].clientWidth`, true)

	b.resize(1280)
	b.sees(`[all('#pages button').length, all('#matrix .leader').length, text('#pages .critical')]`, "16,64,960–1023 ×")
	b.eval(`all('#pages .critical')[0].click()`)
	b.sees(`text('#matrix thead .bad')`, "1003")
	b.eval(`all('#filter')[0].click()`)
	b.sees(`all('#matrix thead button').map((e) => e.textContent + ':' + text('td.cell[data-partition="' + e.textContent + '"]').replaceAll('\n', ''))`,
		"1000:LFF+,1001:L~F,1002:L!F,1003:???")
	b.sees(`all('#matrix .moving').map((e) => e.ariaLabel)`, "node 13: follower, moving out,node 30: learner, moving in")
	b.eval(`all('#matrix .lagging')[0].click()`)
	b.sees(`text('#details').includes('node 13: lagging, 4,000 entries behind')`, true)
}

func viewLinks(t *testing.T, b *browser) {
	open := func(nodes ring.NodeID, width int) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		monitor := admin.StartMonitor(clitest.NewLinkedCluster(nodes), 1, func() {})
		t.Cleanup(monitor.Close)
		page := admin.Config{Monitor: monitor, Log: slog.New(slog.DiscardHandler)}.Serve(l)
		t.Cleanup(func() { page.Close() })
		b.open(l.Addr().String(), width, "light")
	}
	open(5, 380)
	b.sees(`all('#network .faulty text').map((e) => e.parentNode.dataset.link + ' ' + e.textContent)`, "1-4 cut,3-2 one-way")
	b.sees(`[all('#network .ok line').length, all('#network path').length, text('#network .slow text').split('\n')[3]]`, "4,1,40 ms")
	b.sees(`text('#network .roles').trim()`, "leader, master")
	b.sees(`document.documentElement.scrollWidth <= document.documentElement.clientWidth`, true)
	open(24, 1280)
	b.sees(`all('#network td.faulty').map((e) => e.dataset.link + e.textContent)`, "1-4×,2-3·,3-2→,4-1×")
	b.sees(`[all('#network td.slow').length, text('#network [data-link="1-24"], #network [data-link="1-2"]')]`, "46,0.3\n40")
	b.sees(`all('#network')[0].scrollWidth <= all('#network')[0].clientWidth`, true)
}

// A waitingCluster has a node 2 on which Redis writes take 600 ms, and six of them wait for a lock at any time. It also has Go clients.
type waitingCluster struct {
	clitest.FakeCluster
	started time.Time
}

func (c waitingCluster) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	s, err := c.FakeCluster.Status(ctx, id)
	if id == 2 {
		at := time.Since(c.started).Truncate(100 * time.Millisecond)
		count := uint64(at / (100 * time.Millisecond))
		lock := waits.Tallies{waits.Lock: {Waits: count, Time: 6 * at}}
		s.Process.Waits = &wire.CommandWaits{At: at, Writes: wire.Latency{Count: count, Time: 6 * at}, Total: lock, Lasting: lock}
		s.Process.Uptime, s.Process.Commands, s.Process.GoFailures = at, count, count
		s.Process.GoReads, s.Process.GoWrites = wire.Latency{Count: 4 * count, Time: 2 * at}, wire.Latency{Count: 2 * count, Time: 4 * at}
	}
	return s, err
}

func viewWaits(t *testing.T, b *browser) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	monitor := admin.StartMonitor(waitingCluster{clitest.NewLinkedCluster(5), time.Now().Add(-time.Minute)}, 1, func() {})
	defer monitor.Close()
	defer admin.Config{Monitor: monitor, Log: slog.New(slog.DiscardHandler)}.Serve(l).Close()

	b.open(l.Addr().String(), 380, "light")
	b.sees(`text('.waits span').startsWith('node 2: commands wait about 0.6s for')`, true)
	b.sees(`text('#charts li')`, "Redis 10\nGo reads 40\nGo writes 20\n"+"Redis writes 600 ms\nGo reads 50 ms\nGo writes 200 ms\n"+"lock 6")
	b.sees(`text('#totals').includes('Commands per second' + '70' + '10 failed')`, true)
	b.sees(`text('#reasons tbody tr > *')`, "lock replica\n"+waits.Lock.Awaits()+"\n2\n10\n600 ms")
	b.sees(`document.documentElement.scrollWidth <= document.documentElement.clientWidth`, true)
}
