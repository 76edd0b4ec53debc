// Package space decides how a node uses its disk. A [Planner] takes measurements, requests and the time. It returns the
// state of the disk, the limits of the replicas, the answers to their requests, and the snapshots to take. It sends
// nothing itself.
//
// Deleting a key frees no space by itself. The deletion is appended to the journal, and space returns only after the
// partition has written a snapshot and the journal has been compacted. The planner therefore keeps this invariant:
//
//	After every grant, the volume has space for the largest snapshot, for moving all data that exists only in the
//	journal into snapshots, and for the votes and deletions of a restarted node.
//
// Every write takes one of these ways through the planner:
//
//   - A command or an entry fits into its replica's share, or the replica requests a grant (admission.go).
//   - What a command adds beyond its own length is capped by the replica's headroom, or is requested as well.
//   - A snapshot that frees space is scheduled when it fits (reclaim.go).
//   - A snapshot that is being fetched leaves [Plan.KeepFree] untouched.
//
// A model checks the invariant with the real planners and peers of three nodes, unequal volumes and delayed reports:
//
//	go test ./kv/internal/space -run Always -seeds 1000
//
// # The parts of a volume
//
// The ledger (ledger.go) sets these parts aside, and the rest is the usable space for new data:
//
//	Base     a sixteenth of the volume, at most 16 MiB   for deletions, votes and restarts
//	Largest  the largest next snapshot                   for writing it beside its predecessor
//	Debt     the data that exists only in the journal    for moving it into snapshots
//	Slack    a sixteenth of the volume, at most 256 MiB  for writes under way, and commands that add no data
//
// Another program may fill the volume, so a file holds the base and the largest snapshot (actors/disk/reserve.go). A write that
// finds no space shrinks this reserve and is retried. Once the reserve is used up, snapshots fail and journal writes wait.
//
// A node that cannot compact keeps its last space for DEL and FLUSHALL. That space is half of the base or, up to 128 MiB, half of
// the largest snapshot if that is more.
//
// The leaders of an exhausted node's groups together keep only about a sixth of the base in flight, so that the node's next
// heartbeat can stop them before they use up its last space. A follower that catches up leaves half of the last space to
// deletions.
//
// # Disk states
//
// Heartbeats carry each node's state. A leader follows the row of the worst disk in its group. raft/internal/members says which
// disks count, and kv/controller/full_disks.go decides which nodes are left behind.
//
//	State      Condition                           Writes that add data  Scripts         Other commands  Deletions
//	ok, low    usable space, now or by compaction  run                   run             run             run
//	full       no usable space                     refused in the log    final ceiling   run             run
//	starved    no space to catch up                refused in the log    final ceiling   run             run
//	exhausted  a quarter of the reserve is used    refused               refused         need a grant    need a grant
//	exhausted  only the last space is left         refused               refused         refused         need a grant
//	blocked    the journal waits for space         on other nodes        on other nodes  on other nodes  on other nodes
//
// On an exhausted disk, refusals are not logged, so a refused write that was sent twice may return UNKNOWN. A refusal also ends
// the wait of a blocked client. The row for the last space applies only to groups that need the node. A group of three or more
// continues to log pops if its leader and a majority are not exhausted, because pops may be the only way in which an application
// frees space.
//
// # Grants and ceilings
//
// Shares and grants apply below 4 GiB of usable space. A write that needs the space of a running compaction or snapshot transfer
// waits. After two seconds, or half a second behind other writes, it is rejected and its client retries. A nearly full node with
// slow snapshots may therefore let writes time out.
//
// A short script can add megabytes, so each entry also gets a ceiling for its partition's size: the present size, the replica's
// share and the entry's grants. A command that ends above its ceiling is undone, and is proposed again with a grant
// (kv/store/ceiling.go). Without space, the ceiling is final, and the callers that exceed it get MISCONF.
// The steps of a round are measured in their dry run. The pieces of an upload and cached scripts count toward the ceiling too,
// but the replies that sessions remember do not. Followers measure the same excess when they apply the entry, and count it when
// they decide whether to reclaim space. They do not learn of a long command that the leader refuses before logging it.
//
// A follower without space drops entries, and later fetches a snapshot. It exceeds its usable space only if its group cannot
// commit without it. Once the leader has committed nothing for two seconds, the follower also exceeds it for the committed
// entries that it lacks, and its fetch may use half of the reserve. A follower that is left behind stores no new data before then.
//
// A move of keys to more partitions adds no data to a node that holds the source, but frees space only after a compaction. Its
// steps therefore borrow space from the slack of a full disk. Meanwhile the node stays full until its usable space is a quarter
// of its largest snapshot.
// Otherwise clients would take the usable space, each compaction would let only a few keys move, and the largest snapshot would
// be rewritten many times.
//
// # Limits
//
// The invariant can break in these cases. The node is then full, and may be unable to compact until keys are deleted or the
// volume has more space:
//
//   - Another program takes the space for the debt.
//   - A follower stores entries that its group needs, or that the group has committed without it.
//   - Short commands add much data while other leaders or long commands use the same usable space, or while reports are half a
//     second late.
//   - A restarted node takes entries before it has loaded its snapshots, or before it knows what its log adds.
//   - Commands add more than 4 GiB at once, because there are no ceilings above that much usable space, or below feature level 9.
//   - A session holds a long reply or the pieces of an upload. While a disk is full, the leader frees the pieces after 5 idle
//     seconds and the reply after 30.
//   - The directory group's commands do not wait for space, so that a full cluster can still add nodes. ACL SETUSER checks the
//     disks itself, except for small changes and "import --users".
//
// A node can also lose its last space: to another program, to deletions that free nothing, to a leader of an earlier release, or
// to commands of megabytes that are logged at the same moment. It then stays behind until the volume has more space.
//
// Even an empty partition takes space. It stores its recently removed keys for WATCH, and about 32 bytes for each write session
// and large command of the last ten minutes.
package space
