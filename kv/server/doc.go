// Package server runs Understudy nodes inside a Go program.
//
// [StartLocal] starts a whole cluster on the loopback interface, which is what most tests need:
//
//	cluster, err := server.StartLocal(ctx, server.LocalConfig{})
//	if err != nil {
//		t.Fatal(err)
//	}
//	defer cluster.Shutdown(ctx)
//	c, err := client.New(ctx, client.Config{Addresses: cluster.Addrs()})
//
// Redis libraries connect to any of [Cluster.RedisAddrs].
//
// [Start] runs one node, as "understudy serve" does. Create the cluster once, with [Init] on the first node's data
// directory, and start the other nodes with [Config.Join]. Embedded nodes and nodes of the understudy binary can be
// members of one cluster, and can open each other's data directories.
//
// # The process belongs to the caller
//
// A node never exits the process, handles signals, or changes global settings such as those of the garbage
// collector. Any number of nodes can run in one process. A failure stops only the affected node, and
// [Server.Wait] returns it. After [Server.Shutdown], or a failed start, no goroutine or file of the node remains.
//
// A disk error, a panic in the journal or in Raft, and removal from the cluster stop the node. A panic in a store stops only
// the affected replica.
package server
