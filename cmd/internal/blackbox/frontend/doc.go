// Package frontend runs the clients of package blackbox through the real Redis front end of a simulated cluster. It has
// only tests, because simulated time needs package testing/synctest.
//
// TestClients runs one seed of one scenario. With the flag -campaign, the test binary instead runs any number of seeds,
// each in a process of its own, so that it uses all cores and survives a panic. 'make frontend' builds and starts it.
// Scenarios without faults, with users and with full memory or disks take turns with the others, so that a short campaign
// meets them all.
//
// Most seeds use small thresholds. Some shorten the nodes' timeout, use --pipeline-order key, or read strings in parts. Some
// put the clients so close to the nodes that they can react to a reply before other nodes have heard of its command. Half of
// the seeds suspend the front end's goroutines at random for up to 50 ms, so that the cluster can overtake them.
package frontend
