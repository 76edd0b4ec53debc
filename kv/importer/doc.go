// Package importer loads the data of Redis or Valkey into a cluster: from an RDB file, or from a running server or Redis Cluster,
// whose writes it then follows. It is the logic of "understudy import"; see docs/operate/import.md.
//
// # Following a source
//
//   - The writes of a transaction or script take effect atomically. PUBLISH is not forwarded.
//   - A key is copied again with DUMP if Understudy lacks or rejects a command on it, or if a write arrives after the key has
//     expired in the cluster. To notice such late writes, the import keeps about 40 bytes for each key with a TTL.
//   - Servers before Redis 7 replicate some expiry times relative to the present, so those keys may expire later by as much as the
//     lag.
//   - After a broken connection, the import retries for [Options.Timeout] and continues where it stopped. If the source has outrun
//     its backlog meanwhile, the import deletes all keys and starts over, at most twice. It fails instead if the cluster was not
//     empty at first.
//   - If the source has restarted and cannot continue, the import fails and keeps the copy, which may be the only one left.
//   - A temporary failure of PSYNC, such as a failed fork, is retried. If the source accepts PSYNC and its save then fails, the
//     import fails, because every attempt makes the source fork and write its data.
//   - In a Redis Cluster, FLUSHALL on one master deletes only the keys of its slots.
//
// # Effects on the source
//
// The import can never be promoted, so it avoids being counted as a replica. It acknowledges no write for WAIT and WAITAOF, and
// announces a port that Sentinel ignores. It disconnects while it would delay a SHUTDOWN or satisfy min-replicas-to-write. If a
// FAILOVER has no other replica to choose, the import aborts it, or asks the operator to do so if it lacks the permission.
//
// The import still counts toward min-replicas-to-write in these cases:
//
//   - For about 200 ms after a real replica is lost, until the import notices it.
//   - Between the end of the snapshot's transfer and the end of its loading, and while a switch-over fetches the last writes.
//   - If the user may not run CONFIG GET, for as long as any real replica is connected.
//
// # Confirming the master
//
// The import asks the source's master and replicas for their roles every two seconds, with the source's credentials. At its end, it
// waits until it has all writes of the current master, and checks that no other server has replaced that master. If a doubt remains
// for five seconds, the import fails and keeps the copy. A doubt that exists from the start is reported at the start.
//
// The source may be a replica with a working link, for example after FAILOVER. The import fails if that link is down or stalled, if
// the replica is writable, or if its master is unreachable. Another replica that is unreachable does no harm if the master lists it
// as connected and up to date.
//
// The result is [ErrUnconfirmedMaster] in these cases:
//
//   - A replica has been promoted while the source is still a master, or the source has been promoted while its former master is
//     still a master.
//   - A Sentinel names another master, or no majority of the Sentinels names this one.
//   - A former master or replica is unreachable, hides its role or has unrelated data, and no majority of the Sentinels or of a
//     Redis Cluster's masters confirms the master. Shutting a replica down during the import can cause this, so a script that needs
//     exit code 0 should retire replicas before or after the import.
//
// A master keeps no record of a replica that has left. The import therefore prints a hint at its start if the master has a
// replication backlog but no replica. That is not a failure, because an earlier import or check leaves the same trace.
//
// # Memory and sizes
//
// Finding the keys that occur in two files takes up to 40 bytes per key. With [Options.KeepExisting], a key must fit into one
// RESTORE or one transaction. Toward that limit, each element of a set, hash or sorted set counts 30 to 60 bytes more than its
// length, and a stream entry about 600 bytes more. The compact hashes of Redis 8.10 become ordinary hashes, which need more memory.
package importer
