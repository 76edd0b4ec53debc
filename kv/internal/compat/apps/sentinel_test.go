package apps_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A sentinelClient has a driver that finds its master through Sentinels. Their hosts are in the variable SENTINELS, and
// their port is the driver's last argument. The passwords are in PASSWORD and SENTINEL_PASSWORD. The driver's own server
// fails, so it repeats a step that fails, and reports only the steps that were acknowledged.
type sentinelClient struct {
	name    string
	command []string
	// timeout is how long the driver's settings make it wait for a silent host. The guarantee allows that much more time.
	timeout time.Duration
	// withoutLogin says that the client has a password only for the data servers.
	withoutLogin bool
	list         sentinelList
	// alsoAtStandalonePort adds a run in which the standalone ports are the Sentinels.
	alsoAtStandalonePort bool
	// faultBetweenJobs says that the client loses a job that its worker is just taking, as it does on Redis. Its driver
	// sleeps after each step, and the fault must begin during that sleep.
	faultBetweenJobs bool
}

// A sentinelList says which Sentinels a client is given, and in which order.
type sentinelList int

const (
	// masterFirst makes a client lose its first Sentinel together with its master.
	masterFirst sentinelList = iota
	// masterOnly does the same to a client that would use whichever Sentinel answers first. It learns the others from that one.
	masterOnly
	masterLast
)

func (l sentinelList) order(hosts []*host, master int) []*host {
	switch l {
	case masterFirst:
		return slices.Concat(hosts[master:], hosts[:master])
	case masterLast:
		return slices.Concat(hosts[master+1:], hosts[:master+1])
	}
	return hosts[master : master+1]
}

var (
	inPython = []string{built("apps/python/bin/python"), "drivers/sentinel.py"}
	inGo     = []string{built("apps/driver")}
	inNode   = []string{"node", "drivers/sentinel.js"}
	inRuby   = []string{"ruby", "drivers/sentinel.rb"}
)

var sentinelClients = []sentinelClient{
	{name: "redis-py", command: inPython, timeout: 4 * time.Second, alsoAtStandalonePort: true},
	{name: "celery", command: inPython, timeout: 3 * time.Second, faultBetweenJobs: true},
	{name: "go-redis", command: inGo, timeout: 2 * time.Second, list: masterOnly, alsoAtStandalonePort: true},
	{name: "go-redis-subscriber", command: inGo, timeout: 4 * time.Second, list: masterOnly},
	{name: "rueidis", command: inGo, timeout: 4 * time.Second},
	{name: "ioredis", command: inNode, alsoAtStandalonePort: true},
	{name: "node-redis", command: inNode, timeout: 3 * time.Second},
	{name: "node-redis-defaults", command: inNode, list: masterLast, alsoAtStandalonePort: true},
	{name: "redis-rb", command: inRuby, timeout: 4 * time.Second},
	{name: "sidekiq", command: inRuby, timeout: 4 * time.Second, faultBetweenJobs: true},
	{name: "predis", command: []string{"php", "drivers/sentinel.php"}, timeout: 4 * time.Second, withoutLogin: true},
	{name: "gitea", command: inPython, timeout: 2 * time.Second, list: masterOnly, withoutLogin: true, faultBetweenJobs: true},
	{name: "haproxy-role", command: inPython, timeout: 4 * time.Second, withoutLogin: true},
	{name: "haproxy-sentinels", command: inPython, timeout: 4 * time.Second, withoutLogin: true},
}

// A fault hits the master's host, and so also the Sentinel on it.
type fault struct {
	name   string
	silent bool // the master's clients hear nothing from it
	inject func(*host)
	heal   func(*host)
}

var faults = []fault{
	{name: "kill", inject: func(h *host) { h.signal(syscall.SIGKILL) }, heal: func(*host) {}},
	{name: "freeze", silent: true, inject: func(h *host) { h.signal(syscall.SIGSTOP) }, heal: func(h *host) { h.signal(syscall.SIGCONT) }},
	{name: "cut", silent: true, inject: func(h *host) { h.cut("10.0.0.0/24") }, heal: (*host).reconnect},
	// The clients still reach the master, but the other servers do not.
	{name: "split", inject: func(h *host) { h.cut("10.0.0.1-10.0.0.3") }, heal: (*host).reconnect},
}

const (
	// serviceTime is the guarantee: how soon after a fault an application is served again.
	serviceTime = 10 * time.Second
	// maxFaultTime is when a fault is healed although the client still waits.
	maxFaultTime = 30 * time.Second
	// samePause is the difference below which two pauses count as equally long. Retries have random delays.
	samePause = time.Second
)

// The servers of a run are Redis, Understudy with a partition count, or Understudy without Sentinel ports.
const (
	redisServers      = "redis"
	standaloneServers = "standalone"
)

// An outcome is what a client has experienced in one run.
type outcome struct {
	pause    time.Duration // the longest time between two steps, at most maxFaultTime
	verified bool          // the driver has found the effects of all its steps
}

// noFailover is the reason to repeat a run on Redis. After a split vote, Redis's Sentinels wait for minutes, and that pause
// must not excuse a long pause on Understudy.
const noFailover = "the Sentinels of Redis have not replaced the master"

// outcomeLine carries an outcome out of the isolated process.
var outcomeLine = regexp.MustCompile(`longest pause: (\S+), all steps verified: (\w+)`)

func (o outcome) String() string {
	text := fmt.Sprintf("%.1f", o.pause.Seconds())
	if o.pause >= maxFaultTime {
		text = "hangs"
	}
	if !o.verified {
		text += " (failed)"
	}
	return text
}

// TestAppsWithSentinel takes the master away from each client, on Understudy and on Redis, and prints a table of the pauses.
func TestAppsWithSentinel(t *testing.T) {
	counts := slices.DeleteFunc(strings.Fields(*partitions), func(count string) bool { return count == changing })
	if *onRedis {
		counts = nil
	}
	var results table
	if !isInside() {
		t.Cleanup(func() { results.print(t.Output(), counts) })
	}
	for _, c := range sentinelClients {
		t.Run("sentinel-"+c.name, func(t *testing.T) {
			t.Parallel()
			for _, f := range faults {
				t.Run(f.name, func(t *testing.T) {
					t.Parallel()
					compare(t, c, f, counts, &results)
				})
			}
		})
	}
}

// compare runs one client with one fault on each kind of servers, and checks the outcomes.
func compare(t *testing.T, c sentinelClient, f fault, counts []string, results *table) {
	ours := slices.Clone(counts)
	if c.alsoAtStandalonePort && f.name == "kill" && !*onRedis {
		ours = append(ours, standaloneServers)
	}
	limit := serviceTime
	if f.silent {
		limit += c.timeout
	}
	t.Run(redisServers, func(t *testing.T) {
		if o, found := measure(t, c, f, redisServers); found {
			results.add(cell{c.name, f.name, redisServers}, o)
		}
	})
	onRedis, _ := results.get(cell{c.name, f.name, redisServers})
	for _, servers := range ours {
		t.Run(servers, func(t *testing.T) {
			o, found := measure(t, c, f, servers)
			if !found {
				return
			}
			results.add(cell{c.name, f.name, servers}, o)
			if !o.verified {
				t.Error("the driver has failed to verify its steps")
			}
			if o.pause > limit && o.pause > onRedis.pause+samePause {
				t.Errorf("the pause of %v exceeds the limit of %v, and the pause of %v on Redis", o.pause, limit, onRedis.pause)
			}
		})
	}
}

// measure runs a client in an isolated process. Within that process, it only logs the outcome and reports false.
func measure(t *testing.T, c sentinelClient, f fault, servers string) (o outcome, found bool) {
	if isInside() {
		o = disturb(t, c, f, servers)
		t.Logf("longest pause: %v, all steps verified: %v", o.pause.Round(time.Millisecond), o.verified)
		return o, false
	}
	output, passed := isolate(t, patience)
	for repeats := 0; repeats < 3 && bytes.Contains(output, []byte(noFailover)); repeats++ {
		t.Log(noFailover)
		output, passed = isolate(t, patience)
	}
	_, _ = t.Output().Write(output)
	match := outcomeLine.FindSubmatch(output)
	if !passed || match == nil {
		t.Fatal("the run did not complete")
	}
	pause, err := time.ParseDuration(string(match[1]))
	check(t, err)
	return outcome{pause: pause, verified: string(match[2]) == "true"}, true
}

// disturb starts the servers and the client, injects the fault, and heals it after the client has been served for a while.
func disturb(t *testing.T, c sentinelClient, f fault, servers string) outcome {
	d := deployment{hosts: newHosts(t, 3), sentinelPort: sentinelPort, password: rand.Text()}
	if !c.withoutLogin {
		d.sentinelPassword = d.password
	}
	switch servers {
	case redisServers:
		d.startRedis(t)
	case standaloneServers:
		d.sentinelPort = dataPort
		d.startUnderstudy(t, "1")
	default:
		d.startUnderstudy(t, servers)
	}
	master := d.master(t, d.hosts[0])
	survivor := (master + 1) % len(d.hosts)
	variables := d.variables(c.list.order(d.hosts, master))
	driver := startDriver(t, append(slices.Clone(c.command), "sentinel-"+c.name), strconv.Itoa(d.sentinelPort), variables...)
	w := stepWatch{t: t, steps: driver.steps}
	w.await(0, nil)
	w.await(time.Second, nil)
	if d.master(t, d.hosts[survivor]) != master {
		t.Fatal("the master changed before the fault")
	}

	w.await(0, nil) // the fault follows an acknowledgment immediately
	w.pause = 0
	if c.faultBetweenJobs { // on a busy machine, the injection takes longer than the driver sleeps
		check(t, driver.cmd.Process.Signal(syscall.SIGSTOP))
		f.inject(d.hosts[master])
		w.last = time.Now()
		check(t, driver.cmd.Process.Signal(syscall.SIGCONT))
	} else {
		f.inject(d.hosts[master])
	}
	// In six seconds, both kinds of servers have noticed the fault. The client must then keep being served.
	if giveUp := time.After(maxFaultTime); w.await(6*time.Second, giveUp) {
		w.await(2*time.Second, giveUp)
	}
	if servers == redisServers && d.master(t, d.hosts[survivor]) == master {
		t.Skip(noFailover)
	}
	f.heal(d.hosts[master])
	// The former master's return must do no harm either.
	if giveUp := time.After(maxFaultTime); !w.await(0, giveUp) || !w.await(3*time.Second, giveUp) {
		return outcome{pause: maxFaultTime}
	}
	return outcome{pause: min(w.pause, maxFaultTime), verified: driver.finish() == nil}
}

// A stepWatch finds the longest pause between the steps of a driver.
type stepWatch struct {
	t     *testing.T
	steps <-chan time.Time
	last  time.Time
	pause time.Duration
}

// await returns at the first step after a delay. It reports false if giveUp fires first.
func (w *stepWatch) await(delay time.Duration, giveUp <-chan time.Time) bool {
	for end := time.Now().Add(delay); w.last.Before(end); {
		select {
		case step, running := <-w.steps:
			if !running {
				w.t.Fatal("the driver has exited")
			}
			w.pause = max(w.pause, step.Sub(w.last))
			w.last = step
		case <-giveUp:
			return false
		}
	}
	return true
}
