package peer_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A storedTape needs disk space for the words that begin with a plus sign.
type storedTape struct{ tape }

func (*storedTape) SnapshotBytes() int                        { return 0 }
func (*storedTape) Grows(command []byte) bool                 { return command[0] == '+' }
func (*storedTape) WithoutDiskGrowth(c []byte) ([]byte, bool) { return c, false }

func TestWaitForDiskSpaceIsLimited(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &storedTape{} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	write, deletion := strings.Repeat("+", 1000), strings.Repeat("-", 1000)
	s.turn(command(1, write), command(2, write), command(3, deletion))
	s.pass(time.Second)
	s.turn(command(4, write))
	expect(t, "while the first waits for space", responses(s.take()), "2 Overloaded ")

	grant := post{node, peer.SpaceAnswer{Granted: true}}
	s.turn(grant)
	s.turn(grant)
	s.turn(grant)
	s.saved()
	expect(t, "once all have space", responses(s.take()), "1 Done "+write+"@2", "3 Done "+deletion+"@3", "4 Done "+write+"@4")
}

func TestCommandThatIsRejectedForSpaceNeverRuns(t *testing.T) {
	m := &storedTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1)
	s.elect()
	s.exchange("", post{node, peer.DiskLimits{Share: 1}}, command(1, strings.Repeat("+", 1000)))
	s.exchange("1 Overloaded", post{node, peer.SpaceAnswer{Busy: true}})
	s.exchange("", post{node, peer.SpaceAnswer{Granted: true}})
	expect(t, "applied", m.words)
}

func TestCopiesOfCommandAreLoggedOnce(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &storedTape{} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Share: 1 << 20}})
	write := strings.Repeat("+", 1000)
	s.turn(command(1, write), command(1, write))
	s.turn(command(1, write), command(2, write), post{operator, command(1, write)})
	s.saved()
	expect(t, "the responses", responses(s.take()), "1 Done "+write+"@2", "2 Done "+write+"@3", "1 Done "+write+"@4")
}

func TestEntriesThatWaitedForSpaceDoNotDelayElections(t *testing.T) {
	s := follower(t, 1, 1, 2, 3)
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 1, strings.Repeat("+", 1000))}}))
	s.pass(election * 9 / 10)
	s.turn(post{node, peer.SpaceAnswer{Granted: true}})
	s.saved()
	s.pass(election / 5)
	s.take()
	s.turn(from(3, raft.Message{Kind: raft.RequestPreVote, Term: 2, Index: 2, LogTerm: 1}))
	if got := messages(s.take()); s.raft().Last != 2 || len(got) != 1 || got[0].Kind != raft.GrantPreVote {
		t.Errorf("with a log up to %d, the replica answered %v", s.raft().Last, got)
	}
}

func TestFollowerLearnsOfALeaderWhoseEntriesWaitForSpace(t *testing.T) {
	s := follower(t, 1, 1, 2, 3)
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	s.turn(from(3, raft.Message{Kind: raft.AppendEntries, Term: 2, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 2, strings.Repeat("+", 1000))}}))
	if status := s.raft(); status.Leader != 3 || status.Last != 1 {
		t.Errorf("the leader is %v, and the log ends at %d", status.Leader, status.Last)
	}
}

func TestFollowerDividesAMessageThatDoesNotFit(t *testing.T) {
	const entryBytes = 1000
	for _, c := range []struct {
		name    string
		full    []peer.FullDisk
		fitting int // the longest request that the node grants
		asked   []int
		last    raft.Index
	}{
		{"two entries fit", nil, 2000, []int{5000, 2000, 3000, 1000, 2000}, 6},
		{"no entry fits", nil, 0, []int{5000, 2000, 1000}, 1},
		{"the disk is full", []peer.FullDisk{{Node: 1}}, 2000, []int{5000}, 1},
	} {
		s := follower(t, 1, 1, 2, 3)
		s.turn(post{node, peer.DiskLimits{Share: 1, Full: c.full}})
		m := raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1}
		for i := raft.Index(2); i <= 6; i++ {
			m.Entries = append(m.Entries, word(i, 1, strings.Repeat("+", entryBytes)))
		}
		s.turn(from(2, m))
		var asked []int
		for q, asks := s.takeSpaceRequest(); asks; q, asks = s.takeSpaceRequest() {
			asked = append(asked, q.Bytes)
			s.turn(post{node, peer.SpaceAnswer{Granted: q.Bytes <= c.fitting}})
		}
		if !slices.Equal(asked, c.asked) || s.raft().Last != c.last {
			t.Errorf("%s: the replica requested %v bytes, and its log ends at %d", c.name, asked, s.raft().Last)
		}
	}
}

func TestWhichShortEntriesNeedAGrant(t *testing.T) {
	full := []peer.FullDisk{{Node: 1}}
	for _, c := range []struct {
		name, entry string
		limits      peer.DiskLimits
		asks        bool
	}{
		{"a deletion beyond the share", "delete", peer.DiskLimits{Share: 1, Full: full}, false},
		{"a write within the share", "write", peer.DiskLimits{Share: 1000}, false},
		{"a write whose leader does not know that the disk is full", "write", peer.DiskLimits{Share: 1000, Full: full}, true},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &classifyingTape{} }, 1, 2, 3)
		s.follow(1)
		s.turn(post{node, c.limits})
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 1, c.entry)}}))
		if waits := s.raft().Last == 1; waits != c.asks {
			t.Errorf("%s: the log ends at %d", c.name, s.raft().Last)
		}
	}
}

// The estimate for collections is too high. If strings replace them, the snapshot grows although the estimate does not.
func TestOverestimatedDataCountsAsDebt(t *testing.T) {
	const bytes = 1000
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &sizedTape{bytes: 100_000} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{}}, post{node, journal.Compact{Group: group}})
	done := wrote(writes(s.take())[0])
	done.Done = true
	s.turn(done)
	s.turn(command(1, strings.Repeat("+", bytes)))
	s.saved()
	if use := lastDiskUse(s); use.Growth != 0 || use.Debt < bytes {
		t.Errorf("the replica reported %+v", use)
	}
}

// lastDiskUse takes the replica's messages, and returns the last report among them.
func lastDiskUse(s *stage) (last peer.DiskUse) {
	for _, sent := range s.take() {
		if use, ok := sent.Message.(peer.DiskUse); ok {
			last = use
		}
	}
	return last
}

func TestStarvedFollowerSavesItsSpaceForSnapshots(t *testing.T) {
	starved := peer.FullDisk{Node: 1, Starved: true, Exhausted: true}
	for name, test := range map[string]struct {
		full []peer.FullDisk
		want peer.Purpose
	}{
		"the others have space":      {[]peer.FullDisk{starved}, peer.AcceptedGrowth},
		"another voter is exhausted": {[]peer.FullDisk{starved, {Node: 3, Exhausted: true}}, peer.Essential},
		"its reserve is intact":      {[]peer.FullDisk{{Node: 1, Starved: true}}, peer.Essential},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
		s.follow(1)
		s.turn(post{node, peer.DiskLimits{Share: 1, Hold: true, Full: test.full}})
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 1, "pop")}}))
		var got []peer.Purpose
		for _, sent := range s.take() {
			if q, is := sent.Message.(peer.SpaceRequest); is {
				got = append(got, q.For)
			}
		}
		if len(got) != 1 || got[0] != test.want {
			t.Errorf("%s: it requested space for %v, want %v", name, got, test.want)
		}
	}
}

func TestRepeatedEntriesDoNotStayPending(t *testing.T) {
	const bytes = 1000
	s := follower(t, 1, 1, 2, 3)
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	entries := []raft.Entry{word(2, 1, strings.Repeat("+", bytes))}
	for range 5 {
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: entries}))
		s.turn(post{node, peer.SpaceAnswer{Granted: true}})
	}
	last := lastDiskUse(s)
	if last.Pending < bytes || last.Pending >= 2*bytes {
		t.Errorf("the replica reported %d pending bytes for one entry of %d bytes", last.Pending, bytes)
	}
}

func TestRecoveredLogIsReportedUntilItIsApplied(t *testing.T) {
	const bytes = 1000
	entries := []raft.Entry{word(1, 1, strings.Repeat("+", bytes)), word(2, 1, "+")}
	s := start(t, raft.State{Vote: raft.Vote{Term: 1}, Entries: entries}, 1, 2, 3)
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	if got := lastDiskUse(s).Recovered; got < bytes {
		t.Errorf("the replica reported %d recovered bytes after its start", got)
	}
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 2, LogTerm: 1, Commit: 2}))
	if use := lastDiskUse(s); use.Recovered != 0 || use.Log < bytes {
		t.Errorf("the replica reported %+v after it had applied its log", use)
	}
}

// A cappedTape undoes commands whose ceiling is below what it needs, and then reports an excess of 100 bytes.
type cappedTape struct {
	storedTape
	needs int
}

func (m *cappedTape) WithCeiling(command []byte, bytes int, _ bool) []byte {
	if bytes < m.needs {
		return []byte("excess")
	}
	return command
}

func (*cappedTape) WithoutExcess(c []byte, _ int) []byte { return c }
func (*cappedTape) ReplyBytes() int                      { return 0 }
func (*cappedTape) Deletes([]byte) bool                  { return false }

func (*cappedTape) Excess(result []byte) int {
	if strings.HasPrefix(string(result), "excess") {
		return 100
	}
	return 0
}

// A classifyingTape has the commands "write", "script", "pop" and "delete". It marks a final ceiling in the command.
type classifyingTape struct{ cappedTape }

func (*classifyingTape) Grows(c []byte) bool   { return string(c) == "write" }
func (*classifyingTape) Deletes(c []byte) bool { return string(c) == "delete" }

func (m *classifyingTape) WithoutDiskGrowth(c []byte) ([]byte, bool) {
	if m.Grows(c) {
		return []byte("marker"), true
	}
	return c, string(c) == "script"
}

func (*classifyingTape) WithCeiling(c []byte, _ int, final bool) []byte {
	if final {
		return []byte("final " + string(c))
	}
	return c
}

// These are the rows of the table in kv/internal/space/doc.go.
func TestDiskStatesPermitWrites(t *testing.T) {
	const asks, refused = "asks", "refused"
	blocked := peer.FullDisk{Node: 2, Exhausted: true, Blocked: true}
	for _, c := range []struct {
		state string
		full  []peer.FullDisk
		want  []string // for a write, a script, a pop and a deletion
	}{
		{"ok", nil, []string{"write", "script", "pop", "delete"}},
		{"full", []peer.FullDisk{{Node: 2}}, []string{"final marker", "final script", "final pop", "final delete"}},
		{"starved", []peer.FullDisk{{Node: 2, Starved: true}}, []string{"final marker", "final script", "final pop", "final delete"}},
		{"exhausted", []peer.FullDisk{{Node: 2, Exhausted: true}}, []string{refused, refused, asks, asks}},
		{"one follower's last space", []peer.FullDisk{lastSpace(2)}, []string{refused, refused, asks, asks}},
		{"both followers' last space", []peer.FullDisk{lastSpace(2), lastSpace(3)}, []string{refused, refused, refused, asks}},
		{"the leader's last space", []peer.FullDisk{lastSpace(1)}, []string{refused, refused, refused, asks}},
		{"blocked", []peer.FullDisk{blocked}, []string{"write", "script", "pop", "delete"}},
	} {
		var got []string
		for _, body := range []string{"write", "script", "pop", "delete"} {
			s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &classifyingTape{} }, 1, 2, 3)
			s.elect()
			s.take()
			s.turn(post{node, peer.DiskLimits{Share: 1000, Full: c.full}}, command(1, body))
			for _, sent := range s.take() {
				switch m := sent.Message.(type) {
				case journal.Append:
					got = append(got, string(m.Save.Entries[0].Data))
				case peer.SpaceRequest:
					got = append(got, asks)
				case message.Response:
					got = append(got, refused)
				}
			}
		}
		expect(t, c.state, got, c.want...)
	}
}

func TestFollowerLeavesItsLastSpaceToWhatItsGroupNeeds(t *testing.T) {
	for _, c := range []struct {
		name, entry   string
		commit        raft.Index
		deletionsOnly bool
		want          peer.Purpose
	}{
		{"an uncommitted pop", "pop", 1, false, peer.Essential},
		{"a committed pop", "pop", 2, false, peer.Backlog},
		{"a committed deletion", "delete", 2, false, peer.Essential},
		{"a deletion for the last space", "delete", 1, true, peer.Backlog},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &classifyingTape{} }, 1, 2, 3)
		s.follow(1)
		s.turn(post{node, peer.DiskLimits{Share: 1, Hold: true, Full: []peer.FullDisk{{Node: 1, DeletionsOnly: c.deletionsOnly}}}})
		entries := []raft.Entry{word(2, 1, c.entry)}
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Commit: c.commit, Entries: entries}))
		var got []peer.Purpose
		for _, sent := range s.take() {
			if q, is := sent.Message.(peer.SpaceRequest); is {
				got = append(got, q.For)
			}
		}
		if len(got) != 1 || got[0] != c.want {
			t.Errorf("%s: it requested space for %v, want %v", c.name, got, c.want)
		}
	}
}

func TestFollowerExceedsItsSpaceForCommittedEntriesOnlyIfItIsNeeded(t *testing.T) {
	for isNeeded, want := range map[bool]peer.Purpose{false: peer.Backlog, true: peer.Essential} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &classifyingTape{} }, 1, 2, 3)
		s.follow(1)
		s.turn(post{node, peer.DiskLimits{Share: 1, Hold: true}})
		entries := []raft.Entry{word(2, 1, "pop")}
		m := raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Commit: 2, Entries: entries, Needed: isNeeded}
		s.turn(from(2, m))
		s.turn(post{node, peer.SpaceAnswer{}})
		s.turn(from(2, m))
		var got []peer.Purpose
		for _, sent := range s.take() {
			if q, is := sent.Message.(peer.SpaceRequest); is {
				got = append(got, q.For)
			}
		}
		if len(got) != 2 || got[0] != peer.Backlog || got[1] != want {
			t.Errorf("needed %v: it requested space for %v, want %v and then %v", isNeeded, got, peer.Backlog, want)
		}
	}
}

func TestGrantsGrowUntilCommandFits(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{needs: 2000} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Share: 1000}})
	s.turn(command(1, "+"))
	s.saved()
	for range 5 {
		s.turn(post{node, peer.SpaceAnswer{Granted: true}})
		s.saved()
	}
	expect(t, "the responses", responses(s.take()), "1 Done +@7")
}

func TestLongWriteRequestsSpaceBeforeItIsLogged(t *testing.T) {
	for name, test := range map[string]struct {
		share, headroom int
		body            string
		wantsRequest    bool
	}{
		"beyond the share":    {share: 600, body: strings.Repeat("+", 1000), wantsRequest: true},
		"beyond the headroom": {headroom: 600, body: strings.Repeat("+", 1000), wantsRequest: true},
		"within the headroom": {headroom: 600, body: strings.Repeat("+", 500)},
		"short":               {headroom: 16, body: strings.Repeat("+", 100)},
		"without growth":      {headroom: 600, body: strings.Repeat("-", 1000)},
		"without a limit":     {body: strings.Repeat("+", 1000)},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Headroom = &cappedTape{}, test.headroom }, 1)
		s.elect()
		s.turn(post{node, peer.DiskLimits{Share: test.share}}, command(1, test.body))
		requests := slices.ContainsFunc(s.take(), func(sent actorstest.Sent) bool {
			_, is := sent.Message.(peer.SpaceRequest)
			return is
		})
		if requests != test.wantsRequest {
			t.Errorf("%s: it requested space: %v, want %v", name, requests, test.wantsRequest)
		}
	}
}

func TestLongEntryDoesNotHideWhatItsCeilingPermits(t *testing.T) {
	const share = 1 << 20
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Share: share}})
	s.turn(command(1, strings.Repeat("-", share/2)))
	last := lastDiskUse(s)
	if last.Pending != share/2 || last.Unclaimed != share {
		t.Errorf("the replica reported %d pending and %d unclaimed bytes, want %d and %d", last.Pending, last.Unclaimed, share/2, share)
	}
}

// A rememberingTape holds nothing but replies.
type rememberingTape struct {
	cappedTape
	replies int
}

func (m *rememberingTape) SnapshotBytes() int { return m.replies }
func (m *rememberingTape) ReplyBytes() int    { return m.replies }

func TestSnapshotWaitsForLongRepliesWhileSpaceIsShort(t *testing.T) {
	start := func(share int) (*stage, *rememberingTape) {
		m := &rememberingTape{replies: 1 << 20}
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.SnapshotBytes = m, 2*64 }, 1, 2, 3)
		s.blank = true
		s.turn(post{node, peer.DiskLimits{Share: share}})
		s.follow(2)
		return s, m
	}
	s, _ := start(0)
	if len(writes(s.take())) == 0 {
		t.Error("no snapshot began although there is plenty of space")
	}
	s, m := start(1000)
	if len(writes(s.take())) > 0 {
		t.Error("a snapshot of the replies began although space is short")
	}
	m.replies = 0
	s.follow(3)
	if len(writes(s.take())) == 0 {
		t.Error("no snapshot began after the replies were dropped")
	}
}

func TestRestartedFollowerWaitsBeforeItOverfillsItsDisk(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(post{node, peer.DiskLimits{Share: 1}})
	var got []peer.Purpose
	for _, pause := range []time.Duration{0, 0, 10 * time.Second} {
		s.pass(pause)
		entries := []raft.Entry{word(2, 1, strings.Repeat("+", 1000))}
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: entries}))
		for _, sent := range s.take() {
			if q, is := sent.Message.(peer.SpaceRequest); is {
				got = append(got, q.For)
			}
		}
		s.turn(post{node, peer.SpaceAnswer{}})
	}
	if want := []peer.Purpose{peer.AcceptedGrowth, peer.AcceptedGrowth, peer.Essential}; !slices.Equal(got, want) {
		t.Errorf("it requested space for %v, want %v", got, want)
	}
}

func TestFailedSnapshotForAStarvedFollowerIsNotRepeatedAtOnce(t *testing.T) {
	machine := &sizedTape{bytes: 100_000}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = machine }, 1, 2, 3)
	s.elect()
	s.turn(post{node, journal.Compact{Group: group}})
	done := wrote(writes(s.take())[0])
	done.Done = true
	s.turn(done)

	machine.bytes /= 2
	s.turn(command(1, "delete"))
	s.saved()
	s.obey()
	s.turn(post{node, peer.DiskLimits{Full: []peer.FullDisk{{Node: 2, Starved: true}}}})
	begun := writes(s.take())
	if len(begun) != 1 {
		t.Fatalf("%d captures began after the deletion", len(begun))
	}
	failed := wrote(begun[0])
	failed.Err = errors.New("the disk is full")
	s.turn(failed)
	if again := writes(s.take()); len(again) > 0 {
		t.Errorf("the capture began again: %v", again)
	}
}
