package blackbox

import (
	"slices"
	"testing"
	"time"
)

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func between(from, to float64) Period { return Period{seconds(from), seconds(to)} }

func faultOn(node string, effect Effect, from, to float64) Fault {
	return Fault{Period: between(from, to), Effect: effect, Node: node}
}

func silenced(f Fault) Fault {
	f.Silent = true
	return f
}

func brokenLink(a, b string, from, to float64) Fault {
	return Fault{Period: between(from, to), Effect: BrokenLink, Node: a, Peer: b}
}

// historyWith returns a minute in which three nodes suffer some faults.
func historyWith(faults ...Fault) *serviceHistory {
	return &serviceHistory{faults: Faults{Tolerated: 1, List: faults}, end: time.Minute}
}

func TestStablePeriods(t *testing.T) {
	for _, test := range []struct {
		name   string
		faults []Fault
		want   []Period
	}{
		{"no faults", nil, []Period{between(0, 60)}},
		{"the end of a fault excuses nothing", []Fault{faultOn("a", Down, 5, 20)}, []Period{between(0, 5), between(5, 60)}},
		{"two nodes", []Fault{faultOn("a", Down, 5, 40), faultOn("b", CutOff, 10, 20)}, []Period{between(0, 5), between(5, 10), between(20, 60)}},
		{"links of one node", []Fault{brokenLink("a", "b", 0, 60), brokenLink("c", "b", 0, 60)}, []Period{between(0, 60)}},
		{"a link between the others", []Fault{brokenLink("a", "b", 0, 60), faultOn("c", Down, 0, 60)}, nil},
		{"an election", []Fault{faultOn("a", Down, 0, 60), faultOn("", Election, 9, 9)}, []Period{between(0, 9), between(9, 60)}},
		{"unbounded", []Fault{faultOn("", Unbounded, 5, 30)}, []Period{between(0, 5), between(30, 60)}},
	} {
		if got := historyWith(test.faults...).faults.stablePeriods(time.Minute); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// trackWith returns a connection that is served twice in a second, except in a pause.
func trackWith(pause Period, failures ...serviceFailure) *serviceTrack {
	track := &serviceTrack{timeout: 3 * time.Second, failures: failures}
	for at := time.Duration(0); at < time.Minute; at += time.Second / 2 {
		if at <= pause.From || at >= pause.To {
			track.served = append(track.served, at)
		}
	}
	return track
}

func TestApplicationsAreServed(t *testing.T) {
	cut := faultOn("a", CutOff, 20, 55)
	failure := func(at float64) serviceFailure { return serviceFailure{Period: between(at, at+1), isReply: true} }
	for _, test := range []struct {
		name   string
		faults []Fault
		track  *serviceTrack
		want   string
	}{
		{"in time", []Fault{cut}, trackWith(between(20, 30), failure(25)), ""},
		{"late", []Fault{cut}, trackWith(between(20, 30.5)), ApplicationsServed},
		{"never again", []Fault{cut}, trackWith(between(20, 99)), ApplicationsServed},
		{"after its timeout", []Fault{silenced(cut)}, trackWith(between(20, 33)), ""},
		{"later than its timeout allows", []Fault{silenced(cut)}, trackWith(between(20, 33.5)), ApplicationsServed},
		{"a second outage", []Fault{cut}, trackWith(between(40, 45)), ApplicationsServed},
		{"an outage when the node returns", []Fault{cut}, trackWith(between(55, 99)), ApplicationsServed},
		{"a later error", []Fault{cut}, trackWith(Period{}, failure(40)), ApplicationsServed},
		{"an error that meets the fault", []Fault{cut}, trackWith(Period{}, failure(19.5)), ""},
		{"no majority", []Fault{cut, faultOn("b", Down, 21, 45)}, trackWith(between(20, 54)), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.faults...)
			h.tracks = []*serviceTrack{test.track}
			expectOnly(t, test.want, h.check())
		})
	}
}

func TestLongestPauses(t *testing.T) {
	h := historyWith(faultOn("a", CutOff, 20, 55), faultOn("b", Down, 21, 45))
	h.tracks = []*serviceTrack{trackWith(between(20, 48)), trackWith(between(3, 5))}
	if got, want := h.longestPauses(), (Pauses{Longest: seconds(28), WithMajority: seconds(3)}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHealthyNodesKeepConnectionsAndMaster(t *testing.T) {
	for _, test := range []struct {
		name             string
		faults           []Fault
		closed, switched string // the violations
	}{
		{"no fault", nil, ConnectionsKept, MasterKept},
		{"another node restarts", []Fault{faultOn("c", Down, 27, 29)}, ConnectionsKept, MasterKept},
		{"an election", []Fault{faultOn("", Election, 29, 29)}, ConnectionsKept, MasterKept},
		{"two elections", []Fault{faultOn("c", Down, 26, 27), faultOn("c", Down, 28, 29)}, "", MasterKept},
		{"the Sentinel is cut off", []Fault{faultOn("b", CutOff, 26, 29)}, ConnectionsKept, MasterKept},
		{"the node is cut off", []Fault{faultOn("a", CutOff, 26, 50)}, "", ""},
		{"the node has lost a link", []Fault{brokenLink("c", "a", 26, 50)}, ConnectionsKept, MasterKept},
		{"the node has lost both links", []Fault{brokenLink("c", "a", 26, 50), brokenLink("a", "b", 26, 50)}, "", ""},
		{"the node had a fault long ago", []Fault{faultOn("a", Down, 1, 5)}, ConnectionsKept, MasterKept},
		{"no majority", []Fault{faultOn("b", Down, 26, 50), faultOn("c", Down, 26, 50)}, "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.faults...)
			h.breaks = []brokenConnection{{node: "a", at: seconds(30), subscribes: true}}
			expectOnly(t, test.closed, h.check())
			h.breaks = nil
			h.answers = []sentinelAnswer{{between(25, 25), "b", "a"}, {between(30, 30), "b", "b"}}
			expectOnly(t, test.switched, h.check())
		})
	}
}

func TestStaleWaitersAreDropped(t *testing.T) {
	cut := faultOn("a", CutOff, 20, 40)
	wait := func(arrived, pushed, ended float64) idleWait {
		push := timing{outcome: Succeeded, began: seconds(pushed), ended: seconds(pushed)}
		return idleWait{node: "a", arrived: seconds(arrived), ended: seconds(ended), push: push}
	}
	robbed := func(w idleWait) idleWait {
		w.vanished = true
		return w
	}
	for _, test := range []struct {
		name  string
		fault Fault
		wait  idleWait
		want  string
	}{
		{"disconnected", cut, wait(19, 28, 24), ""},
		{"stays blocked", cut, wait(19, 28, 41), StaleWaitersDropped},
		{"cannot be told", silenced(cut), wait(19, 28, 41), ""},
		{"takes a late job", silenced(cut), robbed(wait(19, 28, 41)), StaleWaitersDropped},
		{"takes an early job", silenced(cut), robbed(wait(13, 22, 41)), ""},
		{"arrives with the fault", silenced(cut), robbed(wait(19.9, 28, 41)), ""},
		{"a short fault", faultOn("a", CutOff, 20, 22), robbed(wait(19, 28, 28)), ""},
		{"another node's fault", faultOn("b", CutOff, 20, 40), robbed(wait(19, 28, 28)), ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := historyWith(test.fault)
			h.waits = []idleWait{test.wait}
			expectOnly(t, test.want, h.check())
		})
	}
}

func TestConcurrentSentinelAnswersHaveNoOrder(t *testing.T) {
	h := historyWith(faultOn("a", Down, 28, 29))
	h.answers = []sentinelAnswer{{between(28.6, 29.3), "b", "c"}, {between(28.4, 29.4), "b", "a"}, {between(30, 30), "b", "c"}}
	expectOnly(t, "", h.check())
}

func TestBusyClusterKeepsOnlyTheGuarantee(t *testing.T) {
	for end, want := range map[float64]string{50: "", 50.5: ApplicationsServed} {
		h := historyWith(faultOn("a", CutOff, 20, 55))
		h.busy, h.tracks = true, []*serviceTrack{trackWith(between(40, end), serviceFailure{Period: between(40, 44)})}
		expectOnly(t, want, h.check())
	}
}
