package chaos

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim/plan"
)

// exhaustFiles prevents a node from opening further files or connections. The node must keep running.
func (r *run) exhaustFiles(_ *Fault, n *node) func() {
	if !r.answers(n) {
		return nil
	}
	p := n.process
	restore, err := withhold(p.cmd.Process.Pid, syscall.RLIMIT_NOFILE)
	if err != nil {
		return nil
	}
	release := r.hold(n)
	return func() {
		if n.process == p {
			restore()
		}
		release()
	}
}

// failAppend makes all writes of a node to files fail. The node exits at its next write to the journal.
func (r *run) failAppend(f *Fault, n *node) func() {
	if !r.answers(n) {
		return nil
	}
	if _, err := withhold(n.process.cmd.Process.Pid, syscall.RLIMIT_FSIZE); err != nil {
		return nil
	}
	n.process.mayFail = true
	release := r.hold(n)
	return func() {
		if n.process != nil {
			f.Outcome = NoTarget // the node is still running, so it may not have tried to write
		}
		r.kill(n)
		release()
	}
}

// corrupt kills a node and damages its data, which it must notice when it starts again.
func (r *run) corrupt(f *Fault, n *node) func() {
	if !r.canLose(n) || r.fileToDamage(f, n) == "" {
		return nil
	}
	r.kill(n)
	release := r.hold(n)
	path := r.fileToDamage(f, n)
	if path == "" { // the node has deleted it meanwhile
		release()
		return nil
	}
	r.abort(damage(f.Kind, f.Pick, path))
	r.logf("%s hits %s", f.Kind, path)
	n.damagedAt = time.Now()
	if f.Kind == plan.CorruptSnapshot {
		n.rotten = path
	}
	return release
}

// rotSnapshot damages a snapshot of a node that keeps running.
func (r *run) rotSnapshot(f *Fault, n *node) func() {
	path := r.fileToDamage(f, n)
	if path == "" || !r.canLose(n) {
		return nil
	}
	err := damage(f.Kind, f.Pick, path)
	if errors.Is(err, fs.ErrNotExist) { // the node has replaced it meanwhile
		return nil
	}
	r.abort(err)
	r.logf("%s hits %s", f.Kind, path)
	n.damagedAt, n.rotten = time.Now(), path
	return func() {}
}

// fileToDamage returns a snapshot, or the first segment of the newest journal generation. It returns "" if there is
// none. See docs/internals/storage-format.md.
func (r *run) fileToDamage(f *Fault, n *node) string {
	dir := r.cluster.Dir(n.slot)
	find := func(pattern string) []string {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
		return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, ".tmp") })
	}
	if f.Kind == plan.CorruptSnapshot || f.Kind == plan.RotSnapshot || f.Kind == plan.LoseSnapshot {
		snapshots := find("files/snapshot-*")
		if len(snapshots) == 0 {
			return ""
		}
		return filepath.Join(dir, snapshots[f.Pick%uint64(len(snapshots))])
	}
	segments := find("logs/journal-*/00000000000000000001")
	if len(segments) == 0 {
		return ""
	}
	byGeneration := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	return filepath.Join(dir, slices.MaxFunc(segments, byGeneration))
}

// sectorBytes is the most that a misdirected write overwrites.
const sectorBytes = 512

// damage changes a file in place, or removes it. Changes stay in the first half of the data, because damage to the last
// records of a log is indistinguishable from a write that a crash has interrupted.
func damage(kind plan.FaultKind, pick uint64, path string) error {
	if kind == plan.LoseSnapshot {
		return os.Remove(path)
	}
	if kind == plan.LoseLog {
		return removeSegments(filepath.Dir(path))
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	half := len(bytes.TrimRight(data, "\x00")) / 2 // a log ends with preallocated zeros
	if half == 0 {
		return nil
	}
	at := int(pick >> 8 % uint64(half))
	wrong := []byte{data[at] ^ 1<<(pick%8)}
	if kind == plan.Misdirect {
		wrong = data[half:][:min(sectorBytes, half-at)]
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(wrong, int64(at))
	return errors.Join(err, file.Close())
}

func removeSegments(log string) error {
	segments, err := fs.Glob(os.DirFS(log), "0*")
	for _, name := range segments {
		err = errors.Join(err, os.Remove(filepath.Join(log, name)))
	}
	return err
}

// wipe restarts an initial member on an empty disk. It must refuse that disk, and never runs again.
func (r *run) wipe(_ *Fault, n *node) func() {
	knowsOwnID := slices.Contains(n.member, "--node")
	if r.wiped || !knowsOwnID || !r.canLose(n) || !r.isWellKnown(n) {
		return nil
	}
	r.wiped = true
	r.lose(n)
	r.abort(os.Rename(r.cluster.Dir(n.slot), r.cluster.Dir(n.slot)+".wiped"))
	return func() { r.startOnWrongDisk(n, "an empty disk", func() {}) }
}

// startOnWrongDisk starts a node on a data directory that it must refuse, and calls done when it has exited. The node
// must satisfy isWellKnown. It can notice the wrong disk only when it reaches a node that knew it, so faults may delay
// its exit. See "Failures that are not tolerated" in docs/start/guarantees.md.
func (r *run) startOnWrongDisk(n *node, disk string, done func()) {
	r.logf("%v switches to %s", n, disk)
	if err := r.launch(n); err != nil {
		r.abort(err)
		return
	}
	p := n.process
	p.mayFail = true
	// The wrong disk may have no address of a node that joined later.
	hasWitness := func() bool {
		return slices.ContainsFunc(r.nodes[:r.Plan.Cluster.Nodes], func(other *node) bool { return other != n && other.fate == inService })
	}
	overdue := func() bool { return r.now() > r.Plan.Duration+healLimit }
	r.unfinished++
	r.when(func() bool { return n.process != p || !hasWitness() || overdue() }, forever, func() {
		if hasWitness() {
			r.requireExit(n, p, fmt.Sprintf("on %s, after %v without faults", disk, healLimit))
		}
		r.kill(n)
		r.unfinished--
		done()
	})
}

// staleDisk stops a node, copies its disk and restarts it. In the second half of the fault, the node is started on the
// old copy, which it must refuse. Once it has exited and the fault is over, it returns to its newest disk.
func (r *run) staleDisk(f *Fault, n *node) func() {
	if !r.canLose(n) {
		return nil
	}
	dir := r.cluster.Dir(n.slot)
	old, newest := dir+".old", dir+".newest"
	r.kill(n)
	r.abort(copyDisk(dir, old))
	r.start(n)
	release := r.hold(n)

	over := false
	isOver := func() bool { return over }
	finish := func() {
		r.abort(os.RemoveAll(old))
		f.Until = r.now()
		release()
		r.unfinished--
	}
	switchBack := func() {
		r.abort(errors.Join(os.Rename(dir, old), os.Rename(newest, dir)))
		finish()
	}
	due := r.now() + f.For/2
	maySwitch := func() bool { return r.now() >= due && r.canLose(n) && r.isWellKnown(n) }
	r.unfinished++
	r.when(func() bool { return over || maySwitch() }, forever, func() {
		if over {
			f.Outcome = NoTarget
			finish()
			return
		}
		r.kill(n)
		n.damagedAt = time.Now()
		r.abort(errors.Join(os.Rename(dir, newest), os.Rename(old, dir)))
		r.startOnWrongDisk(n, "an old copy of its disk", func() { r.when(isOver, forever, switchBack) })
	})
	return func() { over = true }
}

// copyDisk copies a data directory without its reserve, which is large and holds no data.
func copyDisk(from, to string) error { return os.CopyFS(to, withoutReserve{os.DirFS(from)}) }

type withoutReserve struct{ fs.FS }

func (w withoutReserve) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(w.FS, name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "reserve") }), err
}

// meetingTime is how long a new process needs to exchange heartbeats with all nodes that it can reach.
const meetingTime = time.Second

// isWellKnown reports whether all other nodes have met the current process of n. Only then can they tell an empty or
// outdated disk from the right one. See "Failures that are not tolerated" in docs/start/guarantees.md.
func (r *run) isWellKnown(n *node) bool {
	if !r.answers(n) || r.view.asked.Sub(n.process.started) < meetingTime {
		return false
	}
	for _, other := range r.nodes {
		if other == n || other.fate != inService {
			continue
		}
		hearsIt := func(h wire.Hearing) bool { return uint64(h.Node) == n.id && !h.Silent && !h.Deaf && !h.Forgotten }
		if !r.answers(other) || !slices.ContainsFunc(r.view.Answers[other.id].Hearings, hearsIt) {
			return false
		}
	}
	return true
}

// isIntact reports whether all replicas of a node are known to have recovered from the last damage.
func (r *run) isIntact(n *node) bool {
	if _, err := os.Stat(n.rotten); err == nil {
		n.damagedAt = time.Now() // it may read the file at any time until it deletes it
		return false
	}
	broken := func(p int) bool { return slices.Contains(r.view.Holders(p), n.id) && !r.view.Works(n.id, p) }
	return !n.held && r.answers(n) && r.view.asked.After(n.damagedAt) && len(r.view.GroupsWhere(broken)) == 0
}

// safeFactor is the lowest replication factor with which a group survives the loss of a disk.
const safeFactor = 3

// canLose reports whether every group can tolerate the loss of the disk of n.
func (r *run) canLose(n *node) bool {
	v := r.view
	if r.minFactor < safeFactor || !v.Bootstrapped() || !r.isWhole() {
		return false
	}
	toleratesLoss := func(voters []uint64) bool {
		staying := 0
		for _, id := range voters {
			if m, _ := v.Member(id); id != n.id && !m.Down {
				staying++
			}
		}
		return 2*staying > len(voters)
	}
	for p := range v.Groups() {
		move, moves := v.Move(p)
		if !toleratesLoss(v.OwnersOf(p)) || (moves && (!toleratesLoss(move.To) || len(move.Via) > 0)) {
			return false
		}
	}
	return true
}

// isWhole reports whether the cluster has recovered from all losses and damage.
func (r *run) isWhole() bool {
	held := r.view.Held()
	for _, n := range r.nodes {
		m, isMember := r.view.Member(n.id)
		if n.fate == lost && isMember && (!m.Down || held[n.id] > 0) {
			return false
		}
		if n.fate == inService && !n.damagedAt.IsZero() {
			return false
		}
	}
	return true
}
