package queues

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestQueueHistories(t *testing.T) {
	const ms = time.Millisecond
	// An element's queue is its first letter.
	items := func(elements string) (list []queueItem) {
		for element := range strings.FieldsSeq(elements) {
			list = append(list, queueItem{element[:1], element})
		}
		return list
	}
	push := func(at time.Duration, outcome driver.Outcome, element string) *queuePush {
		return &queuePush{Timing: drivertest.During(at, at+1, outcome), queueItem: items(element)[0]}
	}
	pop := func(began, ended time.Duration, outcome driver.Outcome, taken string, changes ...func(*queuePop)) *queuePop {
		p := &queuePop{Timing: drivertest.During(began, ended, outcome), keys: []string{"a", "b"}, count: 1, taken: items(taken), address: "node"}
		for _, change := range changes {
			change(p)
		}
		return p
	}
	rest := func(taken string) *queuePop {
		return pop(100_000, 100_001, driver.Succeeded, taken, func(p *queuePop) { p.count, p.isFinal = math.MaxInt, true })
	}
	two := func(p *queuePop) { p.count = 2 }
	moves := func(p *queuePop) { p.moves = true }
	eachKey := func(p *queuePop) { p.readsEachKey = true }
	onlyA := func(p *queuePop) { p.keys = []string{"a"} }
	waits := func(timeout time.Duration) func(*queuePop) {
		return func(p *queuePop) { p.waits, p.timeout = true, timeout*ms }
	}
	parked := func(p *queuePop) { p.waits, p.ParkedAt = true, p.Began+ms }
	released := func(at time.Duration) func(*queuePop) {
		return func(p *queuePop) { p.ReleasedAt = at * ms }
	}
	unblocked := func(withError bool) func(*queuePop) {
		return func(p *queuePop) {
			p.Unblock, p.UnblockWithError = drivertest.During(4, 5, driver.Succeeded), withError
		}
	}
	a1, a2, b1 := push(10, driver.Succeeded, "a1"), push(20, driver.Succeeded, "a2"), push(10, driver.Succeeded, "b1")
	low, high := push(20, driver.Succeeded, "a1"), push(10, driver.Succeeded, "a2")
	low.priority, high.priority = 1, 2
	type pushes = []*queuePush
	type pops = []*queuePop
	for _, test := range []struct {
		name   string
		pushes pushes
		pops   pops
		moved  string
		want   string
	}{
		{"in order", pushes{a1, a2}, pops{pop(30, 31, driver.Succeeded, "a1"), rest("a2")}, "", ""},
		{"never pushed", nil, pops{rest("a1")}, "", QueuesDeliverOnce},
		{"refused push", pushes{push(1, driver.Refused, "a1")}, pops{rest("a1")}, "", QueuesDeliverOnce},
		{"popped before its push", pushes{a1}, pops{pop(1, 2, driver.Succeeded, "a1")}, "", QueuesDeliverOnce},
		{"duplicated", pushes{a1}, pops{pop(30, 31, driver.Succeeded, "a1"), rest("a1")}, "", QueuesDeliverOnce},
		{"too many", pushes{a1, a2}, pops{pop(30, 31, driver.Succeeded, "a1 a2")}, "", QueuesDeliverOnce},
		{"unknown push is absent", pushes{push(1, driver.Unknown, "a1")}, pops{rest("")}, "", ""},
		{"lost", pushes{a1}, nil, "", QueuesDeliverOnce},
		{"lost with a reply", pushes{a1}, pops{pop(1, 2, driver.Unknown, ""), rest("")}, "", ""},
		{"two lost with one reply", pushes{a1, a2}, pops{pop(1, 2, driver.Unknown, ""), rest("")}, "", QueuesDeliverOnce},
		{"lost from two queues with one reply", pushes{a1, b1}, pops{pop(1, 2, driver.Unknown, ""), rest("")}, "", QueuesDeliverOnce},
		{"lost from two streams", pushes{a1, b1}, pops{pop(1, 2, driver.Unknown, "", eachKey), rest("")}, "", ""},
		{"lost to the right pops", pushes{a1, b1}, pops{pop(1, 2, driver.Unknown, ""), pop(1, 2, driver.Unknown, "", onlyA), rest("")}, "", ""},
		{"lost behind an element that stayed", pushes{a1, a2}, pops{pop(1, 2, driver.Unknown, ""), rest("a1")}, "", QueuesDeliverOnce},
		{"lost before the pop", pushes{a1}, pops{pop(30, 31, driver.Succeeded, ""), pop(40, 41, driver.Unknown, ""), rest("")}, "", QueuesDeliverOnce},
		{
			"lost to a closed client of other queues", pushes{a1, push(2, driver.Unknown, "b1")},
			pops{pop(1, 3, driver.Unknown, "", parked, released(5), onlyA)}, "", QueuesDeliverOnce,
		},
		{"lost by a move", pushes{a1}, pops{pop(1, 2, driver.Unknown, "", moves), rest("")}, "", QueuesDeliverOnce},
		{"lost to a closed client", pushes{a1}, pops{pop(1, 3, driver.Unknown, "", parked, released(5))}, "", QueuesDeliverOnce},
		{"moved without a reply", pushes{a1}, pops{pop(1, 2, driver.Unknown, "", moves), rest("")}, "a1", ""},
		{"moved twice", pushes{a1}, pops{pop(30, 31, driver.Succeeded, "a1", moves)}, "a1 a1", QueuesDeliverOnce},
		{"move does not arrive", pushes{a1}, pops{pop(30, 31, driver.Succeeded, "a1", moves)}, "", QueuesDeliverOnce},
		{"reordered", pushes{a1, a2}, pops{pop(15, 31, driver.Succeeded, "a2"), rest("a1")}, "", QueuesKeepOrder},
		{"concurrent pops", pushes{a1, a2}, pops{pop(30, 33, driver.Succeeded, "a2"), pop(32, 34, driver.Succeeded, "a1")}, "", ""},
		{"reordered in a reply", pushes{a1, a2}, pops{rest("a2 a1")}, "", QueuesKeepOrder},
		{"higher score first", pushes{low, high}, pops{pop(30, 31, driver.Succeeded, "a2"), rest("a1")}, "", QueuesKeepOrder},
		{"lower score arrives later", pushes{low, high}, pops{pop(15, 31, driver.Succeeded, "a2"), rest("a1")}, "", ""},
		{"later key first", pushes{a1, b1}, pops{pop(30, 31, driver.Succeeded, "b1"), rest("a1")}, "", QueuesKeepOrder},
		{"too few", pushes{a1, a2}, pops{pop(30, 31, driver.Succeeded, "a1", two), rest("a2")}, "", QueuesKeepOrder},
		{"timeout beside an element", pushes{a1}, pops{pop(30, 40, driver.Succeeded, "", waits(10)), rest("a1")}, "", QueuesKeepOrder},
		{"timeout during a push", pushes{a1}, pops{pop(5, 15, driver.Succeeded, "", waits(10)), rest("a1")}, "", ""},
		{"early timeout", nil, pops{pop(1, 9, driver.Succeeded, "", waits(10))}, "", driver.WaitsEnd},
		{"unblocked", nil, pops{pop(1, 9, driver.Succeeded, "", parked, unblocked(false))}, "", ""},
		{"unblocked without the error", nil, pops{pop(1, 9, driver.Succeeded, "", parked, unblocked(true))}, "", driver.WaitsEnd},
		{"unblocked with an error", nil, pops{pop(1, 9, driver.Rejected, "", parked, unblocked(false))}, "", driver.WaitsEnd},
		{"served after its release", pushes{a1}, pops{pop(1, 12, driver.Succeeded, "a1", parked, released(5))}, "", driver.WaitsEnd},
		{"served during its release", pushes{a1}, pops{pop(1, 12, driver.Succeeded, "a1", parked, released(11))}, "", ""},
		{"stuck", pushes{a1}, pops{pop(1, 70_000, driver.Unknown, "", parked), rest("a1")}, "", driver.WaitsEnd},
		{"overtaken", pushes{a1, a2}, pops{pop(1, 22, driver.Succeeded, "a2", parked), pop(3, 12, driver.Succeeded, "a1", parked)}, "", WaitersServedInOrder},
		{
			"overtaken under a new leader", pushes{push(600, driver.Succeeded, "a1"), push(700, driver.Succeeded, "a2")},
			pops{pop(1, 702, driver.Succeeded, "a2", parked), pop(3, 602, driver.Succeeded, "a1", parked)}, "", "",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, (&queueHistory{pushes: test.pushes, pops: test.pops, moved: strings.Fields(test.moved)}).check())
		})
	}
	t.Run("lost long after a pop, without faults", func(t *testing.T) {
		h := queueHistory{pushes: pushes{push(2000, driver.Succeeded, "a1")}, pops: pops{pop(1, 2, driver.Unknown, ""), rest("")}, calm: driver.AlwaysCalm}
		drivertest.ExpectOnly(t, QueuesDeliverOnce, h.check())
	})
	t.Run("overtaken late, without faults", func(t *testing.T) {
		h := queueHistory{pushes: pushes{push(600, driver.Succeeded, "a1"), push(700, driver.Succeeded, "a2")}, calm: driver.AlwaysCalm}
		h.pops = pops{pop(1, 702, driver.Succeeded, "a2", parked), pop(3, 602, driver.Succeeded, "a1", parked)}
		drivertest.ExpectOnly(t, WaitersServedInOrder, h.check())
	})
	stop := driver.Fault{Period: driver.Period{From: 8 * ms, To: 20 * ms}, Effect: driver.Down, Node: "stopping"}
	for _, test := range []struct {
		name, node string
		inPipeline bool
		want       string
	}{
		{"early timeout in a drained pipeline", "stopping", true, ""},
		{"early timeout of a single drained pop", "stopping", false, driver.WaitsEnd},
		{"early timeout beside a stopping node", "other", true, driver.WaitsEnd},
	} {
		t.Run(test.name, func(t *testing.T) {
			early := pop(1, 9, driver.Succeeded, "", waits(10), func(p *queuePop) { p.node, p.inPipeline = test.node, test.inPipeline })
			h := queueHistory{pops: pops{early}, faults: driver.Faults{List: []driver.Fault{stop}}}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
	for drift, want := range map[float64]string{0.3: "", 0.1: driver.WaitsEnd} {
		clocks := []driver.ClockSample{{Period: driver.Period{To: driver.Endless}, Ahead: time.Hour, Drift: drift}}
		h := queueHistory{pops: pops{pop(1, 9, driver.Succeeded, "", waits(10))}, faults: driver.Faults{Clocks: clocks}}
		drivertest.ExpectOnly(t, want, h.check())
	}
	overtaken := queueHistory{pushes: pushes{a1, a2}, pops: pops{pop(2, 22, driver.Succeeded, "a2", parked), pop(4, 12, driver.Succeeded, "a1", parked)}}
	for _, test := range []struct {
		name, node string
		refusal    driver.Period
		want       string
	}{
		{"overtaken after a refused connection", "node", driver.Period{From: 8 * ms, To: 9 * ms}, ""},
		{"another node refuses connections", "other", driver.Period{From: 8 * ms, To: 9 * ms}, WaitersServedInOrder},
		{"connection refused before the wait", "node", driver.Period{From: 0, To: ms}, WaitersServedInOrder},
		{"connection refused too late", "node", driver.Period{From: 13 * ms, To: 20 * ms}, WaitersServedInOrder},
	} {
		t.Run(test.name, func(t *testing.T) {
			overtaken.refusals = map[string][]driver.Period{test.node: {test.refusal}}
			drivertest.ExpectOnly(t, test.want, overtaken.check())
		})
	}
	overtaken.refusals = nil
	for at, want := range map[time.Duration]string{-time.Minute: WaitersServedInOrder, -ms: "", 13 * ms: WaitersServedInOrder} {
		t.Run(fmt.Sprint("the key moves at ", at), func(t *testing.T) {
			key := overtaken.pushes[0].key
			overtaken.keyMoves, overtaken.waiterMoves = map[string][]time.Duration{key: {at}}, map[string][]time.Duration{key: {8 * ms}}
			drivertest.ExpectOnly(t, want, overtaken.check())
		})
	}
	overtaken.keyMoves = map[string][]time.Duration{overtaken.pushes[0].key: {ms}}
	for at, want := range map[time.Duration]string{ms: WaitersServedInOrder, 8 * ms: "", 23 * ms: WaitersServedInOrder} {
		t.Run(fmt.Sprint("waiters move at ", at), func(t *testing.T) {
			overtaken.waiterMoves = map[string][]time.Duration{overtaken.pushes[0].key: {at}, "other": {8 * ms}}
			drivertest.ExpectOnly(t, want, overtaken.check())
		})
	}
}
