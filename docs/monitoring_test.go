package docs_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// masterAlertCases has one minute each with one master, two masters, no master, and no node that answers the exporter.
const masterAlertCases = `tests:
  - interval: 1m
    input_series:
      - {series: 'redis_connected_slaves{instance="a"}', values: 1 1 0 stale}
      - {series: 'redis_connected_slaves{instance="b"}', values: 0 1 0 stale}
    promql_expr_test:
      - {expr: %[1]q, eval_time: 0m, exp_samples: []}
      - {expr: %[1]q, eval_time: 1m, exp_samples: [{labels: '{}', value: 2}]}
      - {expr: %[1]q, eval_time: 2m, exp_samples: [{labels: '{}', value: 0}]}
      - {expr: %[1]q, eval_time: 3m, exp_samples: [{labels: '{}', value: 0}]}
`

// The expression in monitoring.md fires unless exactly one node reports replicas.
func TestMasterAlert(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed")
	}
	expression := regexp.MustCompile("[^`]*redis_connected_slaves[^`]*").FindString(read(t, "operate/monitoring.md"))
	file := filepath.Join(t.TempDir(), "cases.yml")
	if err := os.WriteFile(file, fmt.Appendf(nil, masterAlertCases, expression), 0o644); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
