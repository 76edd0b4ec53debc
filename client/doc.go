// Package client is the Go client of Understudy. Connect with [New], and then write and read keys:
//
//	c, err := client.New(ctx, client.Config{Addresses: []string{"127.0.0.1:7100"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	value, found, err := c.Get(ctx, "greeting")
//
// Start with [Client.Put], [Client.Get] and [Client.Delete]. [Client.Set] takes options such as a TTL, [Client.CompareAndSet] writes
// only if a key has an expected value, and [Client.Scan] iterates over keys. Collections and transactions work as in Redis:
//
//	_, err = c.Set(ctx, "session:42", "ada", client.TTL(time.Hour))
//	user, found, err := c.GetString(ctx, "session:42")
//	length, err := c.LPush(ctx, "jobs", "resize", "upload")
//
//	var visits *client.Result[int64]
//	err = c.Transaction(ctx, func(tx *client.Batch) error {
//		tx.HSet("ada:profile", map[string]string{"city": "London"})
//		visits = tx.Increment("ada:visits", 1)
//		return nil
//	})
//	n, err := visits.Value()
//
// The client connects to the nodes' peer ports, not their Redis ports, and sends each command to the leader of its
// partition. For tests, package [github.com/understudy-kv/understudy/kv/server] starts a cluster inside your process.
//
// # Commands
//
// [Client] has typed methods for strings, counters, hashes, lists, sets, sorted sets and streams. Most are named after the Redis
// command that they run. [Client.Command] runs any other data command and decodes its reply. A missing key is not an error: methods
// report it with a found result.
//
// Use [Client.NewBatch] to send many commands at once, [Client.Transaction] to run them atomically, [Client.Watch] to
// read before you write, and [Client.Lock] for mutual exclusion.
//
// Commands, transactions and scripts are atomic, and batches keep their order, whichever partitions their keys are in.
// Work across partitions goes through one coordinator, so it does not scale with the number of nodes. Keys with the
// same hash tag, such as "{ada}:profile" and "{ada}:visits", are always in one partition and avoid the coordinator.
//
// An upgraded cluster has no coordinator until it reaches feature level 7. Until then, keys in several partitions fail
// with [ErrInvalid], except that MGet, Del, DBSize, the flushes and blocking pops visit each partition separately. A
// batch then keeps its order only among commands that share a key or a hash tag.
//
// # Guarantees
//
// Every command is linearizable: it takes effect at one moment between the call and its return. After a lost
// connection or a change of leader, the client retries until the context's deadline, or for [Config.Timeout] if there
// is none. The cluster recognizes retries, so a write that returns no error took effect exactly once.
//
// [Client.Session] trades linearizable reads for sequentially consistent reads, which any replica can answer. With
// [Client.Mirror], they read a prefix from the program's own memory, and the program can watch those keys change.
//
// # Errors
//
// A command that fails returns an [*Error]. Test it with [errors.Is]:
//
//   - [ErrUnavailable]: the command had no effect and is safe to retry. If the cause is too much load, the error also
//     matches [ErrOverloaded].
//   - [ErrUnknown]: time ran out, and the write may or may not take effect. Reads never fail this way.
//   - [ErrInvalid]: the command was rejected, for example because the key has another type.
//
// The error also wraps its cause, such as [ErrWrongType], a [*RedisError] or [context.DeadlineExceeded].
//
// # Users
//
// With [Config.User], the client has the permissions of a Redis user and cannot control the cluster. See [ErrLogin] and
// [ErrPermission].
//
// The subscriptions of such a client never slow publishers down. If the client keeps taking over 10 ms to acknowledge
// messages, PUBLISH omits it from the number of receivers. If one of its scripts uses a subscriber count, that script
// runs as work across partitions, with that cost and those limits, even in a cluster with one partition.
//
// # Tracing
//
// [Config.Hook] sees each command with its context, attempts and outcome.
//
// # Deprecated names
//
// Actor, ActorConfig, AdminCall, Attach, Audit, Cancel, Contact, Holdings, Host, Inquiry, Shut, Submit and Unblock are
// aliases that keep older programs compiling. New programs do not need them.
package client
