package blackbox

// workloads lists every workload, in the order of docs/client-checks.md.
var workloads = []workloadKind{
	{name: "appends", run: runAppends},
}
