package blackbox

import (
	"context"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/ports"
)

// These are the types of package driver that every caller of [Run] needs.
type (
	// A Cluster is the system under test, as its clients see it.
	Cluster = driver.Cluster
	// A Node has the addresses of one node's ports.
	Node = driver.Node
	// Config describes one run of the clients.
	Config = driver.Config
	// A Report is the result of a run.
	Report = driver.Report
)

// Run runs the workloads that config names until the cluster is healed, and checks what they saw. If ctx ends first, Run
// returns soon, and the report has only the violations that were found until then.
func Run(ctx context.Context, config Config) Report {
	var programs []driver.Program
	for _, kind := range workloads {
		programs = append(programs, driver.Program{Name: kind.name, Run: kind.run, Last: kind.last})
	}
	programs = append(programs, driver.Program{Name: "ports", Last: ports.Check, Always: true})
	return driver.Run(ctx, config, programs)
}
