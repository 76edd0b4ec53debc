// Package store is the state of one partition: a deterministic store of keys and values that runs typed operations, and the
// Redis commands of package redis.
//
// Two stores that apply the same commands under the same stamps hold the same state, give the same replies, byte for
// byte, and have the same [Store.Hash]. There are no other inputs, such as a clock or randomness.
//
// A store remembers the replies of recent commands, so that a command that is in the log twice runs once (see
// [Session]). A snapshot is encoded while the store keeps running, and is loaded elsewhere (see [Snapshot] and [Loader]).
// The keys and values themselves, with their indexes, are in the package kv/internal/data/table.
//
// To follow a write, read [Store.Apply] in store.go, Store.execute in execute.go, Store.runOne in operation.go, and then
// keyspace.set in keyspace.go.
//
// # Commands
//
// A [Command] is a list of operations, each an [Op] of some [Kind], and its [Reply] has a [Result] for each. A Redis command is
// translated into operations, which may belong to several partitions. A store undoes a transaction that fails. It
// assembles a large command from several log entries, and runs it in time slices. A [Script] runs in every replica.
//
// Operations see the keys through a keyspace, which keeps their versions and the means to undo changes. Keys and hash
// fields expire by the time in the log. Published messages and changed keys leave a store as an [Event].
//
// # Memory and disk space
//
// A store estimates its own size. It refuses operations while a node is full, and undoes a command that adds more than
// its log entry allows. Only the leader chooses the keys to evict, and all replicas remove them through the log.
//
// # Several partitions
//
// Work across partitions runs in rounds of two-phase commit, which docs/internals/transactions.md explains. A store
// runs the [Step], [Try] and [Decide] of a round, and holds its locks. The coordinator's side begins in program.go, which turns
// a call into operations of single partitions.
//
// docs/internals/moving-keys.md explains how keys move between stores when the partition count changes.
//
// A recovery issues a new master epoch, because the stores may hold the epoch of a cluster map that was lost.
//
// # Details of rounds
//
// The oldest call of a round always runs to its end. The other calls share limited time: see kv/internal/coordinator/shares.go.
//
// A round whose scripts call TIME ends every step with ReserveTime. That operation locks the partition's last result of TIME,
// and replaces it with the round's last result. If the partition's result was later, the next attempt continues from that time.
//
// If a script needs subscriber counts, the coordinator guesses that each count is zero, asks for the counts while its steps are
// under way, and runs the script again.
package store
