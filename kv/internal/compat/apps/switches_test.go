package apps_test

import (
	"bytes"
	"crypto/rand"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

var (
	switches     = flag.Int("switches", 20, "number of restarts and of failovers in TestSwitches; the other cases run less often")
	requestPause = flag.Duration("request-pause", 2*time.Millisecond, "time between two requests of a worker in TestSwitches")
)

// settleTime is how long the applications work between two steps of an operator.
const settleTime = time.Second

// A switchCase is one way to take a node away from its clients.
type switchCase struct {
	name  string
	hosts int
	// rarity divides the number of times that the case runs.
	rarity int
	run    switchRun
}

// A switchRun runs a case a number of times, and records what the libraries have seen.
type switchRun func(t *testing.T, d *deployment, times int, seen experiences)

// once is the rarity of a case that cannot be repeated on the same cluster.
const once = math.MaxInt32

var switchCases = []switchCase{
	{"restart", 3, 1, underLoad(throughSentinels, restartMaster)},
	{"failover", 3, 1, underLoad(throughSentinels, failOver)},
	{"lead", 3, 4, underLoad(throughSentinels, leadElsewhere)},
	{"drain", 4, 20, underLoad(throughSentinels, drainMaster)},
	{"remove", 4, once, underLoad(throughSentinels, removeMaster)},
	{"haproxy", 3, 10, underLoad(throughHAProxy, restartAll)},
	{"released-haproxy", 3, 10, underLoad(throughReleasedHAProxy, restartAll)},
	{"freeze", 3, 7, freezeMasters},
}

// TestSwitches changes the master while go-redis, ioredis and redis-py work, and prints a table of what they saw. It fails
// if a write is doubled or lost, or a job is lost.
func TestSwitches(t *testing.T) {
	var rows [][]byte
	for _, c := range switchCases {
		for count := range strings.FieldsSeq(strings.ReplaceAll(*partitions, changing, "")) {
			t.Run(c.name+"/"+count, func(t *testing.T) {
				times := (*switches + c.rarity - 1) / c.rarity
				if isInside() {
					c.runInside(t, times, count)
					return
				}
				output, passed := isolate(t, patience+time.Duration(times)*maxFaultTime)
				_, _ = t.Output().Write(output)
				rows = append(rows, experienceRow.FindAll(output, -1)...)
				if !passed {
					t.Fail()
				}
			})
		}
	}
	if !isInside() {
		fmt.Fprintf(t.Output(), "\n%s%s", experienceHeader, bytes.Join(rows, nil))
	}
}

func (c switchCase) runInside(t *testing.T, times int, partitions string) {
	logging.Disable()
	password := rand.Text()
	d := &deployment{hosts: newHosts(t, c.hosts), sentinelPort: sentinelPort, password: password, sentinelPassword: password}
	d.startUnderstudy(t, partitions)
	seen := experiences{}
	c.run(t, d, times, seen)
	seen.log(t, c.name, times, partitions)
}

// underLoad returns a case that repeats an operator's work while the libraries have their default settings.
func underLoad(connect func(*testing.T, *deployment) librarySettings, work func(*testing.T, *deployment)) switchRun {
	return func(t *testing.T, d *deployment, times int, seen experiences) {
		for _, a := range seen.openApplications(t, connect(t, d)) {
			a.startLoad()
			defer a.workers.Wait()
			defer a.stopping.Store(true)
		}
		for range times {
			time.Sleep(settleTime)
			work(t, d)
		}
		time.Sleep(2 * settleTime)
	}
}

func throughSentinels(_ *testing.T, d *deployment) librarySettings { return d.settingsFor(d.hosts) }

func (d *deployment) settingsFor(sentinels []*host) librarySettings {
	s := librarySettings{Port: d.sentinelPort, Password: d.password}
	for _, h := range sentinels {
		s.Sentinels = append(s.Sentinels, h.ip)
	}
	return s
}

func throughHAProxy(t *testing.T, d *deployment) librarySettings {
	config, err := exec.Command(*program, "gen", "haproxy").Output()
	check(t, err)
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	check(t, os.WriteFile(file, config, 0o600))
	return d.startHAProxy(t, file)
}

func throughReleasedHAProxy(t *testing.T, d *deployment) librarySettings {
	return d.startHAProxy(t, "drivers/haproxy-released.cfg")
}

// startHAProxy starts HAProxy beside the clients. The shipped configurations already have the addresses of the hosts.
func (d *deployment) startHAProxy(t *testing.T, file string) librarySettings {
	run(t, "haproxy -D -n 200 -f "+file)
	return librarySettings{Port: dataPort, Password: d.password}
}

// operate runs a subcommand against the node on a host.
func operate(t *testing.T, h *host, format string, args ...any) {
	t.Helper()
	run(t, fmt.Sprintf("%s %s --addr %s", *program, fmt.Sprintf(format, args...), h.address(peerPort)))
}

func restartNode(t *testing.T, h *host) {
	h.restart()
	operate(t, h, "ready --wait 1m")
}

func restartMaster(t *testing.T, d *deployment) { restartNode(t, d.hosts[d.master(t, d.hosts[0])]) }

func restartAll(t *testing.T, d *deployment) {
	for _, h := range d.hosts {
		restartNode(t, h)
		time.Sleep(settleTime)
	}
}

// replaceMaster calls an operator's action with the indexes of the master and of another host, and waits for the switch.
func (d *deployment) replaceMaster(t *testing.T, action func(master, other int)) {
	master := d.master(t, d.hosts[0])
	other := (master + 1) % len(d.hosts)
	action(master, other)
	servertest.Await(t, "another master", func() bool { return d.master(t, d.hosts[other]) != master })
}

// failOver always asks the first Sentinel, which is sometimes on the master's host.
func failOver(t *testing.T, d *deployment) {
	sentinel := d.sentinel(d.hosts[0])
	defer sentinel.Close()
	d.replaceMaster(t, func(int, int) { check(t, sentinel.Failover(t.Context(), masterName).Err()) })
}

func leadElsewhere(t *testing.T, d *deployment) {
	d.replaceMaster(t, func(_, other int) { operate(t, d.hosts[0], "node lead %d", other+1) })
}

// drainMaster moves the replicas off the master's node, restarts it, and cancels the drain.
func drainMaster(t *testing.T, d *deployment) {
	master := d.master(t, d.hosts[0])
	operate(t, d.hosts[0], "node drain %d --wait 1m", master+1)
	restartNode(t, d.hosts[master])
	operate(t, d.hosts[0], "node keep %d", master+1)
}

func removeMaster(t *testing.T, d *deployment) {
	d.replaceMaster(t, func(master, other int) { operate(t, d.hosts[other], "node remove %d --wait 1m", master+1) })
}

func freezeMasters(t *testing.T, d *deployment, times int, seen experiences) {
	for round := range times {
		t.Run(fmt.Sprint(round), func(t *testing.T) { freezeMaster(t, d, seen) })
	}
}

// freezeMaster freezes the master until libraries with a short timeout have repeated a SET and a pop at the next master,
// and have written to the same keys again. The abandoned commands must not undo those writes.
func freezeMaster(t *testing.T, d *deployment, seen experiences) {
	const minFreeze = 2500 * time.Millisecond
	master := d.master(t, d.hosts[0])
	settings := d.settingsFor(masterLast.order(d.hosts, master)[:len(d.hosts)-1]) // a frozen Sentinel would prolong the freeze
	settings.TimeoutMillis = 500
	apps := seen.openApplications(t, settings)
	key := func(a *application, name string) string { return t.Name() + ":" + a.name + ":" + name }
	var writers sync.WaitGroup
	for _, a := range apps {
		for range 2 { // this opens two connections in each pool
			writers.Go(func() { a.do(command("BLPOP", key(a, "queue"), "0.1")) })
		}
	}
	writers.Wait()

	d.hosts[master].signal(syscall.SIGSTOP)
	frozen := time.Now()
	for _, a := range apps {
		writers.Go(func() {
			a.do(command("SET", key(a, "value"), "old"))
			a.do(command("SET", key(a, "value"), "new"))
		})
		writers.Go(func() {
			a.do(command("RPOP", key(a, "queue")))
			a.do(command("LPUSH", key(a, "queue"), "new"))
		})
	}
	time.Sleep(minFreeze)
	writers.Wait()
	d.hosts[master].signal(syscall.SIGCONT)
	t.Log("the master was frozen for", time.Since(frozen).Round(time.Millisecond))

	time.Sleep(3 * settleTime)
	for _, a := range apps {
		for _, read := range []request{command("GET", key(a, "value")), command("LINDEX", key(a, "queue"), 0)} {
			if got := a.do(read); got != "new" {
				t.Errorf("%v returned %v instead of the acknowledged value", read.Commands[0], got)
				a.lost++
			}
		}
	}
}
