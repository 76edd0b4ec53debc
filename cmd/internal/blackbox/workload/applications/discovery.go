package applications

import (
	"bufio"
	"context"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A sentinelStyle is the way in which a client library queries its Sentinels.
type sentinelStyle uint8

const (
	// asking sends GET-MASTER-ADDR-BY-NAME to its Sentinels in a fixed order, until one names a master, as ioredis does.
	asking sentinelStyle = iota
	// listing sends MASTERS, skips a master that is flagged as down, and next time begins with the Sentinel that has
	// answered, as redis-py does.
	listing
	// trusting is like asking, but takes a null reply to mean that the name is wrong, and gives up, as Predis does. It
	// begins with another Sentinel each time, and so stands for programs that list their Sentinels in any order.
	trusting
)

const (
	masterName = "mymaster"
	// questionTimeout is the timeout for Sentinels and health checks. It lets TCP repeat the first packet of a connection once.
	questionTimeout = 1500 * time.Millisecond
)

// throughSentinels returns a function that asks for the master, at either the Sentinel ports or the standalone ports.
func (a *applications) throughSentinels(w *driver.Workload, style sentinelStyle) func(*driver.Client) string {
	first := w.Rand.IntN(math.MaxInt16) // modulo the number of nodes
	usesSentinelPort := w.Rand.IntN(3) > 0
	return func(c *driver.Client) string {
		nodes := c.Nodes()
		if style == trusting {
			first++
		}
		start := first
		for i := range nodes {
			node := nodes[(start+i)%len(nodes)]
			address := node.StandaloneAddress
			if usesSentinelPort && node.SentinelAddress != "" {
				address = node.SentinelAddress
			}
			master, isNull := a.askSentinel(c, address, style)
			if master != "" {
				a.lastSentinel = node
			}
			if master != "" && style == listing {
				first = start + i
			}
			if master != "" || (isNull && style == trusting) {
				return master
			}
		}
		return ""
	}
}

// visit sends one command on a new connection. The command may fail.
func visit(c *driver.Client, address string, command driver.Command) driver.Result {
	return visitWithin(c, questionTimeout, address, command)
}

func visitWithin(c *driver.Client, timeout time.Duration, address string, command driver.Command) driver.Result {
	o := driver.Options{Steady: true, DialTimeout: questionTimeout, Address: func() string { return address }}
	visitor := c.SecondConnection(o, timeout)
	defer visitor.Disconnect()
	return visitor.Do(command.MayFail())
}

// askSentinel returns the address of the master, or "" if the node names none.
func (a *applications) askSentinel(c *driver.Client, address string, style sentinelStyle) (master string, isNull bool) {
	question := driver.Read("SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName)
	if style == listing {
		question = driver.Read("SENTINEL", "MASTERS")
	}
	r := visit(c, address, question)
	switch {
	case !r.OK() || len(r.Items) == 0:
		return "", r.Null
	case style == listing:
		master = listedMaster(r.Items[0])
	case len(r.Items) == 2:
		master = net.JoinHostPort(string(r.Items[0].Text), string(r.Items[1].Text))
	default:
		c.Failf(driver.RepliesWellFormed, "%s returned %s", question, driver.Show(r.Value))
	}
	if master != "" {
		answer := sentinelAnswer{Period: driver.Period{From: r.Began, To: r.Ended}, sentinel: c.NodeOf(address).Address}
		answer.master = c.NodeOf(master).Address
		a.answers = append(a.answers, answer)
	}
	return master, false
}

// listedMaster returns the address in an entry of SENTINEL MASTERS, unless that master is down.
func listedMaster(entry reply.Value) string {
	fields := map[string]string{}
	for pair := range slices.Chunk(driver.Texts(entry), 2) {
		fields[pair[0]] = pair[len(pair)-1]
	}
	if fields["name"] != masterName || fields["flags"] != "master" {
		return ""
	}
	return net.JoinHostPort(fields["ip"], fields["port"])
}

// A balancer stands for a load balancer in front of the standalone ports. It gives each new connection to the next node
// whose health check passes, and leaves established connections alone.
type balancer struct {
	healthy []string // standalone addresses
	turn    int
}

const (
	healthPath     = "/servez"
	healthInterval = time.Second
	// healthStreak is how many consecutive checks must agree before the balancer changes the state of a node.
	healthStreak = 2
)

// pollHealth checks a node for a balancer. As in HAProxy, a new node counts as healthy.
func (a *applications) pollHealth(c *driver.Client, b *balancer, node driver.Node) {
	b.healthy = append(b.healthy, node.StandaloneAddress)
	for streak := 0; a.continues(c); c.SleepAbout(healthInterval) {
		streak = b.update(node.StandaloneAddress, passesHealthCheck(c, node), streak)
	}
}

// update takes the result of a health check. The streak counts the checks in a row that contradict the balancer.
func (b *balancer) update(address string, passed bool, streak int) (newStreak int) {
	i := slices.Index(b.healthy, address)
	switch {
	case passed == (i >= 0):
	case streak+1 < healthStreak:
		return streak + 1
	case passed:
		b.healthy = append(b.healthy, address)
	default:
		b.healthy = slices.Delete(b.healthy, i, i+1)
	}
	return 0
}

func (b *balancer) next(*driver.Client) string {
	if len(b.healthy) == 0 {
		return ""
	}
	b.turn++
	return b.healthy[b.turn%len(b.healthy)]
}

// passesHealthCheck reports whether a node answers its health path with status 200 in time, or PING if it has no such path.
func passesHealthCheck(c *driver.Client, node driver.Node) (passed bool) {
	if node.HealthAddress == "" {
		return visit(c, node.StandaloneAddress, driver.Read("PING")).OK()
	}
	c.Wait(func() {
		ctx, cancel := context.WithTimeout(c.Ctx, questionTimeout)
		defer cancel()
		conn, err := c.Cluster.Dial(ctx, node.HealthAddress)
		if err != nil {
			return
		}
		defer conn.Close()
		deadline, _ := ctx.Deadline()
		_ = conn.SetDeadline(deadline) // a closed connection fails the request as well
		if _, err := io.WriteString(conn, "GET "+healthPath+" HTTP/1.0\r\n\r\n"); err == nil {
			status, _ := bufio.NewReader(conn).ReadString('\n')
			passed = strings.Contains(status, " 200 ")
		}
	})
	return passed
}
