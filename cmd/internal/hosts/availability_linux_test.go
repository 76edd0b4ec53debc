package hosts

import (
	"cmp"
	"io"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// The phases of a test. The guarantee allows ten seconds, so a fault lasts long enough to see what happens afterwards.
const (
	calmTime  = 8 * time.Second
	faultTime = 22 * time.Second
	afterTime = 8 * time.Second
	// poorLinkTime replaces faultTime for lossy links, for which the guarantee allows 30 seconds.
	poorLinkTime = 50 * time.Second
)

// An outage is a fault that leaves a healthy majority.
type outage struct {
	name string
	// flags, unless empty, are for init. They also make the cluster have five nodes.
	flags string
	// inject begins the fault, and describes it. The first host is the Sentinel master.
	inject func(c *cluster, master host, others []host) []driver.Fault
	// lift, unless nil, ends a fault that is not a rule of the firewall.
	lift func(c *cluster, master host, others []host)
	// lasts, unless zero, replaces faultTime.
	lasts time.Duration
	// harmless means that the cluster could tolerate another failure, so that 'status --check' may pass.
	harmless bool
}

func fault(effect driver.Effect, h host) []driver.Fault {
	return []driver.Fault{{Effect: effect, Node: h.address(redisPort)}}
}

func silence(h host) []driver.Fault {
	return []driver.Fault{{Effect: driver.CutOff, Node: h.address(redisPort), Silent: true}}
}

func isolateMaster(c *cluster, master host, others []host) []driver.Fault {
	c.cut(master, others...)
	return fault(driver.CutOff, master)
}

// losePackets drops 1% of all packets. It returns no fault, because the applications must not be affected.
func losePackets(c *cluster, _ host, _ []host) []driver.Fault {
	for _, h := range append([]host{clientHost}, c.hosts...) {
		c.drop(h, "numgen random mod 100 == 0")
	}
	return nil
}

var outages = []outage{
	{name: "isolated-master", inject: isolateMaster},
	{name: "isolated-master-of-five", flags: "--partitions 16", inject: isolateMaster},
	{name: "isolated-follower", inject: func(c *cluster, master host, others []host) []driver.Fault {
		c.cut(others[0], master, others[1])
		return fault(driver.CutOff, others[0])
	}},
	{name: "silent-host", inject: func(c *cluster, master host, others []host) []driver.Fault {
		c.cut(master, append(others, clientHost)...)
		return silence(master)
	}},
	{name: "deaf-master", inject: func(c *cluster, master host, others []host) []driver.Fault {
		for _, other := range others {
			c.cutOneWay(other, master)
		}
		return fault(driver.CutOff, master)
	}},
	{name: "mute-master", inject: func(c *cluster, master host, others []host) []driver.Fault {
		for _, other := range others {
			c.cutOneWay(master, other)
		}
		return fault(driver.CutOff, master)
	}},
	{name: "one-link", inject: func(c *cluster, master host, others []host) []driver.Fault {
		c.cut(master, others[0])
		return []driver.Fault{{Effect: driver.BrokenLink, Node: master.address(redisPort), Peer: others[0].address(redisPort)}}
	}},
	{name: "large-packets-lost", inject: func(c *cluster, master host, others []host) []driver.Fault {
		for _, other := range others {
			c.drop(other, "meta length > 1400 ip saddr "+master.ip())
			c.drop(master, "meta length > 1400 ip saddr "+other.ip())
		}
		return fault(driver.Impaired, master)
	}},
	{name: "long-write-stuck", inject: func(c *cluster, master host, others []host) []driver.Fault {
		for _, other := range others {
			c.drop(other, "meta length > 1400 ip saddr "+master.ip())
		}
		writer := c.connect(master)
		go writer.Do(processes.AppendCommand(nil, []byte("SET"), []byte("long"), make([]byte, 200_000)), 1) // it may fail
		return fault(driver.Impaired, master)
	}},
	{
		name: "paused-master",
		inject: func(c *cluster, master host, _ []host) []driver.Fault {
			c.signal(master, syscall.SIGSTOP)
			return silence(master)
		},
		lift: func(c *cluster, master host, _ []host) { c.signal(master, syscall.SIGCONT) },
	},
	{
		name: "stopped-follower",
		inject: func(c *cluster, _ host, others []host) []driver.Fault {
			c.stop(others[0])
			return fault(driver.Down, others[0])
		},
		lift: func(c *cluster, _ host, others []host) { c.start(others[0]) },
	},
	{name: "limited-follower", harmless: true, inject: func(c *cluster, _ host, others []host) []driver.Fault {
		c.limit(others[0], 8)
		c.delay(others[0], 100*time.Millisecond)
		return fault(driver.Impaired, others[0])
	}},
	{name: "lossy-master-of-five", flags: "--partitions 16", lasts: poorLinkTime, inject: func(c *cluster, master host, others []host) []driver.Fault {
		for _, other := range others {
			c.drop(other, "numgen random mod 100 < 25 ip saddr "+master.ip())
			c.drop(master, "numgen random mod 100 < 25 ip saddr "+other.ip())
		}
		return []driver.Fault{{Effect: driver.Impaired, Node: master.address(redisPort), Lossy: true}}
	}},
	{name: "packet-loss", harmless: true, inject: losePackets},
	{name: "packet-loss-of-five", flags: "--partitions 16", harmless: true, inject: losePackets},
}

// TestApplications runs the clients of package blackbox and a client behind HAProxy through each outage.
func TestApplications(t *testing.T) {
	for _, o := range outages {
		t.Run(o.name, func(t *testing.T) { isolate(t, o.run) })
	}
}

func (o outage) run(n *network) {
	t, nodes, lasts := n.t, 3, cmp.Or(o.lasts, faultTime)
	if o.flags != "" {
		nodes = 5
	}
	c := startCluster(n, nodes, o.flags)
	master, others := c.roles()
	stopBalancedClient := c.startBalancedClient()

	var faults []driver.Fault
	var report blackbox.Report
	var clients sync.WaitGroup
	began, healed := time.Now(), make(chan struct{})
	clients.Go(func() {
		report = blackbox.Run(t.Context(), blackbox.Config{
			Cluster: c, Seed: *seed, Workloads: []string{blackbox.ApplicationsWorkload, "appends", "events", "pubsub", "queues"},
			Duration: calmTime + lasts + afterTime, Healed: healed, Pause: 200 * time.Millisecond,
			Conditions: driver.Conditions{LargeBytes: 4 << 20},
			Faults:     func() driver.Faults { return driver.Faults{Tolerated: 1, List: faults} },
		})
	})

	time.Sleep(calmTime)
	from := time.Since(began)
	faults = o.inject(c, master, others)
	time.Sleep(lasts)
	if output, passed := c.checkStatus(others[1]); passed && !o.harmless {
		t.Errorf("status --check passes during the fault:\n%s", output)
	}
	c.heal()
	if o.lift != nil {
		o.lift(c, master, others)
	}
	for i := range faults {
		faults[i].Period = driver.Period{From: from, To: time.Since(began)}
	}
	time.Sleep(afterTime)
	close(healed)
	clients.Wait()

	stopBalancedClient()
	t.Log("longest pause of an application:", report.Pauses.Longest.Round(100*time.Millisecond))
	for _, v := range report.Violations {
		t.Error(v)
	}
	for _, text := range report.Vacuous {
		t.Log("not checked:", text)
	}
	if report.Pauses.Longest == 0 {
		t.Error("no application was served")
	}
	if i := slices.IndexFunc(c.hosts, func(h host) bool { return !c.serves(h) }); i >= 0 {
		t.Errorf("%v does not serve after the fault", c.hosts[i])
	}
}

// A follower forwards a pop over a link that has just failed. TCP would deliver the pop after the repair, when its
// client has already left.
func TestUnsentPopTakesNoJob(t *testing.T) {
	isolate(t, func(n *network) {
		c := startCluster(n, 3, "")
		master, others := c.roles()
		for i, h := range others { // one follower uses a connection that the master opened, unless the master has the highest ID
			worker := c.connect(h)
			c.ask(h, "DEL jobs")
			c.cut(h, master, others[1-i])
			_, _ = io.WriteString(worker, "BLPOP jobs 0\r\n")
			if _, err := io.ReadAll(worker); err != nil {
				t.Fatalf("the worker at %v is not disconnected: %v", h, err)
			}
			c.ask(master, "RPUSH jobs job")
			c.heal()
			time.Sleep(afterTime)
			if left := c.ask(master, "LRANGE jobs 0 -1"); len(left.Items) != 1 {
				t.Errorf("%v has popped a job for a worker that had left", h)
			}
		}
	})
}
