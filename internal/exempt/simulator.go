package exempt

// Drills.
var (
	ElectionInDrill = simulator(Row{
		Name: "election-in-drill", Checks: Drills,
		Reason: "An election that the drill did not cause voids its expectations about time and order.",
		Manual: "guarantees.md#failover",
	})
	SlowSyncInDrill = simulator(Row{
		Name: "slow-sync-in-drill", Checks: Drills,
		Reason: "A sync of more than 50 ms voids the drill's expectations about time and order.",
	})
)
