// Package users is the workload for restricted users. Each administrator keeps changing the rules of one user (users.go
// and rules.go), while clients that are logged in as that user try permitted and forbidden commands (members.go).
// Package permission checks the history.
package users

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/users/permission"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// users is the state of the workload.
type users struct {
	accounts []*account
	// Every write goes to a fresh key and every message is unique, so that their effects can be found.
	tokens  int
	effects []userEffect
	heard   map[string]bool // the payloads of messages
}

// A userEffect is a key or a payload that exists only if an attempt took effect.
type userEffect struct {
	name    string
	attempt *permission.Attempt
}

// An account is one user name. After a change with an unknown outcome, which may take effect at any later time, its
// administrator continues with a new account.
type account struct {
	name    string
	rules   userRules // the last version that was acknowledged
	history permission.History
	// changes has the acknowledged changes. The version of each is in a sighting at the node that has acknowledged it.
	changes []change
	// closes has the waits whose connections were closed. Only without a fault does that mean a denial.
	closes []*permission.Attempt
}

type change struct {
	driver.Period
	version int
}

// An administrator changes a user, and tries the user's permissions right before and after each change.
type administrator struct {
	*driver.Client
	*users
	account *account
	member  *member
	// outage is set if the last change was slow, so that some node has probably missed it.
	outage bool
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	u := &users{heard: map[string]bool{}}
	// The changes of two administrators conflict, although they concern different users.
	for range 2 {
		a := &administrator{users: u, account: u.newAccount()}
		w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) {
			a.Client = c
			a.work()
		})
		w.Spawn(driver.Options{ReplicaPort: w.Rand.IntN(3) == 0}, func(c *driver.Client) {
			(&member{Client: c, users: u}).accompany(a)
		})
	}
	w.Spawn(driver.Options{Protocol: 2, Steady: true}, u.overhear)
	w.Join()
	w.Spawn(driver.Options{}, u.findEffects)
	for _, node := range w.Nodes() {
		w.Spawn(driver.Options{Steady: true, Address: func() string { return node.Address }}, u.awaitSpread)
	}
	w.Join()
	var attempts []*permission.Attempt
	calm := w.CalmPeriods()
	for _, a := range u.accounts {
		w.Fail(a.check(calm, w.Tally)...)
		attempts = append(attempts, a.history.Attempts...)
	}
	denied := func(a *permission.Attempt) bool { return a.Verdict == permission.Denied }
	w.Require(slices.ContainsFunc(attempts, denied), "no command was denied")
}

// check completes the history with what depends on the faults, and checks it.
func (account *account) check(calm driver.Calm, tally *exempt.Tally) []check.Violation {
	h := &account.history
	for _, c := range account.changes {
		if !tally.Excuses(exempt.NearFaults, !calm.Covers(c.From, c.To)) { // the reply waits for every reachable node
			h.Sightings = append(h.Sightings, permission.Sighting{At: c.To, Version: c.version})
		}
	}
	for _, closed := range account.closes {
		if tally.Excuses(exempt.NearFaults, !calm.Covers(closed.Began, closed.Ended)) {
			closed.Verdict = permission.Refused
		}
	}
	return permission.Check(h)
}

func (u *users) newAccount() *account {
	a := &account{name: fmt.Sprint("user", len(u.accounts))}
	a.history.Versions = []permission.Version{{Command: "the start"}}
	u.accounts = append(u.accounts, a)
	return a
}

// token returns a text that is unique in the run, and is not a substring of another token.
func (u *users) token() string {
	u.tokens++
	return fmt.Sprintf("t%d.", u.tokens)
}

func (a *administrator) work() {
	a.member = a.newMember(0)
	defer a.member.Disconnect()
	for _, area := range userAreas {
		a.Do(driver.Write("SET", area+"secret", 1))
	}
	for a.TakePause() {
		if a.Rand.IntN(5) == 0 { // the next change is made at a node that may have missed this one
			a.Disconnect()
		}
		if !a.Connect() {
			continue
		}
		if a.Rand.IntN(3) == 0 {
			a.member.Disconnect()
		}
		area := driver.Pick(a.Rand, userAreas)
		switch n := a.Rand.IntN(8); {
		case a.account.rules.incarnation == 0:
			a.change(area, "")
			a.member.try(a.account, area)
		case n < 3:
			a.changeDuringWait(area)
		case n < 4:
			a.member.tryAcrossChange(a.account, area, func(command string) { a.change(area, command) })
			a.member.visitAreas(a.account, area)
		case n < 6:
			a.member.try(a.account, area)
			a.change(area, driver.Pick(a.Rand, []string{"", "other", "other", "get", "rpush", "mset", "publish", "eval"}))
			if a.Rand.IntN(2) == 0 {
				a.member.visitAreas(a.account, area)
			}
			a.member.try(a.account, area)
		case n < 7:
			a.inspect(area)
		default:
			a.member.try(a.account, area)
		}
	}
}

// newMember returns a client that mostly connects to the administrator's node, which enforces each change at once.
// Without faults, every node does.
func (a *administrator) newMember(protocol int) *member {
	m := &member{users: a.users}
	m.Client = a.NewClient(driver.Options{Steady: true, Protocol: protocol, Address: func() string {
		node := a.NodeOf(a.ConnectedTo)
		if m.Rand.IntN(4) == 0 || a.Conditions.Calm {
			node = driver.Pick(m.Rand, m.Nodes())
		}
		return driver.Pick(m.Rand, []string{node.Address, node.ReplicaAddress})
	}})
	return m
}

// change sends the next version of the user, which is likely to differ in an area. If a command is given, the change
// often revokes that command or the area.
func (a *administrator) change(area, command string) {
	account, h := a.account, &a.account.history
	rules, one := account.rules.next(account.name, func(u *userRules) {
		switch {
		case u.incarnation != 0 && a.outage && a.Rand.IntN(2) == 0: // delete the user, so that a node that missed the last change may see only its successor
			u.incarnation = 0
		case u.incarnation != 0 && command != "" && a.Rand.IntN(2) == 0:
			u.revoke(area, driver.Pick(a.Rand, []string{command, "", ""}))
		default:
			u.drawEdit(a.Rand, area)
		}
	})
	h.Versions = append(h.Versions, permission.Version{Command: one.String(), Sent: a.Now(), Selectors: rules.selectors()})
	r := a.Exchange(one.MayFail())[0]
	a.outage = r.Ended-r.Began > 150*time.Millisecond
	switch {
	case r.OK():
		account.rules = rules
		account.changes = append(account.changes, change{driver.Period{From: r.Began, To: r.Ended}, rules.version})
		sighting := permission.Sighting{Node: a.NodeOf(a.ConnectedTo).Address, At: r.Ended, Version: rules.version}
		h.Sightings = append(h.Sightings, sighting)
	case a.Excuses(exempt.CommittedUserChange, driver.Mentions(r.Value, "the change is committed")):
		account.rules = rules
	case r.Outcome == driver.Unknown:
		a.account = a.newAccount()
	case r.Outcome == driver.Rejected:
		a.Judge(one, r.Value)
		fallthrough
	default:
		h.Versions = h.Versions[:rules.version]
	}
}

// sight asks a node which version of a user it has, and records the answer. It returns -1 if the node does not answer.
func (account *account) sight(c *driver.Client) int {
	r := c.Do(driver.Read("ACL", "GETUSER", account.name))
	if !r.OK() {
		return -1
	}
	for version := range account.history.Versions {
		if driver.Mentions(r.Value, userMarker(version)) {
			node := c.NodeOf(c.ConnectedTo).Address
			account.history.Sightings = append(account.history.Sightings, permission.Sighting{Node: node, At: r.Ended, Version: version})
			return version
		}
	}
	return 0
}

// inspect checks the informational ACL commands and ACL DRYRUN at the administrator's node, provided that the node has
// the user's last version.
func (a *administrator) inspect(area string) {
	account := a.account
	if account.sight(a.Client) != account.rules.version {
		return
	}
	a.ask()
	a.findInLog()
	step := a.member.drawStep(area)
	r := a.Exchange(driver.Read("ACL", "DRYRUN", account.name, step.Words).MayFail())[0]
	if !r.OK() {
		return
	}
	attempt := account.record(a.Client, "ACL DRYRUN of "+step.String(), r, step.needs)
	if string(r.Text) != "OK" {
		attempt.Verdict = permission.Denied
	}
}

// record adds an attempt to the history.
func (account *account) record(c *driver.Client, text string, r driver.Result, needs ...permission.Rights) *permission.Attempt {
	attempt := &permission.Attempt{
		Text: fmt.Sprintf("%s of %s as %s", text, c.Name, account.name), Node: c.NodeOf(c.ConnectedTo).Address,
		Began: r.Began, Ended: r.Ended, Needs: needs, Verdict: verdictOf(r),
	}
	account.history.Attempts = append(account.history.Attempts, attempt)
	return attempt
}

func isDenial(v reply.Value) bool {
	code := driver.ErrorCode(v)
	return v.IsError() && (code == "NOPERM" || code == "WRONGPASS" || driver.Mentions(v, "The user executing the script can't") ||
		driver.Mentions(v, "this user has no permissions"))
}

func verdictOf(r driver.Result) permission.Verdict {
	switch {
	case isDenial(r.Value):
		return permission.Denied
	case r.OK():
		return permission.Allowed
	case r.Outcome == driver.Unknown:
		return permission.Unknown
	}
	return permission.Refused
}

// overhear subscribes to the users' channels, and records which of their messages were published.
func (u *users) overhear(c *driver.Client) {
	handle := func(v reply.Value) bool {
		if len(v.Items) == 4 {
			u.heard[string(v.Items[3].Text)] = true
		}
		return false
	}
	for c.Working() {
		if c.Conn == nil && !c.Do(driver.Read("PSUBSCRIBE", "users:*")).OK() {
			c.Disconnect()
			c.Sleep(100 * time.Millisecond)
		}
		c.Listen(time.Second, handle)
	}
}

// findEffects looks for the keys and messages of all attempts.
func (u *users) findEffects(c *driver.Client) {
	const keysPerPipeline = 64
	for effects := range slices.Chunk(u.effects, keysPerPipeline) {
		commands := make([]driver.Command, len(effects))
		for i, e := range effects {
			commands[i] = driver.Read("EXISTS", e.name)
		}
		results, ok := c.Insist(commands...)
		if !ok {
			return
		}
		for i, e := range effects {
			if driver.Number(results[i].Value) > 0 || u.heard[e.name] {
				e.attempt.TookEffect = true
			}
		}
	}
}

// awaitSpread waits until a node shows the last version of every user. It skips a node that is not running.
func (u *users) awaitSpread(c *driver.Client) {
	deadline := c.Now() + driver.RecoveryTime
	for _, account := range u.accounts {
		if len(account.history.Versions) > account.rules.version+1 { // its last change has an unknown outcome
			continue
		}
		h, version := &account.history, account.sight(c)
		for version >= 0 && version != h.Last() && c.Now() < deadline {
			c.Sleep(time.Second)
			version = account.sight(c)
		}
		if !c.Excuses(exempt.StoppedNode, version < 0) {
			h.Final = append(h.Final, permission.Sighting{Node: c.ConnectedTo, At: c.Now(), Version: version})
		}
	}
}
