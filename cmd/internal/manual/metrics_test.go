package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/understudy-kv/understudy/kv/server/metrics"
)

func TestMetrics(t *testing.T) {
	described := make(chan *prometheus.Desc)
	go func() {
		defer close(described)
		metrics.Metrics(metrics.Sources{Syncs: metrics.NewSyncDurations(), Commands: metrics.NewTimedStore(nil)}).Describe(described)
	}()
	parts := regexp.MustCompile(`fqName: "understudy_(\w+)", help: "(.*?)", .*variableLabels: \{(.*?)\}`) // a Desc has no accessors
	var rows [][]string
	for d := range described {
		if m := parts.FindStringSubmatch(d.String()); m != nil {
			rows = append(rows, []string{code(m[1]), code(strings.Split(m[3], ",")...), m[2]})
		}
	}
	slices.SortFunc(rows, slices.Compare)
	var list table
	list.begin("", "Metric", "Labels", "Meaning")
	for _, row := range rows {
		list.row(row...)
	}
	keepCurrent(t, "reference/metrics.md", "metrics", list.String())
}
