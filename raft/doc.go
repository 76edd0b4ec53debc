// Package raft implements the Raft consensus algorithm as a pure state machine. The caller passes the time, incoming
// messages and completed disk syncs to [Replica.Step], which returns what the caller must save, send and apply.
// Package raft/peer is the actor that does so.
//
// Section numbers refer to Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", unless a comment
// names Ongaro's dissertation.
//
// # Design choices
//
//   - A replica requests pre-votes before it campaigns, and a leader that loses contact with a majority steps down.
//   - A replica grants no vote while its leader may still be alive. This is its vote lease, on which the leader's lease
//     for reads depends.
//   - A message is sent only after the [Save] that it depends on is durable. The leader sends entries before it has saved
//     them, but counts itself toward the quorum only afterwards.
//   - No message can make a replica panic. A message that no correct member could have sent, such as one from a second
//     leader in the same term, is refused and counted in Status.Refused. A replica panics only if its own state is
//     inconsistent.
//
// # Where to start reading
//
// A write goes through propose, replicate, receiveAppendEntries, receiveAcceptEntries and advanceCommit, in
// replication.go. A read goes through startReads and, if the leader has no lease, through startRound,
// receiveAcceptHeartbeat and endRounds, in read.go.
//
// # Files
//
// The interface:
//
//	raft.go           Config, Input, Output, and Replica.Step
//	message.go        the messages between replicas and their encoding
//	configuration.go  voters, learners and quorums
//	status.go         a replica's state, for monitoring
//	mark.go           names of rarely executed branches, for coverage in tests and simulations
//
// The algorithm of the paper and the dissertation:
//
//	role.go           follower, pre-candidate, candidate and leader
//	election.go       pre-votes and votes
//	log.go            the log in memory
//	save.go           pending disk writes, and the messages that wait for them
//	replication.go    log replication, flow control and commitment
//	read.go           heartbeats, leases and linearizable reads
//	read_follower.go  linearizable reads at followers
//	snapshot.go       log compaction and snapshot installation
//	membership.go     membership changes
//	transfer.go       leadership transfer
//
// Extensions:
//
//	failover.go       faster elections when the leader's process is known to have exited
//	quiesce.go        stopping the heartbeats of an idle group
//	repair.go         safe recovery of a replica that has lost data
//	lane.go           the choice of connection for entries, and a window that adapts to slow links
//	release.go        dropping the data of durable entries from memory
//	spare.go          batching for followers that the majority does not need
//	clock.go          the clock for entry stamps, which tolerates wrong wall clocks
//	timeofday.go      the time of day on which a majority agrees
//	close.go          closed timestamps, up to which followers can serve reads
package raft
