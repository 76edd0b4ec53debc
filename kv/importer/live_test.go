package importer_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/ring"
)

// A liveImport follows a source in the background.
type liveImport struct {
	*importer.Importer
	t         *testing.T
	interrupt func()
	done      chan struct{}
	report    importer.Report
	err       error
	paused    sync.RWMutex // while it is locked, nothing reaches the cluster
	messages  sync.Map
}

func follow(t *testing.T, source importer.Source, to *target) *liveImport {
	return followSelection(t, source, to, importer.Selection{})
}

func followSelection(t *testing.T, source importer.Source, to *target, selection importer.Selection) *liveImport {
	ctx, interrupt := context.WithCancel(context.Background())
	l := &liveImport{t: t, interrupt: interrupt, done: make(chan struct{})}
	gate := hookedCluster{to.client, func([]*router.Call) {
		l.paused.RLock()
		defer l.paused.RUnlock()
	}}
	l.Importer = importer.New(importer.Options{Cluster: gate, Selection: selection, Timeout: 20 * time.Second, Notify: func(message string) {
		t.Log(message)
		l.messages.Store(message, true)
	}})
	go func() {
		defer close(l.done)
		l.report, l.err = l.Redis(ctx, source, importer.Follow)
	}()
	t.Cleanup(func() {
		interrupt()
		<-l.done
	})
	return l
}

func (l *liveImport) hasEnded() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

func (l *liveImport) await(what string, condition func(importer.Lag) bool) {
	l.t.Helper()
	await(l.t, what, func() bool {
		if l.hasEnded() {
			l.t.Fatalf("while waiting for %s, the import ended: %v", what, l.err)
		}
		lag := l.Progress().Lag
		return lag != nil && condition(*lag)
	})
}

func (l *liveImport) awaitSnapshot() {
	l.await("the snapshot", func(importer.Lag) bool { return true })
}

func (l *liveImport) hasSaid(part string) (said bool) {
	l.messages.Range(func(message, _ any) bool {
		said = strings.Contains(message.(string), part)
		return !said
	})
	return said
}

// switchOver interrupts the import, which must then report that it has copied all writes.
func (l *liveImport) switchOver() importer.Followed {
	l.t.Helper()
	l.awaitSnapshot()
	l.interrupt()
	<-l.done
	if l.err != nil || l.report.Followed == nil || !l.report.Followed.CaughtUp || l.report.Followed.StillWritten {
		l.t.Fatalf("the import ended with %v and %+v", l.err, l.report.Followed)
	}
	return *l.report.Followed
}

func TestFollowingRandomWrites(t *testing.T) {
	servertest.SkipIfShort(t, "follows thousands of random writes")
	t.Parallel()
	for _, diskless := range []string{"yes", "no"} {
		t.Run("diskless "+diskless, func(t *testing.T) {
			t.Parallel()
			from := startRedis(t, append(smallEncodings, "repl-diskless-sync "+diskless, "repl-backlog-size 16mb")...)
			to, w := startTarget(t, server.LocalConfig{}), newWorkload(t, 6)
			w.run(from.endpoint, 2000)
			l := follow(t, from.source(), to)
			w.run(from.endpoint, 1000)
			l.awaitSnapshot()
			// A FLUSHALL drops the replica while Redis still waits for the process that has sent the snapshot.
			await(t, "the stream", func() bool { return strings.Contains(from.info("slave0"), "state=online") })
			for _, command := range []string{"FLUSHALL", "FLUSHDB", "SWAPDB 0 1", "CLIENT KILL TYPE replica", "SWAPDB 1 15"} {
				from.do("%s", command)
				w.run(from.endpoint, 800)
			}
			l.await("the link", func(importer.Lag) bool { return l.hasSaid("continues") })
			followed := l.switchOver()
			requireSame(t, contents(t, testDatabases, to.endpoint), contents(t, testDatabases, from.endpoint))
			if followed.Commands < 1000 || from.info("sync_full") != "1" || from.info("sync_partial_ok") != "1" {
				t.Errorf("got %+v after %s full synchronizations", followed, from.info("sync_full"))
			}
			t.Logf("%+v", followed)
		})
	}
}

// After each change, the import's cluster map has an outdated partition count.
func TestFollowingWhileThePartitionCountChanges(t *testing.T) {
	servertest.SkipIfShort(t, "waits for changes of the partition count")
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{Partitions: 1})
	w := newWorkload(t, 6)
	w.run(from.endpoint, 1000)
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	for _, count := range []int{4, 3, 1} {
		if _, err := to.client.Admin(t.Context(), directory.Command{Kind: directory.Resize, Partitions: count}); err != nil {
			t.Fatal(err)
		}
		await(t, "the change", func() bool {
			w.run(from.endpoint, 50)
			m, err := to.client.Admin(t.Context(), directory.Command{})
			return err == nil && !m.Resizing()
		})
	}
	w.run(from.endpoint, 200)
	l.switchOver()
	requireSame(t, contents(t, testDatabases, to.endpoint), contents(t, testDatabases, from.endpoint))
}

func TestARejectedCommandCopiesItsKeysAgain(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, "databases 32"), startTarget(t, server.LocalConfig{})
	from.do("RPUSH ids 1 2 3")
	from.do("MSET weight1 9 weight2 5 weight3 7")
	from.db(20).Set(t.Context(), "visitor", "from above", 0)
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	from.db(20).Move(t.Context(), "visitor", 0)
	long := strings.Repeat("k", 300_000)
	if from.has("copy") {
		from.do("SET %s value", long)
		from.do("COPY %s short", long)
		from.do("DEL %s", long)
	}
	from.do("SORT ids BY weight* STORE sorted") // the cluster rejects BY
	for i := range 300 {
		from.do("RPUSH sorted %d", i)
		from.do("RPOPLPUSH sorted other%d", i%3)
		from.do("RPUSH sorted %d", i)
		time.Sleep(time.Millisecond)
	}
	if followed := l.switchOver(); followed.Recopied < 2 {
		t.Errorf("got %+v", followed)
	}
	requireSame(t, contents(t, testDatabases, to.endpoint), contents(t, testDatabases, from.endpoint))
}

func TestKeysThatExpireDuringTheLagAreCopiedAgain(t *testing.T) {
	servertest.SkipIfShort(t, "waits for keys to expire")
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{})
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	deadline := time.Now().Add(1500 * time.Millisecond)
	for _, key := range []string{"persisted", "extended", "renamed", "gone"} {
		from.do("SET %s 41", key)
		from.do("PEXPIREAT %s %d", key, deadline.UnixMilli())
	}
	if from.has("hpexpireat") {
		from.do("HSET hash a 1 b 2")
		from.do("HPEXPIREAT hash %d FIELDS 1 a", deadline.UnixMilli())
	}
	from.do("SET last 1")
	await(t, "the writes", func() bool { return to.do("EXISTS last") == "1" })
	l.paused.Lock()
	if from.has("hpexpireat") {
		from.do("HPERSIST hash FIELDS 1 a")
	}
	for _, command := range []string{
		"PERSIST persisted", "INCR extended", "PEXPIREAT extended 4000000000000", "RENAME renamed new", "PERSIST new", "INCR gone",
	} {
		from.do("%s", command)
	}
	l.await("a lag", func(lag importer.Lag) bool { return lag.Bytes > 0 && lag.Seconds > 0.1 })
	time.Sleep(time.Until(deadline) + 50*time.Millisecond)
	l.paused.Unlock()
	l.switchOver()
	if from.do("MGET persisted extended new gone") != "[41 42 41 <nil>]" {
		t.Skip("the machine was too slow to change the keys before their deadline")
	}
	requireSame(t, contents(t, []int{0}, to.endpoint), contents(t, []int{0}, from.endpoint))
}

func TestTransactionsStayAtomicAndLateWritesAreReported(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t), startTarget(t, server.LocalConfig{})
	from.do("MSET a 0 b 0 c 0")
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	for i := 0; ; i++ {
		_, _ = from.db(0).TxPipelined(t.Context(), func(p redis.Pipeliner) error {
			for _, key := range []string{"a", "b", "c"} {
				p.Incr(t.Context(), key)
			}
			return nil
		})
		if got := to.db(0).MGet(t.Context(), "a", "b", "c").Val(); got[0] != got[1] || got[1] != got[2] {
			t.Fatalf("a part of a transaction is visible: %v", got)
		}
		time.Sleep(5 * time.Millisecond)
		if i == 50 {
			l.interrupt()
		}
		select {
		case <-l.done:
			if l.err != nil || !l.report.Followed.StillWritten || l.report.Followed.Commands < 150 {
				t.Errorf("the import ended with %v and %+v", l.err, l.report.Followed)
			}
			return
		default:
		}
	}
}

func TestLosingThePositionInTheStream(t *testing.T) {
	t.Parallel()
	from, to := startRedis(t, "repl-backlog-size 16kb"), startTarget(t, server.LocalConfig{})
	from.do("MSET deleted 1 kept 1")
	l := follow(t, from.source(), to)
	l.awaitSnapshot()
	_, err := from.db(0).TxPipelined(t.Context(), func(p redis.Pipeliner) error {
		p.ClientKillByFilter(t.Context(), "TYPE", "replica")
		p.Del(t.Context(), "deleted")
		for range 20 {
			p.Set(t.Context(), "filler", strings.Repeat("x", 20_000), 0)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.await("a new snapshot", func(importer.Lag) bool { return l.hasSaid("starting over") })
	l.awaitSnapshot() // the lag that came with the message may have been the first snapshot's
	want := contents(t, []int{0}, from.endpoint)
	requireSame(t, contents(t, []int{0}, to.endpoint), want)

	// If the source restarts without its data, the import must not erase the copy.
	from.stop()
	_, port, _ := net.SplitHostPort(from.address)
	startRedisAt(t, t.TempDir(), port)
	<-l.done
	requireError(t, l.err, "restarted or replaced")
	requireSame(t, contents(t, []int{0}, to.endpoint), want)
}

func TestFollowingAReplica(t *testing.T) {
	t.Parallel()
	master, to := startRedis(t), startTarget(t, server.LocalConfig{})
	replica := startRedis(t, "replicaof "+strings.Replace(master.address, ":", " ", 1))
	await(t, "the replica", func() bool {
		master.db(1).Incr(t.Context(), "counter")
		return master.db(1).Wait(t.Context(), 1, 100*time.Millisecond).Val() == 1
	})
	l := follow(t, replica.source(), to)
	l.awaitSnapshot()
	master.db(1).Incr(t.Context(), "counter") // the stream has no SELECT before this
	master.db(1).Wait(t.Context(), 1, time.Minute)
	l.switchOver()
	requireSame(t, contents(t, testDatabases, to.endpoint), contents(t, testDatabases, master.endpoint))
}

func TestScanningWhereReplicationIsRefused(t *testing.T) {
	servertest.SkipIfShort(t, "copies thousands of random writes by scanning")
	t.Parallel()
	from, to := startRedis(t, `rename-command PSYNC ""`), startTarget(t, server.LocalConfig{})
	newWorkload(t, 6).run(from.endpoint, 3000)
	from.do("DEBUG POPULATE 1200")
	want := contents(t, testDatabases, from.endpoint)
	from.do("CONFIG SET requirepass s3cret")
	source := from.source()
	for password, want := range map[string]string{"": "requires a password", "wrong": "was rejected"} {
		source.Password = password
		_, err := importer.New(importer.Options{}).Redis(t.Context(), source, importer.Follow)
		requireError(t, err, want)
	}
	source.Password = "s3cret"
	report, err := importer.New(importer.Options{Cluster: to.client}).Redis(t.Context(), source, importer.Follow)
	if err != nil || !report.Scanned || !strings.Contains(fmt.Sprint(report.Warnings), "not a snapshot") {
		t.Fatalf("got %v and %+v", err, report)
	}
	requireSame(t, contents(t, testDatabases, to.endpoint), want)
}

// startRedisCluster starts three masters, and a replica of the first as the fourth node.
func startRedisCluster(t *testing.T) (nodes []*redisServer) {
	for i := range 4 {
		bus := servertest.FreePort(t)
		// Redis redirects to IP addresses, so the host name must never be dialed.
		n := startRedis(t, "cluster-enabled yes", "cluster-port "+bus, "cluster-node-timeout 5000", "cluster-announce-hostname node.invalid")
		if i < 3 {
			n.do("CLUSTER ADDSLOTSRANGE %d %d", i*ring.Slots/3, (i+1)*ring.Slots/3-1)
			n.do("CLUSTER SET-CONFIG-EPOCH %d", i+1)
		}
		for _, other := range nodes {
			other.do("CLUSTER MEET %s %s", strings.Replace(n.address, ":", " ", 1), bus)
		}
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		await(t, "the Redis Cluster", func() bool {
			return strings.Contains(n.do("CLUSTER INFO"), "cluster_state:ok") && strings.Count(n.do("CLUSTER NODES"), "master") == 4
		})
	}
	nodes[3].do("CLUSTER REPLICATE %s", nodes[0].do("CLUSTER MYID"))
	for _, n := range nodes {
		await(t, "the replica", func() bool {
			return nodes[3].info("master_link_status") == "up" && strings.Contains(n.do("CLUSTER NODES"), "slave")
		})
	}
	return nodes
}

func TestFollowingARedisCluster(t *testing.T) {
	servertest.SkipIfShort(t, "starts a Redis Cluster")
	t.Parallel()
	if beforeRedis7(t) {
		t.Skip("the test sets up its cluster with commands of Redis 7")
	}
	nodes, to := startRedisCluster(t), startTarget(t, server.LocalConfig{})
	w := newWorkload(t, 12)
	w.templates, w.databases = append(slices.Clip(oneKeyWrites), "SORT {a}ids BY {a}w* STORE {a}sorted", "SADD {a}ids $d$d"), []int{0}
	write := func(masters ...*redisServer) {
		for _, m := range masters {
			w.run(m.endpoint, 1000) // the node redirects two thirds of the commands
		}
	}
	write(nodes[:3]...)
	l := follow(t, nodes[1].source(), to)
	l.awaitSnapshot()
	write(nodes[:3]...)
	nodes[2].do("FLUSHALL")
	nodes[3].do("CLUSTER FAILOVER")
	await(t, "the failover", func() bool { return nodes[0].info("role") == "slave" })
	write(nodes[1:]...)
	l.switchOver()
	want := contents(t, []int{0}, nodes[1].endpoint, nodes[2].endpoint, nodes[3].endpoint)
	requireSame(t, contents(t, []int{0}, to.endpoint), want)

	to.do("FLUSHALL")
	if _, err := importer.New(importer.Options{Cluster: to.client}).Redis(t.Context(), nodes[0].source(), importer.Scan); err != nil {
		t.Fatal(err)
	}
	requireSame(t, contents(t, []int{0}, to.endpoint), want)

	to.do("FLUSHALL")
	l = follow(t, nodes[1].source(), to)
	l.awaitSnapshot()
	nodes[0].stop() // a replica by now; the other masters confirm that it was not promoted
	l.switchOver()

	to.do("FLUSHALL")
	l = follow(t, nodes[1].source(), to)
	l.awaitSnapshot()
	nodes[2].do("CLUSTER SETSLOT 16000 MIGRATING %s", nodes[1].do("CLUSTER MYID"))
	<-l.done
	requireError(t, l.err, "finish the resharding")
}
