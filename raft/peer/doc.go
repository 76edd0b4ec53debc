// Package peer is the actor that drives one replica of one Raft group.
//
// A peer works in turns. [Peer.Receive] collects what has happened, and [Peer.Flush] lets the replica take one step and
// carries out the step's output. Its comment explains the phases of a turn and their order. Nothing in a turn blocks, so a
// request that cannot be answered yet is stored in one of the stages below.
//
// A request is a read, which needs no log entry, or a command. Peer.mayAccept checks both. It answers
// Refused if the request is invalid, and Overloaded if too many are pending or the feature level is too low for it.
// A command that has run gets its result from Peer.completeCommand. Every other command, and every read, is answered
// by Peer.respond, the only function that decides between "no effect" and "unknown".
//
// # Reads
//
// The readTable in read.go owns all reads, and has one queue for each waitReason:
//
//   - forClosedStamp: a session read waits until the applied state is closed up to its session's position. A follower
//     that has nothing left to apply answers NotLeader instead, after the [message.Request.Hold]. A read with
//     [message.Request.Close] waits here too.
//   - forLeadership: the next step takes the read and confirms, by its lease or by a round of heartbeats, that this
//     replica still leads. If it does not, the answer is NotLeader. For a read with [message.Request.AtFollower], a
//     follower instead asks its leader for the commit index, and waits until that is delivered.
//   - forBacklog: the read may run as soon as no committed entry is waiting and the turn has effort left.
//   - forSlowTurn: as forBacklog, but the read also waits for a running job and for memory for downloads. Quick reads
//     overtake it. The answer is Overloaded if that memory was held by a download that nobody fetched.
//   - forUnlock: the read runs again when no lock is left. The answer is Overloaded after briefWait, and NotLeader if
//     the replica stops leading.
//   - forExpiry: the read waits for a tick, which is an empty command that deletes expired keys. It runs again when the
//     tick is answered, whether or not the tick was applied.
//   - forMemory: the read has exceeded its first allowance, and runs again when the node grants the full allowance. The
//     answer is Overloaded after longWait.
//   - forLink: the result is long, and the link to the client is backed up. The read runs again when the link has capacity. The
//     answer is Overloaded if the link carries nothing for maxStall.
//
// A readEvent moves a read to another queue, and Peer.moveRead chooses the queue:
//
//	Event                From                          To
//	arrived              (new)                         forClosedStamp for a read with a position, else forLeadership
//	stampClosed          forClosedStamp                forBacklog; forLeadership if the read has to be linearizable
//	leadershipConfirmed  forLeadership, then the step  forBacklog
//	foundSlow            forBacklog                    forSlowTurn
//	jobCancelled         (running)                     forSlowTurn
//	metLock              (running)                     forUnlock
//	metExpiredKey        (running)                     forExpiry
//	tickAnswered         forExpiry                     forBacklog
//	neededMemory         (running)                     forMemory
//	metFullLink          (running)                     forLink
//	linkCleared          forLink                       forBacklog
//
// Peer.runRead runs a read from forBacklog, forSlowTurn, forUnlock or forMemory. A long read runs as a [Job].
// The answer is NotLeader if a read meets a lock or an expired key at a follower, if a linearizable read needs
// the clock of a replica that no longer leads, or if the replica stops. A follower also answers NotLeader to a session read
// that waits for its entries while a job has run for noticeInterval. The outcome of a read is never Unknown.
//
// The read of a mirror is an ordinary read. It may leave a registration for a later notice: see mirrors.go.
//
// A direct read, which [Peer.Answer] serves between two turns, has no stages: it is answered at once or declined.
//
// # Commands
//
// A command is one record from its arrival until its answer, and is in one of four stages:
//
//   - in the waitlist: a blocking command waits until its waiter's turn has come.
//   - at a gate: the command is in the waitTable. gates.go lists the gates, each with its time limit, its memory limit and
//     its notices. [message.Status.Waits] counts and times these waits.
//   - proposed: the command is in the input of the next step.
//   - logged: the command's entry is in the log, and is not completely applied.
//
// These functions of Peer move a command:
//
//	Function            From      To
//	receiveWait         (new)     the waitlist; admit, if its turn is over; Parked if it has no turn yet; NotLeader
//	proposeTurns        waitlist  admit, when its turn has come; Parked if earlier waiters are late
//	closeWaitlist       waitlist  NotLeader, when the leader's term has ended
//	admit               (new)     proposed; the first gate that is closed; Overloaded if that gate's queue is full
//	resumeAt            a gate    admit, when the gate has opened
//	receiveSpaceAnswer  a gate    admit, when the node has answered a [SpaceRequest]; Overloaded if the node is busy
//	endOverdueCommands  a gate    Overloaded or admit, after the gate's timeout
//	abandonWaiting      a gate    NotLeader, when the leader's term has ended or the replica stops
//	trackAccepted       proposed  logged; NotLeader or Overloaded if the log did not take it
//	completeCommand     logged    Done; a gate, if its entry met a lock, needs memory or exceeded its ceiling
//	abandonCommands     logged    Unknown, when the leader's term has ended
//	failPending         proposed  Unknown, when the replica stops
//	failPending         logged    Unknown, when the replica stops
//
// While disk space is limited, Peer.admitToDisk drops a copy of a command that is already proposed or logged, because the
// reply to the first copy answers both. Peer.admit always drops such a copy of a long command.
//
// A tick begins in the stage proposed, and an eviction begins at the last gate. The peer is the client of both.
// A membership change waits in adminRequests for the next step, and is then logged.
//
// # Replies
//
// A finished reply can wait in two more places:
//
//   - held: the heldReplies in reply.go keep it forFeed, until subscribers and tracking clients have received the
//     entry's events, and forWaiters, until the blocked clients that it woke are served. It is sent when its last hold
//     ends. The reply to a copy of the command replaces a reply that is held forWaiters, and so waits too.
//   - download: only the first piece of a long reply is sent. [Downloads] keeps the rest until the client fetches it.
//
// While a command or a reply is crossing a slow link, its client gets notices: see notices.go.
//
// # Why a write runs once
//
// A client repeats a write until it gets an answer, so the log may hold several copies. The state machine recognizes
// them by their session and serial number, runs the first, and answers the others with the stored result. The peer does
// not rely on recognizing copies. It keeps these invariants, so that the client can trust the outcome of each copy:
//
//  1. client.mayTakeEffect is true exactly while a command is proposed or logged. Peer.propose sets it. It is cleared
//     when the log has rejected the command, or when the command's entry has been applied.
//  2. While it is true, the only answer is Unknown; Peer.respond enforces this. NotLeader, Overloaded and Refused
//     therefore mean that this copy had no effect and never will.
//  3. While it is true, the command is not proposed again; Peer.propose asserts this. A command is proposed again only
//     after a lock, an allowance or a ceiling has left its entry without effect, so at most one entry of a copy takes effect.
//  4. Done carries the result of the copy's own entry. Peer.completeCommand asserts that the applied entry has the index
//     and the term with which the command was logged.
//  5. A command is recorded as logged before its entry is applied. An entry is not durable, and therefore not committed,
//     in the step that accepts it; Peer.trackAccepted asserts this.
//
// None of these stages is replicated or stored. After a crash, clients repeat their requests.
//
// # Large commands
//
// docs/internals/request-path.md introduces slices, pieces and allowances. The router marks a command as large unless it is short
// and its arguments bound its work. A large command has higher limits and travels alone. A command that exceeds the lower limits
// inside a batch is retried alone.
//
// Slices (job.go) are counted in steps, and no result depends on where the pauses fall. Every 100 ms, the leader sends notices to
// the clients that wait for a job. On Linux, a job that has run for 20 ms also yields its core after each slice. On a busy
// machine, each thread that serves another request would otherwise wait for a kernel time slice.
//
// While a write is half applied, its partition serves nothing else. While a large read runs, new entries wait to be applied, and
// quick reads are served only until such an entry is waiting.
//
// A write above 4 MiB, or a read above 18 MiB, is uploaded in pieces. The pieces belong to a write session of their own, so they
// are part of snapshots and survive a leader change. The pieces of a command across partitions are only in the coordinator's
// memory, which drops them after 30 idle seconds.
// They are also lost when partition 0 changes its leader. The client then sends them again, once a decision has shown that the
// command has not run.
//
// A reply above 2 MiB becomes a download (download.go), which the leader discards after 3 seconds without a fetch. Further large
// reads wait while a replica holds 256 MiB of downloads, or a quarter of the node's working memory.
// If a download is lost, the client repeats its request, and a write is answered from its session.
//
// # Working memory
//
// A replica holds a large command or reply twice, so one command may use half of the node's working memory. This is its full
// allowance. A command first runs with 1/32 of that. work.go has the claims for the full allowance, and permit.go explains why
// the allowance need not depend on the partition count. A waiting write keeps its serial number open, and a session may run only
// 1,024 serial numbers ahead. When waiting writes have filled that window, the router starts another session for the partition's
// other writes.
//
// Any element that one command can store, one command or script can return or move, because replies, scripts and lists share the
// element's memory. The allowance has a margin of 0.4% for keys and framing. It also grows to fit one element, which may come
// from a node with a larger budget. The importer's uploads count only half, so a backup with elements of 64 MiB can be imported
// under any budget.
//
// At a budget of 512 MiB, the working memory is 84 MiB, which permits these sizes:
//
//	A command                                     42 MiB
//	A reply of short elements, or of a string     42 MiB
//	A reply of one element of a collection        64 MiB
//	GET or GETRANGE, which are read in parts      the built-in limit
//	A gap that SETBIT or SETRANGE fills           64 MiB
//	A script's variables                          64 MiB, or 84 MiB with its longest element
//	An element that moves across partitions       42 MiB
//
// Larger work fails without effect. Its error names the budget that it needs, or a lower bound if the store has stopped before it
// knew the whole size. "understudy bench budget --loads large-jobs" measures such work on full nodes.
//
// Three kinds of work can briefly exceed the working memory, and then use what the other shares leave free:
//
//   - Every replica remembers a write's reply until its client has fetched it. Unless the reply consists of long elements that it
//     shares, it takes up to 42 MiB for each node that leads a partition.
//   - A script that has filled its own 64 MiB can still receive a reply of 42 MiB before it fails.
//   - While an element moves across partitions, the coordinator's node holds four copies of it, or up to 168 MiB: the
//     coordinator's result and argument, and its replicas' step and decision. Only one such move runs at a time.
package peer
