package raft

import "iter"

// A Mark identifies a rarely executed branch of the algorithm. Simulations count marks to show that they reach these
// branches.
type Mark uint8

// The marks. Their names and meanings are in marksTable.
const (
	preVoteRefusedByLease Mark = iota
	voteIgnoredByLease
	voteRefusedToShorterLog
	forcedVote
	removedReplicaCampaigns
	leaderLostMajority
	oldTermCorrected
	promisesDroppedByNewTerm
	readsAbandoned
	readWaitsForNoOp
	leaseForfeited
	leaseExpired
	entriesTruncated
	configurationTruncated
	overwrittenBeforeSynced
	entriesKnownAlready
	oldEntriesWaitForNoOp
	oldEntriesCommittedByNoOp
	gapFoundWhileReplicating
	probeSkipsEntries
	probeAfterSilence
	windowFull
	uncommittedLimitRefuses
	transferRefusesProposals
	transferGivenUp
	stalledLeaderHandsOver
	removedLeaderHandsOver
	failedTransferStepsDown
	timeoutNowTooLate
	offerAnsweredByCommit
	offerAnsweredByLog
	installedKeepsSuffix
	installedDropsLog
	installedOvertaken
	jointConsensus
	changeResumedByNewLeader
	changeCancelled
	changeBusy
	changeTooEarly
	changeUnreachable
	removalNoticed
	removalNoticeGivenUp
	damagedFenced
	damagedRepaired
	followerMatchForgotten
	groupQuiesced
	quiesceRefused
	wokenByLiveness
	wokenByOtherReplica
	staleHeartbeat
	staleHeartbeatAnswer
	leaderSuspected
	campaignYielded
	sparePostponed

	marks
)

// A markText is the name and the meaning of a mark.
type markText struct{ name, meaning string }

var marksTable = [marks]markText{
	preVoteRefusedByLease:    {"pre-vote-refused-by-loyalty", "a pre-vote was refused only because the receiver may still have a leader"},
	voteIgnoredByLease:       {"vote-ignored-by-loyalty", "a candidate was ignored because the receiver may still have a leader"},
	voteRefusedToShorterLog:  {"vote-refused-to-shorter-log", "a vote was refused to a candidate whose log may lack committed entries"},
	forcedVote:               {"forced-vote", "a replica campaigned without a pre-vote, because its leader asked it to"},
	removedReplicaCampaigns:  {"removed-replica-stands", "a replica campaigned although it is not a voter in its newest configuration"},
	leaderLostMajority:       {"leader-hears-no-majority", "a leader stepped down because no majority responded"},
	oldTermCorrected:         {"old-term-corrected", "the sender of a request learned that its term is out of date"},
	promisesDroppedByNewTerm: {"promises-dropped-by-new-term", "messages waiting for a disk sync were dropped because a new term began"},
	readsAbandoned:           {"reads-abandoned", "a leader stepped down while reads were waiting"},
	readWaitsForNoOp:         {"read-waits-for-barrier", "a read waited for the first commit of its leader's term"},
	leaseForfeited:           {"lease-forfeited", "a leader did not rely on its lease because it had asked another replica to campaign"},
	leaseExpired:             {"lease-expired", "a read arrived after the lease had expired and needed a round trip"},
	entriesTruncated:         {"entries-truncated", "a follower truncated entries that conflict with its leader's log"},
	configurationTruncated:   {"configuration-truncated", "a configuration entry was truncated, so the previous configuration applies again"},
	overwrittenBeforeSynced:  {"overwritten-before-synced", "entries were replaced while the disk was still writing them"},
	entriesKnownAlready:      {"entries-known-already", "a duplicate or late message contained only entries that were already in the log"},
	oldEntriesWaitForNoOp:    {"old-entries-wait-for-barrier", "an entry from an older term reached a majority, which does not commit it"},
	oldEntriesCommittedByNoOp: {"old-entries-committed-by-barrier", "entries from older terms were committed by the first entry of the " +
		"leader's term"},
	gapFoundWhileReplicating: {"gap-found-while-replicating", "a follower was missing entries that had been sent to it, so its leader " +
		"probed again"},
	probeSkipsEntries:        {"probe-skips-entries", "a rejection moved the leader's probe back by more than one entry"},
	probeAfterSilence:        {"probe-after-silence", "a leader probed after entries went unacknowledged for a heartbeat interval"},
	windowFull:               {"window-full", "a leader paused replication to a follower because too much data was in flight"},
	uncommittedLimitRefuses:  {"uncommitted-limit-refuses", "a leader rejected proposals because too much data was uncommitted"},
	transferRefusesProposals: {"transfer-refuses-proposals", "a leader rejected proposals during a leadership transfer"},
	transferGivenUp:          {"transfer-given-up", "a leader abandoned a leadership transfer and continued to lead"},
	stalledLeaderHandsOver:   {"stalled-leader-hands-over", "a leader started a leadership transfer because its disk had stalled"},
	removedLeaderHandsOver:   {"removed-leader-hands-over", "a leader started a leadership transfer because it is no longer a voter"},
	failedTransferStepsDown:  {"hand-over-failed-so-steps-down", "a leader that had to hand over found no successor and stepped down"},
	timeoutNowTooLate: {"asked-to-stand-too-late", "a replica ignored a request to campaign because its log no longer matched the " +
		"leader's"},
	offerAnsweredByCommit: {"offer-answered-by-commit", "a snapshot was offered to a replica that had already committed its contents"},
	offerAnsweredByLog: {"offer-answered-by-log", "a snapshot was offered to a replica whose log had its last entry, not known to " +
		"be committed"},
	installedKeepsSuffix:     {"installed-keeps-suffix", "a snapshot was installed and the log entries after it were kept"},
	installedDropsLog:        {"installed-drops-log", "a snapshot replaced entries that this replica had not committed"},
	installedOvertaken:       {"installed-overtaken", "a fetched snapshot was unnecessary because the log had caught up"},
	jointConsensus:           {"joint-consensus", "two sets of voters had to agree during a membership change"},
	changeResumedByNewLeader: {"change-resumed-by-new-leader", "a leader continued a membership change that another leader had started"},
	changeCancelled:          {"change-called-off", "a membership change was canceled while new voters were catching up"},
	changeBusy: {"change-refused-busy", "a membership change was refused because another change or a leadership transfer " +
		"was in progress"},
	changeTooEarly:         {"change-refused-too-early", "a membership change was refused because the leader had not committed anything yet"},
	changeUnreachable:      {"change-refused-unreachable", "a membership change was refused because too few of the new voters had responded"},
	removalNoticed:         {"farewell-told", "a removed replica was notified before it was dropped"},
	removalNoticeGivenUp:   {"farewell-given-up", "a removed replica could not be notified in time"},
	damagedFenced:          {"damaged-fenced", "a damaged replica learned the term up to which it must not vote"},
	damagedRepaired:        {"damaged-whole", "a damaged replica recovered everything it may have lost and can vote again"},
	followerMatchForgotten: {"follower-distrusted", "a leader discarded a follower's acknowledgments because the follower was damaged"},
	groupQuiesced:          {"rest-begun", "a leader quiesced with its group"},
	quiesceRefused:         {"rest-refused", "a replica stayed awake though its leader offered to quiesce"},
	wokenByLiveness:        {"rest-ended-by-contact", "a quiesced follower was woken by news about its leader's node"},
	wokenByOtherReplica:    {"rest-ended-by-stranger", "a quiesced follower was woken by a replica that is not its leader"},
	staleHeartbeat:         {"stale-word-of-leader", "a heartbeat that is repeated or late did not count as a sign of life"},
	staleHeartbeatAnswer:   {"stale-answer-of-follower", "a late heartbeat response did not count as a sign of life"},
	leaderSuspected:        {"leader-suspected", "a follower received a hint that its leader's process had exited"},
	campaignYielded:        {"campaign-yielded", "a replica postponed its campaign after granting a pre-vote to another replica"},
	sparePostponed:         {"spare-postponed", "a leader postponed entries for a follower that the majority does not need"},
}

// String returns the name of the mark, which starts with "raft/".
func (m Mark) String() string { return markNames[m] }

// Meaning returns a one-sentence description of the mark.
func (m Mark) Meaning() string { return marksTable[m].meaning }

// markNames are computed once, because String is called often.
var markNames = func() (names [marks]string) {
	for m, t := range marksTable {
		names[m] = "raft/" + t.name
	}
	return names
}()

// EveryMark returns all defined marks.
func EveryMark() []Mark {
	list := make([]Mark, marks)
	for i := range list {
		list[i] = Mark(i)
	}
	return list
}

// Marks is a set of marks.
type Marks uint64

// This fails to compile if there are more marks than bits in Marks.
const _ uint = 64 - uint(marks)

// All ranges over the marks in s.
func (s Marks) All() iter.Seq[Mark] {
	return func(yield func(Mark) bool) {
		for m := Mark(0); s != 0; m, s = m+1, s>>1 {
			if s&1 != 0 && !yield(m) {
				return
			}
		}
	}
}

// note adds m to the marks of the current step.
func (r *Replica) note(m Mark) { r.out.Marks |= 1 << m }

// noteIf calls note if reached is true.
func (r *Replica) noteIf(reached bool, m Mark) {
	if reached {
		r.note(m)
	}
}
