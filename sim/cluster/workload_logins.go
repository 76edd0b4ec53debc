package cluster

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

// The threads and subscribers of some clients work as users, whose rules change all the time. The machine of such a client
// also has a router with the cluster's secret, for backups and the other work of an operator.

// logins is the state of a run in which some clients are users.
type logins struct {
	users  []*user // without the forger
	forger *forger
	gates  map[actors.NodeID]*serverGate
	// fixed holds the users of a cluster with a fixed map, for which the harness stands in for the directory group.
	fixed directory.Users
}

// A user has one client.
type user struct {
	run      *run
	name     string
	router   actors.Ref
	versions map[string]*permissions // by their stored rules
	// inForce holds the versions that servers had when they received the client's packets. The most recent is last.
	inForce []versionInForce
	// refusedBy holds the servers that have refused the login, and have sent the router nothing since.
	refusedBy map[actors.NodeID]bool
}

const (
	userRouterName = wire.RouterName + "user"
	// meanRulesLife lets many retries meet other rules than their first attempt.
	meanRulesLife = 700 * time.Millisecond
)

// addUsers chooses the clients that are users.
func (r *run) addUsers() {
	w := &r.plan.Work
	count := int(math.Ceil(w.Users * float64(w.Clients)))
	if count == 0 {
		return
	}
	r.logins = &logins{gates: map[actors.NodeID]*serverGate{}}
	for i := range count {
		number := w.Clients - i
		client := actors.Ref{Node: actors.ClientBit | actors.NodeID(number), Name: userRouterName}
		r.logins.users = append(r.logins.users, r.newUser(fmt.Sprint("client-", number), client))
	}
	r.logins.forger = r.newForger(r.logins.users[0].router.Node)
	r.showRepliesToGates()
	r.watchChannels()
}

func (r *run) newUser(name string, client actors.Ref) *user {
	u := &user{run: r, name: name, router: client, versions: map[string]*permissions{}, refusedBy: map[actors.NodeID]bool{}}
	screen := func(from, to actors.Ref, encoded []byte) { r.logins.gates[to.Node].receive(u, from, to, encoded) }
	r.world.UseScreen(u.router, screen)
	r.world.UseScreen(u.subscriptions(), screen)
	r.world.Observe(sim.KindsOf(sim.Received), u.received)
	return u
}

// userOn returns the user of a client's threads, or nil if they use the secret.
func (r *run) userOn(client actors.NodeID) *user {
	if r.logins == nil {
		return nil
	}
	for _, u := range r.logins.users {
		if u.router.Node == client {
			return u
		}
	}
	return nil
}

// threadRouter returns the router through which a client's threads work.
func (r *run) threadRouter(client actors.NodeID) actors.Ref {
	if u := r.userOn(client); u != nil {
		return u.router
	}
	return actors.Ref{Node: client, Name: clientName}
}

func (u *user) password() string { return "password-of-" + u.name }

// subscriptions returns the actor that holds the user's subscriptions.
func (u *user) subscriptions() actors.Ref {
	return actors.Ref{Node: u.router.Node, Name: u.router.Name + "/" + pubsub.Name}
}

// boot starts the actors of the user's client.
func (u *user) boot(spawn func(string, actors.Actor) actors.Ref) {
	r := u.run
	clear(u.refusedBy)
	config := r.clientConfig()
	config.AsUser = true
	spawn(u.router.Name, router.NewActor(config))
	spawn(u.subscriptions().Name, pubsub.NewActor(pubsub.Config{Maps: u.router, Exact: true, Scale: scaleOf(r.plan)}))
	if f := r.logins.forger; f.router.Node == u.router.Node {
		spawn(f.router.Name, f)
		spawn(f.subscriptions().Name, f)
	}
}

// nameTransaction makes a transaction need the permission for MULTI, as the Go client does.
func nameTransaction(ops []store.Op) {
	if ops[0].Kind == store.Begin {
		ops[0] = ops[0].As("multi")
	}
}

// with returns the stored form of a new version of the user.
func (u *user) with(p *permissions) directory.User {
	rules := strings.Join(append(p.rules(), ">"+u.password()), "\n")
	u.versions[rules] = p
	return directory.User{Name: u.name, Rules: rules}
}

// startLogins changes the users until the faults end. Each change also creates the forger's user, because any change may fail.
func (r *run) startLogins() {
	if r.logins == nil {
		return
	}
	chance := r.world.Stream("rules of users")
	var turn func()
	turn = func() {
		if r.world.Now() >= r.plan.Duration {
			return
		}
		change := directory.UserChange{Set: []directory.User{r.logins.forger.stored}}
		for _, u := range r.logins.users {
			if p := drawPermissions(chance); p.deleted {
				change.Delete = append(change.Delete, u.name)
			} else {
				change.Set = append(change.Set, u.with(p))
			}
		}
		r.tryUserChange(change)
		r.world.After(1+chance.Exp(meanRulesLife), turn)
	}
	turn()
	r.logins.forger.start()
}

// tryUserChange makes one attempt to change the newest users.
func (r *run) tryUserChange(change directory.UserChange) {
	r.fleet.nonces++
	change.ID = r.fleet.nonces
	if r.elastic() {
		change.Base = r.newestMap().UsersVersion
		once := func() bool { return false }
		r.command(directory.Command{Kind: directory.ChangeUsers, Users: change}, once, func(ring.Map, *directory.Refusal) {})
		return
	}
	const meanDelay = 20 * time.Millisecond
	change.Base = r.logins.fixed.Version
	_, users, refusal := directory.ApplyUserChange(r.places, r.logins.fixed, change)
	if refusal != nil {
		panic(fmt.Sprintf("cannot change the users: %v", refusal))
	}
	r.logins.fixed = users
	for _, n := range r.servers {
		r.world.After(r.world.Stream("users arrive", change.ID, uint64(n)).Exp(meanDelay), func() {
			r.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.ClusterMap{Map: r.places, Users: users})
		})
	}
}
