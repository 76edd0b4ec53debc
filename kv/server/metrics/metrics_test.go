package metrics

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestTheManualListsEveryMetric(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "| Metric `understudy_…` |")
	described := make(chan *prometheus.Desc, 200)
	for _, c := range []prometheus.Collector{collector{}, NewSyncDurations(), NewTimedStore(nil).vector} {
		c.Describe(described)
	}
	close(described)
	for d := range described {
		name := regexp.MustCompile(`fqName: "understudy_(\w+)"`).FindStringSubmatch(d.String())[1]
		if !strings.Contains(table, "`"+name+"`") {
			t.Errorf("the manual does not explain %s", name)
		}
	}
}
