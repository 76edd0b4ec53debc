package recovery

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A history is the log and the snapshots that one survivor has of one group.
type history struct {
	disk      *disk.Offline
	log       raft.State
	snapshots []string // newest first
	empty     func() peer.StateMachine
}

// A rebuilt state is the result of replaying a history.
type rebuilt struct {
	machine peer.StateMachine
	members raft.Configuration
	base    raft.Index // the last entry in the snapshot
	last    Position   // the last entry in the state
	cut     Position   // the next entry, if the replay stopped before it
	bug     error      // the panic of that entry, or else of a snapshot that was skipped

	libraries functions.Set // set by [history.dropPanickingStep]
}

// noCut is an index that no log reaches.
const noCut raft.Index = math.MaxInt64

func positionOf(e raft.Entry) Position { return Position{e.Term, e.Index, e.Stamp} }

func endOf(s raft.Snapshot) Position { return Position{s.Term, s.Index, s.Stamp} }

// end returns the last entry of the log.
func (h history) end() Position {
	if n := len(h.log.Entries); n > 0 {
		return positionOf(h.log.Entries[n-1])
	}
	return endOf(h.log.Snapshot)
}

// rebuild returns the latest state before the given index, and before the first entry that panics. It applies the whole
// log otherwise, since any entry may have been committed.
func (h history) rebuild(ctx context.Context, before raft.Index) (rebuilt, error) {
	var bug error
	for ctx.Err() == nil {
		state, err := h.replay(before)
		if p, panicked := errors.AsType[*panics.Error](err); panicked {
			before, bug = p.Index, p // the entry is half applied, so the replay starts again
			continue
		}
		if bug != nil {
			state.bug = bug
		}
		return state, err
	}
	return rebuilt{}, ctx.Err()
}

// replay loads a snapshot, and applies the entries that follow it and precede the given index.
func (h history) replay(before raft.Index) (rebuilt, error) {
	state, err := h.restore(before)
	if err != nil {
		return rebuilt{}, err
	}
	previous := endOf(h.log.Snapshot)
	for _, e := range h.log.Entries {
		continues := previous == state.last
		previous = positionOf(e)
		if !continues {
			continue
		}
		if e.Index >= before {
			state.cut = positionOf(e)
			break
		}
		if err := panics.CatchEntry(e, func() { state.machine.Apply(e) }); err != nil {
			return rebuilt{}, err
		}
		state.last = positionOf(e)
		if e.Kind == raft.Membership {
			if state.members, err = raft.DecodeConfiguration(e.Data); err != nil {
				return rebuilt{}, err
			}
		}
	}
	return state, nil
}

// restore loads the newest usable snapshot before the given index, whether or not the journal refers to it, or else returns
// the empty state. It skips files that are damaged or cause a panic, but fails on any other error.
func (h history) restore(before raft.Index) (rebuilt, error) {
	var bug error
	for _, name := range h.snapshots {
		var base raft.Snapshot
		var machine peer.StateMachine
		err := panics.Catch(func() (err error) {
			restorer := h.empty().Restore()
			if base, err = snapshot.ReadFile(h.disk.Files, name, restorer.Add); err == nil {
				machine, err = restorer.Machine()
			}
			return err
		})
		switch _, panicked := errors.AsType[*panics.Error](err); {
		case panicked:
			bug = fmt.Errorf("cannot load %s: %w", name, err)
		case errors.Is(err, actors.ErrCorrupt):
		case err != nil:
			return rebuilt{}, fmt.Errorf("%s: %w", name, err)
		case base.Index < before:
			return rebuilt{machine: machine, members: base.Configuration, base: base.Index, last: endOf(base), bug: bug}, nil
		}
	}
	return rebuilt{machine: h.empty(), bug: bug}, nil
}

// dropPanickingStep drops a partition's pending step if it panics when it takes effect. A cut before the step's release would
// not help, because the new cluster would release the step again. It also finds the libraries of the state. In partition 0, they
// include the change of a pending step whose round has committed.
func (h history) dropPanickingStep(ctx context.Context, state *rebuilt) (dropped bool, err error) {
	store := node.StoreOf(state.machine)
	state.libraries = store.Libraries()
	if !store.HasPendingStep() {
		return false, nil
	}
	committed := store.CommittedSteps()
	isCommitted := len(committed) > 0 && committed[0] == store.PendingStep()
	bug := panics.Catch(func() error {
		store.Settle(store.PendingStep())
		return nil
	})
	if bug == nil && isCommitted {
		state.libraries = store.Libraries()
	}
	state.machine = nil // the trial has changed it
	again, err := h.rebuild(ctx, state.last.Index+1)
	if err != nil {
		return false, err
	}
	if again.last != state.last {
		return false, fmt.Errorf("a replay reached entry %d, but a second replay reached only entry %d", state.last.Index, again.last.Index)
	}
	state.machine = again.machine
	if bug != nil {
		node.StoreOf(state.machine).DropPendingStep()
	}
	return bug != nil, nil
}

// findRecurrence reports whether the state before an entry panics without any command, once it is given the time. A cut
// there would not help. In that case, it also searches for an earlier entry before which a cut would help, and returns its
// index or zero.
func (h history) findRecurrence(ctx context.Context, cut Position, now raft.Stamp) (recurs bool, earlier raft.Index, err error) {
	var base raft.Index
	recursBefore := func(index raft.Index) bool {
		var state rebuilt
		if err == nil {
			state, err = h.rebuild(ctx, index)
		}
		base = state.base
		return err == nil && panics.Catch(func() error { return state.expire(ctx, max(now, cut.Stamp)) }) != nil
	}
	if !recursBefore(cut.Index) {
		return false, 0, err
	}
	first := base + 1
	sound := sort.Search(int(cut.Index-first), func(i int) bool { return recursBefore(first + raft.Index(i)) })
	if sound > 0 {
		earlier = first + raft.Index(sound-1)
	}
	return true, earlier, errors.Join(err, ctx.Err())
}

// expire applies empty commands, as a leader does, until nothing is left that expires by the given time.
func (r rebuilt) expire(ctx context.Context, now raft.Stamp) error {
	expiring, expires := r.machine.(peer.Expiring)
	for stamp := max(now, r.last.Stamp+1); expires && ctx.Err() == nil; stamp++ {
		r.machine.Apply(raft.Entry{Kind: raft.Command, Stamp: stamp})
		due := expiring.Due()
		expires = due != 0 && due <= now
	}
	return ctx.Err()
}
