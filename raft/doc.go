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
// # Extensions
//
// The package adds these mechanisms to the algorithm of the paper and the dissertation:
//
//   - Elections are faster when the leader's process is known to have exited.
//   - An idle group stops its heartbeats.
//   - A replica that has lost data recovers safely.
//   - Entries travel on one of two connections, within a window that adapts to slow links.
//   - The data of durable entries can be dropped from memory.
//   - Entries are batched for followers that the majority does not need.
//   - Entries have stamps from a clock that tolerates wrong wall clocks.
//   - The leader closes timestamps, up to which followers can serve reads.
package raft
