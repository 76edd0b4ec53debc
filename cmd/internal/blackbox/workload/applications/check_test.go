package applications

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
	"github.com/understudy-kv/understudy/sim/exempt"
)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func between(from, to float64) driver.Period {
	return driver.Period{From: seconds(from), To: seconds(to)}
}

func faultOn(node string, effect driver.Effect, from, to float64) driver.Fault {
	return driver.Fault{Period: between(from, to), Effect: effect, Node: node}
}

func silenced(f driver.Fault) driver.Fault {
	f.Silent = true
	return f
}

func brokenLink(a, b string, from, to float64) driver.Fault {
	return driver.Fault{Period: between(from, to), Effect: driver.BrokenLink, Node: a, Peer: b}
}

// historyWith returns a minute in which three nodes suffer some faults.
func historyWith(faults ...driver.Fault) *serviceHistory {
	return &serviceHistory{faults: driver.Faults{Tolerated: 1, List: faults}, end: time.Minute}
}

func TestStablePeriods(t *testing.T) {
	for _, test := range []struct {
		name   string
		faults []driver.Fault
		want   []driver.Period
	}{
		{"no faults", nil, []driver.Period{between(0, 60)}},
		{"the end of a fault excuses nothing", []driver.Fault{faultOn("a", driver.Down, 5, 20)}, []driver.Period{between(0, 5), between(5, 60)}},
		{
			"two nodes", []driver.Fault{faultOn("a", driver.Down, 5, 40), faultOn("b", driver.CutOff, 10, 20)},
			[]driver.Period{between(0, 5), between(5, 10), between(20, 60)},
		},
		{"links of one node", []driver.Fault{brokenLink("a", "b", 0, 60), brokenLink("c", "b", 0, 60)}, []driver.Period{between(0, 60)}},
		{"a link between the others", []driver.Fault{brokenLink("a", "b", 0, 60), faultOn("c", driver.Down, 0, 60)}, nil},
		{"an election", []driver.Fault{faultOn("a", driver.Down, 0, 60), faultOn("", driver.Election, 9, 9)}, []driver.Period{between(0, 9), between(9, 60)}},
		{"unbounded", []driver.Fault{faultOn("", driver.Unbounded, 5, 30)}, []driver.Period{between(0, 5), between(30, 60)}},
	} {
		if got := historyWith(test.faults...).faults.StablePeriods(time.Minute); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// trackWith returns a connection that is served twice in a second, except in a pause.
func trackWith(pause driver.Period, failures ...serviceFailure) *serviceTrack {
	track := &serviceTrack{timeout: 3 * time.Second, failures: failures}
	for at := time.Duration(0); at < time.Minute; at += time.Second / 2 {
		if at <= pause.From || at >= pause.To {
			track.served = append(track.served, at)
		}
	}
	return track
}

func TestApplicationsAreServed(t *testing.T) {
	cut := faultOn("a", driver.CutOff, 20, 55)
	failure := func(at float64) serviceFailure { return serviceFailure{Period: between(at, at+1), isReply: true} }
	for _, test := range []struct {
		name   string
		faults []driver.Fault
		track  *serviceTrack
		want   string
	}{
		{"in time", []driver.Fault{cut}, trackWith(between(20, 30), failure(25)), ""},
		{"late", []driver.Fault{cut}, trackWith(between(20, 30.5)), ApplicationsServed},
		{"never again", []driver.Fault{cut}, trackWith(between(20, 99)), ApplicationsServed},
		{"after its timeout", []driver.Fault{silenced(cut)}, trackWith(between(20, 33)), ""},
		{"later than its timeout allows", []driver.Fault{silenced(cut)}, trackWith(between(20, 33.5)), ApplicationsServed},
		{"a second outage", []driver.Fault{cut}, trackWith(between(40, 45)), ApplicationsServed},
		{"an outage when the node returns", []driver.Fault{cut}, trackWith(between(55, 99)), ApplicationsServed},
		{"a later error", []driver.Fault{cut}, trackWith(driver.Period{}, failure(40)), ApplicationsServed},
		{"an error that meets the fault", []driver.Fault{cut}, trackWith(driver.Period{}, failure(19.5)), ""},
		{"no majority", []driver.Fault{cut, faultOn("b", driver.Down, 21, 45)}, trackWith(between(20, 54)), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.faults...)
			h.tracks = []*serviceTrack{test.track}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}

func TestLongestPauses(t *testing.T) {
	h := historyWith(faultOn("a", driver.CutOff, 20, 55), faultOn("b", driver.Down, 21, 45))
	h.tracks = []*serviceTrack{trackWith(between(20, 48)), trackWith(between(3, 5))}
	if got, want := h.longestPauses(), (driver.Pauses{Longest: seconds(28), WithMajority: seconds(3)}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHealthyNodesKeepConnectionsAndMaster(t *testing.T) {
	for _, test := range []struct {
		name             string
		faults           []driver.Fault
		closed, switched string // the violations
	}{
		{"no fault", nil, ConnectionsKept, MasterKept},
		{"another node restarts", []driver.Fault{faultOn("c", driver.Down, 27, 29)}, ConnectionsKept, MasterKept},
		{"an election", []driver.Fault{faultOn("", driver.Election, 29, 29)}, ConnectionsKept, MasterKept},
		{"two elections", []driver.Fault{faultOn("c", driver.Down, 26, 27), faultOn("c", driver.Down, 28, 29)}, "", MasterKept},
		{"the Sentinel is cut off", []driver.Fault{faultOn("b", driver.CutOff, 26, 29)}, ConnectionsKept, MasterKept},
		{"the node is cut off", []driver.Fault{faultOn("a", driver.CutOff, 26, 50)}, "", ""},
		{"the node has lost a link", []driver.Fault{brokenLink("c", "a", 26, 50)}, ConnectionsKept, MasterKept},
		{"the node has lost both links", []driver.Fault{brokenLink("c", "a", 26, 50), brokenLink("a", "b", 26, 50)}, "", ""},
		{"the node had a fault long ago", []driver.Fault{faultOn("a", driver.Down, 1, 5)}, ConnectionsKept, MasterKept},
		{"no majority", []driver.Fault{faultOn("b", driver.Down, 26, 50), faultOn("c", driver.Down, 26, 50)}, "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.faults...)
			h.breaks = []brokenConnection{{node: "a", at: seconds(30), subscribes: true}}
			drivertest.ExpectOnly(t, test.closed, h.check())
			h.breaks = nil
			h.answers = []sentinelAnswer{{between(25, 25), "b", "a"}, {between(30, 30), "b", "b"}}
			drivertest.ExpectOnly(t, test.switched, h.check())
		})
	}
}

func TestStaleWaitersAreDropped(t *testing.T) {
	cut := faultOn("a", driver.CutOff, 20, 40)
	wait := func(arrived, pushed, ended float64) idleWait {
		push := driver.Timing{Outcome: driver.Succeeded, Began: seconds(pushed), Ended: seconds(pushed)}
		return idleWait{node: "a", arrived: seconds(arrived), ended: seconds(ended), push: push}
	}
	robbed := func(w idleWait) idleWait {
		w.vanished = true
		return w
	}
	for _, test := range []struct {
		name  string
		fault driver.Fault
		wait  idleWait
		want  string
	}{
		{"disconnected", cut, wait(19, 28, 24), ""},
		{"stays blocked", cut, wait(19, 28, 41), StaleWaitersDropped},
		{"cannot be told", silenced(cut), wait(19, 28, 41), ""},
		{"takes a late job", silenced(cut), robbed(wait(19, 28, 41)), StaleWaitersDropped},
		{"takes an early job", silenced(cut), robbed(wait(13, 22, 41)), ""},
		{"arrives with the fault", silenced(cut), robbed(wait(19.9, 28, 41)), ""},
		{"a short fault", faultOn("a", driver.CutOff, 20, 22), robbed(wait(19, 28, 28)), ""},
		{"another node's fault", faultOn("b", driver.CutOff, 20, 40), robbed(wait(19, 28, 28)), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.fault)
			h.waits = []idleWait{test.wait}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}

func TestConcurrentSentinelAnswersHaveNoOrder(t *testing.T) {
	h := historyWith(faultOn("a", driver.Down, 28, 29))
	h.answers = []sentinelAnswer{{between(28.6, 29.3), "b", "c"}, {between(28.4, 29.4), "b", "a"}, {between(30, 30), "b", "c"}}
	drivertest.ExpectOnly(t, "", h.check())
}

func TestBusyClusterKeepsOnlyTheGuarantee(t *testing.T) {
	for end, want := range map[float64]string{50: "", 50.5: ApplicationsServed} {
		h := historyWith(faultOn("a", driver.CutOff, 20, 55))
		h.busy, h.tracks = true, []*serviceTrack{trackWith(between(40, end), serviceFailure{Period: between(40, 44)})}
		drivertest.ExpectOnly(t, want, h.check())
	}
}

func TestFailoverExcusesOneSwitch(t *testing.T) {
	names := func(masters ...string) (answers []sentinelAnswer) {
		for i, master := range masters {
			at := 20 + float64(i)/2
			answers = append(answers, sentinelAnswer{between(at, at), "c", master})
		}
		return answers
	}
	closes := func(node string, at float64, isStandalone bool) []brokenConnection {
		return []brokenConnection{{node: node, at: seconds(at), isStandalone: isStandalone}}
	}
	fails := func(isReply bool) []*serviceTrack {
		return []*serviceTrack{trackWith(driver.Period{}, serviceFailure{Period: between(20, 21), node: "a", isReply: isReply})}
	}
	for _, test := range []struct {
		name    string
		history serviceHistory
		want    string
	}{
		{"one switch", serviceHistory{answers: names("a", "b"), breaks: closes("a", 21, true), tracks: fails(false)}, ""},
		{"a second switch", serviceHistory{answers: names("a", "b", "c")}, MasterKept},
		{"another node closes", serviceHistory{breaks: closes("b", 21, true)}, ConnectionsKept},
		{"another port closes", serviceHistory{breaks: closes("a", 21, false)}, ConnectionsKept},
		{"a late close", serviceHistory{breaks: closes("a", 25, true)}, ConnectionsKept},
		{"an error", serviceHistory{tracks: fails(true)}, ApplicationsServed},
		{"an outage", serviceHistory{tracks: []*serviceTrack{trackWith(between(20, 25))}}, ApplicationsServed},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := test.history
			h.end, h.failovers = time.Minute, []failover{{Period: between(20, 21), former: "a"}}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}

func TestFlappingNodesMustBeLeft(t *testing.T) {
	flapping := faultOn("a", driver.Impaired, 10, 40)
	flapping.FlapTime = 2 * time.Second
	for at, want := range map[float64]string{15: "", 25: FlappingNodesLeft, 45: ""} {
		h := historyWith(flapping)
		h.tracks = []*serviceTrack{{served: []time.Duration{seconds(at), seconds(30)}, servers: []string{"a", "b"}}}
		drivertest.ExpectOnly(t, want, h.checkFlapping())
	}
}

func TestIdleClientHearsLateOfASilentHostsClose(t *testing.T) {
	for connection, want := range map[driver.Period]string{between(9, 45): "", between(31, 45): ConnectionsKept, between(9, 51): ConnectionsKept} {
		h := historyWith(silenced(faultOn("a", driver.CutOff, 10, 30)))
		h.breaks = []brokenConnection{{node: "a", idleSince: connection.From, at: connection.To}}
		drivertest.ExpectOnly(t, want, h.check())
	}
}

func TestSlowMasterMayCloseEachConnectionOnce(t *testing.T) {
	closed := func(at float64) serviceFailure { return serviceFailure{Period: between(at, at+1), node: "a"} }
	for want, failures := range map[string][]serviceFailure{"": {closed(30)}, ApplicationsServed: {closed(30), closed(33)}} {
		h := historyWith(faultOn("a", driver.Impaired, 10, 50))
		h.answers, h.tracks = []sentinelAnswer{{between(29, 29), "b", "a"}}, []*serviceTrack{trackWith(driver.Period{}, failures...)}
		drivertest.ExpectOnly(t, want, h.check())
	}
}

func TestMasterWithStallingDiskMayHandOver(t *testing.T) {
	for _, test := range []struct {
		name, node string
		stalls     []time.Duration
		mayLeave   bool
	}{
		{"three stalls", "a", []time.Duration{seconds(2), seconds(8), seconds(27)}, true},
		{"two stalls so far", "a", []time.Duration{seconds(2), seconds(8), seconds(40)}, false},
		{"another node's stalls", "c", []time.Duration{seconds(2), seconds(8), seconds(27)}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith()
			h.faults.DiskStalls = map[string][]time.Duration{test.node: test.stalls}
			h.answers = []sentinelAnswer{{between(29, 29), "b", "a"}, {between(31, 31), "b", "b"}}
			h.tracks = []*serviceTrack{trackWith(driver.Period{}, serviceFailure{Period: between(29.5, 30), node: "a"})}
			h.breaks = []brokenConnection{{node: "a", at: seconds(30), isStandalone: true}}
			var got, want []string
			for _, v := range h.check() {
				got = append(got, v.Check)
			}
			if !test.mayLeave {
				want = []string{ApplicationsServed, ConnectionsKept, MasterKept}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got the violations %v, want %v", got, want)
			}
			h.breaks[0].isStandalone = false
			drivertest.ExpectOnly(t, ConnectionsKept, h.checkBreaks())
		})
	}
}

func TestShortCutsExcuseOnlyTimeouts(t *testing.T) {
	const began, timeout = 25 * time.Second, 3500 * time.Millisecond
	flapping := faultOn("a", driver.Impaired, 10, 40)
	flapping.FlapTime = 700 * time.Millisecond
	for length, want := range map[time.Duration]string{timeout: "", time.Second: ApplicationsServed} {
		track := &serviceTrack{timeout: timeout, failures: []serviceFailure{{Period: driver.Period{From: began, To: began + length}, node: "b"}}}
		for at := time.Second; at < flapping.To; at += time.Second {
			track.served = append(track.served, at)
		}
		drivertest.ExpectOnly(t, want, historyWith(flapping).checkServed(track, flapping.Period))
	}
}

func TestNodeWithShortCutsMayCloseAConnectionOnce(t *testing.T) {
	closed := func(node string, at float64) serviceFailure {
		return serviceFailure{Period: between(at, at+0.1), node: node}
	}
	for _, test := range []struct {
		name     string
		cut      time.Duration
		failures []serviceFailure
		want     string
	}{
		{"once", time.Second, []serviceFailure{closed("a", 26)}, ""},
		{"twice", time.Second, []serviceFailure{closed("a", 26), closed("a", 30)}, ApplicationsServed},
		{"refused within one cut", time.Second, []serviceFailure{closed("a", 26), closed("a", 27)}, ""},
		{"refused for longer", time.Second, []serviceFailure{closed("a", 26), closed("a", 27), closed("a", 28)}, ApplicationsServed},
		{"refused by another node", time.Second, []serviceFailure{closed("a", 26), closed("b", 27)}, ApplicationsServed},
		{"too late", time.Second, []serviceFailure{closed("a", 41)}, ApplicationsServed},
		{"another node", time.Second, []serviceFailure{closed("b", 26)}, ApplicationsServed},
		{"an error reply", time.Second, []serviceFailure{{Period: between(26, 26.1), node: "a", isReply: true}}, ApplicationsServed},
		{"long cuts", 2 * time.Second, []serviceFailure{closed("a", 26)}, ApplicationsServed},
	} {
		t.Run(test.name, func(t *testing.T) {
			flapping := faultOn("a", driver.Impaired, 10, 50)
			flapping.FlapTime = test.cut
			drivertest.ExpectOnly(t, test.want, historyWith(flapping).checkServed(trackWith(driver.Period{}, test.failures...), flapping.Period))
		})
	}
}

func TestDistanceExcusesAPauseOnlyIfTheSimulationSlowsWrites(t *testing.T) {
	distant := faultOn("a", driver.Impaired, 10, 50)
	distant.Distant = true
	for _, test := range []struct {
		slowAtDistance bool
		pause          driver.Period
		want           string
	}{
		{false, between(25, 31), ApplicationsServed},
		{true, between(25, 31), ""},
		{true, between(25, 37), ApplicationsServed},
	} {
		h := historyWith(distant)
		h.slowAtDistance = test.slowAtDistance
		drivertest.ExpectOnly(t, test.want, h.checkServed(trackWith(test.pause), distant.Period))
	}
}

func TestTinyBatchesExcuseOnlyAPauseOfASubscriberAtADistance(t *testing.T) {
	for _, test := range []struct {
		name                             string
		distant, tinyBatches, subscribes bool
		pause                            driver.Period
		want                             string
	}{
		{"excused", true, true, true, between(25, 31), ""},
		{"too long", true, true, true, between(25, 37), ApplicationsServed},
		{"mostly after the distance", true, true, true, between(49, 56), ApplicationsServed},
		{"no distance", false, true, true, between(25, 31), ApplicationsServed},
		{"larger batches", true, false, true, between(25, 31), ApplicationsServed},
		{"a writer", true, true, false, between(25, 31), ApplicationsServed},
	} {
		t.Run(test.name, func(t *testing.T) {
			fault := faultOn("a", driver.Impaired, 10, 50)
			fault.Distant = test.distant
			h := historyWith(fault)
			h.tinyBatches = test.tinyBatches
			track := trackWith(test.pause)
			track.subscribes = test.subscribes
			drivertest.ExpectOnly(t, test.want, h.checkServed(track, between(10, 60)))
		})
	}
}

func TestSlowDiskExcusesAPauseOnlyInAStaticCluster(t *testing.T) {
	slow := faultOn("a", driver.Impaired, 10, 50)
	slow.SlowDisk = true
	for _, test := range []struct {
		static bool
		pause  driver.Period
		want   string
	}{
		{false, between(25, 31), ApplicationsServed},
		{true, between(25, 31), ""},
		{true, between(25, 37), ApplicationsServed},
	} {
		h := historyWith(slow)
		h.static = test.static
		drivertest.ExpectOnly(t, test.want, h.checkServed(trackWith(test.pause), slow.Period))
	}
}

func TestSlowNodeExcusesOnlyUntilItHasRecovered(t *testing.T) {
	for until, want := range map[float64]string{35: "", 11: ApplicationsServed} {
		h := historyWith(faultOn("a", driver.Impaired, 10, until))
		h.timeout, h.tracks = time.Second, []*serviceTrack{trackWith(between(30, 40))}
		drivertest.ExpectOnly(t, want, h.check())
	}
}

func TestSmallLimitsExcuseOnlyTheirOwnErrors(t *testing.T) {
	for _, test := range []struct {
		name    string
		history serviceHistory
		failure serviceFailure
		want    string
	}{
		{"a timeout of the node", serviceHistory{timeout: time.Second}, serviceFailure{Period: between(30, 31), code: "UNKNOWN"}, ""},
		{"an error at once", serviceHistory{timeout: time.Second}, serviceFailure{Period: between(30, 30.1), code: "UNKNOWN"}, ApplicationsServed},
		{"an overload", serviceHistory{throttled: true}, serviceFailure{Period: between(30, 30.1), code: "OVERLOADED"}, ""},
		{"another error", serviceHistory{throttled: true}, serviceFailure{Period: between(30, 30.1), code: "CLUSTERDOWN"}, ApplicationsServed},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := test.history
			test.failure.isReply = true
			h.end, h.tracks = time.Minute, []*serviceTrack{trackWith(driver.Period{}, test.failure)}
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}

func TestOnlyNeededExemptionsAreCounted(t *testing.T) {
	damaged := faultOn("a", driver.Impaired, 20, 25)
	damaged.Exemption = exempt.DamagedDisk
	for node, want := range map[string][]string{"a": {exempt.DamagedDisk.Name}, "b": nil} {
		h := historyWith(damaged)
		h.Tally, h.breaks = new(exempt.Tally), []brokenConnection{{node: node, at: seconds(22)}}
		h.check()
		if got := h.Names(); !slices.Equal(got, want) {
			t.Errorf("a break at node %s has counted %v, want %v", node, got, want)
		}
	}
}
