package systemtest

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A loggedCluster is a cluster of processes whose logs can be read.
type loggedCluster struct {
	*localCluster
	log string
}

func startLoggedCluster(t *testing.T, flags ...string) loggedCluster {
	t.Helper()
	skipIfShort(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	p := &localCluster{Data: t.TempDir(), Flags: append(flags, "--log-level", "warn"), Errors: log}
	t.Cleanup(func() { p.Stop(); log.Close() })
	if err := p.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	return loggedCluster{p, log.Name()}
}

// mustHaveLogged fails the test unless the nodes' log contains each of the texts.
func (p loggedCluster) mustHaveLogged(t *testing.T, texts ...string) {
	t.Helper()
	log, err := os.ReadFile(p.log)
	for _, text := range texts {
		if !strings.Contains(string(log), text) {
			t.Errorf("the log has no %q (%v):\n%s", text, err, log)
		}
	}
}

// damage flips a bit in the middle of the largest file of node i that fits a pattern.
func (p loggedCluster) damage(t *testing.T, i int, pattern string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(p.Dir(i), pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("nothing to damage: %v", err)
	}
	path := slices.MaxFunc(paths, func(a, b string) int { return cmp.Compare(size(t, a), size(t, b)) })
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

func size(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// whole reports whether every group, including the directory group, has a leader and all its replicas, and whether
// those are healthy and identical.
func whole(s clusterStatus) bool {
	for _, p := range s.Groups() {
		for _, r := range p.Replicas {
			if r.Damaged || r.Stopped != "" || r.Applied != p.Replicas[0].Applied || r.Hash != p.Replicas[0].Hash {
				return false
			}
		}
		if p.Leader == 0 || len(p.Replicas) < 3 || (len(p.Replicas) > 3 && p.Partition != ring.Directory) {
			return false
		}
	}
	return true
}

func TestRepairJournal(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "2")
	w := startWriters(t, p.localCluster, 2)
	w.waitFor(t, 200)
	p.End(1, syscall.SIGTERM)
	p.damage(t, 1, "logs/journal-*/0*")
	w.waitFor(t, 50) // the other nodes keep serving
	if err := p.Start(1); err != nil {
		t.Fatal(err)
	}
	w.waitFor(t, 50)
	w.stop()
	s := waitUntil(t, p.localCluster, "node 2 is repaired", whole)
	if !s.Nodes[1].Damaged || len(s.Warnings) != 1 || !strings.HasPrefix(s.Warnings[0], "node 2 started with a damaged journal") {
		t.Errorf("status is %+v", s)
	}
	p.mustHaveLogged(t, "the journal is damaged", "is damaged although it had been synced", "replica data on disk is corrupt or missing",
		"replica has been repaired")
	w.readBack(t)
}

func TestRepairSnapshot(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1", "--snapshot-every", "1")
	w := startWriters(t, p.localCluster, 1)
	writeValues(t, w.client, 300)
	waitUntil(t, p.localCluster, "node 2 has a snapshot", func(s clusterStatus) bool {
		r := s.Partitions[0].Replicas
		return len(r) == 3 && r[1].Node == 2 && r[1].Snapshot > 0
	})
	p.End(1, syscall.SIGTERM)
	p.damage(t, 1, "files/snapshot-*")
	if err := p.Start(1); err != nil {
		t.Fatal(err)
	}
	w.waitFor(t, 50)
	w.stop()
	waitUntil(t, p.localCluster, "node 2 is repaired", whole)
	p.mustHaveLogged(t, "a snapshot is damaged", "the replica's snapshot is corrupt or missing", "replica has been repaired")
	w.readBack(t)
}

// writeValues writes count values of 8 KiB.
func writeValues(t *testing.T, c *client.Client, count int) {
	t.Helper()
	for i := range count {
		if err := c.Put(t.Context(), fmt.Sprint("fill-", i), bytes.Repeat([]byte{byte(i)}, 8<<10)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWrongDirectory(t *testing.T) {
	for _, test := range []struct {
		name  string
		other func(t *testing.T, p loggedCluster, w *writers) // puts a wrong data directory in place for node 2
		said  string
	}{
		{"empty", func(*testing.T, loggedCluster, *writers) {}, "knows this node by a different disk"},
		{"an older copy", func(t *testing.T, p loggedCluster, w *writers) {
			old := os.DirFS(p.Dir(1) + ".kept") // the copy is still current at this point
			if err := os.CopyFS(p.Dir(1), old); err != nil {
				t.Fatal(err)
			}
			if err := p.Start(1); err != nil {
				t.Fatal(err)
			}
			w.waitFor(t, 50)
			waitUntil(t, p.localCluster, "node 2 works on the copy", func(s clusterStatus) bool {
				return len(s.Partitions) == 1 && len(s.Partitions[0].Replicas) == 3
			})
			p.End(1, syscall.SIGKILL)
			swap(t, p.Dir(1), p.Dir(1)+".kept")
		}, "its data directory is an older copy"},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := startLoggedCluster(t, "--partitions", "1")
			w := startWriters(t, p.localCluster, 1)
			w.waitFor(t, 20)
			p.End(1, syscall.SIGTERM)
			if err := os.Rename(p.Dir(1), p.Dir(1)+".kept"); err != nil {
				t.Fatal(err)
			}
			test.other(t, p, w)
			for range 4 { // as a supervisor would, and more often than the correct directory was started
				if err := p.Start(1); err != nil {
					t.Fatal(err)
				}
				if code := p.wait(1); code != cli.ExitFailure {
					t.Errorf("exit code %d", code)
				}
			}
			p.mustHaveLogged(t, test.said, "data directory "+p.Dir(1))
			w.waitFor(t, 20)
			swap(t, p.Dir(1), p.Dir(1)+".kept")
			if err := p.Start(1); err != nil {
				t.Fatal(err)
			}
			w.stop()
			waitUntil(t, p.localCluster, "node 2 is back with its own directory", whole)
			w.readBack(t)
		})
	}
}

// swap exchanges the names of two directories.
func swap(t *testing.T, a, b string) {
	t.Helper()
	for _, step := range [][2]string{{a, a + ".moved"}, {b, a}, {a + ".moved", b}} {
		if err := os.Rename(step[0], step[1]); err != nil {
			t.Fatal(err)
		}
	}
}

// wait waits until node i exits by itself, and returns its exit code.
func (p loggedCluster) wait(i int) (code int) {
	_ = p.Commands[i].Wait()
	code = p.Commands[i].ProcessState.ExitCode()
	p.Commands[i] = nil
	return code
}

// The first node whose data directory is deleted exits. The second holds one of the last two copies, so it keeps
// running to allow a backup.
func TestDeletedDirectories(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "1")
	waitUntil(t, p.localCluster, "the cluster is sound", func(s clusterStatus) bool { return s.Sound() && s.Level.Level == store.Level })
	c, err := processes.DialAs(t.Context(), p.Redis[2], nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Ask("APPEND k x"); err != nil {
		t.Fatal(err)
	}
	remove := func(i int) {
		if err := os.Rename(p.Dir(i), p.Dir(i)+".old"); err != nil {
			t.Fatal(err)
		}
	}
	remove(0)
	member, _ := setup.ParseMember(p.Members[2])
	eventuallyNil(t, func() error {
		if n := statusOf(t, member.Address).Nodes[0]; n.State != status.NoAnswer || n.Unreachable {
			return fmt.Errorf("node 1 is %+v", n)
		}
		return nil
	})
	remove(1)
	remove(2)
	eventuallyNil(t, func() error {
		if reply, err := c.Ask("APPEND k x"); !strings.Contains(fmt.Sprint(reply, err), "MISCONF") {
			return fmt.Errorf("APPEND returns %v, %v", reply, err)
		}
		return nil
	})
	if warnings := statusOf(t, member.Address).Warnings; !strings.Contains(strings.Join(warnings, "\n"), "its data is only in memory") {
		t.Errorf("the warnings are %q", warnings)
	}
	code, out, errs := understudy(t, "backup", filepath.Join(t.TempDir(), "rescued.rdb"), "--addr", member.Address, "--stall-timeout", "20s")
	if code != cli.ExitOK || !strings.Contains(out, "saved ") {
		t.Errorf("backup: exit code %d, %s%s", code, out, errs)
	}
}
