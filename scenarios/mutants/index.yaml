# This file has two YAML documents: the rules that the manual states, by subject, and the mutants that break them.
#
# A rule is enforced by the checks or Go tests that catch its mutants. It lists checks of its own only if those differ, and each of
# its mutants must then be caught by one of them. To watch a check catch a mutant, run 'understudy sim mutants G07'.
#
# When you add or change a rule of the manual, add or change it here. 'go test ./docs' verifies the names.

Consistency:
  - rule: Answered commands are linearizable.
    mutants: [C2]
  - rule: A read at the leader or at a follower misses no write that was acknowledged before it.
    mutants: [M72, M76.a, FR01, FR04, FR05]
  - rule: A leader confirms its leadership before it lets a follower read.
    mutants: [FR02, FR03]
    checks: [leases-rest-on-loyalty]
  - rule: A transaction takes effect at one moment or not at all, and WATCH sees every change.
    mutants: [T01, T14]
  - rule: An answered write is on the disks of a majority.
    mutants: [M22.a, M15]
  - rule: A repeated command runs once.
    mutants: [M81.a, T03, HW03]
    checks: [exactly-once]
  - rule: A large command is atomic, though it runs in slices and travels in pieces.
    mutants: [L01, L02, L03, L04, L05]
    checks: [exactly-once, linearizability, applied-never-goes-back, calls-are-tried-to-the-end, no-panic]
  - rule: A call across partitions has no effect if the memory limit rejects a part of it.
    mutants: [XP04]
  - rule: SWAPDB and FLUSHALL change all partitions at one moment.
    mutants: [XP05]
    checks: [linearizability]
  - rule: A command that failed for certain never runs, and the outcome of a read is never unknown.
    mutants: [M80.a, G47, GU09]
    checks: [definite-failure-stays-invisible]
  - rule: A call is tried until its timeout.
    mutants: [N06.c, ER01]
  - rule: Overloaded means that a limit was reached, not that a leader was missing.
    mutants: [ER02]
  - rule: A read has the same result on every route, also if it depends on the time.
    mutants: [RS06]
  - rule: A scan ends although keys are added in front of it, or its cursor's key is deleted.
    mutants: [RS07, RS08, RS09]
    checks: [TestSimulatedScansPassRisingKeys, TestPagesDoubleWhileScansStartAgain, TestLoggedScanContinuesAtDeletedKeyAfterSnapshot]
  - rule: A scan of the Go client returns every key in order, also while keys move.
    mutants: [GC02, GC03]
  - rule: An upload whose input breaks off keeps the old value.
    mutants: [GC01]
  - rule: An unfinished upload is invisible, must fit beside the old value, and is freed when its client has died.
    mutants: [UD01, UD02, UD03]
  - rule: No logged result depends on a replica's estimate of a key's use.
    mutants: [HK01]
  - rule: A change in place does not show in a rollback, a copy, a snapshot or an earlier result.
    mutants: [IP01, IP02, IP03, IP05, SM01, SM02, SM03, SM05]
  - rule: Caches, reads and snapshots change no result.
    mutants: [SM04, SM06, SM07, SM08]
  - rule: A remembered answer equals a computed answer.
    mutants: [IP04]
  - rule: How many keys an entry expires depends on its feature level.
    mutants: [IP06]
  - rule: RESTORE replaces a value and its TTL, and DUMP returns the present value.
    mutants: [DR01, DR02]
    checks: [linearizability]

Sessions:
  - rule: Writes and session reads have one order across partitions, so no read sees half of a transaction.
    mutants: [S04, S07, S09, XP03]
  - rule: A replica answers only up to a closed timestamp, at or below which no further write is committed.
    mutants: [S01, S02, S03, S05, S06, S08, S10]
    checks: [closed-stays-closed, stamps-ascend]
  - rule: A token continues a session in another client.
    mutants: [S17, S18]
  - rule: A replica neither expires a key by its own clock nor shows an expired key.
    mutants: [S12, S13]
  - rule: MaxStaleness bounds the age of a read.
    mutants: [S14, S15]
  - rule: A session can start after its client's writes.
    mutants: [S21, S22]
  - rule: After Sync, a session sees all earlier writes.
    mutants: [S16]
  - rule: A pool that talks to one node reads its own writes.
    mutants: [S19, V01]
  - rule: Session reads continue without a leader.
    mutants: [S11, S20]
  - rule: Session reads find the quickest replica, and spread over equal replicas.
    mutants: [QR01, QR02, QR03, QR04, QR05, QR06]
  - rule: A connection's own write orders its later reads, in all partitions.
    mutants: [V02]
  - rule: WATCH records no version newer than what the connection then reads.
    mutants: [V03]

Mirrors:
  - rule: Reads from a mirror keep the order of their session, and see no half of a transaction.
    mutants: [MI01, MI02, MI03, MI04]
    checks: [sequential-consistency]
  - rule: A mirror shows no expired key, and keeps MaxStaleness.
    mutants: [MI07, MI12]
  - rule: A mirror gets every change, and reports only true changes.
    mutants: [MI05, MI06, MI08]
    checks: [mirror-changes-are-true, mirror-reads-follow-changes, mirrors-converge]
  - rule: A mirror's age is never too low.
    mutants: [MI10]
  - rule: A mirror ends only for a stated reason, such as the loss of its user's permission.
    mutants: [MI09]
    checks: [mirrors-continue, users-are-confined]
  - rule: Reads come from memory, and a mirror that nobody reads causes no log entry.
    mutants: [MI11]
    checks: [mirrors-answer, unread-mirrors-are-free]

Availability:
  - rule: A healthy majority serves every client within ten seconds of a lasting fault, and keeps serving it, even if the client reaches no other node.
    mutants: [AV01, AV02, AV03, AV04, AV05, AV06, AV07, AV08, AV09, AV10]
  - rule: A node that cannot serve turns its standalone clients away, whichever direction is cut.
    mutants: [AP01, AP02, OS01]
  - rule: Healed nodes serve everywhere.
    mutants: [PT01]
  - rule: A node that was cut off or paused never pops for its earlier waiters.
    mutants: [AP03, AP04, OS02]
  - rule: One cut link, or a fault of another node, closes no connection, replaces no master and stops no subscriber.
    mutants: [AP05, AP06, AP07, OS03, OS04, OS05]
    checks: [connections-kept, master-kept, applications-served, TestSimulatedSubscribersSurviveOneCutLink, TestSimulatedNodeWithTwoCutLinksKeepsTheMaster]
  - rule: A master that cannot serve is replaced, whichever Sentinels the clients ask.
    mutants: [LF01, LF02]
    checks: [applications-served, TestSimulatedMasterWithOneNeighborResigns, TestCutOffMasterResignsOnlyForAFitNeighbor, TestSimulatedNodesWithoutClientsReplaceTheMaster]
  - rule: A node in service serves the partitions whose replicas it cannot reach.
    mutants: [LF03, LF04, LF05]
  - rule: A flapping or lossy node gets no clients and no leadership, unless the whole network flaps.
    mutants: [MC05, MC06, MC07, MC08, LF06, LF07, LF08]
  - rule: A slow clock makes no link poor.
    mutants: [MC09]
  - rule: A withdrawn leader hands over even if another owner has withdrawn too.
    mutants: [MC10]
  - rule: The master and the leadership pass to a near node rather than a distant node.
    mutants: [LF09, LF10, LF11]
  - rule: A waiter whose client no longer renews it holds up its line for only three seconds.
    mutants: [LF12]
  - rule: A node whose links fail again at once stays out of service.
    mutants: [OS06]
  - rule: A master that hands over its role disconnects its clients.
    mutants: [OS07]
  - rule: The fence of a former master survives snapshots, covers rounds and follows moved keys.
    mutants: [MF01, MF02, MF03]
  - rule: Every connection of the master has its token, also in the backlog.
    mutants: [MF04, MF05]
  - rule: A draining master answers whole pipelines, and no Sentinel names it.
    mutants: [MF06, MF07]
  - rule: A node that was cut off sends no command of a client that has left.
    mutants: [MF08]
  - rule: A stopping node fails its health check while it still serves.
    mutants: [MF09]
  - rule: Cluster clients leave a stopping node.
    mutants: [SX05, SX06]
  - rule: Strict mode counts everything once.
    mutants: [SX01, SX02, SX03, SX11, SX13, SX14]
  - rule: The default mode shows cluster clients one master.
    mutants: [SX12]
  - rule: A removed node drains its clients.
    mutants: [DP01]
  - rule: No pop starts for a client that has left during a failure.
    mutants: [DP02, DP03, DP04]
  - rule: CLUSTER SLOTS names nodes that outlive the leader, and all commands agree on the replicas.
    mutants: [SX07, SX09, SX10]
  - rule: The events of a Sentinel port lead from each master to the next, and no client can forge an event.
    mutants: [SN01, SN04]
  - rule: A node that is cut off keeps no subscriber at its Sentinel port.
    mutants: [SN02]
  - rule: A command that was abandoned at a former master changes no key that a later master has answered for.
    mutants: [SW01, SW02]
  - rule: After a pause or a cut, a node starts nothing for a client that has left.
    mutants: [SW04]
  - rule: Planned work doubles no write, loses no job and pauses applications for less than a second.
    mutants: [SW03, SW05]
  - rule: SENTINEL FAILOVER moves the master, and needs a login.
    mutants: [SN03, SN05]
  - rule: A link whose bulk connection stalls counts as cut.
    mutants: [OS08]

Failures:
  - rule: When a minority is down, a new leader is elected and nothing is lost.
    mutants: [M90.a, M06.a]
    checks: [who-hears-nothing-stands, leader-completeness]
  - rule: A lost node's replicas are rebuilt on other nodes, also in the middle of a move.
    mutants: [E08]
    checks: [the-dead-are-replaced]
  - rule: A healthy replica is removed only when its successor has caught up and all remaining replicas are healthy.
    mutants: [E14, M68, G08]
  - rule: A shrinking group keeps its live replicas while nodes die.
    mutants: [HM08, HM09]
  - rule: status names a cut link, and status --check then fails.
    mutants: [HE01, HE02]
  - rule: A partition without a majority answers nothing.
    mutants: [M12.b, M19.a]
  - rule: A power failure loses nothing that was acknowledged.
    mutants: [M02.a, M36.a, M45.b]
  - rule: Lost, repeated, late and reordered messages cause no wrong answer.
    mutants: [M05.b, M20]
  - rule: A paused or deposed leader's lease runs out.
    mutants: [M77.b, M71.b]
  - rule: Without leases, a leader that was suspended together with its clocks serves no stale read.
    mutants: [CL04]
  - rule: A failed write or fsync stops the node.
    mutants: [G48, M43]
    checks: [durable-before-applied, real-files]
  - rule: Damage is detected, and the replica does not vote until it is repaired.
    mutants: [M40, M48.b]
  - rule: A damaged replica is repaired without waiting for absent members.
    mutants: [E26, E27]
  - rule: A node warns before its volume fills. It then refuses growth until space is free, but serves reads and deletions.
    mutants: [D01, D05, D06, D07]
  - rule: No command takes the space that a restart and a compaction need, not even a deletion, an upload or a repeated command.
    mutants: [D08, D09, D13, D14, D15]
  - rule: Deletions that free nothing leave the space for a compaction, also after a failed snapshot or a restart.
    mutants: [D30, D31, D32]
  - rule: Pops continue while a snapshot is written or sent.
    mutants: [D33]
  - rule: Outdated reports do not make a node grant the same space twice.
    mutants: [D22, D23, D24, D25, D26]
  - rule: Growth that needs no grant does not outrun a follower's reports.
    mutants: [D28, D29]
  - rule: Repeated entries do not stop a follower that is short of space.
    mutants: [D27]
  - rule: A follower that cannot compact can still store a deletion.
    mutants: [D17, D18, D20]
  - rule: Neither cached scripts nor a snapshot in transfer make a node full.
    mutants: [D11, D12]
  - rule: Entries that wait for disk space do not delay an election.
    mutants: [D10]
  - rule: A node on an old copy of its disk stops when it meets a node that knew the newer state. New nodes refuse the copy too.
    mutants: [N08.b, E20, E21, H16, H26]
    checks: [recovery, old-copies-fall-silent]
  - rule: A leader frees the pieces and long replies of dead clients when others need the memory, and no command runs twice.
    mutants: [DC01, DC02, DC03]
  - rule: A leader frees the pieces and long replies of dead clients when a disk is full.
    mutants: [DC04]
  - rule: A burst of messages waits for a subscriber behind a slow link.
    mutants: [RS10]
  - rule: Entries, requests, replies, messages and snapshots cross a slow link about once, also if the leader takes a snapshot meanwhile or a node returns.
    mutants: [LK01, LK02, LK05, LK08, LK10, LK11, LK12, LK13]
    checks: [data-is-sent-once, TestScripts, TestBulkMessagesDoNotWaitForADeadPeer, TestPiecesCrossASlowLinkOnce, TestARequestThatHasJustArrivedIsNotSentAgain]
  - rule: A slow link is kept full, and a large snapshot arrives over it.
    mutants: [LK09, G49]
    checks: [links-are-used, convergence]
  - rule: Calls wait while their data moves, and time out when it stops. Short writes overtake a burst.
    mutants: [LK03, LK06, LK07, LK04]
    checks: [slow-links-cause-no-errors, stalled-calls-time-out]
  - rule: A router counts each wait of a call under its reason, and every wait ends.
    mutants: [AV12]
  - rule: A follower that has dropped its state recovers if the fetched snapshot is unreadable.
    mutants: [FN03]
    checks: [convergence]
  - rule: A wrong wall clock does not move the stamps.
    mutants: [N10.a, N10.d]
  - rule: A replica that diverges stops within 256 entries, even if it leads.
    mutants: [H01, H02]
  - rule: A command that panics is undone and gets an error.
    mutants: [H03]
  - rule: A damaged replica is found, and stays quarantined.
    mutants: [CP01, CP02, CP05, CP11, CP12]
  - rule: Replicas that are known to differ refuse data commands while no majority decides.
    mutants: [LC07]
  - rule: A replica does not overwrite entries that it knows to be committed.
    mutants: [LC01, LC02, LC03, LC04]
  - rule: A damaged journal is kept until its groups are repaired.
    mutants: [LC05, LC06]
  - rule: A move compares before it drops a healthy replica.
    mutants: [CP10]
  - rule: A sound replica is not accused.
    mutants: [CP03, CP04, CP08, CP09]
  - rule: A panic stops only its replica.
    mutants: [CP06, CP07]
  - rule: Offline replays keep only sound data.
    mutants: [OC01, OC02, OC03, OC05]
  - rule: A stopped partition's nodes pass /servez.
    mutants: [OC04]
  - rule: Nodes that cannot count toward a majority fail /servez?majority, but never all nodes.
    mutants: [KB01, KB02]

Directory group:
  - rule: Each change makes one new epoch, and steps decided on an older map are refused.
    mutants: [G02]
  - rule: The directory has three replicas, or five in a larger cluster.
    mutants: [G03]
  - rule: A matched directory group survives what partitions survive.
    mutants: [DZ01, DZ02, DZ03, DZ04]
  - rule: status names a partition that has been unable to serve for ten seconds, and none that serves.
    mutants: [OU01, OU02, OU03]
  - rule: status predicts losses.
    mutants: [DZ05, DZ06]
  - rule: A node keeps the newest map in a file, and never goes back to an older one.
    mutants: [E09, E10]
    checks: [epochs-never-go-back]
  - rule: Data is served while the directory has no majority.
    mutants: [G50]
  - rule: A replica begins with the initial members as voters.
    mutants: [E01]
    checks: [founders-never-change]
  - rule: No node ID is used twice.
    mutants: [E03]
  - rule: Only other initial members admit an initial member with a new disk.
    mutants: [H07]
  - rule: The map stops no replica. A replica leaves when its group proves that it was removed.
    mutants: [G01]
  - rule: A node is forgotten only when no owner list and no move names it.
    mutants: [E04]
  - rule: A displaced member keeps its place if it returns.
    mutants: [E24]
  - rule: A server with an empty disk can always join.
    mutants: [E25]
  - rule: A stopping node hands over its groups, also after the members have changed.
    mutants: [EX02]
  - rule: When all nodes are ready, any one may stop.
    mutants: [E22, E23, ER03]
  - rule: An initial member with intact data can restart after the other initial members were removed.
    mutants: [SL03]

Controller:
  - rule: An idle controller changes nothing and sends few requests.
    mutants: [G51]
  - rule: Moves begin when the goal has been stable.
    mutants: [G04]
  - rule: A move ends when its voters are committed under its epoch.
    mutants: [E02, E05]
  - rule: One move adds one node, drops one, or both.
    mutants: [G05]
  - rule: The directory moves first, then the groups with the fewest healthy replicas.
    mutants: [G06]
  - rule: A node receives four replicas at a time, and the cluster has at most 64 moves.
    mutants: [G07, H08]
  - rule: A dead owner goes in a step of its own only if three owners remain.
    mutants: [E28]
  - rule: A move goes only to a node with capacity for it.
    mutants: [B01, B02]
  - rule: A move to a node that is down or too slow is cancelled.
    mutants: [E08, G09]
  - rule: The time for a move doubles with each failure.
    mutants: [G10]
  - rule: Other nodes take the share of a node that fails moves.
    mutants: [H09, H24]
  - rule: After the grace period another node stands in for a stopped replica.
    mutants: [H10, H11]
  - rule: Each of several partitions returns to its first owner, once that node is stable, has caught up and reaches the other replicas.
    mutants: [E15, G11, G12]
  - rule: The controller waits before it repeats a failed transfer.
    mutants: [H12]
  - rule: The only partition is led by the Sentinel master in time, and does not return to its first owner.
    mutants: [LP01, LP02]
  - rule: A master with a cut link does not take over, but a controller's cut link does not hold it back.
    mutants: [LP03, LP04]
  - rule: An avoided node, or one with a slow disk, hands over both roles.
    mutants: [LP05, LP06]
  - rule: A disk is marked as slow if it is far slower than a majority's, or stalls again and again.
    mutants: [LP07, LP08, LP10]
  - rule: A disk is no longer marked as slow after a period of recovery, also in an idle cluster.
    mutants: [LP09, LP11]
  - rule: The default times are the documented ones. Scenarios use fixed fractions of them.
    mutants: [H17, H18]
  - rule: A node is absent only if most nodes, and at least two, miss it.
    mutants: [E06, G13]
  - rule: A link that fails in one direction, or a disk that hangs, makes a node absent.
    mutants: [G14, G15]
    checks: [the-absent-are-called-down]
  - rule: A node is down after it was absent for two rounds, and dead only after the grace period.
    mutants: [G16, E13]
    checks: [grace-is-respected]
  - rule: Downtime falls no faster than time passes, and a new controller continues the count.
    mutants: [G17, G18, E07]

Feature levels:
  - rule: The map gets a level when all members support it, even those that are down. Partitions follow once all members have stored that map.
    mutants: [G19, G20, G21]
  - rule: One member can hold the level until the operator raises it.
    mutants: [UP01]
  - rule: A new cluster does not wait for initial members that have never started.
    mutants: [B04]
  - rule: Clients hold an operation back until the map has its level, and leaders until their store has it.
    mutants: [G22, T06]
  - rule: The directory of a static cluster starts when all members know of it.
    mutants: [E16]
  - rule: A replica answers Invalid to an operation above its level.
    mutants: [H04]
  - rule: A released level never gets another Redis command or option.
    mutants: [LV01, LV02, LV03]
  - rule: A binary that lacks the level of its map exits, and is not admitted as a late initial member.
    mutants: [H05, H06]

Expiry:
  - rule: An expired key stays absent for reads and writes under any leader, also if the clocks go back before it is removed.
    mutants: [T07, G23, G24]
  - rule: Keys expire by the leader's clock, neither early nor late, also for reads at a follower.
    mutants: [T08, FR06]
    checks: [keys-expire-on-time]
  - rule: A read that meets a key at its expiry waits for an entry.
    mutants: [G25]
  - rule: Keys expire by the majority's time if the leader's clock differs by half a second, and at once if most clocks jump together.
    mutants: [G27, G28, CL01, CL02, CL03]
  - rule: Hash fields expire by the leader's clock, and an idle leader removes them.
    mutants: [HX01, HX08]
  - rule: An expired field that is still stored stays absent, also when the clocks go back.
    mutants: [HX02, HX07]
  - rule: The expiry of a hash field fails a watch, and the field's removal does not disturb undo.
    mutants: [HX04, HX05, HX06]
  - rule: A snapshot holds the deadlines of fields.
    mutants: [HX03]
    checks: [replicas-agree]
  - rule: An idle leader removes the expired keys of every database after a second, in few entries.
    mutants: [T09, G26, DB02]
  - rule: Background entries are small.
    mutants: [BG01, BG02, BG03, BG04, BG05]

Blocking commands and streams:
  - rule: With redelivery, a job whose reply may be lost returns within 15 seconds.
    mutants: [JB01, JB02, JB04, JB06, JB08, JB09, JB12, JB13]
  - rule: An unconfirmed job also returns after the clock is set back.
    mutants: [JB10]
  - rule: Unconfirmed elements move with their list.
    mutants: [JB03]
    checks: [moved-keys-are-intact]
  - rule: Without a fault, and in planned work, no job is delivered twice.
    mutants: [JB05, JB07, JB11, JB14]
  - rule: The waiters of a lock are served in order, as soon as it is free.
    mutants: [LQ01, LQ02, LQ04, LQ07]
  - rule: A lock without waiters is a plain write.
    mutants: [LQ08]
  - rule: A waiter that has died delays a lock by up to a second.
    mutants: [LQ03]
  - rule: A graceful shutdown frees the program's locks.
    mutants: [LQ05, LQ06]
  - rule: QUIT repeats no job.
    mutants: [JB15]
  - rule: Unsent replies are never confirmed.
    mutants: [JB16]
  - rule: Idle connections slow down no others.
    mutants: [RQ01]
  - rule: No element is lost or delivered twice.
    mutants: [T10, T04]
    checks: [definite-failure-stays-invisible, exactly-once]
  - rule: A waiter gets its place after a linearizable read.
    mutants: [G29]
    checks: [leases-rest-on-loyalty]
  - rule: Waiters are served in the order of their arrival. Within a millisecond, the oldest connection goes first.
    mutants: [T11, G30, G32]
  - rule: A waiter keeps its place however long its pop takes, and if another client takes its element.
    mutants: [B03, G33]
  - rule: A push is answered after all pops that it triggers, but waits at most 500 ms.
    mutants: [G34, G35, G36, L06]
    checks: [pushes-wait-for-pops]
  - rule: Waiting costs no entry and one renewal for each client, and each element wakes one waiter.
    mutants: [G37, G31]
  - rule: After a leader change waiters are served, and keep their order.
    mutants: [T12, G38]
  - rule: The waiters of a silent client are dropped, and get their places back if it returns.
    mutants: [G39, G40]
    checks: [waiters-are-served]
  - rule: The waiters of a node that has just restarted keep their places.
    mutants: [WR01]
  - rule: With keys in several partitions, the first key that is ready is popped.
    mutants: [G41]
  - rule: A timeout ends no sooner than asked, and not beside an element.
    mutants: [G42, G43]
  - rule: Waiters beyond 16,384 places queue in their client, and keep their order.
    mutants: [H13, H14]
    checks: [waiters-keep-order]
  - rule: Later commands of a connection wait behind a blocked one.
    mutants: [H22]
  - rule: A closed connection stops waiting.
    mutants: [H23]
  - rule: The IDs of stream entries increase, also when a new leader's clock is behind.
    mutants: [ST01]
  - rule: A group delivers each entry once, and snapshots hold its pending entries.
    mutants: [ST04]
  - rule: An entry wakes every XREAD, which resolves $ only once.
    mutants: [ST02, ST03]
  - rule: Deleting a stream wakes the readers of its groups.
    mutants: [ST05]
  - rule: A leader confirms new waiters only with a read of its own term.
    mutants: [SL01]
  - rule: WATCH ignores consumer groups.
    mutants: [DF02, DF03]
  - rule: Client IDs are unique.
    mutants: [DF04]

Databases:
  - rule: Keys of different databases are independent, also when a command is undone or a database is flushed.
    mutants: [DB01, DB06]
    checks: [linearizability]
  - rule: SWAPDB fails the watches of both databases, and wakes their blocked clients.
    mutants: [DB03, DB07]
  - rule: A snapshot holds every database as it was at one moment.
    mutants: [DB05]
    checks: [recovery]
  - rule: Only database 0 exists below feature level 6.
    mutants: [DB04]
  - rule: RESET returns a connection to database 0.
    mutants: [DB08]
  - rule: DBSIZE counts all partitions at one moment.
    mutants: [DB09]

Messages and invalidations:
  - rule: A subscriber receives each later message once and in order, also across failovers, or is closed.
    mutants: [PS01, PS03, PS04, PS05, PS08]
  - rule: An undone or uncommitted command publishes nothing.
    mutants: [PS02, PS09]
  - rule: Without faults, PUBLISH counts all receivers.
    mutants: [PS06]
    checks: [receivers-are-counted]
  - rule: Neither a leader change nor a burst on other channels closes a subscriber.
    mutants: [PS07, PS31, KN07, KN08]
  - rule: A partition other than 0 delays a first subscription by at most four seconds.
    mutants: [PS37]
  - rule: Shard messages keep the order of a key in a partition that their subscriber does not follow.
    mutants: [PS38]
  - rule: Shard messages keep the order of a key when partition 0 changes its leader.
    mutants: [PS39, PS40]
  - rule: Go clients receive and delay only their channels.
    mutants: [PS29, PS30]
  - rule: The messages of commands that share a key or a connection keep their order across partitions.
    mutants: [PS15, PS16, PS17]
  - rule: Sessions and the replica port read the writes that precede a message or an invalidation of their node.
    mutants: [PS19, PS22, TR06]
  - rule: A connection's next message follows the messages of its round.
    mutants: [PS18]
  - rule: A library's subscription resumes after an outage.
    mutants: [PS21]
    checks: [TestSimulatedSubscriberRecoversFromAnOutage]
  - rule: The reply to a repeated command waits for the subscribers, and counts them.
    mutants: [HR01]
  - rule: A closed connection no longer counts as a receiver.
    mutants: [PS23]
  - rule: Without faults, PUBLISH in a script counts the subscriptions that were confirmed before the script was sent.
    mutants: [PS24, PS25]
  - rule: A silent node delays scripts only once, and its subscribers count again when it returns.
    mutants: [PS26, PS27]
  - rule: A script that is run again for a count keeps its place in its pipeline.
    mutants: [PS28]
  - rule: A tracked key is invalidated when it is written, expires, is flushed or can no longer be tracked.
    mutants: [TR01, TR02, TR03, TR04, TR05]
  - rule: A key that a script has read is invalidated, even if it changes before the script's reply.
    mutants: [TR07]
  - rule: A script tracks the keys that it reads, declared or not.
    mutants: [TR17]
  - rule: Every transaction registers its keys before it reads them.
    mutants: [TR18]
  - rule: A subscriber receives exactly the committed keyspace notifications, or is closed.
    mutants: [KN03, KN09]
    checks: [key-events-in-order]
  - rule: A Go watcher ends at a later flush or swap of its database, and not at an earlier one.
    mutants: [GC04, GC05, GC06]
  - rule: A user watches only keys that a rule covers.
    mutants: [GC07]
  - rule: A running Go client logs in with its newest password.
    mutants: [GC08]
  - rule: CONFIG SET turns keyspace notifications on in every partition.
    mutants: [NF01]
    checks: [events-complete]
  - rule: Notifications continue after restarts and changes of the partition count.
    mutants: [KN01, KN02]
    checks: [key-events-in-order]
  - rule: Expiry is announced within a second.
    mutants: [KN04, KN05]
    checks: [expiry-is-announced]

Scripts:
  - rule: TIME rises within a partition, whether or not a script runs in a round, and when a key moves.
    mutants: [PS20, TM01]
  - rule: A script that exceeds a budget is undone, and pcall cannot catch that.
    mutants: [SC3, SC6]
  - rule: The memory limit counts what a script can reach, and no garbage.
    mutants: [SC11, SC12]
  - rule: A script has the limits of the feature level at which it was logged.
    mutants: [SC13, SC14]
  - rule: An error keeps a script's earlier writes.
    mutants: [SC4]
  - rule: A key of another partition undoes a script, also after an upgrade.
    mutants: [SC9]
    checks: [linearizability]
  - rule: A script that was refused for a missing text never runs under that serial.
    mutants: [SC5]
  - rule: Replicas keep the same texts and partition number, also after a snapshot.
    mutants: [SC1, SC2, SC7]
  - rule: A script whose text is missing keeps its place in a pipeline.
    mutants: [SC8]
    checks: [streams-keep-order]
  - rule: Undeclared keys keep the order of their connection.
    mutants: [SC10]
    checks: [TestSimulatedScriptsKeepTheirPlace, TestWhichCallsAreOrdered]
  - rule: Every call uses the newest library.
    mutants: [FU01, FU02, FU03, FU04, FU05, FU06, FU07]
  - rule: Library variables do not survive a call.
    mutants: [FU08]
  - rule: Libraries grow only as far as they fit into memory.
    mutants: [FU10, FU11, FU12]
  - rule: A script earns steps by removing data that it has not created.
    mutants: [RM01, RM02, RM03, RM04]

Pipelines:
  - rule: Commands of a connection keep their order if they share a key or a hash tag, or if the cluster has one partition.
    mutants: [N06.e, T15, G44, G45]
    checks: [streams-keep-order, linearizability]
  - rule: Ordered pipelines keep their order across partitions, also when a script turns out to need another partition.
    mutants: [XP01, XP02]
    checks: [linearizability]
  - rule: A part of a batch that does not fit is undone and repeated, and so are the parts behind it. A read is repeated alone.
    mutants: [T16, G46, H15]
  - rule: Replies keep the order of their commands.
    mutants: [H19]
  - rule: Writes that the front end joins overtake no command between them.
    mutants: [H25]
  - rule: Commands about all keys keep their place.
    mutants: [H20]
  - rule: WATCH never shares an entry with writes, so it tells earlier writes from later ones.
    mutants: [H21]
  - rule: A command that others follow gets no error that would make a library repeat the pipeline.
    mutants: [SL02]
  - rule: No command fails its neighbors.
    mutants: [DF01]

Rounds:
  - rule: A step runs once, with the effect of its dry run, if and only if its round was committed.
    mutants: [KS12, KS13, KS16, KS18]
  - rule: Nothing reads, changes or expires a locked key.
    mutants: [KS01, KS02, KS03, KS04, KS06]
    checks: [locks-are-kept]
  - rule: A snapshot holds the locks.
    mutants: [KS05]
  - rule: A guess is never trusted, and never makes a script panic.
    mutants: [KS15, RW05]
    checks: [linearizability, no-panic]
  - rule: No result leaves the coordinator before the decision.
    mutants: [KS09]
  - rule: Late requests from an earlier round or coordinator have no effect.
    mutants: [KS10, KS11, KS14]
  - rule: A decision is stamped above what its clients have seen, and below its real runs.
    mutants: [KS17, KS22]
    checks: [session-order, round-stamps-ascend, TestRoundIsStampedAboveWhatItsClientHasSeen]
  - rule: With many partitions, a command needs no more messages and syncs than documented.
    mutants: [KS28, KS29]
  - rule: A read across partitions sees one moment.
    mutants: [KS07, KS08, KS24, KS25]
    checks: [linearizability]
  - rule: A reply shows every change that makes a second pass necessary.
    mutants: [KS26, KS27]
  - rule: A crashed coordinator's locks are released within two seconds of the election.
    mutants: [KS19]
  - rule: A command waits for at most two rounds, even behind slow calls, which do not time out.
    mutants: [KS20, RW01, RW02]
  - rule: A command does not wait for queued calls that their clients have given up.
    mutants: [RW09]
  - rule: A command has the same effect across partitions as in one.
    mutants: [KS23]
  - rule: Failing commands neither undo a transaction nor cost an attempt each.
    mutants: [RW03, RW04]
  - rule: A key that a round has seen expire stays absent, and a lock delays the expiry of no other key.
    mutants: [RW06, RW07]
    checks: [steps-run-if-decided, expired-keys-are-removed]
  - rule: A partition without a majority does not stop work that avoids it.
    mutants: [KS21]

Backups:
  - rule: A backup holds exactly the entries and the decided rounds up to its cut.
    mutants: [BK01, BK02, BK03, BK04, BK06]
  - rule: A much smaller backup does not displace the last good backup.
    mutants: [RB01]
  - rule: A plain restore brings the users and settings back.
    mutants: [RB02]
  - rule: An import replaces each key atomically, and does not call missing data complete.
    mutants: [RB03, RB04]
  - rule: A backup holds everything that was committed before it began.
    mutants: [BK05]
  - rule: A snapshot is a whole backup only if it is new enough, and is streamed without loss.
    mutants: [FN01, FN02]
  - rule: An archive shows each gap, and a new base causes none.
    mutants: [AR01, AR02]
  - rule: A restore holds exactly the entries and the decided rounds up to its moment, also while keys move.
    mutants: [AR03, AR04, AR05, AR06]
  - rule: Neither retention nor a crash takes a moment that the archive should keep.
    mutants: [AR07, AR08]
  - rule: An outage of the archive's follower leaves no gap while the nodes have space, and every gap is reported.
    mutants: [AR09, AR10]
  - rule: Entries that are kept for the archive give way when memory or disk space is needed.
    mutants: [AR11, AR12]
  - rule: A directory with several histories restores correctly, or names the cause.
    mutants: [AR13]
  - rule: An archive lists every flush.
    mutants: [AR14]

Users:
  - rule: EXEC checks its commands against the current rules, and its scripts carry those rules to the replicas.
    mutants: [AC01, AC08, AC02]
  - rule: Users survive restarts and snapshots, and never go back to an older version.
    mutants: [AC03, AC07, AC09, AC10]
    checks: [users-are-current, recovery]
  - rule: A starting node serves only once the directory group or a serving member has confirmed its users.
    mutants: [AC04, AC05, AC12, AC13]
  - rule: No port beyond loopback is open without permission, and the secret's hash opens no port.
    mutants: [AC14, AC15]
  - rule: The status page shows no key prefixes and no user names.
    mutants: [AC16]
  - rule: Clients that fetch the map receive no users.
    mutants: [AC06]
  - rule: BCAST names only keys that the current rules permit.
    mutants: [AC11]
  - rule: Direct reads and series of writes are checked like other commands.
    mutants: [UF01, UF02, UF03]
  - rule: Go clients have exactly their permissions.
    mutants: [GU04, GU08, GU10, GU11, GU14]
    checks: [users-are-confined, users-are-served]
  - rule: Forged requests fail.
    mutants: [GU01, GU02, GU03, GU05, GU06, GU07, GU12, GU13]
    checks: [forgeries-fail]

Prefix rules:
  - rule: Keys move to the partition of their rule.
    mutants: [PR01]
  - rule: A change of the rules moves every changed prefix.
    mutants: [PR02]
  - rule: Rules, groups and bans are followed.
    mutants: [PR03, PR11, PR12, PR13]
  - rule: Only lasting traffic changes a rule.
    mutants: [PR14, PR15, PR16]
  - rule: A full cluster grows although an automatic rule covers its data.
    mutants: [PR04]
  - rule: A scan misses no key that a rule moves.
    mutants: [PR05, PR09]
  - rule: Rules do not slow scans down.
    mutants: [PR10, SX08]
  - rule: Rules follow the keys that scripts really touch.
    mutants: [PR06]
  - rule: Growth does not scatter a known queue.
    mutants: [PR07]
  - rule: Automatic rules yield to released Go clients.
    mutants: [PR08]

Partition count:
  - rule: A change ends although clients keep adding keys.
    mutants: [PC18]
  - rule: A write that has waited is stamped above what its client has seen.
    mutants: [RS01]
    checks: [session-order, TestGates]
  - rule: An automatic count returns to 1 after a removal or a higher factor, and for no other reason.
    mutants: [PC20, PC21]
  - rule: Every key has exactly one owner.
    mutants: [PC02, PC08]
    checks: [keys-have-one-owner]
  - rule: A write runs once although its key moves between two attempts.
    mutants: [PC01, PC06]
  - rule: A moved key keeps its version and its TTL, and a long value arrives with its latest content.
    mutants: [PC04, PC07, PC10]
  - rule: Keys above 16 KiB move by their positions, between short bounds.
    mutants: [KY01, KY02, KY03]
  - rule: Long keys need their feature level, and change no result of an earlier level.
    mutants: [KY04, KY05, KY09]
  - rule: Watchers learn of long keys, and scans retain few of them.
    mutants: [KY06, KY07, KY08, KY10]
    checks: [events-complete, caches-invalidated, TestEarlierReleasesLearnThatTheyHaveLostALongName, TestWatchNoticesALongKeyThatCameAndWent, TestScansRetainFewLongKeys]
  - rule: A moving range is locked.
    mutants: [PC09]
  - rule: WATCH never passes wrongly.
    mutants: [PC03, WX03, WX04, WX05]
  - rule: WATCH aborts only for a change.
    mutants: [WX01, WX02, WX09, WX10]
  - rule: Locks expire keys in pieces.
    mutants: [WX06, WX07, WX08]
  - rule: Blocked clients follow their keys.
    mutants: [PC05]
  - rule: Subscribers miss nothing, or are disconnected.
    mutants: [PC11, PC12]
  - rule: A subscriber stays connected unless one of its shard channels moves.
    mutants: [EX01]
  - rule: A move invalidates tracked keys.
    mutants: [PC13]
  - rule: A backup holds each key once.
    mutants: [PC14]
  - rule: After ten seconds without an allowance, the throttle of a move admits one more long write.
    mutants: [SL04]

Memory and eviction:
  - rule: Only unchanged keys that the current setting covers are evicted, and all partitions have that setting.
    mutants: [EV01, EV02, EV05]
  - rule: A volatile policy keeps the keys without a TTL.
    mutants: [RS12]
    checks: [only-the-cache-is-evicted]
  - rule: A finished reply does not wait for the memory of running commands.
    mutants: [SL05]
  - rule: A snapshot frees deleted records as it advances.
    mutants: [SL06]
  - rule: Pops continue while a majority can do without an exhausted follower.
    mutants: [SL07]
  - rule: Pops stop once their group needs the last space of a follower.
    mutants: [SL08]
  - rule: A leader keeps to the disk space of a follower that is compacting.
    mutants: [SL09]
  - rule: A snapshot's share of memory follows everything that it has to write.
    mutants: [SL10]
  - rule: A new snapshot at the leader does not make a catch-up start over.
    mutants: [SL11, SL12, SL13, CU01, CU02, CU05]
  - rule: Backlogs are bounded.
    mutants: [CU03, CU04, CU09]
  - rule: Ready voters follow the log.
    mutants: [CU06]
  - rule: A node or a backup that waits for a snapshot gets its turn.
    mutants: [SL14, SL15, CU07, CU08, CU10]
  - rule: A healthy majority leaves a full disk behind.
    mutants: [MC03, MC04, LB01, LB02, LB03, LB04, LB05, LB06]
  - rule: The limits of a follower that stores no entries neither refuse nor evict data.
    mutants: [RS02, RS03, RS04]
  - rule: A writer that fills a follower's disk does not starve that follower.
    mutants: [RS05]
  - rule: A snapshot speeds up while writes wait for it.
    mutants: [RS11]
  - rule: Replicas agree on evictions.
    mutants: [EV04]
  - rule: An eviction invalidates caches, and is announced as evicted.
    mutants: [EV03, EV07]
  - rule: A write that alone exceeds the memory limit is refused, and evicts nothing.
    mutants: [EV09, EV10]
  - rule: Writers wait for eviction instead of being refused.
    mutants: [EV06, ED01]
  - rule: Reads at followers count as uses of a key.
    mutants: [EV08]
  - rule: A command that waits for the memory of its reply keeps its place, and does not time out.
    mutants: [CM01, CM02, CM05]
  - rule: A command that can never fit the memory budget is refused without effect.
    mutants: [CM03]
  - rule: Slow clients delay nobody while the memory that they hold is within the limit.
    mutants: [CM06, CM07]
  - rule: A slow client is closed when others need its memory.
    mutants: [CM04, CM08]
  - rule: A client may pause for any time while nobody needs its memory.
    mutants: [PA01, PA02, PA03]
  - rule: A blocked client that has left takes no job.
    mutants: [PA04]
  - rule: A dead host is closed, and so is a connection that has to end.
    mutants: [PA05, PA06]
  - rule: Paused clients free memory for another client's pipeline or messages.
    mutants: [PA07, PA08]
  - rule: A client that waits for the node or the cluster is not closed.
    mutants: [CM09]
  - rule: One unfinished command can always finish, and small commands do not starve it.
    mutants: [CM10, CM11]
  - rule: A cluster with full memory or disks spreads its keys over new nodes.
    mutants: [FC01, FC04, FC06]
  - rule: Moving keys take a node at most a tenth above its memory limit.
    mutants: [FC02]
  - rule: The successor of a node in a full cluster is refilled, if its whole share fits.
    mutants: [FC03, FC05]
  - rule: Balancing helps without harm.
    mutants: [BA01, BA02, BA03, BA04, BA05, BA06, BA07, BA08, BA09]
  - rule: No partition or node waits for room that another node has.
    mutants: [BA10, BA11, BA12]
  - rule: Only a fit node becomes the master, or ready.
    mutants: [BA13, BA14]
  - rule: Healing leaves headroom for writes.
    mutants: [MC01, MC02, WH01, WH02, WH03, WH04, WH05, WH06, WH07, WH08, DZ07]
  - rule: The capacity for a damaged replica stays reserved.
    mutants: [HM10]
  - rule: Moves count only on memory that eviction can free.
    mutants: [HM11]
  - rule: A follower reclaims space for a command above its ceiling.
    mutants: [HM12]
  - rule: A successor keeps capacity for the replicas of its predecessor.
    mutants: [HM13]
  - rule: A leader that cannot read committed entries hands over.
    mutants: [HM14]
  - rule: A command that exceeds its first allowance has no effect, and runs once when its turn comes.
    mutants: [WM01, WM02]
  - rule: Heavy requests take turns with those of other replicas.
    mutants: [WM03]
  - rule: A node applies one heavy write at a time, and every such write gets its turn.
    mutants: [WM11, WM12, HW01, HW02]
    checks: [convergence, TestNodeAppliesOneHeavyWriteAtATime, heavy-writes-take-turns]
  - rule: The longest element that a command can store comes out again, with any partition count.
    mutants: [WM13]
  - rule: A reply shares the memory of its long elements, which changes neither its bytes nor its limit.
    mutants: [WM14, WM15, WM16]
  - rule: The logs of a node stay within their share of its memory.
    mutants: [LM01, LM02, LM03, LM04]
    checks: [logs-within-share, replicas-agree, TestWritesWaitForSnapshot]

---
# Planted bugs and the scenarios that catch them: see docs/internals/testing.md.
# The patch of a mutant is ID.patch. One of its checks must be the first to fail.

# Controls: C1 must never be caught, and C2 must be caught at once
- id: C1
  bug: 'no bug: only a comment changes, so any failure is a false positive'
  scenarios: [calm, everything]
  fast: true
- id: C2
  bug: a delete is acknowledged but has no effect
  scenarios: [calm]
  checks: [linearizability]

# Bugs next to exemptions
- id: EX01
  bug: a move disconnects the subscribers of all shard channels
  scenarios: [automatic-counts, changing-rules, moving-channels]
  checks: [subscribers-stay]
- id: EX02
  bug: a node that has replaced another does not hand over its groups
  scenarios: [replaced-nodes]
  checks: [leavers-hand-over]

# Catch-ups
- id: CU01
  bug: a leader trims a backlog to the memory for trailing entries
  scenarios: [busy-catch-up]
  checks: [catch-ups-end]
- id: CU02
  bug: a leader offers a stale snapshot with its long log
  scenarios: [busy-catch-up]
  checks: [catch-ups-end]
- id: CU03
  bug: a follower with a frozen disk keeps its backlog
  scenarios: [busy-catch-up]
  checks: [catch-ups-end]
- id: CU04
  bug: backlogs have no bound in memory
  scenarios: [busy-catch-up]
  checks: [catch-ups-end]
- id: CU05
  bug: a follower finishes a snapshot that no log continues
  package: raft/snapshot
  checks: [TestFetchContinuesWhileTheLogFollowsIt]
- id: CU06
  bug: a node is ready as soon as a snapshot has passed its first target
  package: kv/readiness
  checks: [TestVoterMustFollowTheLog]
- id: CU07
  bug: a backup fails behind other transfers
  package: kv/backup
  checks: [TestABackupSucceedsBehindOtherTransfers]
- id: CU08
  bug: a slow receiver holds up the queue for snapshots
  package: raft/snapshot
  checks: [TestSlowReceiverDoesNotHoldUpTheQueue]
- id: CU09
  bug: a follower with a full disk fetches one snapshot after another
  package: raft/peer
  checks: [TestFollowerThatIsLeftBehindFetchesNothingUntilItHasSpace]
- id: CU10
  bug: a queued fetch fails when its snapshot is replaced
  package: raft/snapshot
  checks: [TestQueuedFetchTakesTheNewestSnapshot]
- id: CU11
  bug: a follower has no fetch while it reads the header of a fetched snapshot
  package: raft/snapshot
  checks: [TestFinishedFetchIsReportedWithoutWaitingForTheDisk]

# Slow links
- id: LK01
  bug: a probe overtakes the entries on the bulk lane
  scenarios: [thin-links]
  checks: [data-is-sent-once, links-are-used, slow-links-cause-no-errors]
- id: LK02
  bug: a leader drops the entries that a follower is still receiving
  package: raft
  checks: [TestScripts]
- id: LK03
  bug: a leader sends no notices while entries cross a slow link
  scenarios: [thin-links]
  checks: [slow-links-cause-no-errors, data-is-sent-once]
- id: LK04
  bug: a leader sends notices although nothing moves
  scenarios: [thin-links]
  checks: [stalled-calls-time-out]
- id: LK05
  bug: a client gets no notices while its reply crosses a slow link
  scenarios: [thin-links]
  checks: [data-is-sent-once, slow-links-cause-no-errors]
- id: LK06
  bug: a router sends all long writes at once
  scenarios: [thin-links]
  checks: [slow-links-cause-no-errors, data-is-sent-once]
- id: LK07
  bug: writes that wait for the window time out although the writes ahead of them advance
  scenarios: [thin-links]
  checks: [slow-links-cause-no-errors]
- id: LK08
  bug: a router repeats a request that is still on the link
  scenarios: [thin-links]
  checks: [data-is-sent-once, slow-links-cause-no-errors]
- id: LK09
  bug: pipelines and uploads do not grow to fill a long link
  scenarios: [thin-links]
  checks: [links-are-used]
- id: LK10
  bug: a feed repeats a batch that is still on the link
  scenarios: [thin-links]
  checks: [data-is-sent-once, links-are-used, slow-links-cause-no-errors]
- id: LK11
  bug: entries wait for a dead node, and cross its link twice when it returns
  package: actors/tcp
  checks: [TestBulkMessagesDoNotWaitForADeadPeer]
- id: LK12
  bug: a node repeats a piece of a snapshot that is still on the link
  package: raft/snapshot
  checks: [TestPiecesCrossASlowLinkOnce]
- id: LK13
  bug: after a slow write, a router repeats a request that has just arrived
  package: kv/router
  checks: [TestARequestThatHasJustArrivedIsNotSentAgain]

# Elections
- id: M02.a
  bug: a vote is sent before it is durable
  source: 'sofa-jraft#1245'
  scenarios: [everything]
  checks: [durable-before-promise]
  fast: true
- id: M03
  bug: a candidate that steps down within its term forgets its vote
  source: 'CCF#5891, redpanda#14'
  scenarios: [everything]
  checks: [no-panic]
- id: M05.b
  bug: a late pre-vote response counts as a vote
  source: 'scylladb@bd168d57ff, raft-rs#83'
  scenarios: [deposed-leaders]
  checks: [leaders-were-elected]
- id: M06.a
  bug: the longer log wins an election regardless of its last term
  source: openraft@a48a3282
  scenarios: [deposed-leaders]
  checks: [leader-completeness, refusals-have-reasons]
- id: M09
  bug: granting a vote does not reset the election timeout
  source: scylladb@bce8cb11a7
  scenarios: [hand-overs]
  checks: [voters-wait]
- id: M10.b
  bug: a leader from an old term is never informed of the newer term
  source: 'etcd-io/raft@3c7359d, raft-rs#42'
  scenarios: [hand-overs]
  checks: [old-terms-are-told]
- id: M12.a
  bug: candidates request votes without a pre-vote
  source: Cloudflare 2020
  scenarios: [deposed-leaders]
  checks: [candidates-were-polled]
- id: M12.b
  bug: a leader that cannot reach a majority does not step down
  source: Cloudflare 2020
  scenarios: [deposed-leaders]
  checks: [lonely-leaders-give-up]
- id: M12.c
  bug: followers of a live leader vote for other candidates
  source: scylladb@5c8092cf42
  scenarios: [deposed-leaders]
  checks: [followers-are-loyal]
- id: M13.a
  bug: a leadership transfer waits for a pre-vote, which followers reject
  source: braft@3cfb1f1, dragonboat@1c7ebd3
  scenarios: [moving-members]
  checks: [no-panic]
- id: M90.a
  bug: followers of a quiesced group do not notice that their leader died
  source: 'tikv#14547'
  scenarios: [idle-groups]
  checks: [who-hears-nothing-stands]

# Replication
- id: M15
  bug: entries from earlier terms are committed by counting replicas
  source: 'figure 8 of the Raft paper, PySyncObj#169'
  scenarios: [fallen-leaders]
  checks: [leader-completeness]
- id: M16
  bug: the search for the commit index stops at an entry from an earlier term
  source: 'RaftOS#30'
  scenarios: [everything]
  checks: [new-leaders-commit, progress]
- id: M18.a
  bug: learners count towards the commit quorum
  source: hashicorp/raft@259e54d, openraft@beb0302b
  scenarios: [slow-joiners, moving-members]
  checks: [progress, changes-rest-on-decisions]
- id: M20
  bug: a follower commits entries that may differ from the leader's entries
  source: 'NuRaft#57'
  scenarios: [small-windows]
  checks: [state-machine-safety]
- id: M21
  bug: the commit index decreases
  source: 'PySyncObj#166, nats-server@c6f6c25ac'
  scenarios: [hand-overs]
  checks: [commit-never-goes-back]
- id: M22.a
  bug: an entry is applied before it is durable
  source: 'etcd-io/etcd#14370, dragonboat@15b4c40'
  scenarios: [everything]
  checks: [durable-before-applied]
- id: M25
  bug: a late append truncates the entries after it
  source: 'RaftOS#26, openraft@9540c904'
  scenarios: [everything]
  checks: [status-is-true, progress, no-panic]
- id: M30.b
  bug: the search for the last matching entry goes back one entry at a time
  source: openraft@6d53aa12, RATIS-2135
  scenarios: [deposed-leaders]
  checks: [logs-are-searched-by-terms]
- id: M31.a
  bug: a full window of lost messages is never resent
  source: 'etcd-io/etcd#14633, etcd-io/raft#54'
  scenarios: [small-windows]
  checks: [leaders-take-work, moves-end]
- id: M86.a
  bug: truncated entries still count as uncommitted bytes
  source: 'etcd-io/raft@a370b6f'
  scenarios: [deposed-leaders]
  checks: [status-is-true]
- id: N01.f
  bug: two replicas reply to each other forever
  scenarios: [quick-returns]
  checks: [floods-end]
- id: N20
  bug: a new leader commits nothing until a command arrives
  scenarios: [everything]
  checks: [new-leaders-commit]

# Snapshots
- id: M45.b
  bug: the log is compacted before the snapshot is durable
  source: 'etcd-io/etcd#10219, RedisRaft#43'
  scenarios: [compacted-logs]
  checks: [named-snapshots-are-there]
- id: M50
  bug: a conflicting log is kept after a snapshot is installed
  source: 'openraft@21684bbd, scylladb#9551'
  scenarios: [returning-leaders]
  checks: [log-matching, status-is-true]
- id: M54.a
  bug: a snapshot is deleted while it is being sent
  source: dragonboat@703d68b
  scenarios: [small-windows]
  checks: [what-is-sent-is-kept]
- id: M54.b
  bug: a snapshot is deleted while it is being read
  source: dragonboat@2edb659
  scenarios: [compacted-logs]
  checks: [what-is-read-is-kept]
- id: M55.b
  bug: a snapshot receiver waits forever for an unresponsive sender
  source: 'dgraph#2707, LogCabin#174'
  scenarios: [slow-snapshots]
  checks: [silent-senders-are-given-up]
- id: M57.a
  bug: a snapshot contains a configuration that is newer than its index
  source: 'openraft@447dc11c, NuRaft#566'
  scenarios: [moving-members]
  checks: [snapshots-are-of-what-was-decided]
- id: M59.a
  bug: a replica serves requests before its snapshot is restored
  source: 'RedisRaft#14'
  scenarios: [small-windows]
  checks: [no-panic]
- id: N03.e
  bug: snapshots are sent in bursts
  scenarios: [crashing-leavers]
  checks: [snapshots-are-paced]
- id: FD01
  bug: a snapshot that lacked a file descriptor waits for more writes
  package: raft/peer
  checks: [TestCaptureWithoutFileDescriptorIsRepeatedWithoutWrites]

# Members
- id: M19.a
  bug: a joint configuration needs a majority of only one of its voter sets
  source: 'openraft@6c0ccaf3, scylladb#10618'
  scenarios: [moving-members]
  checks: [changes-rest-on-decisions]
- id: M61.a
  bug: a membership change starts before the previous change is committed
  source: 'NuRaft#67'
  scenarios: [moving-members]
  checks: [changes-rest-on-decisions]
- id: M64.a
  bug: a removed leader continues to lead
  source: 'etcd-io/raft#77, openraft@0023cff1'
  scenarios: [moving-members]
  checks: [groups-rest]
- id: M64.c
  bug: removed replicas are not notified
  source: 'redpanda#3055'
  scenarios: [moving-members]
  checks: [the-removed-are-told]
- id: M65.a
  bug: a promoted learner rejects vote requests until it learns of its promotion
  source: 'etcd-io/etcd#10998'
  scenarios: [moving-members]
  checks: [refusals-have-reasons]
- id: M68
  bug: a new member becomes a voter before it has caught up
  source: 'RATIS-1960, NuRaft#78'
  scenarios: [slow-joiners]
  checks: [joiners-keep-up]
- id: M70
  bug: a rejected membership change is never answered
  source: 'cockroach#106104'
  scenarios: [moving-members]
  checks: [wishes-are-answered]
- id: N02.g
  bug: a removed replica leaves its snapshots behind after a crash
  scenarios: [crashing-leavers]
  checks: [the-removed-leave-nothing]
- id: N05.a
  bug: a membership change continues although the new members are dead
  scenarios: [dying-members]
  checks: [changes-need-the-living]

# Reads and clocks
- id: M71.b
  bug: a lease survives a leadership transfer
  source: 'etcd-io/etcd#741'
  scenarios: [deaf-leaders]
  checks: [leases-are-disjoint]
- id: M72
  bug: a leader answers reads before it has committed anything in its term
  source: 'etcd-io/etcd#7331, tikv#6340'
  scenarios: [everything]
  checks: [reads-are-fresh]
- id: M76.a
  bug: a read is answered before its read index has been applied
  source: 'NuRaft#662, RATIS-2511'
  scenarios: [stalled-disks]
  checks: [reads-are-fresh]
- id: M77.b
  bug: a lease has no margin for clock drift
  source: 'sofa-jraft#26, tikv@82b257c3cf'
  scenarios: [hand-overs]
  checks: [leases-rest-on-loyalty]
- id: N30.a
  bug: a hint that the leader has exited releases a follower from its vote lease
  scenarios: [slewed-clocks, deposed-leaders]
  checks: [followers-are-loyal, leases-are-disjoint]
- id: N30.b
  bug: a leader relies on vote leases for longer than it announced
  scenarios: [slewed-clocks]
  checks: [leases-rest-on-loyalty]
- id: N30.c
  bug: a restarted node counts time before its start towards the vote lease
  scenarios: [quick-returns, deposed-leaders]
  checks: [followers-are-loyal]
- id: N10.a
  bug: a leader trusts only its own clock
  scenarios: [wrong-clocks]
  checks: [stamps-keep-time]
- id: N10.c
  bug: a new leader assigns earlier timestamps than the previous leader
  scenarios: [everything]
  checks: [stamps-ascend]
- id: N10.d
  bug: a slow clock among the first votes sets the time of a new group
  package: raft
  checks: [TestScripts]

# Storage
- id: M36.a
  bug: a new segment is used before its directory is synced
  source: 'yugabyte#3490, braft@10cd9e3'
  scenarios: [real-files]
  checks: [real-files]
- id: M38
  bug: a torn last record prevents a node from starting
  source: 'etcd-io/etcd#15068'
  scenarios: [real-files]
  checks: [real-files]
- id: M40
  bug: data corrupted by bit rot is served
  source: Jepsen on NATS 2.12.1
  scenarios: [real-files]
  checks: [real-files]
- id: M43
  bug: a write cut short by a full disk is retried after the torn part
  source: tidwall/wal
  scenarios: [real-files]
  checks: [real-files]
- id: D01
  bug: other nodes keep treating a disk as full after space is freed
  scenarios: [full-disks]
  checks: [disk-is-limited, progress]
- id: D02
  bug: an idle node does not free the disk space of deleted keys
  scenarios: [full-disks]
  checks: [space-is-reclaimed]
- id: D03
  bug: a node that is low on disk space does not compact
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D04
  bug: writes in progress do not count against free space
  package: kv/internal/space
  checks: [TestNodeCanAlwaysRestartAndCompact]
- id: D05
  bug: a node does not warn before its disk is full
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D06
  bug: a node with a full disk also rejects deletions
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D07
  bug: a leader ignores a follower's full disk
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D08
  bug: a script that first deletes something may add any amount of data to a full disk
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D09
  bug: a script with flags writes to a full disk if its keys are in several partitions
  scenarios: [full-disks]
  checks: [disk-is-limited]
- id: D10
  bug: entries that have waited for disk space count as contact with the leader
  package: raft/peer
  checks: [TestEntriesThatWaitedForSpaceDoNotDelayElections]
- id: D11
  bug: cached scripts keep an emptied node full
  package: kv/store
  checks: [TestCachedScriptsGiveWay]
- id: D12
  bug: a snapshot that is being fetched counts twice
  package: kv/internal/space
  checks: [TestStates]
- id: D13
  bug: short commands take the space that a running compaction needs
  package: kv/internal/space
  checks: [TestNodeCanAlwaysRestartAndCompact]
- id: D14
  bug: every copy of a repeated command takes disk space
  package: raft/peer
  checks: [TestCopiesOfCommandAreLoggedOnce]
- id: D15
  bug: an upload that adds no data may take any amount of disk space
  package: kv/store
  checks: [TestUploadUnderCeiling]
- id: D16
  bug: under a ceiling, the dry run of a step brings back an expired key
  package: kv/store
  checks: [TestStepUnderCeilingMeetsExpiredKey]
- id: D17
  bug: a leader ignores that a follower has only the space for deletions left
  package: sim/cluster
  checks: [TestFollowersKeepSpaceForDeletions]
- id: D18
  bug: short commands for an exhausted follower do not wait for each other
  package: sim/cluster
  checks: [TestFollowersKeepSpaceForDeletions]
- id: D19
  bug: a follower that catches up uses the space for deletions
  package: kv/internal/space
  checks: [TestAnswers]
- id: D20
  bug: a restarted follower does not count the unapplied log that a snapshot replaces
  package: sim/cluster
  checks: [TestFollowersKeepSpaceForDeletions]
- id: D21
  bug: a full follower has to replay a backlog that is longer than the snapshot
  package: raft/peer
  checks: [TestFullFollowerGetsASnapshotInPlaceOfALongerBacklog]
- id: D22
  bug: a leader forgets its recent grants when it reads a follower's report
  package: kv/internal/space
  checks: [TestBurstWaitsForTheReportOfASmallFollower]
- id: D23
  bug: a replica's report erases a grant that is on its way to the replica
  package: kv/internal/space
  checks: [TestNodeCanAlwaysRestartAndCompact]
- id: D24
  bug: a leader counts the slack of a compacting follower twice
  package: kv/internal/space
  checks: [TestNodeCanAlwaysRestartAndCompact]
- id: D25
  bug: a leader counts the slack of a follower with a large volume twice
  package: kv/internal/space
  checks: [TestAnswers]
- id: D26
  bug: a burst of short commands takes the space for a compaction before it is applied
  package: kv/internal/space
  checks: [TestNodeCanAlwaysRestartAndCompact]
- id: D27
  bug: every copy of an entry stays pending at a follower
  package: raft/peer
  checks: [TestRepeatedEntriesDoNotStayPending]
- id: D28
  bug: writes within their shares add data faster than a distant follower can report
  package: kv/internal/space
  checks: [TestSharesDoNotOutrunADistantFollower]
- id: D29
  bug: a leader grants the space of a deletion that later writes have already taken
  package: kv/internal/space
  checks: [TestGrowthWithoutAGrantCountsAgainstAFollowersReport]
- id: D30
  bug: a node leaves short logs to a copy of the journal that does not fit
  package: kv/internal/space
  checks: [TestDeletionsOfAbsentKeysLeaveTheSpaceToCompact]
- id: D31
  bug: deletions take the space for a compaction while snapshots fail
  package: kv/internal/space
  checks: [TestDeletionsOfAbsentKeysLeaveTheSpaceToCompact]
- id: D32
  bug: entries take the space for a compaction before a recovered log is applied
  package: kv/internal/space
  checks: [TestEntriesWaitUntilEarlierEntriesAreApplied]
- id: D33
  bug: a node refuses pops because a temporary file occupies its last space
  package: kv/internal/space
  checks: [TestAnswers]
- id: DV01
  bug: a follower drops a whole message although half of it fits on its disk
  package: raft/peer
  checks: [TestFollowerDividesAMessageThatDoesNotFit]
- id: DV02
  bug: one long message makes a nearly empty node count as starved
  package: kv/internal/space
  checks: [TestOnlyEntriesThatCannotBeDividedStarveANode]
- id: DV03
  bug: a leader never tells a starved follower that the group needs it
  package: raft/peer
  checks: [TestOfferSaysWhetherTheGroupHasStoppedCommitting]
- id: DV04
  bug: a fetch spares the reserve although deletions wait for it
  package: raft/snapshot
  checks: [TestNeededFetchMayKeepHalfOfTheReserve]
- id: DV05
  bug: a full follower drops the committed entries that it lacks, although its group cannot continue without it
  package: raft/peer
  checks: [TestFollowerExceedsItsSpaceForCommittedEntriesOnlyIfItIsNeeded]
- id: DV06
  bug: a leader that commits nothing does not mark its entries as needed
  package: raft/peer
  checks: [TestEntriesSayWhetherTheGroupHasStoppedCommitting]
- id: KQ01
  bug: garbage does not make way for the receive queues that the kernel has enlarged
  package: kv/server/resp
  checks: [TestGrownReceiveQueuesAreCountedUntilTheyClose]
- id: KQ02
  bug: a receive queue may grow again although all queues together are at their limit
  package: kv/server/resp
  checks: [TestReceiveQueueStopsGrowingWhileOthersAreLarge]
- id: KQ03
  bug: a receive queue is shrunk while its peer may still send
  package: actors/socket
  checks: [TestPeerOfAFullReceiveQueueCannotSend]
- id: KQ04
  bug: a receive queue keeps its fixed size while its reader waits, and drops the last packets
  package: kv/server/resp
  checks: [TestReceiveQueueIsNotFixedWhileItsReaderWaits]
- id: HM01
  bug: a lost copy waits for its own destination beside an empty node
  package: kv/internal/placement/planner
  checks: [TestLostCopyTakesTheDestinationOfAHopelessMove]
- id: HM04
  bug: a move in two steps first drops the only replica of a zone
  package: kv/internal/placement/planner
  checks: [TestOwnerInTheMostCrowdedZoneLeavesFirst]
- id: HM05
  bug: a leader keeps its role while its slow compaction holds up all writes
  package: raft/peer
  checks: [TestLeaderHandsOverIfItsCompactionHoldsUpWrites]
- id: HM14
  bug: a leader keeps its role while it cannot read committed entries
  package: raft/peer
  checks: [TestLeaderHandsOverIfItCannotReadCommittedEntries]
- id: HM06
  bug: a second failed transfer shortens the pause for its node
  package: kv/controller
  checks: [TestSecondFailedTransferDoesNotShortenThePause]
- id: HM07
  bug: a move fills its destination to relieve a node that only has yet to delete a replica
  package: kv/controller
  checks: [TestReplicasThatHaveLeftDoNotMakeANodeFuller]
- id: HM08
  bug: a shrinking group drops a live replica before a replica on a full disk
  package: kv/controller
  checks: [TestDirectoryGroupKeepsItsLiveReplicasWhenTwoDisksFill]
- id: HM09
  bug: a move begins in the round that records a death, toward the goal from before that death
  package: kv/controller
  checks: [TestDirectoryGroupKeepsItsLiveReplicasWhenTwoDisksFill]
- id: HM10
  bug: a partition whose only reachable replica is damaged counts as empty
  package: kv/internal/placement/ledger
  checks: [TestPartitionWithoutAWorkingOwnerHasTheAverageWeight]
- id: HM11
  bug: moves count on eviction although the policy covers too few keys
  package: kv/controller
  checks: [TestRemovalCountsOnlyOnEvictableMemory]
- id: HR01
  bug: the reply to a repeated command does not wait for the subscribers
  package: raft/peer
  checks: [TestReplyIsSentWhenItsLastHoldEnds]
- id: HM12
  bug: a follower keeps reclaimable space while its leader refuses a command for lack of that space
  package: kv/internal/space
  checks: [TestFollowerReclaimsSpaceForACommandAboveItsCeiling]
- id: HM13
  bug: optional moves take the capacity that a successor needs for the replicas of its predecessor
  package: kv/controller
  checks: [TestSuccessorKeepsCapacityForTheReplicasOfItsPredecessor]
- id: TN01
  bug: a new master hands over before the clients that waited for it have arrived
  package: kv/server/resp
  checks: [TestSimulatedMasterServesBetweenTwoFailovers]
- id: EU01
  bug: a nearly full node gives up on eviction before it knows whether its new keys can be evicted
  package: kv/node
  checks: [TestEvictionSufficesUntilOtherKeysFillTheNode]
- id: EU02
  bug: a replica reports its memory, but not how much of it can be evicted
  package: raft/peer
  checks: [TestEachReportOfMemoryIsDivided]
- id: RT01
  bug: a response that leaves a write in doubt counts as a refusal
  package: kv/router
  checks: [TestOnlyRefusalsProveThatAWriteHadNoEffect]
- id: RT02
  bug: a restarted call is sent with its old serial
  package: kv/router
  checks: [TestOnlyARestartChangesTheSerial]
- id: RT03
  bug: a write that leaves its batch is reported to have had no effect
  package: kv/router
  checks: [TestCancelMemberOfBatch]
- id: RT04
  bug: a write that may have run is restarted after its session has expired
  package: kv/router
  checks: [TestExpiredSession]
- id: RT05
  bug: the refusal of one copy is taken for the refusal of all
  package: kv/router
  checks: [TestRefusalOfOneCopySaysNothingOfAnother]
- id: M48.b
  bug: a replica that lost its log votes immediately
  source: 'dragonboat#256, rethinkdb#5289'
  scenarios: [damaged-disks]
  checks: [damaged-replicas-abstain]
- id: M93.c
  bug: replicas do not wait until the journal is recovered
  source: 'hollywood#160'
  scenarios: [damaged-disks]
  checks: [convergence]
- id: N02.a
  bug: entries kept for slow followers are never compacted
  scenarios: [small-windows]
  checks: [logs-are-compacted]
- id: N02.b
  bug: a restart forgets how much the journal has grown
  scenarios: [drills]
  checks: [journals-are-compacted]
- id: N08.b
  bug: a node on an older copy of its disk participates after the other nodes restart
  scenarios: [stale-disks]
  checks: [recovery]
- id: N09
  bug: a node that runs out of file descriptors stops writing
  scenarios: [exhausted-files]
  checks: [who-hears-nothing-stands, refusals-have-reasons, old-terms-are-told]

# Clients
- id: M80.a
  bug: a deposed leader reports a definite failure for a write that may still take effect
  source: 'RedisRaft#23'
  scenarios: [everything]
  checks: [definite-failure-stays-invisible]
- id: M81.a
  bug: a command that was sent twice runs twice
  source: 'cockroach#10602'
  scenarios: [everything]
  checks: [exactly-once]
- id: M81.b
  bug: a client retries a command with a new sequence number
  source: 'cockroach#10602'
  scenarios: [everything]
  checks: [clients-rest-too]
- id: M82.a
  bug: sessions are missing from snapshots, so retries run again
  source: 'dragonboat#376, RedisRaft#52'
  scenarios: [everything]
  checks: [replicas-agree]
- id: M84.a
  bug: a command gets the reply of the entry that replaced it
  source: openraft@43dd8b6f, RATIS-2011
  scenarios: [deposed-leaders]
  checks: [acknowledged-is-decided, calls-are-tried-to-the-end, no-panic]
- id: M87.b
  bug: a reply depends on map iteration order
  source: 'etcd-io/etcd#14571, RedisRaft@baa72db'
  scenarios: [short-sessions]
  checks: [nondeterminism, replicas-agree]
- id: N06.a
  bug: a leader accepts a command after rejecting the command before it
  scenarios: [crowded-leaders]
  checks: [acknowledged-is-decided, calls-are-tried-to-the-end]
- id: N06.c
  bug: a client gives up while there is no leader
  scenarios: [everything]
  checks: [calls-are-tried-to-the-end]
- id: N06.e
  bug: commands in one stream are reordered after a cancellation
  scenarios: [hand-overs]
  checks: [streams-keep-order, linearizability]

# Graceful shutdown and stalls
- id: N03.a
  bug: a node that is shutting down transfers groups that it does not lead
  scenarios: [stopped-leaders]
  checks: [leavers-hand-over]
- id: N03.c
  bug: a leader with a stuck disk keeps leading
  scenarios: [stuck-leaders]
  checks: [stuck-leaders-yield]
- id: N03.d
  bug: a leader that wakes up mistakes the idle period for lost contact and steps down
  scenarios: [waking-groups]
  checks: [leaders-stay]

# Elastic clusters
- id: E01
  bug: a replica takes its initial voters from the newest cluster map
  scenarios: [growing-clusters]
  checks: [founders-never-change, no-panic]
- id: E02
  bug: a move finishes before its configuration is committed
  scenarios: [leaving-nodes, changing-factors]
  checks: [maps-name-all-holders]
- id: E03
  bug: the ID of the newest member is reused after its removal
  scenarios: [leaving-nodes, lost-volumes]
  checks: [ids-are-given-once]
- id: E04
  bug: a cancelled move forgets nodes that may already have joined the group
  scenarios: [leaving-nodes, growing-clusters]
  checks: [maps-name-all-holders]
- id: E05
  bug: a leader obeys a late request from an earlier move
  scenarios: [fallen-controllers]
  checks: [maps-name-all-holders]
- id: E06
  bug: a single report is enough to mark a node down
  scenarios: [short-absences]
  checks: [one-witness-is-not-enough]
- id: E07
  bug: the grace period restarts with each new controller
  source: 'pd#3226'
  scenarios: [fallen-controllers]
  checks: [grace-is-respected]
- id: E08
  bug: a move to a lost node is never cancelled
  scenarios: [lost-nodes]
  checks: [the-dead-are-replaced, moves-are-orderly]
- id: E09
  bug: a node adopts a cluster map with a lower epoch
  scenarios: [fallen-controllers]
  checks: [epochs-never-go-back]
- id: E10
  bug: the old cluster map file is deleted before the new file is sealed
  scenarios: [growing-clusters]
  checks: [epochs-never-go-back, recovery]
- id: E11
  bug: a client does not discover other nodes after all the nodes it knows have left
  scenarios: [changing-factors]
  checks: [progress]
- id: E13
  bug: a node is replaced as soon as it is down
  scenarios: [short-absences]
  checks: [grace-is-respected, copies-are-kept]
- id: E14
  bug: the old replica is removed before the new replica is added
  scenarios: [leaving-nodes]
  checks: [copies-are-kept]
- id: E15
  bug: leaders are not rebalanced after failures
  scenarios: [growing-clusters]
  checks: [leaders-spread]
- id: E16
  bug: the directory group starts before all members are upgraded
  scenarios: [static-beginnings]
  checks: [recovery]
- id: E20
  bug: a node on an old disk copy ignores nodes that joined after the copy was made
  scenarios: [old-copies]
  checks: [old-copies-fall-silent]
- id: E21
  bug: a node on an old disk copy forgets after a restart that it is outdated
  scenarios: [old-copies]
  checks: [old-copies-fall-silent]
- id: E22
  bug: a replacement node reports ready before it holds any data
  scenarios: [replaced-nodes]
  checks: [ready-means-one-may-stop]
- id: E23
  bug: a node reports ready before its replicas have caught up
  scenarios: [damaged-moves, short-absences]
  checks: [ready-means-one-may-stop]
- id: E24
  bug: a member is removed because a new node briefly took its address
  scenarios: [replaced-nodes]
  checks: [returned-members-stay]
- id: E25
  bug: a leftover --replace flag prevents a node from joining again
  scenarios: [replaced-nodes]
  checks: [joins-succeed]
- id: E26
  bug: a damaged replica waits for an absent member
  scenarios: [absent-and-damaged]
  checks: [groups-rest]
- id: E27
  bug: a damaged replica uses the term of any leader as its fence
  scenarios: [absent-and-damaged]
  checks: [damaged-replicas-abstain]
- id: E28
  bug: a dead owner leaves a group of three before its replacement is added
  scenarios: [replaced-nodes, lost-nodes, long-absences]
  checks: [ready-means-one-may-stop]

# Types, expiry, blocking and the memory limit
- id: T01
  bug: a transaction runs although a watched key has changed
  scenarios: [all-types]
  checks: [linearizability]
  fast: true
- id: T02
  bug: changing a collection does not update its key's version, so WATCH and snapshots miss the change
  scenarios: [all-types]
  checks: [linearizability, replicas-agree]
- id: T03
  bug: a Redis command that is in the log twice runs twice
  scenarios: [all-types]
  checks: [exactly-once]
- id: T04
  bug: a large reply to a pop is discarded
  scenarios: [blocking-pops]
  checks: [exactly-once]
- id: T05
  bug: a command modifies a list that snapshots may share, and fails with an internal error
  scenarios: [all-types]
  checks: [no-panic]
- id: T06
  bug: a command is logged before the store's feature level supports it
  scenarios: [rising-levels]
  checks: [levels-are-kept]
- id: T07
  bug: a read hides an expired key using only the leader's clock, so the key reappears under the next leader
  scenarios: [expiry-and-clocks]
  checks: [linearizability]
- id: T08
  bug: keys expire by log timestamps, which run ahead after an election
  scenarios: [expiring-fields, expiring-keys]
  checks: [keys-expire-on-time, the-majority-keeps-time]
- id: T09
  bug: a leader sets no timer for the next key to expire
  scenarios: [expiring-keys]
  checks: [expired-keys-are-removed]
- id: T10
  bug: a blocking pop times out while its command is in flight, which loses an element
  scenarios: [blocking-pops]
  checks: [definite-failure-stays-invisible, linearizability]
- id: T11
  bug: a new waiter pops immediately, ahead of earlier waiters
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: T12
  bug: a new leader does not serve the waiters that reconnect to it
  scenarios: [blocking-pops]
  checks: [waiters-are-served]
- id: T13
  bug: other nodes keep treating a node as out of memory after memory is freed
  scenarios: [full-memory]
  checks: [memory-is-limited, linearizability]
- id: T14
  bug: WATCH misses a key that was created and then deleted
  scenarios: [all-types]
  checks: [linearizability]
- id: T15
  bug: a pipelined command joins a batch although it depends on a command outside the batch
  scenarios: [typed-pipelines]
  checks: [linearizability, streams-keep-order, definite-failure-stays-invisible]
- id: T16
  bug: a command that does not fit in its batch is not undone and runs twice
  scenarios: [typed-pipelines]
  checks: [linearizability]

# Memory limits for moves, waiter order, and the initial feature level
- id: B01
  bug: a replica moves to a node that has no capacity for it
  scenarios: [tight-memory]
  checks: [moves-fit-in-memory]
- id: B02
  bug: moves that start in the same round count the same free memory
  scenarios: [tight-memory]
  checks: [moves-fit-in-memory]
- id: B03
  bug: a waiter loses its turn when its client is unresponsive for half a second
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: B04
  bug: a new cluster waits for an initial member that has never started
  scenarios: [late-members]
  checks: [new-clusters-offer-everything]

# Large commands
- id: L01
  bug: entries are applied between the slices of a long read
  scenarios: [large-commands]
  checks: [acknowledged-is-decided, applied-never-goes-back, calls-are-tried-to-the-end, no-panic, linearizability]
- id: L02
  bug: a duplicate piece of a reply is appended twice
  scenarios: [large-commands]
  checks: [linearizability, calls-are-tried-to-the-end, acknowledged-is-decided]
- id: L03
  bug: a command is assembled although one of its pieces was rejected
  scenarios: [full-memory]
  checks: [exactly-once]
- id: L04
  bug: reads are answered between the slices of a long write
  scenarios: [large-commands]
  checks: [reads-are-fresh, no-panic, linearizability, state-machine-safety]
- id: L05
  bug: a retried command that was sent in pieces runs again instead of returning its stored reply
  scenarios: [large-commands]
  checks: [calls-are-tried-to-the-end, definite-failure-stays-invisible, linearizability]
- id: L06
  bug: waiters are served between the slices of a long write
  scenarios: [large-commands]
  checks: [pushes-wait-for-pops, waiters-keep-order]

# Controller decisions
- id: G01
  bug: a replica leaves as soon as the cluster map no longer lists it
  scenarios: [growing-clusters, leaving-nodes]
  checks: [only-the-removed-leave]
- id: G02
  bug: the directory group applies steps that were planned for an older cluster map
  scenarios: [fallen-controllers]
  checks: [one-map-per-epoch]
- id: G03
  bug: the directory group keeps only three replicas in a large cluster
  scenarios: [growing-clusters]
  checks: [replicas-are-spread]
- id: G04
  bug: moves start as soon as the target placement changes
  package: kv/controller
  checks: [TestJoinsTogetherCopyNothingTwice]
- id: G05
  bug: a move adds several nodes at once
  scenarios: [crowded-moves]
  checks: [moves-are-orderly]
- id: G06
  bug: the groups with the most healthy replicas move first
  package: kv/internal/placement/planner
  checks: [TestWeakestGroupsMoveFirst]
- id: G07
  bug: moves from earlier rounds do not count towards a node's limit on incoming replicas
  scenarios: [crowded-moves]
  checks: [moves-are-orderly]
- id: G08
  bug: a healthy replica is removed while a remaining replica is down or damaged
  scenarios: [crowded-moves, damaged-moves]
  checks: [copies-are-kept]
- id: G09
  bug: a move that takes too long is not cancelled
  package: kv/controller
  checks: [TestQueuedMoveDoesNotTimeOut]
- id: G10
  bug: the move timeout does not double, so a slow copy never finishes
  scenarios: [slow-moves]
  checks: [moves-end]
- id: G11
  bug: a node is made leader as soon as it returns
  scenarios: [ailing-nodes]
  checks: [only-fit-nodes-lead]
- id: G12
  bug: a node is made leader although it cannot reach a replica
  scenarios: [ailing-nodes]
  checks: [only-fit-nodes-lead]
- id: G13
  bug: two reports mark a node down although most nodes can reach it
  scenarios: [split-witnesses]
  checks: [one-witness-is-not-enough]
- id: G14
  bug: a node that receives no messages counts as reachable
  scenarios: [ailing-nodes]
  checks: [the-absent-are-called-down]
- id: G15
  bug: a node whose disk hangs counts as serving
  scenarios: [ailing-nodes]
  checks: [the-absent-are-called-down, only-fit-nodes-lead]
- id: G16
  bug: a node is marked down as soon as it is unreachable
  scenarios: [short-absences]
  checks: [grace-is-respected]
- id: G17
  bug: downtime is reset as soon as a node is serving
  scenarios: [short-absences]
  checks: [grace-is-respected]
- id: G18
  bug: the cluster map does not record downtime until the grace period is over
  scenarios: [ailing-nodes]
  checks: [the-absent-are-called-down]

# Feature levels
- id: G19
  bug: the cluster map is raised to a feature level that an older release lacks
  scenarios: [rising-levels]
  checks: [levels-wait-for-all]
- id: G20
  bug: the feature level is raised while a member is down
  scenarios: [rising-levels]
  checks: [levels-wait-for-all]
- id: G21
  bug: a node reports a feature level before its cluster map is on disk
  scenarios: [rising-levels]
  checks: [levels-wait-for-all]
- id: G22
  bug: a client sends commands before the cluster map has their feature level
  scenarios: [rising-levels]
  checks: [levels-are-kept]

# Expiry
- id: G23
  bug: a store's clock goes back before expired keys are removed
  scenarios: [expiring-keys]
  checks: [expired-keys-stay-absent]
- id: G24
  bug: a write finds an expired key that has not been removed yet
  scenarios: [expiring-keys]
  checks: [expired-keys-stay-absent]
- id: G25
  bug: DBSIZE counts a key that has just expired
  scenarios: [expiring-keys]
  checks: [keys-expire-on-time]
- id: G26
  bug: an empty entry removes too few expired keys
  scenarios: [expiring-keys]
  checks: [expired-keys-are-removed]
- id: G27
  bug: keys expire by the leader's clock, however wrong it is
  scenarios: [expiring-keys]
  checks: [the-majority-keeps-time]
- id: CL01
  bug: a leader uses its own clock until that is wrong by a minute
  scenarios: [expiring-keys]
  checks: [the-majority-keeps-time]
- id: CL02
  bug: an idle leader whose clocks have all jumped expires keys before it has asked for the time
  package: raft
  checks: [TestIdleLeaderWhoseClocksAllJumpExpiresNothing]
- id: CL03
  bug: a leader takes the delay of a message for an error of its clock
  package: raft
  checks: [TestDelaysDoNotMoveTheTime]
- id: CL04
  bug: leaders use leases although they are turned off
  scenarios: [suspended-leaders]
  checks: [leases-rest-on-loyalty, leases-are-disjoint, linearizability]
- id: G28
  bug: a leader uses old readings of the other clocks after all clocks have jumped
  scenarios: [expiring-keys]
  checks: [the-majority-keeps-time]

# Expiry of hash fields
- id: HX01
  bug: a read shows a hash field that has expired by the leader's clock
  scenarios: [expiring-fields]
  checks: [keys-expire-on-time]
- id: HX02
  bug: HPERSIST revives an expired field that has not been removed yet
  scenarios: [expiring-fields]
  checks: [expired-fields-stay-absent]
- id: HX03
  bug: a snapshot lacks the deadlines of hash fields
  scenarios: [expiring-fields]
  checks: [replicas-agree, recovery]
- id: HX04
  bug: removing expired fields does not update the key's version, so WATCH and snapshots miss the change
  scenarios: [expiring-fields]
  checks: [expired-fields-stay-absent]
- id: HX05
  bug: a transaction is not undone in a hash from which its entry removed expired fields
  scenarios: [expiring-fields]
  checks: [linearizability]
- id: HX06
  bug: WATCH misses expired fields that have not been removed yet
  scenarios: [expiring-fields]
  checks: [expired-fields-stay-absent]
- id: HX07
  bug: a store's clock goes back before expired fields are removed
  scenarios: [expiring-fields]
  checks: [expired-fields-stay-absent]
- id: HX08
  bug: a leader sets no timer for the next field to expire
  scenarios: [expiring-fields]
  checks: [expired-keys-are-removed]

# Blocking commands
- id: G29
  bug: a waiter is queued without a linearizable read
  scenarios: [blocking-pops]
  checks: [leases-rest-on-loyalty, reads-are-fresh, leases-are-disjoint]
- id: G30
  bug: waiters that arrive together are not ordered by connection
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: G31
  bug: one element is offered to all waiters
  scenarios: [blocking-pops]
  checks: [waiting-is-free]
- id: G32
  bug: a retried pop overtakes earlier waiters
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: G33
  bug: a waiter loses its place when another client takes its element
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: G34
  bug: a push is answered before the pops that it triggers
  scenarios: [blocking-pops]
  checks: [pushes-wait-for-pops]
- id: G35
  bug: a push does not wait for pops that it triggers indirectly
  scenarios: [blocking-pops]
  checks: [pushes-wait-for-pops]
- id: G36
  bug: a push waits for an unresponsive client until that client is dropped
  scenarios: [blocking-pops]
  checks: [pushes-wait-for-pops]
- id: G37
  bug: a client sends more renewals the more waiters it has
  scenarios: [blocking-pops]
  checks: [waiting-is-free]
- id: G38
  bug: a new leader serves new waiters before earlier waiters have reconnected
  scenarios: [blocking-pops]
  checks: [waiters-keep-order]
- id: G39
  bug: the waiters of an unresponsive client are never dropped
  scenarios: [blocking-pops]
  checks: [waiters-are-served, pushes-wait-for-pops]
- id: G40
  bug: a client does not notice that its waiters were dropped
  scenarios: [blocking-pops]
  checks: [waiters-are-served, pushes-wait-for-pops, waiters-keep-order]
- id: G41
  bug: without a coordinator, a pop on keys in several partitions uses the first partition that replies
  scenarios: [drills]
  checks: [waiters-keep-order]
- id: G42
  bug: a long timeout fires early
  scenarios: [blocking-pops]
  checks: [waiters-time-out-on-time]
- id: G43
  bug: a timeout fires before the keys have been checked for elements
  scenarios: [blocking-pops]
  checks: [waiters-time-out-on-time]

# Pipelines, errors, disks, slow links, and idle clusters
- id: G44
  bug: pipelined commands that share a hash tag are reordered
  scenarios: [typed-pipelines]
  checks: [streams-keep-order, linearizability]
- id: G45
  bug: pipelined commands are reordered in a cluster with one partition
  scenarios: [typed-pipelines]
  checks: [streams-keep-order]
- id: G46
  bug: when a command does not fit in its batch, later commands run before it
  scenarios: [typed-pipelines]
  checks: [streams-keep-order, linearizability]
- id: G47
  bug: a read in a batch of writes ends with an unknown outcome
  scenarios: [typed-pipelines, all-types]
  checks: [definite-failure-stays-invisible]
- id: G48
  bug: a failed fsync is treated as successful
  scenarios: [failing-disks]
  checks: [durable-before-applied, durable-before-promise, durable-before-commit]
- id: G49
  bug: the fetch of a large snapshot is abandoned although pieces are still arriving
  scenarios: [slow-links]
  checks: [convergence, progress, moves-end]
- id: G50
  bug: a node stops its replicas when the directory group loses its majority
  scenarios: [growing-clusters]
  checks: [progress, who-hears-nothing-stands]
- id: G51
  bug: an idle controller requests node status in every interval
  scenarios: [growing-clusters]
  checks: [controller-rests]

# Rules that need a drill, a smaller limit or an older binary
- id: H01
  bug: a leader that has diverged does not stop
  scenarios: [drills, elastic-drills]
  checks: [diverged-replicas-stop]
- id: H02
  bug: replicas compare their states too rarely
  scenarios: [drills]
  checks: [diverged-replicas-stop]
- id: H03
  bug: a command that panics is not undone
  scenarios: [drills]
  checks: [panics-are-undone]
- id: H04
  bug: a store at level 3 runs commands of level 4
  scenarios: [drills]
  checks: [levels-are-kept]
- id: H05
  bug: a binary starts with a map that is one level ahead of it
  scenarios: [rising-levels]
  checks: [levels-are-kept]
- id: H06
  bug: a late initial member is admitted with a binary that lacks the level
  scenarios: [late-old-members]
  checks: [levels-are-kept]
- id: H07
  bug: an initial member with an empty disk takes the map from nodes that joined later
  scenarios: [elastic-drills]
  checks: [damaged-replicas-abstain]
- id: H08
  bug: moves in progress do not count against the cluster's limit
  scenarios: [crowded-moves]
  checks: [moves-are-orderly]
- id: H09
  bug: a node that was too slow for a move immediately gets the next move
  package: kv/controller
  checks: [TestQueuedMoveDoesNotTimeOut]
- id: H24
  bug: a node that goes down during every move keeps its share
  scenarios: [elastic-drills]
  checks: [moves-are-orderly]
- id: H10
  bug: no node stands in for a stopped replica
  scenarios: [elastic-drills]
  checks: [the-dead-are-replaced]
- id: H11
  bug: a stopped replica is replaced before the grace period is over
  scenarios: [elastic-drills]
  checks: [grace-is-respected]
- id: H12
  bug: a failed leader transfer is retried at once
  scenarios: [elastic-drills]
  checks: [only-fit-nodes-lead]
- id: H13
  bug: a stand-in keeps the place of the last waiter that is held back
  scenarios: [drills]
  checks: [waiters-keep-order, waiters-are-served]
- id: H14
  bug: a stand-in leaves before the leader has the waiters that it stood for
  scenarios: [drills]
  checks: [waiters-keep-order]
- id: H15
  bug: a read fails because the other reads of its request have used up the reply limit
  scenarios: [drills]
  checks: [calls-are-tried-to-the-end]
- id: H16
  bug: a new node records the first run of a member that it meets
  scenarios: [elastic-drills]
  checks: [recovery, damaged-replicas-abstain]
- id: H26
  bug: one member is enough to introduce the others to a new node
  scenarios: [elastic-drills]
  checks: [recovery]
- id: H17
  bug: the default time before a node leads is one second
  scenarios: [ailing-nodes]
  checks: [only-fit-nodes-lead]

# Rules that Go tests check: default durations, and the Redis front end in the simulator
- id: H18
  bug: the default grace period is 15 seconds
  checks: [TestDefaultsAreAsDocumented]
  package: docs
- id: H19
  bug: a finished reply is sent before an earlier pending reply
  scenarios: [leader-crash]
  checks: [TestSimulatedRepliesKeepTheirOrder]
  package: kv/server/resp
- id: H20
  bug: KEYS does not wait for the commands before it
  scenarios: [leader-crash]
  checks: [TestSimulatedCommandsOnAllKeysKeepTheirPlace]
  package: kv/server/resp
- id: H21
  bug: WATCH does not wait for the writes before it
  scenarios: [leader-crash]
  checks: [TestSimulatedWatchKeepsItsPlace]
  package: kv/server/resp
- id: V01
  bug: a replica port ignores the writes that its node has acknowledged to other connections
  scenarios: [leader-crash]
  checks: [TestSimulatedPoolReadsItsOwnWrites]
  package: kv/server/resp
- id: V02
  bug: the writes of a replica connection do not advance its session
  scenarios: [leader-crash]
  checks: [TestSimulatedOwnWriteOrdersLaterReads]
  package: kv/server/resp
- id: V03
  bug: WATCH at a replica port reads at the leader, outside the session
  scenarios: [leader-crash]
  checks: [TestSimulatedWatchAtAReplicaLosesNoUpdate]
  package: kv/server/resp
- id: H22
  bug: commands that have arrived with a blocking command run while it waits
  scenarios: [leader-crash]
  checks: [TestSimulatedCommandsWaitBehindABlockedOne]
  package: kv/server/resp
- id: H23
  bug: a closed connection keeps waiting and takes an element
  scenarios: [leader-crash]
  checks: [TestSimulatedClosedConnectionStopsWaiting]
  package: kv/server/resp
- id: H25
  bug: a write joins an earlier one although a read of its key lies between them
  scenarios: [leader-crash]
  checks: [TestSimulatedCommandsOfAKeyKeepTheirOrder]
  package: kv/server/resp
- id: H27
  bug: a series of a connection in key order spans partitions
  checks: [TestConsecutiveShortWritesShareASeries]
  package: kv/server/resp

# Session reads
- id: S01
  bug: a replica answers a session read without comparing its state with the session's position
  scenarios: [sessions]
  checks: [closed-stays-closed, sequential-consistency]
- id: S02
  bug: a follower believes a closed stamp before it has applied the entries that precede it
  scenarios: [sessions]
  checks: [closed-stays-closed]
- id: S03
  bug: a new leader keeps no margin above the last entry
  scenarios: [sessions]
  checks: [stamps-ascend]
- id: S04
  bug: a read does not raise its session's position
  scenarios: [sessions]
  checks: [sequential-consistency]
- id: S05
  bug: a leader forgets what it has closed when it stamps an entry
  scenarios: [sessions]
  checks: [closed-stays-closed]
- id: S06
  bug: a leader closes the stamps of entries that are still in flight
  scenarios: [sessions]
  checks: [closed-stays-closed]
- id: S07
  bug: reading an absent key does not raise the session's position
  scenarios: [sessions]
  checks: [sequential-consistency]
- id: S08
  bug: a leader closes stamps before an entry of its own term is committed
  scenarios: [contested-sessions]
  checks: [closed-stays-closed]
- id: S09
  bug: a leader answers a session that is ahead of it with a linearizable read
  scenarios: [sessions]
  checks: [sequential-consistency]
- id: S10
  bug: a leader closes stamps beyond the margin that its successor keeps
  scenarios: [sessions, leaderless-reads]
  checks: [closed-stays-closed]
- id: S11
  bug: followers never learn of a closed stamp
  scenarios: [leaderless-reads]
  checks: [reads-outlive-leaders]
- id: S12
  bug: a session read treats a key as absent that has expired only by the replica's clock
  scenarios: [sessions]
  checks: [sequential-consistency, keys-expire-on-time]
- id: S13
  bug: a follower shows a key that has expired by its clock
  scenarios: [leaderless-reads]
  checks: [keys-expire-on-time]
- id: S14
  bug: a read with MaxStaleness goes to a replica without the stamp that bounds its age
  scenarios: [sessions]
  checks: [staleness-is-bounded]
- id: S15
  bug: a read with MaxStaleness does not wait when the bound is too old
  scenarios: [sessions, leaderless-reads]
  checks: [staleness-is-bounded]
- id: S16
  bug: Sync does not raise the session's position
  scenarios: [sessions]
  checks: [sync-catches-up]
- id: S17
  bug: a session ignores the position of its token
  scenarios: [sessions]
  checks: [sequential-consistency]
- id: S18
  bug: a write is not stamped above the position of its session's token
  scenarios: [sessions]
  checks: [sequential-consistency]
- id: S19
  bug: a pooled session misses the writes of the other connections
  scenarios: [sessions]
  checks: [pools-read-their-writes]
- id: S20
  bug: a replica without a leader answers no session read
  scenarios: [leaderless-reads]
  checks: [reads-outlive-leaders]
- id: S21
  bug: a new session misses its client's writes across partitions
  package: sim/simtest
  checks: [TestSessionStartsAfterOwnWrites]
- id: S22
  bug: an older token makes a new session miss its client's writes
  package: sim/simtest
  checks: [TestSessionStartsAfterOwnWrites]

# Mirrors
- id: MI01
  bug: a mirror answers a session that is ahead of the closed stamp
  scenarios: [mirrors]
  checks: [sequential-consistency, mirror-reads-follow-changes]
- id: MI02
  bug: a leader answers a mirror while a round has locked its keys
  scenarios: [mirrors]
  checks: [sequential-consistency, mirror-age-is-true, mirror-changes-are-true]
- id: MI03
  bug: a mirror serves a key's earlier value past the lock of a round
  scenarios: [mirrors]
  checks: [sequential-consistency]
- id: MI04
  bug: a read of an absent key in a mirror does not raise the session's position
  scenarios: [mirrors]
  checks: [sequential-consistency, mirror-reads-follow-changes]
- id: MI05
  bug: mirrors miss a flush or a swap
  scenarios: [mirrors]
  checks: [sequential-consistency, mirror-age-is-true, mirror-changes-are-true]
- id: MI06
  bug: a mirror reports the move of a key as a deletion
  scenarios: [moving-mirrors]
  checks: [mirror-changes-are-true, mirror-age-is-true]
- id: MI07
  bug: a mirror serves a key that has expired
  scenarios: [mirrors]
  checks: [keys-expire-on-time]
- id: MI08
  bug: the list of changed keys lacks the keys that a move has brought
  scenarios: [moving-mirrors]
  checks: [sequential-consistency, mirror-changes-are-true, mirror-age-is-true, mirror-reads-follow-changes]
- id: MI09
  bug: a user's permission is checked only when a mirror begins to load
  scenarios: [troubled-mirrors]
  checks: [users-are-confined]
- id: MI10
  bug: a mirror's age ignores the keys that are between two partitions
  scenarios: [moving-mirrors]
  checks: [mirror-age-is-true]
- id: MI11
  bug: a mirror that nobody reads closes the timestamps of all partitions
  scenarios: [mirrors]
  checks: [unread-mirrors-are-free]
- id: MI12
  bug: a mirror ignores MaxStaleness
  scenarios: [mirrors]
  checks: [staleness-is-bounded]

# The choice of a replica
- id: QR01
  bug: a router does not measure the latency of replicas
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]
- id: QR02
  bug: a node that was slow is never probed again
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]
- id: QR03
  bug: a router does not count the session reads in flight
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]
- id: QR04
  bug: a follower refuses a session read that it was asked to hold
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]
- id: QR05
  bug: a session asks a distant follower right after its own write
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]
- id: QR06
  bug: a leader keeps its usual heartbeats while sessions outrun a near follower
  scenarios: [quickest-replica]
  checks: [reads-find-quick-replicas]

# Changes in place, and the cost of snapshots
- id: P01
  bug: an undo does not restore a collection that was changed in place
  scenarios: [all-types]
  checks: [linearizability, replicas-agree]
- id: P02
  bug: a collection is changed in place while a snapshot is writing it
  scenarios: [all-types]
  checks: [replicas-agree, no-panic, recovery, state-machine-safety]
- id: P03
  bug: COPY shares a value that is later changed in place
  scenarios: [all-types]
  checks: [linearizability, recovery, replicas-agree, no-panic]
- id: P04
  bug: a scratch store shares a collection that is later changed in place
  checks: [TestScratchStoreIsIndependent]
  package: kv/store
- id: P05
  bug: a node asks for snapshots whatever their size
  checks: [TestWriteCostDoesNotGrowWithState]
  package: kv/node
- id: WC01
  bug: an operation weighs so much that small writes rewrite idle data again and again
  checks: [TestSmallWritesCostLittleBesideIdleData]
  package: kv/node
- id: WC02
  bug: a leader releases entries that a follower still lacks, although it has memory for them
  checks: [TestEntriesLeaveMemoryOnceAllMembersHaveThem]
  package: raft/peer

# Numbered databases
- id: DB01
  bug: an undo changes the selected database instead of the one that was written
  scenarios: [databases]
  checks: [linearizability, no-panic]
- id: DB02
  bug: expired keys are removed only in database 0
  scenarios: [databases]
  checks: [expired-keys-are-removed]
- id: DB03
  bug: WATCH misses a SWAPDB if its key was absent
  scenarios: [databases]
  checks: [linearizability]
- id: DB04
  bug: an operation in another database than 0 runs below its feature level
  scenarios: [drills]
  checks: [levels-are-kept]
- id: LV01
  bug: a command joins a feature level that was released without it
  package: kv/redis
  checks: [TestRowsAgreeWithReleasedLevels]
- id: LV02
  bug: an option of HSCAN works below its feature level
  package: kv/redis
  checks: [TestChangedCommandsWaitForTheirLevel]
- id: LV03
  bug: a store admits the optional argument of ZRANK below its feature level
  package: kv/redis
  checks: [TestChangedCommandsWaitForTheirLevel]
- id: DB05
  bug: a snapshot keeps the old content of changed keys only in database 0
  scenarios: [databases]
  checks: [replicas-agree, recovery, no-panic]
- id: DB06
  bug: FLUSHDB empties all databases
  scenarios: [databases]
  checks: [linearizability]
- id: DB07
  bug: SWAPDB does not wake blocked clients
  scenarios: [databases]
  checks: [waiters-are-served]

# Scripts
- id: SC1
  bug: a snapshot omits the texts of scripts
  scenarios: [lua-scripts]
  checks: [replicas-agree]
- id: SC2
  bug: a read postpones the eviction of its script
  scenarios: [lua-scripts]
  checks: [replicas-agree]
- id: SC3
  bug: pcall catches an exhausted budget
  scenarios: [lua-scripts]
  checks: [linearizability]
- id: SC4
  bug: an error in a script undoes its writes
  scenarios: [lua-scripts]
  checks: [linearizability]
- id: SC5
  bug: a session forgets that a script was missing
  scenarios: [lua-scripts]
  checks: [exactly-once]
- id: SC6
  bug: a script that exceeds a budget keeps its writes
  scenarios: [lua-scripts]
  checks: [linearizability]
- id: SC7
  bug: a snapshot omits the partition number
  scenarios: [lua-scripts]
  checks: [replicas-agree]
- id: SC8
  bug: later commands of a pipeline overtake a script whose text is missing
  scenarios: [lua-scripts]
  checks: [streams-keep-order, linearizability]
- id: SC9
  bug: the entry that raises the level does not name the partition
  scenarios: [rising-levels]
  checks: [linearizability, subscribers-catch-up]
- id: SC10
  bug: a script's undeclared keys lose their order in a pipeline that is ordered by key
  checks: [TestWhichCallsAreOrdered]
  package: kv/server/resp
- id: SC11
  bug: garbage counts against the memory limit of a script
  scenarios: [lua-scripts]
  checks: [linearizability]
- id: SC12
  bug: the items of a table do not count against the memory limit of a script
  scenarios: [lua-scripts]
  checks: [linearizability]
- id: SC13
  bug: a compiled script keeps its old limits when the feature level rises
  checks: [TestScriptLimitsFollowTheLevel]
  package: kv/store
- id: SC14
  bug: a script of feature level 8 replays with the limits of level 9
  checks: [TestScriptLimitsFollowTheLevel]
  package: kv/store

# Users
- id: AC01
  bug: EXEC does not check its commands again
  source: 'redis#15673'
  scenarios: [changing-users]
  checks: [TestSimulatedDeniedWritesNeverApply]
  package: kv/server/resp
- id: AC02
  bug: a replica checks scripts against rules that it has remembered, not those in the operation
  scenarios: [changing-users]
  checks: [TestSimulatedDeniedWritesNeverApply]
  package: kv/server/resp
- id: AC03
  bug: snapshots of the directory group omit the users, which are lost at a restart
  scenarios: [changing-users]
  checks: [users-are-current, replicas-agree]
- id: AC04
  bug: a restarted node trusts the users on its disk
  scenarios: [changing-users]
  checks: [users-are-current]
- id: AC05
  bug: a node with users serves after it has waited in vain for the directory group
  scenarios: [changing-users]
  checks: [users-are-current]
- id: AC06
  bug: the routers of nodes are sent the users with the map
  scenarios: [changing-users]
  checks: [users-stay-private]
- id: AC07
  bug: a node adopts older users from a delayed message
  scenarios: [changing-users]
  checks: [users-are-current]
- id: AC08
  bug: a queued script keeps the rules that its user had before EXEC
  scenarios: [changing-users]
  checks: [TestSimulatedDeniedWritesNeverApply]
  package: kv/server/resp
- id: AC09
  bug: a node removes the file that holds the users to which its newest map file refers
  scenarios: [changing-users]
  checks: [recovery]
- id: AC10
  bug: a node applies a delta of the users although it has missed an earlier change
  scenarios: [changing-users]
  checks: [users-are-current]

# Misleading answers
- id: ER01
  bug: a client begins a session before it knows the time, so a store takes the session for an expired one
  scenarios: [combined, everything]
  checks: [calls-are-tried-to-the-end]
- id: ER02
  bug: a call that has waited for a leader is reported as overloaded
  scenarios: [hand-overs]
  checks: [overload-is-real]
- id: ER03
  bug: a node that has not seen the directory group start is ready although its replica is damaged
  scenarios: [damaged-upgrades]
  checks: [ready-means-one-may-stop]

# Streams
- id: ST01
  bug: stream IDs follow a clock that goes back
  scenarios: [streams]
  checks: [linearizability]
- id: ST02
  bug: a blocked XREAD resolves $ again each time it reads
  scenarios: [streams]
  checks: [waiters-are-served]
- id: ST03
  bug: an entry wakes only one XREAD
  scenarios: [streams]
  checks: [waiters-are-served]
- id: ST04
  bug: pending entries are lost when a snapshot is loaded
  scenarios: [streams]
  checks: [replicas-agree, linearizability]
- id: ST05
  bug: deleting a stream does not wake the readers of its groups
  scenarios: [streams]
  checks: [waiters-are-served]

# Pushes of the Redis front end
- id: TR10
  bug: a tracked key is registered after its read is submitted
  checks: [TestWhichReadsAreTracked]
  package: kv/server/resp
- id: TR11
  bug: an invalidation overtakes the reply to its read
  checks: [TestAnInvalidationFollowsItsRead]
  package: kv/server/resp
- id: TR12
  bug: an invalidation overtakes the reply to an EXEC that also has a server command
  checks: [TestAnInvalidationFollowsItsRead]
  package: kv/server/resp
- id: TR13
  bug: a tracked read is answered directly
  checks: [TestWhichReadsAreTracked]
  package: kv/server/resp
- id: TR14
  bug: a tracked read at a replica port may go to a follower
  checks: [TestWhichReadsAreTracked]
  package: kv/server/resp
- id: TR15
  bug: a read whose keys could not be registered stays cached
  checks: [TestAnInvalidationFollowsItsRead]
  package: kv/server/resp
- id: TR16
  bug: a broadcast names keys that the user's rules hide
  checks: [TestBroadcastsNameOnlyPermittedKeys]
  package: kv/server/resp
- id: PS18
  bug: the reply of a round does not say where it has published
  checks: [TestSimulatedMessagesOfAConnectionKeepTheirOrder]
  package: kv/server/resp
- id: PS21
  bug: a setup command gets an error that Redis never gives it
  checks: [TestSimulatedSubscriberRecoversFromAnOutage, TestSetupCommandsCloseTheConnectionInsteadOfFailing]
  package: kv/server/resp
- id: PS22
  bug: the replica port ignores what its node has delivered
  checks: [TestSimulatedReplicaPortReadsWhatAMessageAnnounces]
  package: kv/server/resp
- id: TR17
  bug: a script tracks only its declared keys
  checks: [TestScriptsTrackTheKeysThatTheyRead]
  package: kv/server/resp
- id: PS10
  bug: a message follows the last unsubscribe confirmation
  checks: [TestMessagesComeBetweenTheirConfirmations]
  package: kv/server/resp
- id: PS11
  bug: a message overtakes an earlier write of its connection
  checks: [TestAMessageWaitsForEarlierWrites]
  package: kv/server/resp
- id: PS12
  bug: messages in a subscriber's backlog do not count towards its limit
  checks: [TestASlowSubscriberIsClosed]
  package: kv/server/resp
- id: PS13
  bug: a subscriber stays connected after a gap
  checks: [TestAGapClosesASubscriberBehindItsMessages]
  package: kv/server/resp
- id: PS14
  bug: a blocking command holds back messages
  checks: [TestPushesPassABlockedCommand]
  package: kv/server/resp

# Direct reads
- id: R01
  bug: a direct read is answered after the lease has ended
  scenarios: [deposed-leaders]
  checks: [leases-rest-on-loyalty, leases-are-disjoint]
- id: R02
  bug: a direct read overtakes an earlier command of its pipeline
  scenarios: [calm]
  checks: [TestSimulatedDirectReadsWaitForEarlierWrites]
  package: kv/server/resp
- id: R03
  bug: a direct read ignores that its key has expired
  scenarios: [calm]
  checks: [TestSimulatedDirectReadsSeeExpiry]
  package: kv/server/resp
- id: R04
  bug: a direct read is answered by a replica that is behind the session
  scenarios: [sessions]
  checks: [sequential-consistency, closed-stays-closed]

# What clients see across partitions
- id: XP01
  bug: pipelines keep their order only by key
  scenarios: [ordered-pipelines]
  checks: [linearizability, sequential-consistency]
- id: XP02
  bug: a script that moves to the coordinator loses its place in its pipeline
  scenarios: [ordered-pipelines]
  checks: [linearizability, sequential-consistency]
- id: XP03
  bug: a session read across partitions ignores its second pass
  scenarios: [transfers]
  checks: [sequential-consistency]
- id: XP04
  bug: a call keeps its writes in other partitions when one partition is full
  scenarios: [uneven-memory]
  checks: [linearizability]
- id: XP05
  bug: a swap or flush leaves out one partition
  scenarios: [ordered-pipelines]
  checks: [linearizability, sequential-consistency]

# Pub/sub and client tracking
- id: PS01
  bug: a repeated batch of messages is delivered again
  scenarios: [subscribers]
  checks: [messages-have-no-gaps]
- id: PS02
  bug: an undone transaction keeps its messages
  scenarios: [subscribers]
  checks: [messages-were-committed]
- id: PS03
  bug: a cursor starts again at the position of a new leader
  scenarios: [subscribers]
  checks: [messages-have-no-gaps, subscribers-catch-up]
- id: PS04
  bug: a subscription is confirmed before all cursors are set
  scenarios: [subscribers]
  checks: [messages-have-no-gaps, subscribers-catch-up]
- id: PS05
  bug: the feed ignores the messages that a snapshot has skipped
  scenarios: [subscribers]
  checks: [messages-have-no-gaps, subscribers-catch-up]
- id: PS06
  bug: a publisher does not wait for the receivers to be counted
  scenarios: [subscribers]
  checks: [receivers-are-counted, caches-are-coherent]
- id: PS07
  bug: every leader change closes the subscribers
  scenarios: [subscribers]
  checks: [subscribers-stay]
- id: PS08
  bug: a feed continues behind events that it has dropped
  scenarios: [subscribers]
  checks: [messages-have-no-gaps, subscribers-catch-up]
- id: PS09
  bug: a leader sends a message before its entry is committed
  scenarios: [subscribers]
  checks: [messages-were-committed]
- id: TR01
  bug: a key is read before the cursor of its changes is set
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: TR02
  bug: an expiry invalidates nothing
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: TR03
  bug: tracked keys survive a leader change
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: TR04
  bug: a key is evicted from the tracking table without an invalidation
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: TR05
  bug: a flush or swap invalidates nothing
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: PS15
  bug: a message does not wait for the earlier messages of its connection
  scenarios: [subscribers]
  checks: [messages-keep-their-order]
- id: PS16
  bug: a round does not mark its place among the messages of its partitions
  scenarios: [subscribers]
  checks: [messages-keep-their-order]
- id: PS17
  bug: the messages of a round are delivered partition by partition
  scenarios: [subscribers]
  checks: [messages-keep-their-order]
- id: PS19
  bug: session reads ignore the messages that their node has delivered
  scenarios: [subscribers]
  checks: [announced-writes-are-visible]
- id: PS20
  bug: a round's TIME ignores what its partitions have returned
  scenarios: [subscribers]
  checks: [script-time-rises]
- id: TR06
  bug: session reads ignore the invalidations that their node has delivered
  scenarios: [subscribers]
  checks: [announced-writes-are-visible]
- id: TR07
  bug: a key that changes while its script runs is tracked as if it had not
  scenarios: [subscribers]
  checks: [caches-are-coherent]
- id: KS01
  bug: reads ignore locks
  scenarios: [transfers]
  checks: [locks-are-kept]
- id: KS02
  bug: the second pass of a read ignores locks
  scenarios: [transfers]
  checks: [locks-are-kept]
- id: KS03
  bug: a write is not checked for locks when it is applied
  scenarios: [transfers]
  checks: [locks-are-kept]
- id: KS04
  bug: a step locks only the keys that it writes
  scenarios: [transfers]
  checks: [locks-are-kept]
- id: KS05
  bug: a snapshot lacks the locks
  scenarios: [transfers, fallen-coordinators]
  checks: [replicas-agree]
- id: KS06
  bug: locked keys expire
  scenarios: [transfers]
  checks: [locks-are-kept, steps-run-if-decided]
- id: KS07
  bug: a read across partitions ignores its second pass
  scenarios: [transfers]
  checks: [linearizability, sequential-consistency]
- id: KS08
  bug: the second pass of a read leaves out one partition
  scenarios: [transfers]
  checks: [linearizability, sequential-consistency]
- id: KS24
  bug: a read across partitions skips its second pass although a version is new
  scenarios: [transfers]
  checks: [linearizability]
- id: KS25
  bug: a read compares versions with timestamps that the router has learned after sending it
  scenarios: [transfers]
  checks: [linearizability]
- id: KS26
  bug: the reply to a read does not show that its key was just removed
  package: kv/store
  checks: [TestAReadShowsEveryChangeOfItsKey]
- id: KS27
  bug: a read across partitions ignores recent removals and moves
  package: kv/router
  checks: [TestWhenAReadNeedsItsSecondPass]
- id: KS28
  bug: every read across partitions takes a second pass
  package: kv/node
  checks: [TestSimulatedCostsOfSharding]
- id: KS29
  bug: no wave of writes waits for its writers
  package: kv/node
  checks: [TestSimulatedCostsOfSharding]
- id: KS09
  bug: a round that only reads is answered without a decision
  scenarios: [transfers]
  checks: [results-follow-decisions]
- id: KS10
  bug: a partition accepts a step that is older than its fence
  scenarios: [fallen-coordinators]
  checks: [coordinators-are-fenced]
- id: KS11
  bug: a decision of an earlier epoch is accepted
  package: kv/store
  checks: [TestDecide]
- id: KS12
  bug: a decision ignores that one of its calls has run before
  scenarios: [fallen-coordinators]
  checks: [exactly-once]
- id: KS13
  bug: a decision with an unknown outcome is taken for an abort
  scenarios: [fallen-coordinators]
  checks: [steps-run-if-decided]
- id: KS14
  bug: a coordinator of an earlier term can open an epoch
  checks: [TestSnapshotKeepsAPendingStep]
  package: kv/store
- id: KS15
  bug: a result is reused although a wrong guess has changed its operation
  scenarios: [transfers, hot-queues]
  checks: [linearizability, sequential-consistency]
- id: KS16
  bug: the real run of a step draws other random numbers
  scenarios: [transfers]
  checks: [steps-run-if-decided]
- id: KS17
  bug: the coordinator drops the timestamp that a client has seen
  checks: [TestRoundIsStampedAboveWhatItsClientHasSeen]
  package: kv/internal/coordinator
- id: KS18
  bug: the real run of a step uses the store's clock
  scenarios: [fallen-coordinators]
  checks: [steps-run-if-decided]
- id: KS19
  bug: a new coordinator releases no partition
  scenarios: [transfers]
  checks: [locks-are-released]
- id: KS20
  bug: waiting commands are not proposed behind a release
  scenarios: [transfers]
  checks: [lock-waits-are-short]
- id: KS21
  bug: a round waits for a partition that has no majority
  scenarios: [transfers]
  checks: [failures-are-contained]
- id: KS22
  bug: a release may be stamped below its decision
  scenarios: [transfers]
  checks: [round-stamps-ascend, session-order]

# Backups
- id: AR01
  bug: an archive hides the gap after a generation
  scenarios: [archives]
  checks: [archives-restore]
- id: AR02
  bug: a generation ends before it has reached the next base
  scenarios: [archives]
  checks: [archives-restore, archives-continue]
- id: AR03
  bug: a restore runs the pending steps of a round that was not decided
  scenarios: [archives]
  checks: [archives-restore]
- id: AR04
  bug: a restore lacks the steps of a round that was decided just before its moment
  scenarios: [archives]
  checks: [archives-restore]
- id: AR05
  bug: an archive does not follow the groups to which keys move
  scenarios: [resized-archives]
  checks: [archives-restore, backups-are-complete]
- id: AR06
  bug: a checkpoint is written before all partitions have closed its cut
  scenarios: [archives]
  checks: [archives-restore]
- id: AR07
  bug: an archive removes a base that its period still needs
  scenarios: [archives]
  checks: [archives-restore]
- id: AR08
  bug: a checkpoint is written before the records that it covers are durable
  package: kv/archive
  checks: [TestACheckpointFollowsASync]
- id: AR09
  bug: a replica keeps no entries for the archive
  scenarios: [resized-archives]
  checks: [archives-survive-outages]
- id: AR10
  bug: a follower does not report a gap
  scenarios: [archives]
  checks: [archives-continue]
- id: AR11
  bug: the entries that are kept for the archive ignore their memory limit
  package: raft/peer
  checks: [TestEntriesStayForTheArchive]
- id: AR12
  bug: the journal keeps entries for the archive although writes need the space
  package: raft/journal
  checks: [TestTheArchiveDelaysOnlyOptionalRenewals]
- id: AR13
  bug: an archive orders its generations by number instead of by time
  package: kv/archive
  checks: [TestMixedHistories]
- id: BK01
  bug: a backup lacks the decided steps that have not run for real
  scenarios: [backups]
  checks: [backups-are-consistent]
- id: BK02
  bug: a backup holds steps that were not decided at its cut
  scenarios: [backups]
  checks: [backups-are-consistent]
- id: BK03
  bug: a backup ends before it has copied the log up to its cut
  scenarios: [backups]
  checks: [backups-are-consistent]
- id: BK04
  bug: a backup does not close its cut, so a slow clock can still write below it
  scenarios: [backups]
  checks: [backups-are-consistent]
- id: BK05
  bug: a backup is cut a second before the newest timestamp
  scenarios: [backups]
  checks: [backups-are-complete]
- id: BK06
  bug: a backup replays the last page of the log beyond its cut
  scenarios: [backups]
  checks: [backups-are-consistent]
- id: FN01
  bug: a backup of a single partition takes any snapshot for the whole cut
  scenarios: [single-backups]
  checks: [backups-are-complete]
- id: FN02
  bug: a streamed snapshot yields a collection before its elements have arrived
  scenarios: [single-backups]
  checks: [backups-are-consistent]
- id: FN03
  bug: a follower that has dropped its state does not rebuild it when the fetched snapshot is unreadable
  scenarios: [dropped-states]
  checks: [convergence, no-panic]

# DUMP and RESTORE
- id: DR01
  bug: RESTORE keeps the TTL of the key that it replaces with a collection
  scenarios: [restored-keys]
  checks: [linearizability]
- id: DR02
  bug: RESTORE orders a sorted set by its members instead of its scores
  scenarios: [restored-keys]
  checks: [linearizability, replicas-agree, recovery, no-panic]

# Slow, failing and expiring work in rounds
- id: RW01
  bug: the coordinator does not tell waiting clients that slow rounds are making progress
  scenarios: [transfers]
  checks: [progress]
- id: RW02
  bug: a round is limited by its tries, but not by their time
  scenarios: [transfers]
  checks: [lock-waits-are-short]
- id: RW03
  bug: each error in a transaction costs its round an attempt
  scenarios: [transfers]
  checks: [lock-waits-are-short]
- id: RW04
  bug: a transaction across partitions is undone by its 25th failing command
  scenarios: [transfers]
  checks: [linearizability]
- id: RW05
  bug: a script gets a reply that was assembled from guesses
  scenarios: [transfers]
  checks: [no-panic]
- id: RW06
  bug: a key that a round has seen expire is present if its partition's clock is behind
  scenarios: [transfers]
  checks: [steps-run-if-decided, expired-keys-stay-absent]
- id: RW07
  bug: a locked key that is overdue stops the removal of other expired keys
  scenarios: [transfers]
  checks: [expired-keys-are-removed]
- id: RW08
  bug: the coordinator restarts a partition at a cursor that it has not issued
  checks: [TestCursorIsValidEverywhere]
  package: kv/internal/coordinator
- id: RW09
  bug: the coordinator runs the queued calls that their clients have given up
  checks: [TestACallDoesNotWaitForAbandonedCalls]
  package: kv/internal/coordinator

# Thresholds, closed clients and offline reads
- id: SZ01
  bug: an offline read does not report that a journal has lost records at an earlier start
  scenarios: [damaged-disks]
  checks: [recovery]
- id: SZ02
  bug: a client that is closed reports that its writes in flight had no effect
  scenarios: [small-thresholds]
  checks: [definite-failure-stays-invisible, linearizability]
- id: SZ03
  bug: the second record of a long save names the wrong previous term
  scenarios: [small-thresholds]
  checks: [recovery]
- id: PS23
  bug: a closed connection keeps its subscriptions, and still counts as a receiver
  scenarios: [calm-features]
  checks: [subscribers-counted]
  frontend: true
- id: TR18
  bug: a transaction with a command without keys registers its tracked keys after it has run
  scenarios: [calm-features]
  checks: [caches-invalidated, invalidations-prompt]
  frontend: true
- id: AC11
  bug: an idle connection in BCAST mode learns the keys that its user's old rules permitted
  scenarios: [calm-features]
  checks: [permissions-enforced]
  frontend: true
- id: UF01
  bug: only the first write of a restricted user's series is checked
  scenarios: [calm-features]
  checks: [permissions-enforced]
  frontend: true
- id: UF02
  bug: a restricted user's direct reads are not checked
  scenarios: [calm-features]
  checks: [permissions-enforced]
  frontend: true
- id: UF03
  bug: only the first of a restricted user's combined direct reads is checked
  scenarios: [calm-features]
  checks: [permissions-enforced]
  frontend: true
- id: RP01
  bug: the fast paths ignore a user's permissions
  checks: [TestFastPathsCheckEveryCommand]
  package: kv/server/resp
- id: NF01
  bug: CONFIG SET turns keyspace notifications on only in partition 0
  scenarios: [key-events]
  checks: [events-complete, events-exact]
  frontend: true

# Availability of applications
- id: SW01
  bug: a store runs the commands of a former master
  scenarios: [frozen-masters, moving-fences]
  checks: [former-masters-fenced]
  frontend: true
- id: SW02
  bug: a new master answers a read before the partition has logged its epoch
  scenarios: [frozen-masters, moving-fences]
  checks: [former-masters-fenced]
  frontend: true
  workloads: switches
- id: SW03
  bug: a planned switch is announced while the master's clients have commands in flight
  scenarios: [planned-switches]
  checks: [planned-work-harmless]
  frontend: true
- id: SW04
  bug: after a pause, a node runs the commands of clients that have left
  scenarios: [frozen-masters]
  checks: [closed-clients-ignored]
  frontend: true
- id: SW05
  bug: a drained master waits for more than a second before the switch
  scenarios: [planned-switches]
  checks: [planned-pauses-short]
  frontend: true
- id: AP01
  bug: a node that cannot serve keeps its standalone connections
  scenarios: [lasting-faults]
  checks: [applications-served]
  frontend: true
  workloads: applications
- id: AP02
  bug: a node that cannot serve accepts new standalone connections
  scenarios: [lasting-faults]
  checks: [applications-served]
  frontend: true
- id: AP03
  bug: a node that cannot serve keeps the blocked clients of its other ports
  scenarios: [lasting-faults]
  checks: [stale-waiters-dropped]
  frontend: true
- id: AP04
  bug: a node that wakes from a long pause pops for its earlier waiters
  scenarios: [lasting-faults]
  checks: [stale-waiters-dropped]
  frontend: true
- id: AP05
  bug: subscriptions are not relayed around a cut link to the leader
  scenarios: [lasting-faults]
  checks: [applications-served, connections-kept]
  frontend: true
- id: AP06
  bug: a node that cannot reach the master replaces it without asking witnesses
  scenarios: [lasting-faults]
  checks: [master-kept, applications-served]
  frontend: true
- id: AP07
  bug: a node stops serving when it loses one of its two peers
  scenarios: [lasting-faults]
  checks: [applications-served, connections-kept]
  frontend: true

# Partial cuts, flapping links and distance
- id: LF01
  bug: a master that is cut off but still reaches a neighbor keeps its role
  package: kv/server/resp/internal/failover
  checks: [TestCutOffMasterResignsOnlyForAFitNeighbor]
- id: LF02
  bug: a node watches the master only after its first client
  package: kv/server/resp
  checks: [TestSimulatedNodesWithoutClientsReplaceTheMaster]
- id: LF03
  bug: only a partition's replicas relay commands
  scenarios: [roles-of-six]
  checks: [availability]
- id: LF04
  bug: only a partition's replicas relay subscriptions
  package: kv/server/resp
  checks: [TestSimulatedNodeServesAPartitionWhoseReplicasItCannotReach]
- id: LF05
  bug: session reads take no detour
  package: kv/server/resp
  checks: [TestSimulatedNodeServesAPartitionWhoseReplicasItCannotReach]
- id: LF06
  bug: a flapping node stays in service
  scenarios: [roles-of-three]
  checks: [flapping-nodes-left, applications-served]
  frontend: true
- id: LF07
  bug: all nodes leave service when the whole network flaps
  package: kv/server/resp
  checks: [TestSimulatedNodesServeBetweenFailuresOfTheWholeNetwork]
- id: LF08
  bug: the controller returns leadership to a flapping node
  scenarios: [roles-of-six]
  checks: [availability]
- id: LF09
  bug: the master's successor may be distant
  package: kv/server/resp
  checks: [TestSimulatedRolesStayAwayFromADistantNode]
- id: LF10
  bug: a stopping leader hands over to a distant node
  package: kv/server/resp
  checks: [TestSimulatedRolesStayAwayFromADistantNode]
- id: LF11
  bug: the controller moves an avoided node's roles to a distant node
  package: kv/controller
  checks: [TestAvoidedNodeHandsOverToANearNode]
- id: LF12
  bug: a client that turns down some stray waiters keeps the others in their lines
  package: raft/internal/waitlist
  checks: [TestLeavesKeepNoStrayWaiter]
- id: LF13
  bug: a search for a leader forgets the last detour
  package: kv/router
  checks: [TestSearchTriesTheLastDetourInEveryRound]

# Cluster clients
- id: SX01
  bug: in strict mode, every node counts all partitions
  scenarios: [calm]
  checks: [shards-add-up]
  frontend: true
- id: SX02
  bug: in strict mode, a subscriber counts at both ports of its node
  scenarios: [calm]
  checks: [shards-add-up]
  frontend: true
- id: SX03
  bug: in strict mode, a scan skips the keys that a rule has moved to another node
  package: kv/server/resp
  checks: [TestSimulatedStrictKeysCountOnce]
- id: SX04
  bug: a former leader stops its notifications before the new leader begins
  package: kv/server/resp
  checks: [TestSimulatedStrictNotifications]
- id: SX05
  bug: a stopping node exits before its first MOVED
  package: kv/server/resp
  checks: [TestSimulatedStoppingNodeRedirects]
- id: SX06
  bug: in strict mode, a stopping node leaves clients that still need MOVED
  package: kv/server/resp
  checks: [TestSimulatedStoppingNodeRedirects]
- id: SX07
  bug: INFO gives Nchan replicas that answer as masters
  package: kv/server/resp
  checks: [TestNchanFindsOnlyTrueReplicas]
- id: SX09
  bug: CLUSTER SLOTS names only the leaders
  checks: [slots-converge]
  scenarios: [leader-crash]
  frontend: true
  workloads: slots
- id: SX10
  bug: INFO contradicts CLUSTER NODES on a cluster connection
  scenarios: [leader-crash]
  checks: [slots-converge]
  frontend: true
  workloads: slots
- id: SX11
  bug: a standby counts its master's keys without READONLY
  package: kv/server/resp
  checks: [TestStandbyInStrictMode]

# The Sentinel port
- id: MF01
  bug: a snapshot omits the master epoch
  package: kv/store
  checks: [TestFormerMasterIsFenced]
- id: MF02
  bug: a round ignores the master epochs of its partitions
  package: kv/internal/coordinator
  checks: [TestAnyAnswerOfANewMasterFencesItsKeys]
- id: MF03
  bug: steps do not carry the master epoch, so a moved key leaves its fence behind
  package: kv/internal/coordinator
  checks: [TestFenceFollowsMovedKeys]
- id: MF04
  bug: the master's connections send no fencing token
  package: kv/server/resp
  checks: [TestSimulatedFormerMasterRunsNoAbandonedCommand]
- id: MF05
  bug: a former master admits its backlog without a token
  package: kv/server/resp
  checks: [TestBacklogEndsWithTheTenure]
- id: MF06
  bug: a Sentinel names a master that does not report its token
  package: kv/server/resp
  checks: [TestSimulatedPlannedSwitchAnswersWholePipelinesFirst]
- id: MF07
  bug: a draining connection ends in the middle of a pipeline
  package: kv/server/resp
  checks: [TestSimulatedPlannedSwitchAnswersWholePipelinesFirst]
- id: MF08
  bug: an isolated node later sends the commands of clients that have left
  package: kv/server/resp
  checks: [TestSimulatedRecoveringNodeStartsNothingForClosedClients]
- id: MF09
  bug: a stopping node gives load balancers no notice
  package: kv/server
  checks: [TestStoppingNodeServesThroughTwoFailedHealthChecks]
- id: SN01
  bug: a switch of the master is announced only at the standalone port
  scenarios: [lasting-faults]
  checks: [sentinel-events-consistent]
  frontend: true
- id: SN02
  bug: a node that is cut off keeps the subscribers of its Sentinel port
  scenarios: [lasting-faults]
  checks: [cut-off-sentinels-left]
  frontend: true
- id: SN03
  bug: SENTINEL FAILOVER chooses the present master
  scenarios: [lasting-faults]
  checks: [failovers-obeyed]
  frontend: true
- id: SN04
  bug: clients can forge all events except +switch-master at the standalone port
  package: kv/server/resp
  checks: [TestSimulatedClientsCannotForgeEvents]
- id: SN05
  bug: a client without a login may use every command of the Sentinel port
  package: kv/server/resp
  checks: [TestGuestsOnlyDiscoverAndListen]
- id: SN06
  bug: SENTINEL FAILOVER reports a refusal, although the master has moved and returned
  package: kv/server/resp
  checks: [TestSimulatedFailoverThatAnotherHasUndoneIsNotReportedAsRefused]

# Blocking commands, backups and cluster connections in the front end
- id: BQ01
  bug: CLIENT UNBLOCK drops the element of a pop that is already running
  scenarios: [hot-queues, blocking-pops]
  checks: [queues-deliver-once, queues-keep-order]
  frontend: true
- id: BQ02
  bug: a node stays busy after a backup for SYNC has failed
  scenarios: [backups]
  checks: [backups-succeed]
  frontend: true
- id: BQ03
  bug: READONLY also stops the redirects of writes
  scenarios: [leader-crash]
  checks: [slots-converge]
  frontend: true
- id: BQ04
  bug: a new waiter times out beside an element that is promised to an earlier waiter
  checks: [TestWaiting]
  package: kv/router
- id: BQ05
  bug: pipelined pops that have run with the first one run again
  checks: [TestPipelinedPopsGetOneReplyEach]
  package: kv/server/resp
- id: BQ06
  bug: the elements of pipelined pops that have run with the first one are dropped
  scenarios: [hot-queues, blocking-pops]
  checks: [queues-deliver-once, queues-keep-order]
  frontend: true
- id: BQ07
  bug: the pipelined pops of a client that has waited overtake the next waiter
  checks: [TestRepeatedPops]
  package: kv/router
- id: BQ08
  bug: a pipelined pop that finds its queue empty does not wait
  scenarios: [hot-queues, blocking-pops]
  checks: [waits-end]
  frontend: true
- id: BQ09
  bug: a blocking read in a session misses a write that is then stamped below the session's position
  checks: [TestWriteIsOrderedAfterASessionsLinearizableRead]
  package: kv/router
- id: DB08
  bug: RESET keeps the selected database
  scenarios: [small-thresholds]
  checks: [replies-as-documented]
  frontend: true
- id: DB09
  bug: DBSIZE counts each partition at a different moment
  scenarios: [transfers]
  checks: [keyspace-linearizable]
  frontend: true
  workloads: keyspace
- id: KS23
  bug: a value that is copied across partitions loses its TTL
  scenarios: [transfers]
  checks: [twins-hold-alike, twins-reply-alike, expiry-is-punctual]
  frontend: true

# Changes of the partition count
- id: WX01
  bug: a move of keys aborts every WATCH of an absent key
  scenarios: [watched-keys]
  checks: [linearizability]
- id: WX02
  bug: the removal of another key in the same bucket aborts a WATCH
  scenarios: [watched-keys]
  checks: [watch-needs-change]
  frontend: true
- id: WX03
  bug: WATCH misses a removal that is no longer recent
  scenarios: [watched-keys]
  checks: [watch-sees-change]
  frontend: true
- id: WX04
  bug: WATCH misses a forgotten removal of a key that has moved
  package: kv/internal/data/removals
  checks: [TestNoWriteIsMissed]
- id: WX05
  bug: WATCH misses a key that was created before a move, and removed and forgotten after it
  package: kv/internal/data/removals
  checks: [TestAKeyThatMovesBeforeItsRemovalIsNotMissed]
- id: WX06
  bug: a lock on all keys removes all expired keys in one entry
  package: kv/store
  checks: [TestEveryLockOfAllKeysExpiresInPieces]
- id: WX07
  bug: a key that a count across partitions has seen expire returns
  package: kv/store
  checks: [TestLockingAllKeysHidesExpiredKeys]
- id: WX08
  bug: an expired key moves to another partition
  package: kv/store
  checks: [TestAMoveEndsBeforeExpiredKeys]
- id: WX09
  bug: planned work closes a connection between WATCH and MULTI
  package: kv/server/resp
  checks: [TestDrainWaitsForTheTransactionAfterWatch]
- id: WX10
  bug: a WATCH whose keys move apart takes an earlier removal for a change
  package: kv/server/resp
  checks: [TestWatchOfKeysThatMoveApart]
- id: PC01
  bug: a session does not remember that a write was misplaced
  scenarios: [changing-partitions]
  checks: [exactly-once]
- id: PC02
  bug: a store does not check that it owns the keys of a command
  scenarios: [changing-partitions]
  checks: [keys-have-one-owner, linearizability]
  fast: true
- id: PC03
  bug: WATCH of an absent key passes although the key came and went in another partition
  scenarios: [moving-keys]
  checks: [linearizability]
- id: PC04
  bug: a moved key loses its version
  scenarios: [changing-partitions]
  checks: [moved-keys-are-intact]
- id: PC05
  bug: a waiter stays at the old partition of its key
  scenarios: [moving-keys]
  checks: [waiters-are-served, calls-are-tried-to-the-end]
- id: PC06
  bug: a group forgets its sessions with its last key, as if it were removed while a retry is still possible
  scenarios: [changing-partitions]
  checks: [exactly-once]
- id: PC07
  bug: a moved key loses its TTL
  scenarios: [moving-keys]
  checks: [moved-keys-are-intact]
- id: PC08
  bug: a moved key also stays in its old partition
  scenarios: [changing-partitions]
  checks: [keys-have-one-owner]
- id: PC09
  bug: the range of a move is not locked
  scenarios: [changing-partitions]
  checks: [locks-are-kept]
- id: PC10
  bug: a long value arrives as it was when its copy began
  scenarios: [moving-values]
  checks: [moved-keys-are-intact]
- id: PC11
  bug: a node follows the messages of an added group from the present instead of the beginning
  scenarios: [moving-channels]
  checks: [messages-have-no-gaps, subscribers-catch-up]
- id: PC12
  bug: the subscribers of a shard channel stay connected when it moves
  scenarios: [moving-channels]
  checks: [messages-have-no-gaps]
- id: PC13
  bug: a move does not invalidate tracked keys
  scenarios: [moving-channels]
  checks: [caches-are-coherent]
- id: PC14
  bug: a backup does not notice groups that its map lacks
  scenarios: [resized-backups]
  checks: [backups-are-consistent]
- id: PC15
  bug: a backup trusts an outdated map whose feature level allows no moves
  package: kv/backup
  checks: [TestAMapWithAnOldFeatureLevelDoesNotHideMovedKeys]
- id: PC16
  bug: a replica that lags behind the first move reads an arriving key as absent
  package: kv/store
  checks: [TestAReplicaBeforeTheFirstMoveDoesNotReadForeignKeys]
- id: PC17
  bug: a shard subscriber receives messages from before its channel moved away and back
  package: kv/pubsub
  checks: [TestALaggingFeedDeliversNoShardMessageFromBeforeAMove]
- id: PC18
  bug: a change of the partition count keeps its pace while writers outrun it
  scenarios: [rising-keys]
  checks: [partition-changes-end]
- id: PC19
  bug: the progress of a change ignores the keys that clients write and delete behind it
  package: kv/store
  checks: [TestStoresCountWhatAChangeHasYetToPass]
- id: PC20
  bug: an automatic count stays after a removal or a higher replication factor
  scenarios: [automatic-counts]
  checks: [partition-changes-end]
- id: RS01
  bug: a waiting write loses the timestamp that its client has seen
  package: raft/peer
  checks: [TestGates]
- id: DC01
  bug: a leader never frees the memory of dead clients
  scenarios: [dead-clients]
  checks: [dead-clients-are-forgotten]
- id: DC02
  bug: the long replies of dead clients stay until their sessions expire
  scenarios: [dead-clients]
  checks: [dead-clients-are-forgotten]
- id: DC03
  bug: a session loses its memory although it was used after the leader had chosen it
  package: kv/store
  checks: [TestSessionThatIsUsedAgainIsNotAbandoned]
- id: DC04
  bug: the pieces of a dead client keep a disk full until its session expires
  package: raft/peer
  checks: [TestLeaderSweepsForAFullDisk]
- id: RS02
  bug: a full follower that stores no entries makes its group refuse writes
  scenarios: [full-minorities]
  checks: [availability]
- id: RS03
  bug: a leader evicts for a follower that stores no entries
  package: kv/node
  checks: [TestStalledFollowerEvictsNothing]
- id: RS04
  bug: the full disk of a deaf node limits the other nodes
  package: kv/node
  checks: [TestFullDiskOfFaultyNodeSetsNoLimit]
- id: RS05
  bug: a leader admits data for which its follower has no space
  checks: [TestAnswers]
  package: kv/internal/space
- id: RS06
  bug: a direct read gets the wall clock only if a key expires
  package: kv/server/resp
  checks: [TestSimulatedReadsAgreeOnAllRoutes]
- id: RS07
  bug: the pages of a scan do not grow while it follows a writer
  package: kv/server/resp
  checks: [TestSimulatedScansPassRisingKeys, TestSimulatedGoScanPassesRisingKeys]
- id: RS08
  bug: the pages of a scan do not grow while it keeps starting again
  package: kv/store
  checks: [TestPagesDoubleWhileScansStartAgain]
- id: RS09
  bug: a snapshot loses the scans of scripts
  package: kv/store
  checks: [TestLoggedScanContinuesAtDeletedKeyAfterSnapshot]
- id: RS10
  bug: a burst of messages displaces those that are on their way over a slow link
  scenarios: [thin-links]
  checks: [slow-links-cause-no-errors]
- id: RS11
  bug: a snapshot keeps its short pieces while writes wait for it
  package: raft/peer
  checks: [TestSnapshotHurriesWhileWritesWait]
- id: RS12
  bug: a volatile policy evicts keys without a TTL
  scenarios: [evicting-caches]
  checks: [only-the-cache-is-evicted, evictions-are-permitted]
  frontend: true
- id: PC21
  bug: an automatic count falls without a command of the operator
  scenarios: [automatic-counts]
  checks: [partition-count-is-kept]
- id: PC22
  bug: writers of long values outrun a change of the partition count, because leaders do not throttle them
  package: kv/internal/coordinator
  checks: [TestChangeEndsAlthoughWritersAddLongValuesInFrontOfIt]
- id: PC23
  bug: calls across partitions outrun a change of the partition count
  package: kv/internal/coordinator
  checks: [TestChangeEndsAlthoughWritersAddLongValuesInFrontOfIt]
- id: KN01
  bug: a snapshot loses the setting of keyspace notifications
  scenarios: [key-events]
  checks: [key-events-in-order, subscribers-catch-up, expiry-is-announced, replicas-agree]
- id: KN02
  bug: an added partition does not get the setting of keyspace notifications
  scenarios: [moving-events]
  checks: [key-events-in-order, subscribers-catch-up, expiry-is-announced]
- id: KN03
  bug: a transaction that is undone keeps its events
  scenarios: [key-events]
  checks: [key-events-in-order]
- id: KN04
  bug: an expired key has no event
  scenarios: [key-events]
  checks: [subscribers-catch-up, expiry-is-announced]
- id: KN05
  bug: a leader with subscribers is in no hurry to remove expired keys
  scenarios: [key-events]
  checks: [expiry-is-announced]
- id: KN06
  bug: a new subscriber receives events from before its key moved
  package: kv/pubsub
  checks: [TestANewSubscriberGetsNoEventFromBeforeItsKeyMoved]
- id: KN07
  bug: a full feed drops published messages together with a burst of notifications
  scenarios: [key-events]
  checks: [subscribers-stay]
- id: KN08
  bug: a feed drops a large entry that a follower is still fetching
  scenarios: [key-events]
  checks: [subscribers-stay]
- id: KN09
  bug: a subscriber stays connected although the leader has lost its notifications
  scenarios: [key-events]
  checks: [key-events-in-order, subscribers-catch-up]
- id: KN10
  bug: a batch that was selected before a subscription skips its notifications
  package: kv/pubsub
  checks: [TestBatchOfAnEarlierSelectionIsDiscarded]
- id: KN11
  bug: a message that waits for an earlier one behind a burst of notifications closes all subscribers
  package: kv/pubsub
  checks: [TestAMessageWaitsForAnEarlierOneBehindABurst]
- id: KN12
  bug: messages expire while a node still fetches the notifications before them
  package: kv/internal/feed
  checks: [TestMessagesOutlastABurstThatAFollowerReadsSlowly]

# Nodes that cannot serve
- id: OS01
  bug: a node counts a member that does not hear it as reachable
  package: kv/server/resp
  checks: [TestSimulatedClientsLeaveANodeThatCannotServe]
- id: OS02
  bug: a node that wakes from a long pause stays in service
  package: kv/server/resp
  checks: [TestSimulatedReturningNodePopsNothingForEarlierWaiters]
- id: OS03
  bug: one cut link takes a node out of service
  package: kv/server/resp
  checks: [TestSimulatedSubscribersSurviveOneCutLink, TestSimulatedMildFaultsCloseNothing]
- id: OS04
  bug: a Sentinel replaces every master that it cannot reach
  package: kv/server/resp
  checks: [TestSimulatedSubscribersSurviveOneCutLink]
- id: OS05
  bug: a follower of a feed never asks for a relay
  package: kv/server/resp
  checks: [TestSimulatedSubscribersSurviveOneCutLink]
- id: OS06
  bug: a node whose links keep failing returns to service each time
  package: kv/router
  checks: [TestNodeThatFailsAgainWaitsForStableLinks]
- id: OS07
  bug: a master that has handed over its role keeps its clients
  package: kv/server/resp
  checks: [TestSimulatedFormerMasterDismissesItsClients]
- id: OS08
  bug: heartbeats keep crossing a link whose bulk connection has stalled
  package: actors/tcp
  checks: [TestStalledBulkLaneMutesTheSmallLane]

# Linearizable reads at followers
- id: FR01
  bug: a leader answers a follower before it has committed in its term
  scenarios: [hand-overs]
  checks: [reads-are-fresh]
- id: FR02
  bug: a leader answers a follower although its lease has ended
  scenarios: [slewed-clocks, hand-overs]
  checks: [leases-rest-on-loyalty, reads-are-fresh]
- id: FR03
  bug: a round of heartbeats confirms a question that arrived after it began
  scenarios: [hand-overs, everything]
  checks: [leases-rest-on-loyalty, reads-are-fresh]
- id: FR04
  bug: an answer serves reads that arrived after its question was sent
  scenarios: [lossy-network]
  checks: [reads-are-fresh]
- id: FR05
  bug: a follower reads before it has applied the index of the answer
  scenarios: [lossy-network, stalled-disks]
  checks: [reads-are-fresh]
- id: FR06
  bug: a follower ignores the time of its leader, and returns expired keys
  scenarios: [expiring-keys]
  checks: [keys-expire-on-time]
- id: FR07
  bug: a confirmation covers commands that arrive later
  scenarios: [calm-features]
  frontend: true
  checks: [no-dependency-cycles, keyspace-linearizable, expiry-is-punctual]
- id: FR08
  bug: pipelined reads at followers of several partitions take effect out of order
  package: kv/router
  checks: [TestANewValueEndsTheConfirmationOfOtherPartitions]
- id: FR09
  bug: a follower answers tracked reads
  package: kv/router
  checks: [TestWhichReadsStayAtTheLeader]
- id: SF01
  bug: a leader forgets when the next batch of a spare follower is due
  package: raft
  checks: [TestScripts]
- id: SF02
  bug: a follower that serves reads waits for entries as a spare
  package: raft
  checks: [TestScripts]

# Placement of leaders
- id: LP01
  bug: the only partition returns to the first owner instead of the master
  scenarios: [placed-leaders]
  checks: [leaders-placed]
- id: LP02
  bug: leadership does not follow the Sentinel master
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP03
  bug: the master takes over although it is cut from a replica that the controller cannot hear
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP04
  bug: a controller that is cut from the leader leaves it where it is
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP05
  bug: an avoided or slow node stays the Sentinel master
  scenarios: [placed-leaders]
  checks: [leaders-placed]
- id: LP06
  bug: an avoided or slow node keeps its leadership
  scenarios: [placed-leaders]
  checks: [leaders-placed]
- id: LP07
  bug: a disk is slow only if it also stalls
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP08
  bug: a disk is marked as slow although the others are as slow
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP09
  bug: an idle cluster never measures a slow disk again
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP10
  bug: a node remembers only the last stall of its disk
  scenarios: [leader-drills]
  checks: [leaders-placed]
- id: LP11
  bug: a slow disk loses its mark as soon as it seems fast
  package: kv/controller
  checks: [TestSlowDisks]
- id: LP12
  bug: two stalls keep a disk suspected
  package: kv/controller
  checks: [TestSlowDisks]

# Outages during lasting faults
- id: AV01
  bug: a leader steps down if any follower stays silent, so elections never end
  scenarios: [lasting-faults]
  checks: [availability]
- id: AV02
  bug: a heartbeat round for reads waits for the first follower instead of a majority
  scenarios: [lasting-faults]
  checks: [availability]
- id: AV03
  bug: a leader refuses writes once a silent follower is far behind
  scenarios: [lasting-faults, loaded-cores]
  checks: [availability]
- id: AV04
  bug: a client that cannot reach the leader never asks a follower to relay
  scenarios: [healthy-cores]
  checks: [availability]
- id: AV05
  bug: a read at a silent follower is repeated there instead of going to the leader
  scenarios: [idle-cores]
  checks: [availability]
- id: AV06
  bug: a session read never leaves a silent replica
  scenarios: [idle-cores]
  checks: [availability]
- id: AV07
  bug: a client that only waits in BLPOP does not notice that its leader is silent
  checks: [TestWaiting]
  package: kv/router
- id: AV08
  bug: no node relays calls across partitions to a coordinator that the client cannot reach
  scenarios: [idle-cores]
  checks: [availability]
- id: AV09
  bug: a node that has lost its leader keeps its subscribers
  scenarios: [lasting-faults]
  checks: [availability]
- id: AV10
  bug: a client waits for a silent leader for longer than it waits before each resend, and so never leaves it
  scenarios: [lasting-faults]
  checks: [availability]
- id: AV11
  bug: a write that waits for a feature level keeps its serial, and stops the later writes of its session
  package: kv/router
  checks: [TestPrematureCallsDelayNoOtherWrites]
- id: AV12
  bug: a call still counts as waiting after it has moved on
  package: kv/router
  checks: [TestEveryWaitIsCountedAndEnds]

# Health reports
- id: HE01
  bug: status misses a link that is cut in one direction
  scenarios: [calm]
  checks: [status-is-true]
- id: HE02
  bug: status --check passes with a cut link
  scenarios: [calm]
  checks: [status-is-true]

# Series of SET commands
- id: SE01
  bug: a series runs again from its start after the coordinator has stopped in its middle
  package: kv/router
  checks: [TestSeriesContinuesWhereTheCoordinatorStopped]
- id: SE02
  bug: the commands of a divided series run in reverse order
  scenarios: [calm-features]
  checks: [loads-apply-once]
  frontend: true
- id: SE03
  bug: the reads of a divided series lose their place in the pipeline
  package: kv/router
  checks: [TestReadSeriesIsDividedInItsPlace]
- id: SE04
  bug: each read of a divided series gets the result of the next read
  scenarios: [calm-features]
  checks: [loads-apply-once, errors-documented]
  frontend: true
- id: SE05
  bug: a series of reads shares a command with writes, which run twice if it is divided
  package: kv/router
  checks: [TestReadSeriesSharesNoCommandWithWrites]

# Eviction
- id: EV01
  bug: a replica evicts a victim that the setting no longer covers
  scenarios: [evicting-caches]
  checks: [evictions-are-permitted]
- id: EV02
  bug: a replica evicts a key that was written after the leader chose it
  scenarios: [evicting-caches]
  checks: [evictions-are-permitted]
- id: EV03
  bug: an eviction does not invalidate client-side caches
  scenarios: [evicting-caches]
  checks: [caches-are-coherent]
- id: EV04
  bug: a snapshot lacks the setting of eviction
  scenarios: [evicting-caches]
  checks: [replicas-agree]
- id: EV05
  bug: a move does not copy the setting of eviction to new partitions
  scenarios: [evicting-moves]
  checks: [evictions-are-permitted]
- id: EV06
  bug: writers are refused instead of waiting for eviction
  scenarios: [evicting-caches]
  checks: [eviction-makes-room]
- id: EV07
  bug: an eviction is announced as a deletion
  scenarios: [evicting-caches]
  checks: [key-events-in-order]
- id: EV08
  bug: a leader ignores the reads at its followers when it chooses victims
  package: kv/node
  checks: [TestLeadersEvictForAFollower]
- id: EV09
  bug: a value above the whole memory limit is accepted, and evicts every key
  scenarios: [evicting-caches]
  checks: [memory-is-limited]
- id: EV10
  bug: a transaction across partitions may store a value above the memory limit
  scenarios: [evicting-caches]
  checks: [memory-is-limited]

# The memory of Redis clients
- id: CM01
  bug: a call times out while it waits for the memory of its reply
  package: kv/router
  checks: [TestLongReplyWaitsForMemoryAndKeepsItsPlace]
- id: CM02
  bug: a write without memory for its reply is sent in the batch of an earlier write
  package: kv/router
  checks: [TestUnreservedWriteIsNotSentBeforeItHasMemory]
- id: CM03
  bug: a command that can never fit is accepted
  package: kv/server/resp
  checks: [TestWhatCanNeverFitIsRefusedWithoutEffect]
- id: CM04
  bug: a slow client keeps memory that others wait for
  scenarios: [calm-features]
  checks: [laggards-harm-nobody]
  frontend: true
- id: CM05
  bug: later commands of a pipeline overtake a read that waits for memory
  package: kv/router
  checks: [TestLongReplyWaitsForMemoryAndKeepsItsPlace]
- id: CM06
  bug: a command takes its memory when its length is announced
  scenarios: [calm-features]
  checks: [laggards-harm-nobody]
  frontend: true
- id: CM07
  bug: the calls behind a slow reader's reply hold the node's window
  package: kv/server/resp
  checks: [TestStalledReaderHoldsNoWindow]
- id: CM08
  bug: a client that moves a byte now and then counts as fast
  package: kv/server/resp
  checks: [TestBadClientsAreClosedWhenMemoryIsShort]
- id: CM09
  bug: a client that waits for the cluster in the middle of a transaction counts as slow
  package: kv/server/resp
  checks: [TestClientsThatWaitForASlowClusterAreNotClosed]
- id: CM10
  bug: unfinished commands fill the memory together, and wait for each other
  package: kv/server/resp
  checks: [TestFastClientsAreNeverClosedAndAlwaysFinish]
- id: CM11
  bug: small replies overtake a large reply for as long as they come
  package: kv/server/resp
  checks: [TestSmallClaimsNeitherStarveALargeClaimNorWaitForIt]

# Growth and healing of full clusters
- id: PA01
  bug: a client that does not read for 30 seconds is closed
  scenarios: [calm-features]
  checks: [paused-clients-kept]
  frontend: true
- id: PA02
  bug: a client that pauses in a long command or transaction is closed
  scenarios: [calm-features]
  checks: [paused-clients-kept]
  frontend: true
- id: PA03
  bug: a blocked client with many commands behind its pop is closed after 30 seconds
  scenarios: [calm-features]
  checks: [paused-clients-kept]
  frontend: true
  workloads: laggards
- id: PA04
  bug: a blocked client that has left behind many commands takes a job
  scenarios: [calm-features]
  checks: [paused-clients-kept]
  frontend: true
- id: PA05
  bug: a dead host is not noticed while the node waits for it
  package: kv/server/resp
  checks: [TestDeadHostIsClosedAndBusyHostIsNot]
- id: PA06
  bug: a connection that has to end waits for its client forever
  package: kv/server/resp
  checks: [TestConnectionThatHasToEndDoesNotWaitForItsClient]
- id: PA07
  bug: paused clients keep the memory that another client's pipeline needs
  package: kv/server/resp
  checks: [TestPausedPipelineFreesMemoryForAnother]
- id: PA08
  bug: a burst closes a subscriber instead of the paused clients that fill the memory
  package: kv/server/resp
  checks: [TestPausedClientsFreeMemoryForABurstOfMessages]
- id: FC01
  bug: a full node refuses the keys that move between its own partitions
  scenarios: [growing-full-memory]
  checks: [partition-changes-end]
- id: FC02
  bug: moving keys take a node far above its memory limit
  scenarios: [growing-full-memory]
  checks: [moves-fit-in-memory]
- id: FC03
  bug: the successor of a node in a full cluster is not refilled
  scenarios: [growing-full-memory, growing-full-disks]
  checks: [the-dead-are-replaced]
- id: FC04
  bug: a move cannot borrow space on a full disk
  scenarios: [growing-full-disks]
  checks: [partition-changes-end]
- id: FC05
  bug: a node is filled beyond its limit although its share does not fit
  package: kv/controller
  checks: [TestFullClusterRestoresCopies]
- id: FC06
  bug: a change of the partition count waits while any node is full
  scenarios: [growing-full-disks]
  checks: [partition-changes-end]
- id: WH01
  bug: healing fills a node to its limit
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH02
  bug: healing fills a disk
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH03
  bug: a few evictable keys exempt a node from the limit of healing
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH04
  bug: healing continues although the data has outgrown its destination
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH05
  bug: a group that has dropped its dead owner is healed without a limit
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH06
  bug: forced healing also covers the node's next failure
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]
- id: WH07
  bug: rebalancing takes the capacity that a lost replica needs
  package: kv/controller
  checks: [TestLostReplicaComesBeforeRebalancing]
- id: WH08
  bug: a starting node waits for a withheld replica
  package: kv/readiness
  checks: [TestWithheldReplicaIsNotAwaited]
- id: WH09
  bug: healing ignores the log that a restarted partition has not replayed
  package: kv/controller
  checks: [TestHealingLeavesHeadroom]

# The loss of nodes and zones
- id: DZ01
  bug: one zone keeps the majority of the directory group
  scenarios: [directory-zones]
  checks: [replicas-are-spread]
- id: DZ02
  bug: the directory group tolerates fewer failed nodes than the partitions
  package: kv/directory
  checks: [TestMatchedDirectoryIsAsStrongAsThePartitions]
- id: DZ03
  bug: an upgrade changes the directory placement without a request
  scenarios: [directory-zones]
  checks: [replicas-are-spread]
- id: DZ04
  bug: the map records the directory placement below its feature level
  scenarios: [directory-zones]
  checks: [replicas-are-spread]
- id: DZ05
  bug: status predicts healing although there is no capacity
  scenarios: [predicted-losses]
  checks: [status-is-true]
- id: DZ06
  bug: status counts failed replicas toward a majority
  scenarios: [predicted-losses]
  checks: [status-is-true]
- id: OU01
  bug: status calls a partition available if it has a leader that cannot commit
  scenarios: [reported-outages]
  checks: [status-is-true]
- id: OU02
  bug: status calls a partition unavailable if one of its nodes is down
  scenarios: [reported-outages]
  checks: [status-is-true]
- id: OU03
  bug: status misses a series of leaders of which none commits
  package: raft/peer
  checks: [TestOutageLastsUntilALeaderLasts]
- id: DZ07
  bug: healing after a second death fills a node
  package: kv/controller
  checks: [TestSecondDeathLeavesHeadroom]
- id: DZ08
  bug: status ignores balancing in its predictions
  package: sim/cluster
  checks: [TestPredictionIncludesBalancingAfterOtherMoves]

# Working memory
- id: WM01
  bug: a session remembers that a command has exceeded its first allowance, so the command never runs
  package: kv/store
  checks: [TestCommandBeyondItsFirstAllowanceRunsAgain]
- id: WM02
  bug: a command that exceeds its first allowance keeps its writes, and runs again
  scenarios: [working-memory]
  checks: [linearizability, sequential-consistency]
- id: WM03
  bug: one grant of working memory serves all heavy requests of a replica
  package: raft/peer
  checks: [TestEachHeavyRequestNeedsItsOwnGrant]
- id: WM11
  bug: a node gives its permit to every heavy job that asks
  package: kv/internal/coordinator
  checks: [TestNodeAppliesOneHeavyWriteAtATime]
- id: WM12
  bug: a replica never returns its permit
  scenarios: [working-memory]
  checks: [convergence, groups-rest, leaders-take-work]
- id: WM13
  bug: a step that needs more than an equal part of the allowance fails
  package: kv/internal/coordinator
  checks: [TestLongestElementComesOutInEveryWay]
- id: WM14
  bug: a repeated command gets only the first segment of a reply that shares a long element
  package: kv/store
  checks: [TestReferencesChangeNoReply]
- id: WM15
  bug: a reply can refer to any number of long elements, whatever its allowance
  package: kv/store
  checks: [TestOnlyOneElementMayExceedTheAllowance]
- id: WM16
  bug: a session keeps its own copy of a long element
  package: kv/store
  checks: [TestRememberedReplySharesItsElement]

# The memory of logs
- id: LM01
  bug: a follower keeps the data of all its entries in memory
  scenarios: [small-logs]
  checks: [logs-within-share]
- id: LM02
  bug: a node takes no snapshot when short entries fill the share of its logs
  scenarios: [small-logs]
  checks: [logs-within-share]
- id: LM03
  bug: an entry is applied without the data that has left memory
  scenarios: [small-logs]
  checks: [replicas-agree, linearizability]
- id: LM04
  bug: a leader admits writes however many old values its snapshot keeps
  package: raft/peer
  checks: [TestWritesWaitForSnapshot]
- id: LM05
  bug: a leader keeps leading while its slow snapshot holds up all writes
  package: raft/peer
  checks: [TestLeaderHandsOverIfItsSnapshotHoldsUpWrites]
- id: PS24
  bug: a script's PUBLISH does not count pattern subscribers
  scenarios: [calm-features]
  checks: [subscribers-counted]
  frontend: true
- id: PS37
  bug: a first subscription times out if a leader answers its read but sends no batch
  package: kv/pubsub
  checks: [TestGuessedCursorNeitherSkipsNorReplays]
- id: PS38
  bug: shard messages swap if their rounds share only a partition that the subscriber does not follow
  package: kv/internal/coordinator
  checks: [TestShardMessagesKeepTheOrderOfAKeyInAnotherPartition]
- id: PS39
  bug: a new coordinator does not know where its predecessor's rounds have published
  package: kv/internal/coordinator
  checks: [TestShardMessagesKeepTheirOrderWhenTheCoordinatorFails]
- id: PS40
  bug: a decision stores the positions of earlier rounds, but not its own
  package: kv/internal/coordinator
  checks: [TestShardMessagesKeepTheirOrderWhenTheCoordinatorFails]
- id: PS25
  bug: a round keeps its guess of a number of subscribers
  scenarios: [calm-features]
  checks: [subscribers-counted]
  frontend: true
- id: PS26
  bug: scripts never again count the subscribers of a node that was late once
  checks: [TestSimulatedScriptsWaitForASilentNodeOnlyOnce]
  package: kv/server/resp
- id: PS27
  bug: every script that counts subscribers waits for a silent node
  checks: [TestSimulatedScriptsWaitForASilentNodeOnlyOnce]
  package: kv/server/resp
- id: PS28
  bug: later commands overtake a script that is run again for a number of subscribers
  checks: [TestSimulatedPipelinesCountChangingChannels]
  package: kv/server/resp
- id: PS29
  bug: a client still receives a channel that it has left
  scenarios: [subscribers]
  checks: [channels-are-isolated]
- id: PS30
  bug: a reply that waits for a frozen client holds up the replies for other channels
  scenarios: [subscribers]
  checks: [channels-are-isolated]
- id: PS31
  bug: a new leader closes a quiet client because it has dropped messages of other channels
  scenarios: [subscribers]
  checks: [subscribers-stay]
- id: PS32
  bug: a message overtakes a round whose end was omitted
  package: kv/pubsub
  checks: [TestOmissionsKeepTheOrderOfMessages]
- id: PS33
  bug: a message waits for an earlier round in a partition that waits for that message
  package: kv/pubsub
  checks: [TestOmissionsKeepTheOrderOfMessages]
- id: PS34
  bug: a message loses its order when the first message of its command is omitted
  package: kv/pubsub
  checks: [TestOmissionsKeepTheOrderOfMessages]
- id: PS35
  bug: a client exits before the leaders know that it has left
  package: kv/pubsub
  checks: [TestActorStopsAfterLeavingTheFeeds]
- id: PS36
  bug: a client silently skips a dropped message of its own channel
  package: kv/internal/feed
  checks: [TestOnlySelectedEventsCountAsLost]
- id: UP01
  bug: only the last member can hold the feature level
  scenarios: [trial-upgrades]
  checks: [levels-wait-for-all]

# Prefix rules
- id: PR01
  bug: a store ignores the rules when it exports keys
  scenarios: [changing-rules]
  checks: [keys-have-one-owner]
- id: PR02
  bug: a change of the rules ends after its first prefix
  scenarios: [changing-rules]
  checks: [keys-have-one-owner]
- id: PR03
  bug: a layout ignores its rules
  scenarios: [changing-rules]
  checks: [rules-are-followed]
- id: PR04
  bug: an automatic rule stays although it fills a node
  scenarios: [growing-full-memory]
  checks: [rules-are-followed]
- id: PR05
  bug: a scan keeps its cursor when the rules change
  package: kv/store
  checks: [TestScanStartsAgainWhenARuleArrives]
- id: PR06
  bug: the undeclared keys of scripts are not sampled
  package: kv/store
  checks: [TestWhichCallsRelateKeys]
- id: PR07
  bug: growth scatters a known queue
  package: kv/server/resp
  checks: [TestSimulatedQueuesStayFastWhenTheClusterGrows]
- id: PR08
  bug: automatic rules stay when an old Go client arrives
  package: kv/controller
  checks: [TestAutomaticRulesYieldToHashingClients]

# Redelivery
- id: JB01
  bug: a pop across partitions keeps nothing
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
- id: JB02
  bug: a move does not copy the setting of redelivery
  scenarios: [moving-jobs]
  checks: [jobs-are-kept]
- id: JB03
  bug: a move leaves the unconfirmed elements behind
  scenarios: [moving-jobs]
  checks: [moved-keys-are-intact, keys-have-one-owner]
- id: JB04
  bug: a confirmation also removes the earlier elements
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
- id: JB05
  bug: the first sweep returns the elements
  scenarios: [lost-replies]
  checks: [jobs-repeat-only-near-faults]
- id: JB06
  bug: a reply counts as delivered once it is written
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
  frontend: true
- id: JB07
  bug: a connection closes without waiting for its acknowledgements
  scenarios: [planned-switches]
  checks: [jobs-repeat-only-near-faults]
  frontend: true
- id: JB08
  bug: elements return only after half a minute
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
  frontend: true
- id: JB09
  bug: a former master confirms its pops
  package: kv/server/resp
  checks: [TestOnlyDeliveredPopsAreConfirmed]
- id: JB10
  bug: a sweep stays in the future when the clock is set back
  package: kv/store
  checks: [TestElementsReturnAfterTheClockIsSetBack]
- id: HK01
  bug: a logged command sees the replica's own estimate of a key's use
  package: kv/server/resp
  checks: [TestOnlyReadsSeeEstimatesOfUse]
- id: SM01
  bug: a snapshot that is in the middle of a string sees a later write in place
  package: kv/store
  checks: [TestModel]
- id: SM02
  bug: a copy of a string shares the spare capacity into which both append
  package: kv/store
  checks: [TestModel]
- id: SM03
  bug: a session changes while a snapshot is writing it
  package: kv/store
  checks: [TestModel]
- id: SM04
  bug: a logged read remembers its answer, although its entry changes the value again
  package: kv/store
  checks: [TestModel]
- id: SM05
  bug: a stream's tail keeps an entry that was rolled back
  package: kv/store
  checks: [TestModel]
- id: SM06
  bug: a hash with exactly 512 fields loses its order
  package: kv/store
  checks: [TestModel]
- id: SM07
  bug: a read changes the order in which scripts are evicted
  package: kv/store
  checks: [TestModel]
- id: SM08
  bug: a snapshot during a move makes its replica stop expiry early
  package: kv/store
  checks: [TestSnapshotDoesNotChangeWhichKeysExpire]
- id: IP01
  bug: a rollback leaves a write in place
  package: kv/store
  checks: [TestModel]
- id: IP02
  bug: a copy or a snapshot shares a chunk that is changed in place
  package: kv/store
  checks: [TestModel]
- id: IP03
  bug: a result refers to a chunk that is changed in place
  package: kv/store
  checks: [TestModel]
- id: IP04
  bug: a logged command remembers an answer, although its entry changes the value again
  package: kv/store
  checks: [TestRememberedAnswersFollowTheirValues]
- id: IP05
  bug: two versions of a list extend the same end page
  package: kv/collection
  checks: [TestSuccessorsOfAListKeepTheirOwnEnds]
- id: IP06
  bug: a released log expires keys by the new limits
  package: kv/store
  checks: [TestHowManyKeysAnEntryExpires]
- id: SL01
  bug: a read from an earlier term confirms waiters
  package: raft/peer
  checks: [TestReadOfAnEarlierTermConfirmsNoWaiter]
- id: SL02
  bug: a failed barrier ignores the commands that are still in the socket
  package: kv/server/resp
  checks: [TestFailedBarrierAheadOfOthers]
- id: DF01
  bug: a read joins a series, which fails the writes beside it
  package: kv/server/resp
  checks: [TestCommandDoesNotFailItsNeighbors]
- id: DF02
  bug: a stream's consumers fail a WATCH
  package: kv/store
  checks: [TestWatchIgnoresOnlyTheConsumersOfAStream]
- id: DF03
  bug: WATCH misses the new TTL of a stream that has consumers
  package: kv/store
  checks: [TestWatchIgnoresOnlyTheConsumersOfAStream]
- id: DF04
  bug: all nodes use the same client IDs
  package: kv/server/resp
  checks: [TestClientCommandsReachOtherStandalonePorts]
- id: SL03
  bug: a member exits for lack of witnesses before it has read its disk IDs
  package: kv/node
  checks: [TestAdmittedMemberNeedsNoWitnesses]
- id: SL04
  bug: the debt of a throttled write never ends
  package: kv/store
  checks: [TestThrottleFollowsTheAllowance]
- id: SL05
  bug: a finished reply waits for another connection's large command
  package: kv/server/resp
  checks: [TestFinishedReplyDoesNotWaitForPendingMemory]
- id: SL06
  bug: a snapshot frees all deleted records at its end
  package: kv/internal/data/table
  checks: [TestSnapshotFreesDeletedRecordsAsItReads]
- id: SL07
  bug: one follower without space stops all pops
  package: raft/peer
  checks: [TestPopsSpareTheLastSpaceOfANeededFollower]
- id: SL08
  bug: a leader relies on a voter that stores nothing
  package: raft/peer
  checks: [TestPopsSpareTheLastSpaceOfANeededFollower]
- id: SL09
  bug: a follower that waits for its compaction counts as stalled
  package: raft/peer
  checks: [TestReclaimingFollowerDoesNotBecomeStalled]
- id: SL10
  bug: the memory for a snapshot ignores uploaded pieces
  package: raft/peer
  checks: [TestReportedStateCoversTheSnapshot]
- id: SL11
  bug: a leader drops the entries after a snapshot that a follower is fetching
  package: raft
  checks: [TestScripts]
- id: SL12
  bug: a leader drops the entries of a probe that crosses a slow link
  package: raft
  checks: [TestScripts]
- id: SL13
  bug: a follower fetches another snapshot because of an outdated offer
  package: raft
  checks: [TestScripts]
- id: SL14
  bug: a node loses its place in the queue for snapshots when the snapshot is replaced
  package: raft/snapshot
  checks: [TestWaitingNodeKeepsItsPlaceForANewerSnapshot]
- id: SL15
  bug: a node waits for a replaced snapshot until it misses its turn
  package: raft/snapshot
  checks: [TestWaitingNodeKeepsItsPlaceForANewerSnapshot]
- id: PR09
  bug: a cursor does not depend on the rules
  package: kv/server/resp
  checks: [TestSimulatedScansBesideRules]
- id: PR10
  bug: each page of a scan beside rules reads all partitions
  package: kv/server/resp
  checks: [TestSimulatedScansBesideRules]
- id: JB11
  bug: a renewal keeps no element
  scenarios: [lost-replies]
  checks: [jobs-repeat-only-near-faults]
- id: JB12
  bug: a renewal never ends
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
- id: JB13
  bug: a reset counts as a delivery by default
  scenarios: [lost-replies]
  checks: [jobs-are-kept]
- id: JB14
  bug: a slow reader renews nothing
  scenarios: [planned-switches]
  frontend: true
  checks: [jobs-repeat-only-near-faults]
- id: JB15
  bug: the last record of TLS does not wait for acknowledgements
  package: kv/server/resp
  checks: [TestQuitWithTLSRepeatsNothing]
- id: JB16
  bug: a reset confirms replies that were never sent
  package: kv/server/resp
  checks: [TestResetDoesNotConfirmAnUnsentReply]
- id: RQ01
  bug: a connection of a crowd gets no window scale
  package: kv/server/resp
  checks: [TestConnectionsOfACrowdGetLargeWindowsForLongValues]
- id: SX08
  bug: in strict mode, every master scans all keys of a partition with a rule
  package: kv/server/resp
  checks: [TestSimulatedStrictScansReadLittleBesideRules]

# Bugs in the store
- id: CP01
  bug: a quarantine does not outlast a restart
  scenarios: [store-bugs]
  checks: [damage-is-contained]
- id: CP02
  bug: a quarantined replica supplies its snapshot after a restart
  scenarios: [store-bugs]
  checks: [damage-is-contained]
- id: CP03
  bug: a missing digest counts against a replica
  scenarios: [store-bugs]
  checks: [sound-replicas-stay]
- id: CP04
  bug: a digest depends on the length of its pieces
  scenarios: [everything, calm-features, tiny-ceilings]
  checks: [replicas-agree]
- id: CP05
  bug: healing replaces a quarantined replica
  scenarios: [damaged-replicas]
  checks: [damage-is-contained]
- id: CP06
  bug: a panic in the store ends the node
  scenarios: [store-bugs]
  checks: [no-panic]
- id: CP07
  bug: a replica names the entry before the one that panicked
  scenarios: [store-bugs]
  checks: [panics-are-contained]
- id: CP08
  bug: a copy counts as a second witness
  scenarios: [store-bugs]
  checks: [sound-replicas-stay]
- id: CP09
  bug: a copy becomes a witness when it restarts
  scenarios: [store-bugs]
  checks: [sound-replicas-stay]
- id: CP10
  bug: a move drops a healthy replica without a comparison
  scenarios: [damaged-replicas]
  checks: [damage-is-contained]
- id: CP11
  bug: a comparison omits scripts and settings
  scenarios: [store-bugs]
  checks: [damage-is-contained]
- id: CP12
  bug: a copy stays a copy after all replicas were found equal
  scenarios: [store-bugs, damaged-replicas]
  checks: [damage-is-contained]
- id: AR14
  bug: the pages of a log list no flush
  scenarios: [archives]
  checks: [archives-restore]
- id: OC01
  bug: a recovery also drops the entry before a panic
  package: kv/recovery
  checks: [TestCuts]
- id: OC02
  bug: a recovery uses a snapshot that is past the requested cut
  package: kv/recovery
  checks: [TestCuts]
- id: OC03
  bug: a recovery takes a quarantined replica for a copy of the others
  package: kv/recovery
  checks: [TestQuarantinedReplicaIsUsedOnlyAlone]
- id: OC04
  bug: one stopped partition takes all its nodes out of the load balancer
  package: kv/server/admin
  checks: [TestStoppedReplicasAndServez]
- id: OC05
  bug: a verification gives up the moments before an entry that panics
  package: kv/archive
  checks: [TestEntriesThatPanic]
- id: KB01
  bug: a node that cannot count toward a majority stays ready for the disruption budget
  package: kv/server/admin
  checks: [TestNodesThatCannotCountBlockEvictions]
- id: KB02
  bug: a fault of all nodes empties the Kubernetes Service
  package: kv/server/admin
  checks: [TestNodesThatCannotCountBlockEvictions]
- id: BG01
  bug: a lock on all keys removes every expired key at once
  scenarios: [expiring-keys]
  checks: [background-work-is-bounded]
- id: BG02
  bug: one entry removes all expired fields of a hash
  scenarios: [expiring-keys]
  checks: [background-work-is-bounded]
- id: BG03
  bug: one entry returns all overdue jobs of a queue
  scenarios: [expiring-keys]
  checks: [background-work-is-bounded]
- id: BG04
  bug: one entry evicts any number of keys
  scenarios: [evicting-moves]
  checks: [background-work-is-bounded]
- id: BG05
  bug: a move ignores the limit of its range
  scenarios: [moving-keys, evicting-moves]
  checks: [background-work-is-bounded]
- id: ED01
  bug: no victim is chosen in the last database
  scenarios: [evicting-caches]
  checks: [eviction-makes-room]
- id: PR11
  bug: a rule waits under any limit
  scenarios: [crowded-resizes, evicting-moves]
  checks: [rules-are-followed]
- id: PR12
  bug: the rules of a group are placed one by one
  scenarios: [changing-rules]
  checks: [rules-are-followed]
- id: PR13
  bug: a forbidden automatic rule returns
  scenarios: [growing-full-memory]
  checks: [rules-are-followed]
- id: PR14
  bug: a rule captures unrelated keys for free
  package: kv/server/resp
  checks: [TestSimulatedApplicationKeepsOnlyItsQueueTogether]
- id: PR15
  bug: idleness removes a rule that has keys
  package: kv/internal/placement/rules
  checks: [TestRuleMustSaveMoreThanItCosts]
- id: PR16
  bug: rules chase a shifting load
  package: kv/internal/placement/rules
  checks: [TestShiftingLoadPartsNoRules]
- id: PT01
  bug: a node that was out of service never accepts standalone clients again
  scenarios: [long-outages]
  frontend: true
  checks: [every-port-serves]
- id: HW01
  bug: the permit does not pass to a heavy write that waits for it
  scenarios: [heavy-writes]
  checks: [progress, convergence, leaders-take-work]
- id: HW02
  bug: a heavy write continues without the permit
  scenarios: [heavy-writes]
  checks: [heavy-writes-take-turns]
- id: HW03
  bug: a snapshot has the segments of a long reply in the wrong order
  scenarios: [heavy-writes]
  checks: [replicas-agree, exactly-once]
- id: PG01
  bug: a count across partitions includes the expired keys that its lock has left
  checks: [purges-exact]
  scenarios: [expiring-keys]
  frontend: true
  workloads: purges
- id: LB01
  bug: the disk of a node that is left behind still counts
  package: raft/peer
  checks: [TestLeaderContinuesWithoutAFollowerThatIsLeftBehind]
- id: LB02
  bug: a group leaves a node behind although another voter is dead
  package: raft/internal/members
  checks: [TestEveryGroupOfThree]
- id: LB03
  bug: a node is left behind although the disks of its partition fill together
  package: kv/controller
  checks: [TestOwnersOfALargePartitionFillTogether]
- id: LB04
  bug: the grace period of a node with a full disk never ends
  package: kv/controller
  checks: [TestNodeWithFullDiskLosesItsRolesAndThenItsReplicas]
- id: LB05
  bug: deletions never reach a follower that is left behind
  package: raft/peer
  checks: [TestOnlyDeletionsCauseSnapshotsForAFollowerThatIsLeftBehind]
- id: BA01
  bug: a filling node is relieved only when it is full
  scenarios: [balanced-memory]
  checks: [balance-relieves]
- id: BA02
  bug: balancing moves a cache that evicts
  scenarios: [balanced-memory]
  checks: [balance-rests]
- id: BA03
  bug: exceptions ignore zones
  scenarios: [balanced-memory]
  checks: [balance-is-safe]
- id: BA04
  bug: balancing continues while it is off
  scenarios: [balanced-memory]
  checks: [balance-rests]
- id: BA05
  bug: leaders chase a shifting load
  scenarios: [balanced-leaders]
  checks: [balance-rests]
- id: BA06
  bug: busy leaders are never spread
  scenarios: [balanced-leaders]
  checks: [balance-relieves]
- id: BA07
  bug: balancing ignores the limits of destinations
  package: kv/internal/placement/balance
  checks: [TestReliefNeedsADestinationWithRoom]
- id: BA08
  bug: balancing undoes an operator's moves
  scenarios: [balanced-memory]
  checks: [balance-rests]
- id: BA09
  bug: replicas never return to the ring
  scenarios: [balanced-memory]
  checks: [balance-relieves]
- id: BA10
  bug: a full node is not relieved beside a stopped node
  package: kv/internal/placement/planner
  checks: [TestFullNodeIsRelievedBesideAStoppedNode]
- id: BA11
  bug: a lost copy waits for room in its own zone
  package: kv/internal/placement/planner
  checks: [TestLostCopyGoesToAnotherZoneUntilItsOwnHasRoom]
- id: BA12
  bug: a move without room waits for ever
  package: kv/internal/placement/planner
  checks: [TestCacheSettlesWithASmallNode]
- id: BA13
  bug: a node that has withdrawn becomes the master
  package: kv/controller
  checks: [TestWithdrawnNodeDoesNotBecomeMaster]
- id: BA14
  bug: an empty node is ready beside a member that is down
  package: kv/readiness
  checks: [TestEmptyNodeWaitsBesideANodeThatIsDown]
- id: MC01
  bug: healing ignores its level
  scenarios: [healing-zones]
  checks: [moves-leave-room]
- id: MC02
  bug: healing leaves no headroom on the disk
  scenarios: [healing-volumes]
  checks: [moves-leave-room]
- id: MC03
  bug: a node whose disk stays full is never left behind
  scenarios: [filled-volumes]
  checks: [minority-contained]
- id: MC04
  bug: disks that fill together are left behind
  scenarios: [healing-volumes]
  checks: [disk-is-limited, balance-is-safe]
- id: MC05
  bug: a node with poor links keeps its leaderships
  scenarios: [lossy-minorities]
  checks: [minority-contained, availability]
- id: MC06
  bug: a node with poor links keeps its clients
  scenarios: [lossy-minorities]
  frontend: true
  checks: [applications-served]
- id: MC07
  bug: nodes withdraw although the whole network loses packets
  package: sim/cluster
  checks: [TestOnlyTheCauseOfPoorLinksWithdraws]
- id: MC08
  bug: a healthy node withdraws because of its link to a node whose other links are almost too slow
  package: sim/cluster
  checks: [TestOnlyTheCauseOfPoorLinksWithdraws]
- id: MC09
  bug: a node with a slow clock seems to lose heartbeats
  package: kv/node
  checks: [TestSlowerClockMissesNoHeartbeats]
- id: MC10
  bug: a lossy node keeps leading because the healthy end of another poor link has withdrawn too
  package: kv/node
  checks: [TestWithdrawnLeaderHandsOverIfAFitOwnerCanLead]

# Go clients that log in as users
- id: GU01
  bug: the gate passes on a request for the log
  scenarios: [restricted-clients]
  checks: [forgeries-fail]
- id: GU02
  bug: the gate accepts any stamp that a user claims to have seen
  scenarios: [restricted-clients]
  checks: [forgeries-fail, stamps-keep-time]
- id: GU03
  bug: a user chooses the ID of its write session
  scenarios: [restricted-clients]
  checks: [forgeries-fail]
- id: GU04
  bug: open connections miss some changes of their user
  scenarios: [restricted-clients]
  checks: [users-are-confined, users-are-served]
- id: GU05
  bug: a user's script runs without rules
  scenarios: [restricted-clients]
  checks: [forgeries-fail, users-are-confined]
- id: GU06
  bug: a store does not check a user's upload
  scenarios: [restricted-clients]
  checks: [forgeries-fail, users-are-confined]
- id: GU07
  bug: the coordinator does not check a user's upload
  scenarios: [restricted-clients]
  checks: [forgeries-fail, users-are-confined]
- id: GU08
  bug: a subscriber keeps a channel that its user has lost
  scenarios: [restricted-clients]
  checks: [users-are-confined]
- id: GU09
  bug: the denial of a retry claims that the write had no effect
  scenarios: [restricted-clients]
  checks: [definite-failure-stays-invisible, linearizability]
- id: GU10
  bug: a denial also fails the later members of its batch
  scenarios: [restricted-clients]
  checks: [users-are-served]
- id: GU11
  bug: the gate trusts only its own clock
  scenarios: [restricted-clients]
  checks: [users-are-served, clients-rest-too]
- id: GU12
  bug: users reach the directory group
  scenarios: [restricted-clients]
  checks: [forgeries-fail]
- id: GU13
  bug: a user can fence the Sentinel master
  scenarios: [restricted-clients]
  checks: [forgeries-fail]
- id: GU14
  bug: a feed does not check a user's patterns
  scenarios: [restricted-clients]
  checks: [users-are-confined, forgeries-fail]

# Functions
- id: FU01
  bug: a call without keys ignores the lock of all keys
  scenarios: [changing-partitions]
  checks: [locks-are-kept, libraries-linearizable]
  frontend: true
- id: FU02
  bug: a coordinator trusts its copy of the libraries
  scenarios: [changing-partitions]
  checks: [libraries-linearizable]
  frontend: true
- id: FU03
  bug: a move copies no libraries
  scenarios: [changing-partitions]
  checks: [libraries-linearizable]
  frontend: true
- id: FU04
  bug: a snapshot omits the libraries
  scenarios: [changing-partitions]
  checks: [replicas-agree, libraries-linearizable]
  frontend: true
- id: FU05
  bug: a change of the libraries is never undone
  scenarios: [changing-partitions]
  checks: [libraries-linearizable]
  frontend: true
- id: FU06
  bug: a change of the libraries skips the last partition
  scenarios: [changing-partitions]
  checks: [libraries-linearizable]
  frontend: true
- id: FU07
  bug: keys move before all partitions have the libraries
  checks: [libraries-linearizable]
  scenarios: [changing-partitions]
  frontend: true
  workloads: functions
- id: FU08
  bug: a library keeps its variables between calls
  scenarios: [changing-partitions]
  checks: [calls-forget-variables, replicas-agree]
  frontend: true
- id: FU09
  bug: a change that is reversed before its first move leaves libraries in the unused groups
  package: kv/internal/coordinator
  checks: [TestEarlyReversalFreesTheCopiesOfLibraries]
- id: FU10
  bug: a library is loaded although it exceeds the memory limit
  scenarios: [full-minorities]
  checks: [libraries-linearizable]
  frontend: true
- id: FU11
  bug: the memory limit for libraries ignores that every partition holds a copy
  package: kv/server/resp
  checks: [TestLibrariesCannotStopWrites]
- id: FU12
  bug: the partition count rises although the new copies of the libraries do not fit
  package: kv/controller
  checks: [TestMorePartitionsNeedMemoryForLibraries]

# Scripts that remove data
- id: RM01
  bug: a script earns no steps by removing data
  scenarios: [lua-scripts]
  checks: [drains-complete]
  frontend: true
- id: RM02
  bug: a script earns steps by deleting the keys that it has created
  scenarios: [lua-scripts]
  checks: [drains-complete]
  frontend: true
- id: RM03
  bug: a script earns steps at a released feature level
  package: kv/store
  checks: [TestRemovalsEarnSteps]
- id: RM04
  bug: one large removal lets an endless loop run for much longer
  package: kv/store
  checks: [TestRemovalsEarnSteps]

# The queue of a lock
- id: LQ01
  bug: waiters for a lock poll instead of queueing
  package: sim/simtest
  checks: [TestLoopingWorkersTakeTurns]
- id: LQ02
  bug: the deletion of a lock calls no waiter
  package: sim/simtest
  checks: [TestLockPassesToTheFirstWaiter]
- id: LQ03
  bug: a frozen waiter holds up a lock for as long as a frozen client holds up a list
  package: sim/simtest
  checks: [TestLockSkipsWaitersThatAreGone]
- id: LQ04
  bug: an expired lock stays taken until its key is removed
  package: sim/simtest
  checks: [TestLockExpiresBehindOtherKeys]
- id: LQ05
  bug: Unlock with a canceled context sends nothing
  package: sim/simtest
  checks: [TestShutdownFreesTheLock]
- id: LQ06
  bug: Close cancels the release of a lock
  package: sim/simtest
  checks: [TestShutdownFreesTheLock]
- id: LQ07
  bug: the reply to Unlock reports no waiters, so the holder overtakes them
  package: sim/simtest
  checks: [TestLoopingWorkersTakeTurns]
- id: LQ08
  bug: a lock without waiters passes through the queue
  package: sim/simtest
  checks: [TestLockWithoutWaitersSkipsTheQueue]

# The Go client
- id: GC01
  bug: Upload takes an input that breaks off for complete
  package: client
  checks: [TestTransferWithFailingStream]
- id: GC02
  bug: a scan of the Go client finishes one partition before it turns to the next
  package: sim/simtest
  checks: [TestScanPagesReturnEveryKeyWhileKeysMove]
- id: GC03
  bug: a scan of the Go client ignores that keys have moved
  package: sim/simtest
  checks: [TestScanPagesReturnEveryKeyWhileKeysMove]
- id: GC04
  bug: a flush of one database ends no watcher of keys
  package: sim/simtest
  checks: [TestWatcherEndsWhenKeysChangeWithoutEvents]
- id: GC05
  bug: a swap ends only the watchers of the other database
  package: sim/simtest
  checks: [TestMirrorConvergesThroughFlushesAndFaults]
- id: GC06
  bug: a watcher of keys ends at a flush that preceded it
  package: sim/simtest
  checks: [TestEarlierFlushEndsNoWatcher]
- id: GC07
  bug: a user may watch any pattern that begins with a rule's literal prefix
  package: client
  checks: [TestUserWatchesKeys]
- id: GC08
  bug: a client logs in with its first password for ever
  package: client
  checks: [TestRunningClientTakesNewPassword]

# Uploads and restores
- id: UD01
  bug: the draft of a dead client stays for ever
  package: kv/store
  checks: [TestDeadDraftIsFreed]
- id: UD02
  bug: a draft fills the memory although it cannot fit beside the old value
  package: kv/store
  checks: [TestDraftMustFitBesideTheOldValue]
- id: UD03
  bug: a draft replaces the value before it is complete
  package: kv/store
  checks: [TestDraftIsInvisibleUntilComplete]
- id: RB01
  bug: an empty backup overwrites the last good file
  package: cmd/internal/cli/migrate
  checks: [TestBackup]
- id: RB02
  bug: a plain restore ignores the users and settings beside the backup
  package: cmd/internal/cli/migrate
  checks: [TestPlainRestoreProtectsTheKeys]
- id: RB03
  bug: an import replaces a large key in pieces
  package: kv/importer
  checks: [TestLargeKeysAreReplacedAtomically]
- id: RB04
  bug: an import is complete although its source lacks data
  package: cmd/internal/cli/migrate
  checks: [TestImportCommand]

# Long keys
- id: KY01
  bug: a long key is the bound of a move
  package: kv/internal/coordinator
  checks: [TestKeysWithAVeryLongCommonPrefixMoveInManyRounds]
- id: KY02
  bug: a layout places a long key by its bytes, while moves follow its position
  scenarios: [long-keys]
  checks: [keys-have-one-owner]
- id: KY03
  bug: a range holds a long key by its bytes, while stores export it by its position
  scenarios: [long-keys]
  checks: [keys-have-one-owner, linearizability]
- id: KY04
  bug: a store accepts long keys below their feature level
  package: kv/store
  checks: [TestLongKeysNeedTheirLevel]
- id: KY05
  bug: a script of a released level places a refused key by its position
  package: kv/store
  checks: [TestARefusedLongKeyIsPlacedByItsBytes]
- id: KY06
  bug: released clients are sent names for which they reject a batch
  package: kv/wire
  checks: [TestEarlierReleasesLearnThatTheyHaveLostALongName]
- id: KY07
  bug: the length of a removed key overflows
  package: kv/store
  checks: [TestWatchNoticesALongKeyThatCameAndWent]
- id: KY08
  bug: scans retain hundreds of long keys in each partition
  package: kv/store
  checks: [TestScansRetainFewLongKeys]
- id: KY09
  bug: a snapshot with a long key cannot be loaded
  package: kv/store
  checks: [TestLongKeysNeedTheirLevel]
- id: KY10
  bug: the notifications and invalidations of long keys are dropped
  scenarios: [long-keys]
  checks: [events-complete, caches-invalidated, invalidations-prompt]
  frontend: true
  workloads: events,caches
- id: TM01
  bug: a move leaves the last result of TIME behind
  scenarios: [resized-backups, resized-archives]
  checks: [script-time-rises]
  frontend: true
  workloads: times
- id: LB06
  bug: a follower that is left behind spends its reserve on data that a distant voter is about to commit
  package: raft/peer
  checks: [TestFollowerThatIsLeftBehindStoresDataOnlyIfItIsNeeded]
- id: WR01
  bug: a leader drops the waiters of a new process when it learns that the old process has exited
  package: raft/peer
  checks: [TestWaitersOfARestartedNodeKeepTheirPlaces]
- id: WR02
  bug: a reply that needs several pieces does not wait for the feed, so PUBLISH reports no receivers
  package: raft/peer
  checks: [TestLongReplyWaitsForTheFeedAndHasItsResult]
- id: WH10
  bug: healing exceeds its limit while the only peer with room has missed a report
  package: kv/internal/placement/planner
  checks: [TestSilentPeerDoesNotLiftTheLimitOfHealing]
- id: AC12
  bug: a node that has never seen a user assumes that there are none
  package: kv/node
  checks: [TestNodesThatMissedTheFirstUsersDoNotServe]
- id: AC13
  bug: a node whose own users are unconfirmed confirms another node's users
  package: kv/node
  checks: [TestNodesThatMissedTheFirstUsersDoNotServe]
- id: AC14
  bug: a member starts with an open port beyond loopback
  package: kv/server
  checks: [TestStartRefusesOpenPorts]
- id: AC15
  bug: the peer port accepts a proof that was made from the secret's hash
  package: actors/tcp
  checks: [TestHashIsNoProof]
- id: AC16
  bug: the status page shows the eviction prefixes and a user's name
  package: kv/server/admin
  checks: [TestPageShowsNoPrefixesOrUsers]

# Clients that leave, and the masters of cluster clients
- id: DP01
  bug: a removed node exits without answering its clients
  package: kv/server
  checks: [TestRemovedNodeAnswersEveryCommandThatItHasStarted]
- id: DP02
  bug: the new leader gets the pop of a client that has left
  package: kv/router
  checks: [TestCallOfClientThatHasLeftIsVoidedAtTheNewLeader, TestBatchContinuesWithoutTheClientsThatHaveLeft]
- id: DP03
  bug: a pop that has waited in the front end starts although its client has left
  package: kv/server/resp
  checks: [TestSimulatedNoPopStartsForAClientThatHasLeft]
- id: DP04
  bug: the new coordinator gets the blocking pop of a client that has left
  package: kv/router
  checks: [TestSpanningPopOfAClientThatHasLeftIsVoided]
- id: SX12
  bug: the default mode lists several masters, which each count all keys
  package: kv/server/resp
  checks: [TestDefaultModeListsOneMaster]
- id: SX13
  bug: a former leader repeats its successor's notifications for a second
  package: kv/server/resp
  checks: [TestSimulatedFormerLeaderRepeatsOnlyNotificationsInFlight]
- id: SX14
  bug: the front end learns of a new leader only at its next poll
  package: kv/server/resp
  checks: [TestSimulatedStrictCountsFollowALeaderChange]
- id: LC01
  bug: a restart makes a replica forget which entries are committed
  package: raft
  checks: [TestScripts]
- id: LC02
  bug: the entries of a second leader of one term count as equal
  package: raft
  checks: [TestScripts]
- id: LC03
  bug: a snapshot replaces the last copy of committed entries
  package: raft
  checks: [TestScripts]
- id: LC04
  bug: an idle replica never records that its last entries are committed
  package: raft/peer
  checks: [TestAnIdleReplicaSavesItsCommitIndexOnce]
- id: LC05
  bug: the second start erases a damaged journal
  package: raft/journal
  checks: [TestDamagedLogIsKeptUntilAllGroupsAreRepaired]
- id: LC06
  bug: a compaction erases the entries that follow a damaged snapshot
  package: raft/journal
  checks: [TestEntriesAfterALostSnapshotAreKept]
- id: LC07
  bug: replicas that are known to differ answer reads
  package: raft/peer
  checks: [TestDataIsRefusedWhileNoMajorityDecides]
