// Package router sends calls to the nodes that lead their keys. It follows leader changes, batches calls, keeps
// their order, and retries them so that each takes effect at most once.
//
// Every node runs a router behind its Redis port. Go programs use it through package client, which documents the
// errors and guarantees. All decisions are made by an [Actor], which is deterministic and also runs in the simulator.
// A [Client] wraps one for goroutines.
//
// # The path of a write
//
//  1. Put in package client builds a [Call], and waits for it in [Client.Run]. For a SET, conn.execute in kv/server/resp builds
//     the call, and conn.submit passes it on with the other commands that have arrived.
//  2. [Client.Submit] queues the call for the actor. [Actor.Receive] takes it, and Actor.submit validates it.
//  3. Actor.route finds the partition of its key. When no earlier call of its stream is in the way, partition.enqueue queues it.
//     The calls of a Redis connection are a stream, and may first wait for Actor.startRuns. A Put has no stream.
//  4. [Actor.Flush] calls partition.sendQueued, which searches for the leader if that is unknown. Otherwise partition.sendFrom
//     combines the calls of streams into a batch, gives the write its serial, and passes it to partition.send.
//  5. The leader's Peer.receiveCommand in raft/peer gets the request. The peer responds when it has applied the command.
//  6. Actor.receive finds the call of the response. partition.handleResponse acts on the leader's answer,
//     partition.handleReply on the store's verdict, and partition.handleResults on the results. Each may send the call again.
//  7. Actor.finish ends the call, or the members of the batch, and calls Done. That wakes Client.Run, or the writer of the
//     Redis connection, which sends the reply.
//
// # The stages of a call
//
// A [Call] is in exactly one stage, and in no queue except the queue of that stage. Call.begin puts it in routing, and
// Actor.finish ends it. In between, only Call.moveTo changes its stage. A plain write passes through routing,
// queuedWrite and atLeader.
//
//	Stage               The call waits for                Moved on by                 Next stage
//	finished            its caller                        Call.begin                  routing
//	routing             nothing                           Actor.route                 see below
//	blocking            its waiter                        waiter.finish               finished
//	awaitingStream      earlier calls of its stream       Actor.release               headOfStream, batched, or see below
//	batched             the end of its batch              Actor.finishBatch           finished
//	readingParts        its part in each partition        fanOut.partDone             finished
//	divided             a call for each operation         Actor.divide                finished
//	awaitingMap         the first cluster map             Actor.resume                routing
//	awaitingToken       the check of its session token    Actor.verifyTokens          routing
//	awaitingLevel       a higher feature level            Actor.resume                routing
//	awaitingMemory      reply memory: see memory.go       Actor.grantMemory           routing
//	awaitingDivision    its caller: series_reads.go       Actor.divideReads           awaitingStream
//	awaitingCounts      subscriber counts: counts.go      Actor.endQuestion           headOfStream, or see below
//	headOfStream        the start of an ordered run       Actor.startRuns             routing
//	queuedRead          a leader with capacity            partition.sendFrom          atLeader, batched, uploading
//	queuedWrite         a leader with capacity, a serial  partition.sendFrom          atLeader, batched, uploading, awaitingWindow
//	awaitingWindow      the write window: see flow.go     partition.sendFrom          atLeader, batched, uploading
//	uploading           the replies to its pieces         partition.continueUpload    resending
//	atLeader            a response                        partition.handleResponse    finished, resending, awaitingLock, expiring
//	resending           a leader with capacity            partition.sendFrom          atLeader
//	awaitingLock        a pause after it met a lock       blockedTimer.expire         resending
//	expiring            its deadline, without resending   Call.expire                 finished
//	awaitingFreshness   a stamp from the leader           partition.refresh           queuedForReplica
//	queuedForReplica    the next Flush                    partition.sendSessionReads  resendingToReplica, batched
//	atReplica           a response, or a pause            partition.handleResponse    finished, resendingToReplica
//	resendingToReplica  the choice of a replica           partition.sendSessionReads  atReplica
//
// A call is ready when it has a partition and waits for no other call of its stream. Then partition.enqueue moves it to
// awaitingCounts, awaitingDivision, awaitingMemory, awaitingLevel, readingParts, divided, awaitingFreshness, queuedForReplica,
// queuedRead or queuedWrite.
//
// Actor.route moves a call that is not ready to awaitingMap, awaitingToken, awaitingLevel, blocking or awaitingStream. It
// moves the first call of an ordered stream to headOfStream. Later, Actor.startRuns makes that call ready or batched.
//
// The table leaves out these transitions:
//
//   - A call can fail in any stage: at its deadline, by [Cancel], by [Shut] or when its node goes out of [Service].
//   - Actor.endRequest returns a call to routing, without a request. Actor.finish then ends the call, and Actor.restart
//     queues it again.
//   - A call without a response moves from atLeader to resending after a timeout, or when the leader changes. A timeout
//     likewise moves it from atReplica to resendingToReplica.
//   - A write that keeps its serial while its partition lacks a feature level also waits in awaitingLock: see level.go.
//   - A linearizable read that a follower does not answer moves from atReplica to resending: see follower.go.
//   - A late reply to an earlier copy counts in any stage, as long as the call has that request.
//   - A series moves from batched to divided if the coordinator has run only its first operations: see series.go.
//   - Actor.abandonRuns moves an unsent run from queuedWrite or awaitingWindow back to headOfStream if the coordinator is
//     unreachable.
//
// The router makes calls of its own, which pass through the same stages. The type callKind lists them, and Call.inherit says
// what a derived call takes over from its parent. A piece of an upload has its serial from the start, so it goes from routing
// straight to awaitingWindow.
//
// # Why a write runs at most once
//
// A call has one request at a time, and may send any number of copies of it. The request of a write carries a write
// session and a serial. A store runs each serial at most once, and answers later copies with the first reply.
//
//  1. All copies of a request have the same serial. So partition.retry may send another copy at any time, to any node.
//  2. Only Actor.restart discards a request, so that the call gets a new serial. Each restartReason is a proof that no
//     copy of the old request has had an effect or ever will.
//  3. A serial ends in Actor.endRequest, when its call is finished or restarted. The router then ignores responses to
//     the request. Later commands of the session acknowledge the serial, and the store then ignores its copies.
//  4. Only partition.nextCopy counts a copy as sent. Only a refusal, as defined by classify, and a verdict with which a
//     store refuses a serial count a copy as refused.
//  5. Only Call.failureCode decides between [Unavailable] and [Unknown]. A write is known to have had no effect only if
//     it was never sent, or if every copy was refused on a network that duplicates no message. If a batch has had no
//     effect, neither have its members.
//
// An [AdminCall] has no stages and no serial. It goes to the directory group, and AdminCall.fail chooses its code.
//
// # Slow links
//
// These mechanisms of the router, the transport and the replicas keep a cluster working on the slow links of
// docs/reference/limits.md. None of them adds a message or a field, so they also work with nodes of earlier releases.
//
// Two nodes are joined by two ordered connections, the small lane and the bulk lane. A message above 64 KiB takes the bulk lane.
// So does a message above 1 KiB while more than 64 KiB wait on the small lane. Heartbeats therefore never wait long. Raft's
// entries must stay in order, so all entries for one follower use one lane: see raft/lane.go. When a bulk connection breaks, the
// transport drops the messages that wait for it, because they follow messages that were lost. When it has stalled for two
// seconds, the whole link counts as cut: see actors/tcp/stall.go.
//
// A timer cannot tell whether a long message is lost or still on its way. The sender's transport can, because it asks the kernel
// how many bytes the other side has acknowledged. An actor follows a message with an [actors.Transit]. No sender repeats a
// message that is moving or stalled, because TCP will either deliver it or break the connection. While a message moves, its
// sender does this:
//
//	Request of a router             restarts the call's timeout
//	Entries for a voter             sends notices to the clients whose commands wait in the log
//	Reply, or log page of a backup  sends notices to the client, and keeps the download
//	Piece of a snapshot             answers a repeated request with "wait"
//	Batch of a feed                 answers a repeated request with an empty batch
//
// The kernel's count is available only on Linux, and ends at the first TCP proxy. Without it, buffered data counts as arrived,
// and senders repeat their messages after timeouts that double each time.
//
// A short write commits only after everything before it in the log, so each sender limits its data in flight. A small memory
// budget lowers these limits:
//
//	Router, for a partition      256 KiB to 32 MiB  aims at a latency of 0.5 s plus twice its fastest write, at most 1.5 s
//	Router, for the coordinator  256 KiB to 32 MiB  aims at a latency of 0.5 s plus four times its fastest write, at most 2.5 s
//	Leader, for a follower       2 to 16 MiB        grows while entries are acknowledged within half an election timeout
//	Snapshot fetch               2 MiB              is fixed
//
// The router holds back writes above 32 KiB while its window is full, and shorter writes overtake them: see flow.go.
//
// # Distant leaders
//
// A router searches for the leader when its calls have had no answer for 200 ms. A distant leader would cause a search after
// every call. So the router waits twice as long as the leader took to answer the last write or the slowest recent search, but at
// least 200 ms and at most one second. distance.go keeps these latencies.
//
// A leader is far if its fastest write took at least 20 ms. A pipeline has one batch in flight at a time, because that keeps its
// order. With a far leader, its batches therefore grow with the window from 1 MiB to at most 12 MiB, and an upload sends more
// than two pieces at a time. The coordinator then takes 8 MiB of calls into a round instead of 2 MiB.
//
// A pipeline whose writes keep changing partition normally goes to the coordinator, which takes about eight round trips for each
// window. If that window is full, the router compares the wait with one round trip for each change of partition. If the wait is
// longer, the pipeline continues partition by partition.
//
// # Gathering writes
//
// The router holds writes back to form larger entries (gather_writes.go), but only while some partition's latency exceeds 1.5
// times the latency of its fastest write. Such a wait normally lasts about 10 ms at most. With at least 16 writers, but fewer
// than about 16 for each partition, the router also waits until seven eighths of the writers have sent their next write. That
// wait may last six times the latency of the fastest partition, up to 100 ms.
//
// # Series of reads
//
// If a series of reads meets a long value, a changed key or a partition without a leader, it is divided into separate calls.
//
// # Detours
//
// A router that has found the leader through package detour keeps that route until the leader answers directly. It tries the
// route again in its next search.
//
// # Mirrors
//
// Each change costs the leader a page for every mirror of its prefix. If there are many mirrors, a page with changes therefore
// tells its mirror how long to pause before the next read.
//
// The router applies a long update of a mirror in slices, between its other calls. Meanwhile sessions read from replicas, and
// watchers wait. A session that is ahead of a mirror, other than by reading that mirror, waits for the next page if the leader is
// near, and otherwise reads from a replica.
package router
