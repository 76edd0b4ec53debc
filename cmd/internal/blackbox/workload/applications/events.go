package applications

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of the Sentinel port. The rules are in docs/use/sentinel.md.
const (
	// EventsConsistent requires that a subscriber of the Sentinel port receives only Sentinel events, and that these announce every
	// change of the master that its node reports.
	EventsConsistent = "sentinel-events-consistent"
	// SentinelsLeft requires that a node that is cut off disconnects the subscribers of its Sentinel port.
	SentinelsLeft = "cut-off-sentinels-left"
)

// An eventTrail follows the master through the events of one subscription.
type eventTrail struct {
	sentinel string
	// masters lists the standalone ports that the events have named since the last question. The last is the present master.
	masters []string
}

// add takes and checks the next event.
func (t *eventTrail) add(now time.Duration, channel, payload string) (violations []check.Violation) {
	const addressWords = 2
	words := strings.Fields(payload)
	var named []string // the master before the event, and after it if that differs
	switch at := slices.Index(words, "@"); {
	case channel == "+new-epoch":
		return nil
	case channel == "+switch-master" && len(words) == 5:
		named = words[1:]
	case at > 0 && len(words) == at+4:
		named = words[at+2:]
	case len(words) >= 4 && words[0] == "master":
		named = words[2:4]
	default:
		return t.violation(now, "sent %q on %s, which is not a Sentinel event", payload, channel)
	}
	if len(t.masters) > 0 && t.masters[len(t.masters)-1] != net.JoinHostPort(named[0], named[1]) {
		violations = t.violation(now, "sent %q on %s, but its earlier events name the master %s", payload, channel, t.masters[len(t.masters)-1])
	}
	for address := range slices.Chunk(named, addressWords) {
		t.masters = append(t.masters, net.JoinHostPort(address[0], address[1]))
	}
	return violations
}

// checkAnswer checks a master that the Sentinel has named.
func (t *eventTrail) checkAnswer(now time.Duration, master string) []check.Violation {
	if slices.Contains(t.masters, master) {
		return nil
	}
	return t.violation(now, "names the master %s, but has announced only %v", master, t.masters)
}

func (t *eventTrail) violation(now time.Duration, format string, args ...any) []check.Violation {
	return []check.Violation{driver.NewViolation(EventsConsistent, now, "the Sentinel %s %s", t.sentinel, fmt.Sprintf(format, args...))}
}

// A sentinelVisit is a time at which a node has answered a subscriber of its Sentinel port.
type sentinelVisit struct {
	node string
	at   time.Duration // when the subscriber asked
}

// followEvents keeps a subscription to all channels of one Sentinel port, and compares the events with that port's answers.
func (a *applications) followEvents(c *driver.Client, node driver.Node) {
	for c.Timeout = patient; a.continues(c); c.SleepAbout(time.Second) {
		trail := eventTrail{sentinel: node.SentinelAddress}
		handle := func(v reply.Value) (isReply bool) {
			texts := driver.Texts(v)
			if len(texts) != 4 || texts[0] != "pmessage" {
				return true
			}
			c.Fail(trail.add(c.Now(), texts[2], texts[3])...)
			return false
		}
		if !c.Connect() || !c.Converse(handle, driver.Read("PSUBSCRIBE", "*")) {
			continue
		}
		visit(c, node.SentinelAddress, driver.Read("SENTINEL", "RESET", masterName)) // its event names the master
		for c.Conn != nil && a.continues(c) {
			c.Listen(pollTime, handle)
			trail.masters = trail.masters[max(len(trail.masters)-1, 0):]
			knowsMaster := len(trail.masters) > 0
			master, _ := a.askSentinel(c, node.SentinelAddress, asking)
			asked := c.Now()
			if !c.Converse(handle, driver.Read("PING")) { // its reply follows the events that preceded the answer
				break
			}
			a.visits = append(a.visits, sentinelVisit{node.Address, asked})
			if knowsMaster && master != "" {
				c.Fail(trail.checkAnswer(c.Now(), master)...)
			}
		}
	}
}

func (h *serviceHistory) checkVisits() []check.Violation {
	for _, v := range h.visits {
		for _, f := range h.faults.List {
			isLongCut := f.Effect == driver.CutOff && !f.Silent && f.Node == v.node && v.at >= f.From+staleTime && v.at+patient < f.To
			if isLongCut && h.faults.KeepMajority(driver.Period{From: f.From, To: v.at}) {
				return []check.Violation{driver.NewViolation(SentinelsLeft, v.at,
					"%s still had a subscriber at its Sentinel port %v after it had been cut off", v.node, rounded(v.at-f.From))}
			}
		}
	}
	return nil
}
