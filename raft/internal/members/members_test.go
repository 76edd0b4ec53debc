package members

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/raft"
)

// states returns a voter in each of its states.
func states() (all []Member) {
	for disk := Ample; disk <= Blocked; disk++ {
		for pace := Storing; pace <= Stalled; pace++ {
			for _, marked := range []bool{false, true} {
				m := Member{Voter: true, Disk: disk, Pace: pace, Marked: marked}
				all = append(all, m)
				if disk == Ample { // a silent node reports no disk
					m.Silent = true
					all = append(all, m)
				}
				if disk >= Exhausted {
					m.DeletionsOnly = true
					all = append(all, m)
				}
			}
		}
	}
	return all
}

// tableOf numbers the rows from 1, and returns the table of the first member.
func tableOf(rows ...Member) *Table {
	for i := range rows {
		rows[i].ID = raft.ID(i + 1)
	}
	return &Table{Self: 1, Members: rows}
}

var (
	healthy = Member{Voter: true}
	dead    = Member{Voter: true, Silent: true}
	behind  = Member{Voter: true, Disk: Starved, Pace: Stalled, Marked: true}
)

func TestStandingOfEachState(t *testing.T) {
	both, memory, disk, none := Standing{true, true}, Standing{Memory: true}, Standing{Disk: true}, Standing{}
	// The columns are the paces.
	needed := map[Disk][3]Standing{
		Ample:     {both, both, none},
		Full:      {both, both, none},
		Starved:   {both, both, disk},
		Exhausted: {both, both, disk},
		Blocked:   {memory, memory, none},
	}
	leftBehind := map[Disk][3]Standing{Ample: {memory, memory, none}} // with any other disk, nothing counts
	for _, m := range states() {
		for _, third := range []Member{healthy, dead, behind} {
			want := needed[m.Disk][m.Pace]
			if m.Marked && third == healthy {
				want = leftBehind[m.Disk][m.Pace]
			}
			table := tableOf(healthy, m, third)
			if got := table.Standing(&table.Members[1]); got != want {
				t.Errorf("%+v beside %+v has the standing %+v, want %+v", m, third, got, want)
			}
		}
	}
}

func TestEveryGroupOfThree(t *testing.T) {
	all := states()
	for _, leader := range all {
		if leader.Pace != Storing || leader.Silent {
			continue
		}
		for _, a := range all {
			for _, b := range all {
				if problem := checkGroup(leader, a, b); problem != "" {
					t.Fatalf("%s:\n%+v\n%+v\n%+v", problem, leader, a, b)
				}
			}
		}
	}
}

// checkGroup returns the first property that a leader's table violates for its follower a.
func checkGroup(leader, a, b Member) (problem string) {
	table := tableOf(leader, a, b)
	disks, counts := table.Disks(), slices.Contains(table.MustStore(), 2)
	othersSuffice := leader.Disk == Ample && b.Disk == Ample && !b.Silent && b.Pace != Stalled
	storesEntries := a.Pace != Stalled && a.Disk != Blocked
	switch {
	case disks != tableOf(leader, b, a).Disks():
		return "the order of the rows matters"
	case disks.Worst < min(leader.Disk, Exhausted):
		return "the leader ignores its own disk"
	case a.Marked && othersSuffice && (counts || disks != tableOf(leader, dead, b).Disks()):
		return "a marked follower does more harm than a dead follower"
	case (!a.Marked || !othersSuffice) && storesEntries && (!counts || disks.Worst < a.Disk):
		return "the disk of a needed follower does not count"
	case a.Disk == Blocked && b.Disk == Blocked && disks.Worst != Exhausted:
		return "refusals are logged although no majority can write"
	case counts && a.DeletionsOnly && b.Pace != Storing && !table.LogsOnlyDeletions():
		return "pops take the last space of a needed follower"
	case leader.Disk < Exhausted && b.Disk < Exhausted && b.Pace == Storing && table.LogsOnlyDeletions():
		return "pops are refused although a majority has space for them"
	case a.Marked && counts && !table.NeedsMarked():
		return "a needed follower is not reported"
	}
	return ""
}

func TestMajoritiesThatLeaveAMemberBehind(t *testing.T) {
	learner, incoming := Member{}, healthy
	staying, stayingDead := Member{Voter: true, Outgoing: true}, Member{Voter: true, Outgoing: true, Silent: true}
	outgoing := Member{Outgoing: true, Disk: Full, Marked: true}
	for name, test := range map[string]struct {
		rows []Member
		want bool
	}{
		"one of two":                      {[]Member{behind, healthy}, false},
		"a learner makes no majority":     {[]Member{behind, healthy, dead, learner}, false},
		"two of four":                     {[]Member{behind, behind, healthy, healthy}, false},
		"two of five":                     {[]Member{behind, behind, healthy, healthy, healthy}, true},
		"it is being replaced":            {[]Member{outgoing, staying, staying, incoming}, true},
		"the old majority still needs it": {[]Member{outgoing, staying, stayingDead, incoming}, false},
	} {
		if got := tableOf(test.rows...).FallsBehind(); got != test.want {
			t.Errorf("%s: the first member falls behind: %v, want %v", name, got, test.want)
		}
	}
}

func TestMemoryLimits(t *testing.T) {
	const rules = 7
	leader := Member{Voter: true, Quota: Quota{Rules: rules, Bytes: 100, WriteBytes: 200}}
	for name, test := range map[string]struct {
		follower Member
		want     MemoryLimits
	}{
		"no limit":      {healthy, MemoryLimits{false, false, 100, 200}},
		"lower limits":  {Member{Quota: Quota{rules, 10, false, 20}}, MemoryLimits{false, false, 10, 20}},
		"full":          {Member{MemoryFull: true, Quota: Quota{rules, 10, false, 20}}, MemoryLimits{true, true, 10, 20}},
		"evicting":      {Member{MemoryFull: true, Quota: Quota{rules, 10, true, 20}}, MemoryLimits{true, false, 10, 20}},
		"earlier rules": {Member{MemoryFull: true, Quota: Quota{rules - 1, 10, false, 20}}, MemoryLimits{true, false, 100, 20}},
		"stalled":       {Member{MemoryFull: true, Quota: Quota{rules, 10, false, 20}, Pace: Stalled}, MemoryLimits{false, false, 100, 200}},
	} {
		if got := tableOf(leader, test.follower).Memory(rules); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
