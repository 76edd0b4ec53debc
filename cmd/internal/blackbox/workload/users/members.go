package users

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/users/permission"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A member is a client that logs in as a restricted user.
type member struct {
	*driver.Client
	*users
	// The login of the open connection.
	account *account
	stay    permission.Rights // what the connection needs to stay open
}

// A userStep is a command together with the rights that it needs.
type userStep struct {
	driver.Command
	area   string // of its first argument
	needs  permission.Rights
	effect string // a key or payload that it creates, or empty
}

func (m *member) drawStep(area string) userStep {
	token, other := m.token(), driver.Pick(m.Rand, userAreas)
	fresh, secret := area+token, area+"secret"
	step := driver.Pick(m.Rand, []userStep{
		{Command: driver.Read("GET", secret), needs: permission.Rights{mayRun("get"), mayRead(area)}},
		{Command: driver.Read("GET", secret), needs: permission.Rights{mayRun("get"), mayRead(area)}},
		{Command: driver.Read("STRLEN", secret), needs: permission.Rights{mayRun("other"), maySee(area)}},
		{Command: driver.Read("MGET", secret, other+"secret"), needs: permission.Rights{mayRun("other"), mayRead(area), mayRead(other)}},
		{Command: driver.Write("RPUSH", fresh, 1), needs: permission.Rights{mayRun("rpush"), mayWrite(area)}, effect: fresh},
		{Command: driver.Write("SET", fresh, 1, "GET"), needs: permission.Rights{mayRun("other"), mayRead(area), mayWrite(area)}, effect: fresh},
		{Command: driver.Write("MSET", fresh, 1, other+token, 1), needs: permission.Rights{mayRun("mset"), mayWrite(area), mayWrite(other)}, effect: fresh},
		{Command: driver.Write("COPY", secret, other+token), needs: permission.Rights{mayRun("other"), mayRead(area), mayWrite(other)}, effect: other + token},
		{Command: driver.Write("PUBLISH", area+"news", token), needs: permission.Rights{mayRun("publish"), mayPublish(area)}, effect: token},
		{Command: driver.Write("SPUBLISH", area+"news", token), needs: permission.Rights{mayRun("other"), mayPublish(area)}},
		{Command: driver.Write("BLPOP", fresh, other+token, "0.01").Blocking(10 * time.Millisecond), needs: blockingRights(area, other)},
	})
	step.area, step.Command = area, step.MayFail()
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
func (m *member) drawSteps(area string, w driver.Way) (steps []userStep, commands []driver.Command) {
	for n := 1 + m.Rand.IntN(3); len(steps) < n; {
		if step := m.drawStep(area); step.Blocks == 0 || w != driver.Scripted {
			steps, commands = append(steps, step), append(commands, step.Command)
			area = driver.Pick(m.Rand, []string{area, driver.Pick(m.Rand, userAreas)})
		}
	}
	return steps, commands
}

// logIn opens a connection for an account, unless the member has one. It reports whether the member is logged in.
func (m *member) logIn(account *account) bool {
	if m.Conn != nil && m.account == account {
		return true
	}
	m.Disconnect()
	if !m.Connect() {
		return false
	}
	if m.Rand.IntN(2) == 0 { // the connection is still the default user's
		account.sight(m.Client)
	}
	rules := account.rules
	if !m.authenticate(account, rules.password) {
		m.Disconnect()
		return false
	}
	m.account, m.stay = account, permission.Rights{mayStay(rules.incarnation)}
	return true
}

func (m *member) authenticate(account *account, password int) bool {
	login := driver.Read("AUTH", account.name, userPassword(password))
	if m.RESP3 {
		login = driver.Read("HELLO", 3, login.Words)
	}
	r := m.Exchange(login.MayFail())[0]
	attempt := account.record(m.Client, login.String(), r, permission.Rights{mayLogIn(password)})
	if driver.ErrorCode(r.Value) == "NOPERM" {
		attempt.Verdict = permission.Refused // the connection's previous user was deleted
	}
	return r.OK()
}

// try sends some commands in a random way.
func (m *member) try(account *account, area string) {
	if !m.logIn(account) {
		return
	}
	// A failed login leaves the connection with its user.
	if m.Rand.IntN(20) == 0 && m.authenticate(account, m.Rand.IntN(account.rules.version+1)) {
		m.Disconnect()
	}
	if m.Conn == nil {
		return
	}
	w, began := m.DrawWay(), m.Now()
	steps, commands := m.drawSteps(area, w)
	m.recordSteps(w, began, steps, m.Send(w, commands...))
}

// visitAreas reads from every area and then writes to every area, beginning with a given one. It covers the node's fast
// paths, which answer short reads directly and merge consecutive writes into one request.
func (m *member) visitAreas(account *account, first string) {
	if !m.logIn(account) {
		return
	}
	var reads, writes []userStep
	for i := range userAreas {
		area := userAreas[(slices.Index(userAreas, first)+i)%len(userAreas)]
		fresh := area + m.token()
		reads = append(reads, userStep{Command: driver.Read("GET", area+"secret"), area: area, needs: permission.Rights{mayRun("get"), mayRead(area)}})
		writes = append(writes, userStep{
			Command: driver.Write("SET", fresh, 1), area: area, needs: permission.Rights{mayRun("other"), mayWrite(area)}, effect: fresh,
		})
	}
	// After a denied read, the following reads of a pipeline take the normal path. Each read is therefore also sent
	// separately.
	for _, steps := range append([][]userStep{reads, writes}, slices.Collect(slices.Chunk(reads, 1))...) {
		var commands []driver.Command
		for _, step := range steps {
			commands = append(commands, step.MayFail())
		}
		m.recordSteps(driver.Pipelined, m.Now(), steps, m.Exchange(commands...))
	}
}

// accompany keeps sending commands as an administrator's user, at any node. A second connection finds out which version
// of the user that node has.
func (m *member) accompany(a *administrator) {
	observer := m.NewClient(driver.Options{Steady: true, Address: func() string { return m.ConnectedTo }})
	defer observer.Disconnect()
	for m.TakePause() {
		if m.Conn != nil && m.Rand.IntN(2) == 0 {
			if observer.ConnectedTo != m.ConnectedTo {
				observer.Disconnect()
			}
			m.account.sight(observer)
		}
		if m.Rand.IntN(4) == 0 {
			m.visitAreas(a.account, driver.Pick(m.Rand, userAreas))
		} else {
			m.try(a.account, driver.Pick(m.Rand, userAreas))
		}
	}
}

// tryAcrossChange queues a transaction, calls change with one of its commands, and then sends EXEC.
func (m *member) tryAcrossChange(account *account, area string, change func(command string)) {
	if !m.logIn(account) {
		return
	}
	steps, commands := m.drawSteps(area, driver.Scripted)
	inScript, began := m.Rand.IntN(2) == 0, m.Now()
	queued, w := commands, driver.Transaction
	if inScript {
		queued, w = []driver.Command{driver.AsScript(nil, commands...)}, driver.Scripted
	}
	m.Exchange(slices.Insert(slices.Clone(queued), 0, driver.Read("MULTI").MayFail())...)
	change(steps[0].needs[0][len(mayRun("")):])
	results := m.Unpack(queued, m.Exchange(driver.Together(queued, "EXEC"))[0])
	if inScript {
		results = m.Unpack(commands, results[0])
	}
	m.recordSteps(w, began, steps, results)
}

// recordSteps adds the results of steps that were sent in some way. A transaction may also be denied while its commands
// are queued, which began at the given time.
func (m *member) recordSteps(w driver.Way, began time.Duration, steps []userStep, results []driver.Result) {
	// If no step has run, any of them may have caused the error, as may the script's declared key or the padding.
	var suspects []permission.Rights
	if w.Atomic() && !slices.ContainsFunc(results, driver.Result.OK) {
		for _, step := range steps {
			suspects = append(suspects, step.needs)
		}
		if w != driver.Transaction {
			area := steps[0].area
			suspects = append(suspects, permission.Rights{mayRun("other"), mayRead(area), mayWrite(area)})
		}
	}
	for i, step := range steps {
		r, needs := results[i], []permission.Rights{m.stay, step.needs}
		if w == driver.Scripted {
			needs = append(needs, permission.Rights{mayRun("eval")})
		}
		if r.Outcome == driver.Rejected && !isDenial(r.Value) {
			m.Failf(driver.ErrorsDocumented, "%s returned the error %s, which is no denial", step, driver.Show(r.Value))
		}
		if isDenial(r.Value) && suspects != nil {
			r.Began, needs = began, append(needs, suspects...)
		}
		attempt := m.account.record(m.Client, fmt.Sprint(w, " ", step), r, needs...)
		if step.effect != "" {
			m.effects = append(m.effects, userEffect{step.effect, attempt})
		}
	}
}

// A userWait is a long-lived command, such as SUBSCRIBE or BLPOP. It outlasts a change of its user, and can later
// reveal what another client does.
type userWait struct {
	userStep                    // the command that begins the wait
	continues permission.Rights // the rights that the wait needs to continue
	trigger   driver.Command    // the command that makes the wait receive the token
	closes    bool              // its connection is closed if it may not continue
}

func drawWait(c *driver.Client, area, token string) userWait {
	channel, key := area+"news", area+token
	subscription := func(verb, name, publish string) userWait {
		step := userStep{Command: driver.Read(verb, name), needs: permission.Rights{mayRun("other"), mayPublish(area)}}
		return userWait{step, step.needs[1:], driver.Write(publish, channel, token), true}
	}
	pop := userStep{Command: driver.Write("BLPOP", key, 5), needs: blockingRights(area)}
	monitor := userStep{Command: driver.Read("MONITOR"), needs: permission.Rights{mayRun("monitor")}}
	tracking := userStep{Command: driver.Read("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "users:"), needs: permission.Rights{mayRun("other")}}
	return driver.Pick(c.Rand, []userWait{
		subscription("SUBSCRIBE", channel, "PUBLISH"),
		subscription("PSUBSCRIBE", area+"*", "PUBLISH"),
		subscription("SSUBSCRIBE", channel, "SPUBLISH"),
		{pop, pop.needs, driver.Write("RPUSH", key, token), true},
		{pop, pop.needs, driver.Write("RPUSH", key, token), true},
		{monitor, monitor.needs, driver.Read("ECHO", token), true},
		{tracking, permission.Rights{maySee(area)}, driver.Write("SET", key, 1), false},
		{tracking, permission.Rights{maySee(area)}, driver.Write("MSET", key, 1, driver.Pick(c.Rand, userAreas)+"secret", 1), false},
	})
}

// changeDuringWait begins a wait, changes its user, and records whether the wait continues.
func (a *administrator) changeDuringWait(area string) {
	const revealTime = 200 * time.Millisecond
	m, account, token := a.newMember(3), a.account, a.token()
	defer m.Disconnect()
	if !m.logIn(account) {
		return
	}
	wait := drawWait(a.Client, area, token)
	record := func(text string, r driver.Result, needs permission.Rights) *permission.Attempt {
		r.Ended = m.Now()
		return account.record(m.Client, text+wait.String(), r, m.stay, needs)
	}
	first := driver.Result{Outcome: driver.Succeeded, Began: m.Now()}
	if wait.Name() == "BLPOP" {
		m.Transmit(driver.Encode([]driver.Command{wait.Command}))
		m.Sleep(m.DrawRaceDelay())
	} else {
		keep := func(v reply.Value) bool {
			first.Value = v
			return true
		}
		if !m.Converse(keep, wait.Command) {
			return
		}
		if first.IsError() {
			first.Outcome = m.Judge(wait.MayFail(), first.Value)
		}
		record("", first, wait.needs)
		if !first.OK() {
			return
		}
	}
	a.change(area, wait.needs[0][len(mayRun("")):])
	triggered := a.Exchange(wait.trigger)[0]
	switch revealed := m.Listen(revealTime, func(v reply.Value) bool { return driver.Mentions(v, token) && !v.IsError() }); {
	case revealed:
		record("a revelation after ", driver.Result{Outcome: driver.Succeeded, Began: triggered.Began}, wait.continues)
	case m.Conn == nil:
		closed := driver.Result{Value: reply.Value{Kind: '-', Text: []byte("NOPERM")}, Began: first.Began}
		account.closes = append(account.closes, record("the connection of ", closed, wait.needs))
	case wait.closes && wait.Name() != "BLPOP":
		began, echo := m.Now(), a.token()
		if m.Converse(func(v reply.Value) bool { return driver.Mentions(v, echo) }, driver.Read("PING", echo)) {
			record("an open connection after ", driver.Result{Outcome: driver.Succeeded, Began: began}, wait.continues)
		}
	}
}
