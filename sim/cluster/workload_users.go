package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A usersWatch stands in for the Redis front ends, to which servers report their users. A run has a usersWatch if its
// plan changes users, or if it is [Live].
type usersWatch struct {
	processes map[actors.NodeID]*usersProcess
	encoded   map[uint64]string // the encoded users by version, as first reported

	// The remaining fields pass on the reports of a live cluster.
	live    bool
	forward func(actors.NodeID, directory.Users, directory.Admission)
	early   []func() // reports that arrived before forward was set
}

// A usersProcess is what one process of a server has reported.
type usersProcess struct {
	node      actors.NodeID
	started   time.Duration
	committed uint64 // the committed version of the users when the process started
	oldest    uint64 // the oldest version that was committed then, or with which another process has served since

	version   uint64
	admission directory.Admission
	served    bool // it has been allowed to serve at some time
}

// minDirectoryWait is how long a node must have asked the directory group before it may rely on another member. That is two
// election timeouts by its own clock, which may be fast.
var minDirectoryWait = electionTimeout

// watchUsers checks that clients are never sent the users.
func (r *run) watchUsers() {
	live := r.redisAddress != nil
	if !live && r.logins == nil && !slices.ContainsFunc(r.plan.Strikes, func(s plan.Strike) bool { return s.Kind == plan.ChangeUsers }) {
		return
	}
	r.users = &usersWatch{processes: map[actors.NodeID]*usersProcess{}, encoded: map[uint64]string{}, live: live}
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if m, is := e.Message.(wire.ClusterMap); is && e.To.Name != wire.Name && (len(m.Users.List) > 0 || m.UsersDelta != nil) {
			r.fail(check.UsersPrivate, fmt.Sprintf("node %v sent the users, with their password hashes, to %v", e.Node, e.To))
		}
	})
}

// changeUsers tries once to add a user. Version n of the users therefore has n users, unless clients are users or the
// cluster is live.
func (r *run) changeUsers(*plan.Strike, actors.NodeID) func() {
	user := directory.User{Name: fmt.Sprint("user-", r.fleet.nonces+1), Rules: "on\nnopass\n+@read"}
	r.tryUserChange(directory.UserChange{Set: []directory.User{user}})
	return func() {}
}

// connectUsers makes a starting server report its users.
func (r *run) connectUsers(n actors.NodeID, c *node.Config) {
	w := r.users
	if w == nil {
		return
	}
	p := &usersProcess{node: n, started: r.world.Now()}
	judged := c.Map.Elastic() && !r.hasOutdatedDisk(n)
	if judged {
		p.committed = r.newestMap().UsersVersion
	}
	p.oldest = p.committed
	for _, other := range w.othersThan(n) {
		if other.admission == directory.Admitted && other.served && r.world.Up(other.node) {
			p.oldest = min(p.oldest, other.version)
		}
	}
	w.processes[n] = p
	c.OnUsers = func(users directory.Users, admission directory.Admission) {
		if judged {
			r.checkUsers(p, users, admission)
		}
		p.version, p.admission, p.served = users.Version, admission, p.served || admission == directory.Admitted
		if admission == directory.Admitted {
			for _, other := range w.othersThan(n) {
				other.oldest = min(other.oldest, users.Version)
			}
		}
		report := func() { w.forward(n, users, admission) }
		if w.forward != nil {
			report()
		} else if w.live {
			w.early = append(w.early, report)
		}
	}
}

// othersThan returns the latest process of each server except n.
func (w *usersWatch) othersThan(n actors.NodeID) (others []*usersProcess) {
	for _, id := range slices.Sorted(maps.Keys(w.processes)) { // any order: the keys are sorted
		if id != n {
			others = append(others, w.processes[id])
		}
	}
	return others
}

// checkUsers checks a report of a process.
func (r *run) checkUsers(p *usersProcess, users directory.Users, admission directory.Admission) {
	w, encoded := r.users, string(users.AppendTo(nil))
	if _, known := w.encoded[users.Version]; !known {
		w.encoded[users.Version] = encoded
	}
	ofMember := users.Version >= p.oldest && r.world.Now()-p.started >= minDirectoryWait
	var problem string
	switch {
	case encoded != w.encoded[users.Version] || (!w.live && r.logins == nil && uint64(len(users.List)) != users.Version):
		problem = fmt.Sprintf("has a user list of length %d that is not version %d", len(users.List), users.Version)
	case users.Version < p.version:
		problem = fmt.Sprintf("went back from version %d of the users to version %d", p.version, users.Version)
	case admission == directory.Admitted && !p.served && users.Version < p.committed && !r.excuses(exempt.UsersOfAMember, ofMember):
		problem = fmt.Sprintf("began to serve with version %d of the users, but version %d was committed before it started", users.Version, p.committed)
	default:
		return
	}
	r.fail(check.UsersCurrent, fmt.Sprintf("node %v %s", p.node, problem))
}

// findOldUsers returns an error if a server of a healed cluster does not serve with the newest users.
func (r *run) findOldUsers(n actors.NodeID) error {
	if r.users == nil {
		return nil
	}
	if p, newest := r.users.processes[n], r.newestMap().UsersVersion; p == nil || p.admission != directory.Admitted || p.version != newest {
		return fmt.Errorf("node %v does not serve with version %d of the users", n, newest)
	}
	return nil
}

// WatchUsers calls forward inside the simulation whenever a server reports its users, starting with the reports so far.
// See [node.Config.OnUsers].
func (l *Live) WatchUsers(forward func(actors.NodeID, directory.Users, directory.Admission)) {
	w := l.run.users
	w.forward = forward
	for _, report := range w.early {
		report()
	}
	w.early = nil
}
