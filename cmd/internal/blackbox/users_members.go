package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/permission"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A member is a client that logs in as a restricted user.
type member struct {
	*client
	*users
	// The login of the open connection.
	account *account
	stay    permission.Rights // what the connection needs to stay open
}

// A userStep is a command together with the rights that it needs.
type userStep struct {
	command
	area   string // of its first argument
	needs  permission.Rights
	effect string // a key or payload that it creates, or empty
}

func (m *member) drawStep(area string) userStep {
	token, other := m.token(), pick(m.rand, userAreas)
	fresh, secret := area+token, area+"secret"
	step := pick(m.rand, []userStep{
		{command: read("GET", secret), needs: permission.Rights{mayRun("get"), mayRead(area)}},
		{command: read("GET", secret), needs: permission.Rights{mayRun("get"), mayRead(area)}},
		{command: read("STRLEN", secret), needs: permission.Rights{mayRun("other"), maySee(area)}},
		{command: read("MGET", secret, other+"secret"), needs: permission.Rights{mayRun("other"), mayRead(area), mayRead(other)}},
		{command: write("RPUSH", fresh, 1), needs: permission.Rights{mayRun("rpush"), mayWrite(area)}, effect: fresh},
		{command: write("SET", fresh, 1, "GET"), needs: permission.Rights{mayRun("other"), mayRead(area), mayWrite(area)}, effect: fresh},
		{command: write("MSET", fresh, 1, other+token, 1), needs: permission.Rights{mayRun("mset"), mayWrite(area), mayWrite(other)}, effect: fresh},
		{command: write("COPY", secret, other+token), needs: permission.Rights{mayRun("other"), mayRead(area), mayWrite(other)}, effect: other + token},
		{command: write("PUBLISH", area+"news", token), needs: permission.Rights{mayRun("publish"), mayPublish(area)}, effect: token},
		{command: write("SPUBLISH", area+"news", token), needs: permission.Rights{mayRun("other"), mayPublish(area)}},
		{command: write("BLPOP", fresh, other+token, "0.01").blocking(10 * time.Millisecond), needs: blockingRights(area, other)},
	})
	step.area, step.command = area, step.mayFail()
	return step
}

func blockingRights(areas ...string) permission.Rights {
	rights := permission.Rights{mayRun("blpop")}
	for _, area := range areas {
		rights = append(rights, mayRead(area), mayWrite(area))
	}
	return rights
}

// drawSteps returns steps that begin in an area.
func (m *member) drawSteps(area string, w way) (steps []userStep, commands []command) {
	for n := 1 + m.rand.IntN(3); len(steps) < n; {
		if step := m.drawStep(area); step.blocks == 0 || w != scripted {
			steps, commands = append(steps, step), append(commands, step.command)
			area = pick(m.rand, []string{area, pick(m.rand, userAreas)})
		}
	}
	return steps, commands
}

// logIn opens a connection for an account, unless the member has one. It reports whether the member is logged in.
func (m *member) logIn(account *account) bool {
	if m.conn != nil && m.account == account {
		return true
	}
	m.disconnect()
	if !m.connect() {
		return false
	}
	if m.rand.IntN(2) == 0 { // the connection is still the default user's
		account.sight(m.client)
	}
	rules := account.rules
	if !m.authenticate(account, rules.password) {
		m.disconnect()
		return false
	}
	m.account, m.stay = account, permission.Rights{mayStay(rules.incarnation)}
	return true
}

func (m *member) authenticate(account *account, password int) bool {
	login := read("AUTH", account.name, userPassword(password))
	if m.resp3 {
		login = read("HELLO", 3, login.words)
	}
	r := m.exchange(login.mayFail())[0]
	attempt := account.record(m.client, login.String(), r, permission.Rights{mayLogIn(password)})
	// A node that has lost its disk and cannot reach the directory group starts without users (docs/users.md).
	if !r.ok() && !m.Conditions.Calm {
		attempt.Verdict = permission.Refused
	}
	if errorCode(r.Value) == "NOPERM" {
		attempt.Verdict = permission.Refused // the connection's previous user was deleted
	}
	return r.ok()
}

// try sends some commands in a random way.
func (m *member) try(account *account, area string) {
	if !m.logIn(account) {
		return
	}
	// A failed login leaves the connection with its user.
	if m.rand.IntN(20) == 0 && m.authenticate(account, m.rand.IntN(account.rules.version+1)) {
		m.disconnect()
	}
	if m.conn == nil {
		return
	}
	w, began := m.drawWay(), m.now()
	steps, commands := m.drawSteps(area, w)
	m.recordSteps(w, began, steps, m.send(w, commands...))
}

// survey reads from every area and then writes to every area, beginning with a given one. A node may answer such short reads
// on a path of their own, several at a time, and may handle consecutive SET commands as one request.
func (m *member) survey(account *account, first string) {
	if !m.logIn(account) {
		return
	}
	var reads, writes []userStep
	for i := range userAreas {
		area := userAreas[(slices.Index(userAreas, first)+i)%len(userAreas)]
		fresh := area + m.token()
		reads = append(reads, userStep{command: read("GET", area+"secret"), area: area, needs: permission.Rights{mayRun("get"), mayRead(area)}})
		writes = append(writes, userStep{command: write("SET", fresh, 1), area: area, needs: permission.Rights{mayRun("other"), mayWrite(area)}, effect: fresh})
	}
	// A denied read sends those behind it down the normal path, so the reads are also sent alone.
	for _, steps := range append([][]userStep{reads, writes}, slices.Collect(slices.Chunk(reads, 1))...) {
		var commands []command
		for _, step := range steps {
			commands = append(commands, step.mayFail())
		}
		m.recordSteps(pipelined, m.now(), steps, m.exchange(commands...))
	}
}

// accompany keeps using an administrator's user at any node. A second connection finds out which version that node has.
func (m *member) accompany(a *administrator) {
	observer := m.newClient(options{steady: true, address: func() string { return m.connectedTo }})
	defer observer.disconnect()
	for m.pause() {
		if m.conn != nil && m.rand.IntN(2) == 0 {
			if observer.connectedTo != m.connectedTo {
				observer.disconnect()
			}
			m.account.sight(observer)
		}
		if m.rand.IntN(4) == 0 {
			m.survey(a.account, pick(m.rand, userAreas))
		} else {
			m.try(a.account, pick(m.rand, userAreas))
		}
	}
}

// tryAcrossChange queues a transaction, calls change with one of its commands, and then sends EXEC.
func (m *member) tryAcrossChange(account *account, area string, change func(command string)) {
	if !m.logIn(account) {
		return
	}
	steps, commands := m.drawSteps(area, scripted)
	inScript, began := m.rand.IntN(2) == 0, m.now()
	queued, w := commands, transaction
	if inScript {
		queued, w = []command{asScript(nil, commands...)}, scripted
	}
	m.exchange(slices.Insert(slices.Clone(queued), 0, read("MULTI").mayFail())...)
	change(steps[0].needs[0][len(mayRun("")):])
	results := m.unpack(queued, m.exchange(together(queued, "EXEC"))[0])
	if inScript {
		results = m.unpack(commands, results[0])
	}
	m.recordSteps(w, began, steps, results)
}

// recordSteps adds the results of steps that were sent in some way. A transaction may also be denied while its commands
// are queued, which began at the given time.
func (m *member) recordSteps(w way, began time.Duration, steps []userStep, results []result) {
	// If no step has run, any of them may have caused the error, as may the script's declared key or the padding.
	var suspects []permission.Rights
	if w.atomic() && !slices.ContainsFunc(results, result.ok) {
		for _, step := range steps {
			suspects = append(suspects, step.needs)
		}
		if w != transaction {
			area := steps[0].area
			suspects = append(suspects, permission.Rights{mayRun("other"), mayRead(area), mayWrite(area)})
		}
	}
	for i, step := range steps {
		r, needs := results[i], []permission.Rights{m.stay, step.needs}
		if w == scripted {
			needs = append(needs, permission.Rights{mayRun("eval")})
		}
		if r.outcome == Rejected && !isDenial(r.Value) {
			m.failf(ErrorsDocumented, "%s returned the error %s, which is no denial", step, show(r.Value))
		}
		if isDenial(r.Value) && suspects != nil {
			r.began, needs = began, append(needs, suspects...)
		}
		attempt := m.account.record(m.client, fmt.Sprint(w, " ", step), r, needs...)
		if step.effect != "" {
			m.effects = append(m.effects, userEffect{step.effect, attempt})
		}
	}
}

// A userWait is a command that outlasts a change of its user, and later reveals what another client does.
type userWait struct {
	userStep                    // what begins it
	continues permission.Rights // what it needs from then on
	trigger   command           // makes it reveal the token
	closes    bool              // its connection is closed if it may not continue
}

func drawWait(c *client, area, token string) userWait {
	channel, key := area+"news", area+token
	subscription := func(verb, name, publish string) userWait {
		step := userStep{command: read(verb, name), needs: permission.Rights{mayRun("other"), mayPublish(area)}}
		return userWait{step, step.needs[1:], write(publish, channel, token), true}
	}
	pop := userStep{command: write("BLPOP", key, 5), needs: blockingRights(area)}
	monitor := userStep{command: read("MONITOR"), needs: permission.Rights{mayRun("monitor")}}
	tracking := userStep{command: read("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "users:"), needs: permission.Rights{mayRun("other")}}
	return pick(c.rand, []userWait{
		subscription("SUBSCRIBE", channel, "PUBLISH"),
		subscription("PSUBSCRIBE", area+"*", "PUBLISH"),
		subscription("SSUBSCRIBE", channel, "SPUBLISH"),
		{pop, pop.needs, write("RPUSH", key, token), true},
		{pop, pop.needs, write("RPUSH", key, token), true},
		{monitor, monitor.needs, read("ECHO", token), true},
		{tracking, permission.Rights{maySee(area)}, write("SET", key, 1), false},
		{tracking, permission.Rights{maySee(area)}, write("MSET", key, 1, pick(c.rand, userAreas)+"secret", 1), false},
	})
}

// changeDuringWait begins a wait, changes its user, and tries whether the wait continues.
func (a *administrator) changeDuringWait(area string) {
	const revealTime = 200 * time.Millisecond
	m, account, token := a.newMember(3), a.account, a.token()
	defer m.disconnect()
	if !m.logIn(account) {
		return
	}
	wait := drawWait(a.client, area, token)
	record := func(text string, r result, needs permission.Rights) {
		r.ended = m.now()
		account.record(m.client, text+wait.String(), r, m.stay, needs)
	}
	first := result{outcome: Succeeded, began: m.now()}
	if wait.name() == "BLPOP" {
		m.transmit(encode([]command{wait.command}))
		m.sleep(drawRaceDelay(m.client))
	} else {
		keep := func(v reply.Value) bool {
			first.Value = v
			return true
		}
		if !m.converse(keep, wait.command) {
			return
		}
		if first.IsError() {
			first.outcome = m.judge(wait.mayFail(), first.Value)
		}
		record("", first, wait.needs)
		if !first.ok() {
			return
		}
	}
	a.change(area, wait.needs[0][len(mayRun("")):])
	triggered := a.exchange(wait.trigger)[0]
	switch revealed := m.listen(revealTime, func(v reply.Value) bool { return mentions(v, token) && !v.IsError() }); {
	case revealed:
		record("a revelation after ", result{outcome: Succeeded, began: triggered.began}, wait.continues)
	case m.conn == nil && m.Conditions.Calm:
		closed := result{Value: reply.Value{Kind: '-', Text: []byte("NOPERM")}, began: first.began}
		record("the connection of ", closed, wait.needs)
	case wait.closes && wait.name() != "BLPOP":
		began, echo := m.now(), a.token()
		if m.converse(func(v reply.Value) bool { return mentions(v, echo) }, read("PING", echo)) {
			record("an open connection after ", result{outcome: Succeeded, began: began}, wait.continues)
		}
	}
}
