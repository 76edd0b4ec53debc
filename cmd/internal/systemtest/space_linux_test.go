package systemtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/bench"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// onSmallVolumes starts a node on a volume of each size, in MiB. Mounting needs a user namespace, so the test runs
// again in a child process that has one. In the parent process, the result is nil.
func onSmallVolumes(t *testing.T, sizes ...int) *localCluster {
	t.Helper()
	skipIfShort(t)
	if os.Getenv("UNDERSTUDY_TEST_VOLUME") == "" {
		t.Parallel()
		if out, err := exec.Command("unshare", "-rm", "mount", "-t", "tmpfs", "tmpfs", t.TempDir()).CombinedOutput(); err != nil {
			t.Skipf("cannot mount a small volume in a user namespace: %v: %s", err, out)
		}
		cmd := exec.Command("unshare", "-rm", os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
		cmd.Env = append(os.Environ(), "UNDERSTUDY_TEST_VOLUME=1", "UNDERSTUDY_TEST_PROCESS=")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return nil
	}
	layout := localCluster{Data: t.TempDir()}
	for i, size := range sizes {
		dir := layout.Dir(i)
		if err := errors.Join(os.Mkdir(dir, 0o700), syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", size))); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	}
	return startForSpace(t, len(sizes), layout.Data)
}

func startForSpace(t *testing.T, nodes int, data string) *localCluster {
	t.Helper()
	p, err := startNodes(t.Context(), nodes, data, "--partitions", "8", "--replication-factor", fmt.Sprint(nodes))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Stop)
	waitUntil(t, p, "all partitions are led", everyPartitionIsLed)
	return p
}

// sendCommand sends one Redis command to the first node, and returns its error reply.
func sendCommand(t *testing.T, p *localCluster, words ...string) error {
	c, err := processes.Dial(t.Context(), p.Redis[0], nil)
	if err != nil {
		return err
	}
	defer c.Close()
	var command [][]byte
	for _, w := range words {
		command = append(command, []byte(w))
	}
	return c.Do(processes.AppendCommand(nil, command...), 1)
}

func refusedForDisk(err error) bool {
	return err != nil && strings.Contains(err.Error(), "MISCONF the disk")
}

// fillDisk runs many concurrent writers until each has been refused, and returns the acknowledged keys.
func fillDisk(t *testing.T, p *localCluster, value string) (keys []string) {
	var mu sync.Mutex
	var writers sync.WaitGroup
	for w := range 30 {
		writers.Go(func() {
			for i := range 100 {
				key := fmt.Sprint("fill-", w, "-", i)
				err := sendCommand(t, p, "SET", key, value)
				if refusedForDisk(err) {
					return
				}
				mu.Lock()
				if err == nil {
					keys = append(keys, key)
				}
				mu.Unlock()
			}
			t.Error("a client was never refused")
		})
	}
	writers.Wait()
	return keys
}

// crowdDisk fills a node's volume to the last byte with a new file, and returns the file's name.
func crowdDisk(t *testing.T, p *localCluster, i int) string {
	f, err := os.CreateTemp(p.Dir(i), "other")
	for block := make([]byte, 64<<10); err == nil; {
		_, err = f.Write(block)
	}
	f.Close()
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return f.Name()
}

func awaitDiskWarning(t *testing.T, p *localCluster, text string) {
	t.Helper()
	waitUntil(t, p, "status warns that "+text, func(s clusterStatus) bool { return warns(s, text) })
}

func warns(s clusterStatus, text string) bool {
	return !s.Sound() && slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, text) })
}

func TestFullVolume(t *testing.T) {
	p := onSmallVolumes(t, 24)
	if p == nil {
		return
	}
	value := strings.Repeat("x", 200_000)
	// The first warning may end by itself, when snapshots free space.
	for i := 0; !warns(statusOf(t, runningAddress(t, p)), "its disk is nearly full"); i++ {
		if err := sendCommand(t, p, "SET", fmt.Sprint("early-", i), value); refusedForDisk(err) || i > 120 {
			t.Fatalf("no warning before write %d: %v", i, err)
		}
	}
	keys := fillDisk(t, p, value)
	// A compaction may free more space after a refusal, so the writes continue until status shows the state too.
	eventually(t, "the node is full, and status warns of that", func() bool {
		refused := refusedForDisk(sendCommand(t, p, "APPEND", "rest", value[:10_000]))
		return refused && warns(statusOf(t, runningAddress(t, p)), "its disk is full")
	})

	// A full disk does not reject these commands outright, but they must not use up the space that a restart needs.
	const limiter = "redis.call('zremrangebyscore', KEYS[1], 0, 0) redis.call('zadd', KEYS[1], 1, string.rep('x', 1e6))"
	tries := 0
	eventually(t, "a rate limiter and a new script are refused", func() bool {
		tries++
		return refusedForDisk(sendCommand(t, p, "EVAL", limiter, "1", fmt.Sprint("window-", tries))) &&
			refusedForDisk(sendCommand(t, p, "SCRIPT", "LOAD", fmt.Sprint("--", tries, value)))
	})

	p.End(0, os.Kill)
	crowdDisk(t, p, 0)
	if err := p.Start(0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node has restarted", func() bool { return sendCommand(t, p, "DEL", "early-0") == nil })
	c, err := p.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, key := range keys {
		if got, _, err := c.Get(t.Context(), key); err != nil || string(got) != value {
			t.Fatalf("%s has %d bytes: %v", key, len(got), err)
		}
	}
	// A compaction since the restart may have freed some space, which these writes use up.
	written := 0
	eventually(t, "a write to the full volume is refused", func() bool {
		written++
		return errors.Is(c.Put(t.Context(), fmt.Sprint("late-", written), []byte(value[:10_000])), client.ErrDiskFull)
	})
	for i := 1; i < 40; i++ {
		eventually(t, "a key is deleted", func() bool { return sendCommand(t, p, "DEL", fmt.Sprint("early-", i)) == nil })
	}
	eventually(t, "deletions have made space", func() bool { return sendCommand(t, p, "SET", "new", value) == nil })

	eventually(t, "the running node notices another process", func() bool {
		crowdDisk(t, p, 0) // compaction may have freed more
		return refusedForDisk(sendCommand(t, p, "SET", "new", "1"))
	})
	others, _ := filepath.Glob(filepath.Join(p.Dir(0), "other*"))
	for _, path := range others {
		os.Remove(path)
	}
	eventually(t, "the operator has made space", func() bool { return sendCommand(t, p, "SET", "new", value) == nil })
}

// The large nodes have space for a burst of writes, but the small node does not. Deletions must still reach it.
func TestOneFullVolumeOfThree(t *testing.T) {
	p := onSmallVolumes(t, 200, 200, 16)
	if p == nil {
		return
	}
	value := strings.Repeat("x", 400_000)
	keys := fillDisk(t, p, value)
	awaitDiskWarning(t, p, "node 3: its disk is ")
	eventually(t, "a read is answered", func() bool { return sendCommand(t, p, "GET", keys[0]) == nil })
	eventually(t, "all keys are deleted", func() bool { return sendCommand(t, p, "FLUSHALL") == nil })
	waitUntil(t, p, "all is well", clusterStatus.Sound)
	eventually(t, "writes are accepted", func() bool { return sendCommand(t, p, "SET", "new", value) == nil })
}

func TestIdleNodesShrink(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	p := startForSpace(t, 2, t.TempDir())
	const data = 60 * cli.MiB
	value := strings.Repeat("x", cli.MiB)
	for i := range data / cli.MiB {
		eventually(t, "a value is stored", func() bool { return sendCommand(t, p, "SET", fmt.Sprint(i), value) == nil })
	}
	before := []int64{p.Resident(0), p.Resident(1)}
	eventually(t, "all keys are deleted", func() bool { return sendCommand(t, p, "FLUSHALL") == nil })
	for i := range before {
		eventually(t, "disk use has shrunk", func() bool {
			logs, errLogs := bench.SizeOfTree(filepath.Join(p.Dir(i), "logs"))
			files, errFiles := bench.SizeOfTree(filepath.Join(p.Dir(i), "files"))
			return errors.Join(errLogs, errFiles) == nil && logs+files < data/10
		})
		eventually(t, "resident memory has shrunk", func() bool { return p.Resident(i) < before[i]-data })
	}
}
