package blackbox

// workloads lists every workload, in the order of docs/client-checks.md.
var workloads = []workloadKind{
	{name: "appends", run: runAppends},
	{name: "twins", run: runTwins},
	{name: "keyspace", run: runKeyspace},
	{name: "flushes", run: runFlushes, alone: true},
	{name: "connections", run: runConnections},
	{name: "operator", run: runOperator},
	{name: "fills", run: runFills, wanted: planLimitsSpace, possible: limitsSpace, last: emptyAndWrite},
}
