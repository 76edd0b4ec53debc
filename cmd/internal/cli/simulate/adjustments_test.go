package simulate

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

func TestAdjustedValuesGetAWarning(t *testing.T) {
	const scenario = `name: mine
duration: 1s
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 2, pause: 20ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
sizes: {memory: 200000}`
	file := filepath.Join(t.TempDir(), "mine.yaml")
	for _, c := range []struct{ old, new, flags, want string }{
		{"", "", "", ""},
		{"reads: 0.4", "types: 0.2, expiring: 0.4, blocking: 0.3, scripts: 0.1", "", ""},
		{"replication: 3", "replication: 9", "", "cluster.replication is 9, but is limited to the number of nodes (3)"},
		{"nodes: 3", "nodes: 2..3", "", "cluster.replication is 3"},
		{"", "", "--nodes 2", "cluster.replication is 3"},
		{"partitions: 1", "partitions: 1, zones: 4", "", "cluster.zones is 4"},
		{"partitions: 1", "partitions: 1, large: 4", "", "cluster.large is 4"},
		{"reads: 0.4", "types: 0.6, scripts: 0.6", "", "scaled down"},
		{"reads: 0.4", "spanning: 0.6, queues: 0.6", "", "scaled down"},
		{"reads: 0.4", "rising: 0.1", "", "workload.rising"},
		{"latency: 1ms", "latency: 1ms, lanes: 1, reorder: 0.1", "", "network.reorder"},
		{"disk:", "hardware: {cost: 1us}\ndisk:", "", "hardware.cost is 1µs"},
	} {
		clitest.WriteLines(t, file, strings.Replace(scenario, c.old, c.new, 1))
		for _, command := range []string{"sim replay", "sim run --seeds 1 --repeat 0"} {
			code, _, errs := clitest.Run(t, clitest.Root(Commands()...), append(strings.Fields(command+" "+c.flags), file)...)
			if code == cli.ExitUsage || !strings.Contains(errs, c.want) || strings.Contains(errs, "warning") != (c.want != "") {
				t.Errorf("%s %s with %q: exit code %d, want the warning %q: %s", command, c.flags, c.new, code, c.want, errs)
			}
		}
	}
}
