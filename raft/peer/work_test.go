package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A budgetedTape has heavy requests, which begin with "heavy" and need the full allowance. The command "piece" continues
// an upload that "join" ends, and "huge" is a piece of an upload that can never fit.
type budgetedTape struct {
	lockingTape
	readsAreFinal bool
	allowances    []int // the full allowance of each proposed command
}

const (
	needsMemory   = "needs memory"
	fullAllowance = 100
)

func (m *budgetedTape) Apply(e raft.Entry) []byte {
	word, isFinal := strings.CutSuffix(string(e.Data), "!")
	if strings.HasPrefix(word, "heavy") && !isFinal {
		return []byte(needsMemory)
	}
	if word == "piece" { // a piece needs no key
		return m.tape.Apply(e)
	}
	return m.lockingTape.Apply(e)
}

func (m *budgetedTape) Read(query []byte, _ raft.Stamp) []byte {
	if strings.HasPrefix(string(query), "heavy") && !m.readsAreFinal {
		return []byte(needsMemory)
	}
	return query
}

func (m *budgetedTape) WithTime(command []byte, _, _ raft.Stamp) []byte { return command }
func (m *budgetedTape) Due() raft.Stamp                                 { return 0 }

func (m *budgetedTape) ReadAt(query []byte, _ raft.Stamp) ([]byte, bool) {
	return m.Read(query, 0), true
}

func (m *budgetedTape) WithAllowance(command []byte, first, full int) []byte {
	m.allowances = append(m.allowances, full)
	if first == 0 {
		return []byte(string(command) + "!")
	}
	return command
}

func (m *budgetedTape) AllowReads(first, _ int)        { m.readsAreFinal = first == 0 }
func (m *budgetedTape) NeedsMemory(result []byte) bool { return string(result) == needsMemory }

func (m *budgetedTape) UploadOf(command []byte) (session uint64, bytes int) {
	switch string(command) {
	case "piece":
		return 1, fullAllowance
	case "huge":
		return 2, fullAllowance + 1
	case "join":
		return 1, 0
	}
	return 3, 0
}

// A workStage is a leader with a limited working memory, and the last claims that it has reported.
type workStage struct {
	*stage
	machine *budgetedTape
	claims  []peer.WorkClaim
}

func leadBudgeted(t *testing.T) *workStage {
	machine := &budgetedTape{}
	return leadWithWork(t, machine, machine)
}

func leadWithWork(t *testing.T, machine peer.StateMachine, tape *budgetedTape) *workStage {
	s := startWith(t, raft.State{}, func(c *peer.Config) {
		c.Machine, c.Work = machine, peer.WorkLimits{FirstBytes: 1, FullBytes: fullAllowance, QueueBytes: 1000}
	}, 1)
	s.pass(2 * election)
	s.saved()
	s.saved()
	s.take()
	return &workStage{stage: s, machine: tape}
}

// run delivers messages, lets the log commit, and compares the responses, without notices.
func (s *workStage) run(want string, messages ...actors.Message) {
	s.t.Helper()
	s.turn(messages...)
	for range 3 {
		s.saved()
		s.pass(time.Millisecond)
	}
	var got []string
	for _, sent := range s.take() {
		switch m := sent.Message.(type) {
		case peer.WorkClaims:
			s.claims = m.Claims
		case message.Response:
			if m.Outcome != message.Working {
				body, _, _ := strings.Cut(string(m.Body), "@")
				got = append(got, m.Outcome.String()+" "+body[:min(len(body), 11)])
			}
		}
	}
	if strings.Join(got, ", ") != want {
		s.t.Errorf("answered %q, want %q", got, want)
	}
}

func (s *workStage) grant() peer.WorkGrant {
	s.t.Helper()
	if len(s.claims) != 1 {
		s.t.Fatalf("the claims are %v, want one", s.claims)
	}
	return peer.WorkGrant{Until: s.claims[0].Since}
}

func (s *workStage) expectNoClaim() {
	s.t.Helper()
	if len(s.claims) > 0 {
		s.t.Errorf("the claims %v remain", s.claims)
	}
}

func TestEachHeavyRequestNeedsItsOwnGrant(t *testing.T) {
	s := leadBudgeted(t)
	s.run("Done a", command(1, "heavy1"), command(2, "a"))
	s.run("Done q", query(3, "heavy2"), query(4, "q"))
	s.run("", command(5, "heavy3"))
	s.run("Done heavy1!", s.grant())
	s.run("Done heavy2", s.grant())
	s.run("Done heavy3!", s.grant())
	s.expectNoClaim()
}

func TestHeavyCommandGetsItsPartOfTheAllowance(t *testing.T) {
	s := leadBudgeted(t)
	s.run("", peer.WorkLimits{FirstBytes: 1, FullBytes: fullAllowance, HeavyBytes: 33, QueueBytes: 1000}, command(1, "heavy"))
	s.run("Done heavy!", s.grant())
	if got, want := s.machine.allowances, []int{fullAllowance, 33}; !slices.Equal(got, want) {
		t.Errorf("the two runs get the allowances %v, want %v", got, want)
	}
}

func TestHeavyRequestsGetNoticesAndTimeOut(t *testing.T) {
	s := leadBudgeted(t)
	write, read := command(1, "heavy"), query(2, "heavy")
	write.PieceBytes, read.PieceBytes = 100, 100 // such a client understands notices
	s.run("", write, read)
	s.pass(time.Second)
	if got := strings.Join(responses(s.take()), ","); !strings.Contains(got, "1 Working") || !strings.Contains(got, "2 Working") {
		t.Errorf("while they wait, the clients get %q", got)
	}
	s.expectWaits(waits.WorkingMemory, 2, 2)
	s.pass(20 * time.Second)
	s.run("Overloaded " + message.Blocked[:min(len(message.Blocked), 11)] + ", Overloaded ")
	s.expectNoClaim()
}

func TestCommandBeyondTheQueueGetsNotice(t *testing.T) {
	s := leadBudgeted(t)
	s.run("", command(1, "heavy"+strings.Repeat("x", 1000)))
	write := command(2, "heavy")
	write.PieceBytes = 100
	s.turn(write)
	s.saved()
	expect(t, "with a full queue", responses(s.take()), "2 Working ", "2 Overloaded "+message.Blocked)
}

// The pieces may belong to a step, whose round holds the lock.
func TestUploadContinuesWithItsGrantDespiteLocks(t *testing.T) {
	s := leadBudgeted(t)
	s.run("Done lock, Done piece", command(1, "lock"), command(2, "piece"))
	s.run("", command(3, "piece"))
	s.run("Done piece", s.grant())
	s.run("Done unlock, Done join", command(4, "unlock"), command(5, "join"))
	s.expectNoClaim()
}

func TestAbandonedUploadLosesItsClaim(t *testing.T) {
	s := leadBudgeted(t)
	s.run("Done piece", command(1, "piece"))
	s.grant()
	s.pass(6 * time.Second)
	s.run("")
	s.expectNoClaim()
}

// An abandonedTape holds the pieces of dead clients until it applies a sweep. The upload of session 1 is idle too.
type abandonedTape struct {
	budgetedTape
	peer.Capped
	bytes int
	inUse bool // no session is abandoned
}

func (m *abandonedTape) Apply(e raft.Entry) []byte {
	if strings.HasPrefix(string(e.Data), "sweep") {
		m.bytes = 0
	}
	return m.budgetedTape.Apply(e)
}

func (m *abandonedTape) Excess([]byte) int { return 0 }
func (m *abandonedTape) ReplyBytes() int   { return m.bytes }

func (m *abandonedTape) ChooseAbandoned(_ raft.Stamp, isActive func(uint64) bool) []byte {
	if m.inUse {
		return nil
	}
	if isActive(1) {
		return []byte("sweep all but 1")
	}
	return []byte("sweep all")
}

func TestLeaderSweepsOnlyWhileSessionsHoldTooMuch(t *testing.T) {
	m := &abandonedTape{bytes: fullAllowance}
	s := leadWithWork(t, m, &m.budgetedTape)
	s.pass(time.Minute)
	s.run("")
	m.bytes = 10 * fullAllowance
	s.run("Done piece", command(1, "piece"))
	m.bytes = fullAllowance + 1
	s.run("")
	s.pass(time.Second)
	s.run("")
	expect(t, "applied", m.words, "sweep all", "piece", "sweep all but 1")
}

func TestLeaderSweepsForAFullDisk(t *testing.T) {
	m := &abandonedTape{bytes: fullAllowance, inUse: true}
	s := leadWithWork(t, m, &m.budgetedTape)
	fill := func(full actors.NodeID) {
		s.run("", post{node, peer.DiskLimits{Full: []peer.FullDisk{{Node: full}}}})
		s.pass(3 * time.Second)
		s.run("")
	}
	before := s.raft().Last
	fill(1)
	if last := s.raft().Last; last != before {
		t.Errorf("the log has grown from %d to %d entries, although no session is abandoned", before, last)
	}
	m.inUse = false
	fill(2)
	expect(t, "applied beside the full disk of another group", m.words)
	fill(1)
	expect(t, "applied", m.words, "sweep all")
}

func TestWaitingUploadKeepsItsPlace(t *testing.T) {
	s := leadBudgeted(t)
	s.run("Done piece", command(1, "piece"))
	place := s.grant()
	s.run("", command(2, "piece"))
	s.pass(6 * time.Second)
	s.run("")
	s.run("Done piece", place)
}

func TestUploadThatCanNeverFitIsRefused(t *testing.T) {
	leadBudgeted(t).run("Refused the command", command(1, "huge"))
}
