package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/permission"
	"github.com/understudy-kv/understudy/kv/reply"
)

// users is the state of the workload for restricted users. Each administrator keeps changing one user, while clients
// that are logged in as that user try what they may and may not do. Package permission checks the history.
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
}

// An administrator changes a user, and tries the user's permissions right before and after each change.
type administrator struct {
	*client
	*users
	account *account
	member  *member
	// outage is set if the last change was slow, so that some node has probably missed it.
	outage bool
}

// mayHaveUsers holds for few plans, so the workload runs in all of them.
func mayHaveUsers(c Conditions) bool { return atNewestLevel(c) && !c.Static }

func runUsers(w *workload) {
	u := &users{heard: map[string]bool{}}
	// The changes of two administrators conflict, although they concern different users.
	for range 2 {
		a := &administrator{users: u, account: u.newAccount()}
		w.spawn(options{steady: true}, func(c *client) {
			a.client = c
			a.work()
		})
		w.spawn(options{replicaPort: w.rand.IntN(3) == 0}, func(c *client) {
			(&member{client: c, users: u}).accompany(a)
		})
	}
	w.spawn(options{protocol: 2, steady: true}, u.overhear)
	w.join()
	w.spawn(options{}, u.findEffects)
	for _, node := range w.nodes() {
		w.spawn(options{steady: true, address: func() string { return node.Address }}, u.awaitSpread)
	}
	w.join()
	var attempts []*permission.Attempt
	for _, a := range u.accounts {
		w.fail(permission.Check(&a.history)...)
		attempts = append(attempts, a.history.Attempts...)
	}
	denied := func(a *permission.Attempt) bool { return a.Verdict == permission.Denied }
	w.require(slices.ContainsFunc(attempts, denied), "no command was denied")
}

func (u *users) newAccount() *account {
	a := &account{name: fmt.Sprint("user", len(u.accounts))}
	a.history.Versions = []permission.Version{{Command: "the start"}}
	u.accounts = append(u.accounts, a)
	return a
}

// token returns a text that is unique in the run, and is no part of another token.
func (u *users) token() string {
	u.tokens++
	return fmt.Sprintf("t%d.", u.tokens)
}

func (a *administrator) work() {
	a.member = a.newMember(0)
	defer a.member.disconnect()
	for _, area := range userAreas {
		a.do(write("SET", area+"secret", 1))
	}
	for a.pause() {
		if a.rand.IntN(5) == 0 { // the next change is made at a node that may have missed this one
			a.disconnect()
		}
		if !a.connect() {
			continue
		}
		if a.rand.IntN(3) == 0 {
			a.member.disconnect()
		}
		area := pick(a.rand, userAreas)
		switch n := a.rand.IntN(8); {
		case a.account.rules.incarnation == 0:
			a.change(area, "")
			a.member.try(a.account, area)
		case n < 3:
			a.changeDuringWait(area)
		case n < 4:
			a.member.tryAcrossChange(a.account, area, func(command string) { a.change(area, command) })
			a.member.survey(a.account, area)
		case n < 6:
			a.member.try(a.account, area)
			a.change(area, pick(a.rand, []string{"", "other", "other", "get", "rpush", "mset", "publish", "eval"}))
			if a.rand.IntN(2) == 0 {
				a.member.survey(a.account, area)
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
	m.client = a.newClient(options{steady: true, protocol: protocol, address: func() string {
		node := a.nodeOf(a.connectedTo)
		if m.rand.IntN(4) == 0 || a.Conditions.Calm {
			node = pick(m.rand, m.nodes())
		}
		return pick(m.rand, []string{node.Address, node.ReplicaAddress})
	}})
	return m
}

// change sends the next version of the user, which is likely to differ in an area. If a command is given, the change
// often revokes that command or the area.
func (a *administrator) change(area, command string) {
	account, h := a.account, &a.account.history
	rules, one := account.rules.next(account.name, func(u *userRules) {
		switch {
		case u.incarnation != 0 && a.outage && a.rand.IntN(2) == 0: // that node may see only the next user of this name
			u.incarnation = 0
		case u.incarnation != 0 && command != "" && a.rand.IntN(2) == 0:
			u.revoke(area, pick(a.rand, []string{command, "", ""}))
		default:
			u.drawEdit(a.rand, area)
		}
	})
	h.Versions = append(h.Versions, permission.Version{Command: one.String(), Sent: a.now(), Selectors: rules.selectors()})
	r := a.exchange(one.mayFail())[0]
	a.outage = r.ended-r.began > 150*time.Millisecond
	switch {
	case r.ok():
		// The reply waits for every reachable node, and a node can always reach itself.
		sighting := permission.Sighting{At: r.ended, Version: rules.version}
		account.rules = rules
		if !a.Conditions.Calm {
			sighting.Node = a.nodeOf(a.connectedTo).Address
		}
		h.Sightings = append(h.Sightings, sighting)
	case mentions(r.Value, "the change is committed"):
		account.rules = rules
	case r.outcome == Unknown:
		a.account = a.newAccount()
	case r.outcome == Rejected:
		a.judge(one, r.Value)
		fallthrough
	default:
		h.Versions = h.Versions[:rules.version]
	}
}

// sight asks a node which version of a user it has, and returns -1 if it does not answer.
func (account *account) sight(c *client) int {
	r := c.do(read("ACL", "GETUSER", account.name))
	if !r.ok() {
		return -1
	}
	for version := range account.history.Versions {
		if mentions(r.Value, userMarker(version)) {
			node := c.nodeOf(c.connectedTo).Address
			account.history.Sightings = append(account.history.Sightings, permission.Sighting{Node: node, At: r.ended, Version: version})
			return version
		}
	}
	return 0
}

// inspect asks the administrator's node about the user, if it has the last version, and has it judge a command without
// running it.
func (a *administrator) inspect(area string) {
	account := a.account
	if account.sight(a.client) != account.rules.version {
		return
	}
	a.ask()
	a.findInLog()
	step := a.member.drawStep(area)
	r := a.exchange(read("ACL", "DRYRUN", account.name, step.words).mayFail())[0]
	if !r.ok() {
		return
	}
	attempt := account.record(a.client, "ACL DRYRUN of "+step.String(), r, step.needs)
	if string(r.Text) != "OK" {
		attempt.Verdict = permission.Denied
	}
}

// record adds an attempt to the history.
func (account *account) record(c *client, text string, r result, needs ...permission.Rights) *permission.Attempt {
	attempt := &permission.Attempt{
		Text: fmt.Sprintf("%s of %s as %s", text, c.name, account.name), Node: c.nodeOf(c.connectedTo).Address,
		Began: r.began, Ended: r.ended, Needs: needs, Verdict: verdictOf(r),
	}
	account.history.Attempts = append(account.history.Attempts, attempt)
	return attempt
}

func isDenial(v reply.Value) bool {
	code := errorCode(v)
	return v.IsError() && (code == "NOPERM" || code == "WRONGPASS" || mentions(v, "The user executing the script can't") ||
		mentions(v, "this user has no permissions"))
}

func verdictOf(r result) permission.Verdict {
	switch {
	case isDenial(r.Value):
		return permission.Denied
	case r.ok():
		return permission.Allowed
	case r.outcome == Unknown:
		return permission.Unknown
	}
	return permission.Refused
}

// overhear notes which messages of the restricted users were published.
func (u *users) overhear(c *client) {
	handle := func(v reply.Value) bool {
		if len(v.Items) == 4 {
			u.heard[string(v.Items[3].Text)] = true
		}
		return false
	}
	for c.working() {
		if c.conn == nil && !c.do(read("PSUBSCRIBE", "users:*")).ok() {
			c.disconnect()
			c.sleep(100 * time.Millisecond)
		}
		c.listen(time.Second, handle)
	}
}

// findEffects looks for the keys and messages of all attempts.
func (u *users) findEffects(c *client) {
	const keysPerPipeline = 64
	for effects := range slices.Chunk(u.effects, keysPerPipeline) {
		commands := make([]command, len(effects))
		for i, e := range effects {
			commands[i] = read("EXISTS", e.name)
		}
		results, ok := c.insist(commands...)
		if !ok {
			return
		}
		for i, e := range effects {
			if number(results[i].Value) > 0 || u.heard[e.name] {
				e.attempt.TookEffect = true
			}
		}
	}
}

// awaitSpread waits until a node shows the last version of every user. It does not judge a node that is not running.
func (u *users) awaitSpread(c *client) {
	deadline := c.now() + recoveryTime
	for _, account := range u.accounts {
		if len(account.history.Versions) > account.rules.version+1 { // its last change has an unknown outcome
			continue
		}
		h, version := &account.history, account.sight(c)
		for version >= 0 && version != h.Last() && c.now() < deadline {
			c.sleep(time.Second)
			version = account.sight(c)
		}
		if version >= 0 {
			h.Final = append(h.Final, permission.Sighting{Node: c.connectedTo, At: c.now(), Version: version})
		}
	}
}
