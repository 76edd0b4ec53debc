package disk

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
)

// TestContract runs the conformance tests for [actors.Disk]. It uses small segments, so that every check spans several
// of them.
func TestContract(t *testing.T) {
	actorstest.RunDisk(t, func(t *testing.T) actorstest.World { return newWorld(t) })
}

// A world delivers messages sequentially, on the test's goroutine.
type world struct {
	t     *testing.T
	nodes map[actors.NodeID]*node

	mu    sync.Mutex
	queue []func()
}

type node struct {
	id     actors.NodeID
	dir    string
	store  *Store
	actors map[string]*resident
}

type resident struct {
	actorstest.Context
	w     *world
	node  *node
	actor actors.Actor
	disk  actors.Disk
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, nodes: map[actors.NodeID]*node{}}
	for id := actors.NodeID(1); id <= 3; id++ {
		w.nodes[id] = &node{id: id, dir: t.TempDir()}
		w.Restart(id)
	}
	return w
}

func (w *world) Restart(id actors.NodeID) {
	n := w.nodes[id]
	store, err := Open(n.dir, Identity{Cluster: 1, Node: id})
	if err != nil {
		w.t.Fatal(err)
	}
	store.directory.segmentBytes = 8 << 10
	n.store, n.actors = store, map[string]*resident{}
	w.t.Cleanup(func() {
		if err := store.Close(); err != nil {
			w.t.Error(err)
		}
	})
}

// Crash copies the node's files for the next start. Later writes of the old store go to the old files, which are never
// read again.
func (w *world) Crash(id actors.NodeID) {
	n := w.nodes[id]
	n.actors = nil
	n.dir = crash(w.t, n.dir)
}

// Damage searches the named log's segments and the named file for content, and flips a bit in it.
func (w *world) Damage(id actors.NodeID, name string, content []byte) {
	dir := w.nodes[id].dir
	paths := []string{filepath.Join(dir, filesDirectory, name)}
	segments, _ := listSegments(filepath.Join(dir, logsDirectory, name))
	for _, s := range segments {
		paths = append(paths, s.path)
	}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if at := bytes.Index(b, content); err == nil && at >= 0 {
			overwrite(w.t, path, flipped(b, at+len(content)/2))
			return
		}
	}
	w.t.Fatalf("nothing to damage in %s of node %v", name, id)
}

func (w *world) Halted(actors.NodeID) error { return nil }

func (w *world) Marked(actors.NodeID, string) int { return 0 }

func (w *world) Spawn(id actors.NodeID, name string, a actors.Actor) {
	w.spawn(actors.Ref{}, w.nodes[id], name, a)
}

func (w *world) spawn(from actors.Ref, n *node, name string, a actors.Actor) actors.Ref {
	r := &resident{w: w, node: n, actor: a}
	r.Ref = actors.Ref{Node: n.id, Name: name}
	r.disk = n.store.For(r.Ref, func(m actors.Message) { w.push(func() { r.receive(actors.Ref{}, m) }) })
	n.actors[name] = r
	w.push(func() { r.receive(from, actors.Started{}) })
	return r.Ref
}

func (r *resident) receive(from actors.Ref, m actors.Message) {
	if r.node.actors[r.Ref.Name] == r {
		r.actor.Receive(r, from, m)
	}
	if len(r.Sent)+r.Set > 0 {
		r.w.t.Fatal("a check of disks sends no messages and sets no timers")
	}
}

func (w *world) Post(to actors.Ref, m actors.Message) {
	w.push(func() {
		if r := w.nodes[to.Node].actors[to.Name]; r != nil {
			r.actor.Receive(r, actors.Ref{}, m)
		}
	})
}

func (w *world) push(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, f)
}

func (w *world) pop() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return nil
	}
	f := w.queue[0]
	w.queue = w.queue[1:]
	return f
}

func (w *world) Settle(done func() bool) bool {
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		if done() {
			return true
		}
		if f := w.pop(); f != nil {
			f()
		} else {
			time.Sleep(100 * time.Microsecond)
		}
	}
	return false
}

func (r *resident) Disk() actors.Disk { return r.disk }
func (r *resident) Halt(err error)    { r.w.t.Error(err) }

func (r *resident) Spawn(name string, a actors.Actor) actors.Ref {
	return r.w.spawn(r.Ref, r.node, name, a)
}

func (r *resident) Stop(ref actors.Ref) { delete(r.node.actors, ref.Name) }
