package hosts

import (
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A link is a limited link, and the data that has to cross it.
type link struct {
	megabits   int
	roundTrip  time.Duration
	megabytes  int
	valueBytes int
}

var links = []link{
	{megabits: 8, megabytes: 8, valueBytes: 100_000},
	{megabits: 25, megabytes: 10, valueBytes: 100_000},
	{megabits: 25, megabytes: 25, valueBytes: 1000, roundTrip: 100 * time.Millisecond},
	{megabits: 100, megabytes: 100, valueBytes: 1_000_000},
}

func (l link) String() string {
	return fmt.Sprintf("%dMbit-%dms-%dMB", l.megabits, l.roundTrip.Milliseconds(), l.megabytes)
}

func (l link) bytes() int { return l.megabytes * 1e6 }

func (l link) apply(c *cluster, h host) {
	c.limit(h, l.megabits)
	if l.roundTrip > 0 {
		c.delay(h, l.roundTrip)
	}
}

// write sends the link's data to a node in one pipeline. Every write must succeed.
func (l link) write(c *cluster, h host) {
	var commands []byte
	value, count := make([]byte, l.valueBytes), l.bytes()/l.valueBytes
	for i := range count {
		rand.Read(value)
		commands = processes.AppendCommand(commands, []byte("SET"), fmt.Append(nil, i), value)
	}
	conn := c.connect(h)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute)) // if it fails, so does the write
	if err := conn.Do(commands, count); err != nil {
		c.t.Errorf("the burst has failed: %v", err)
	}
}

// check applies the limits of docs/reference/limits.md to a transfer that has taken some time.
func (l link) check(c *cluster, receiver host, took time.Duration) {
	needed := time.Duration(l.megabytes) * 8 * time.Second / time.Duration(l.megabits)
	amplification := float64(c.received(receiver)) / float64(l.bytes())
	c.t.Logf("%v has received %.2f times the data in %v; the link needs %v", receiver, amplification, took.Round(100*time.Millisecond), needed)
	if amplification > 1.3 {
		c.t.Error("the data has crossed the link too often")
	}
	if limit := needed*3/2 + 2*time.Second; took > limit {
		c.t.Errorf("the transfer has taken longer than %v", limit)
	}
}

// Both followers have limited links, which therefore bound the speed of the burst.
func TestBurst(t *testing.T) {
	for _, l := range links {
		t.Run(l.String(), func(t *testing.T) {
			isolate(t, func(n *network) {
				c := startCluster(n, 3, "")
				master, others := c.roles()
				for _, h := range others {
					l.apply(c, h)
				}
				began := time.Now()
				l.write(c, master)
				took := time.Since(began)
				time.Sleep(2 * time.Second) // for copies that are still on their way
				for _, h := range others {
					l.check(c, h, took)
				}
			})
		})
	}
}

func TestCatchUp(t *testing.T) {
	for _, l := range links {
		t.Run(l.String(), func(t *testing.T) {
			isolate(t, func(n *network) {
				c := startCluster(n, 3, "")
				master, others := c.roles()
				follower := others[0]
				c.stop(follower)
				l.write(c, master)
				l.apply(c, follower)
				began := time.Now()
				c.start(follower)
				for ; !c.serves(follower) && time.Since(began) < time.Minute; time.Sleep(100 * time.Millisecond) {
					c.ask(master, "INCR light-load")
				}
				l.check(c, follower, time.Since(began))
			})
		})
	}
}
