package blackbox

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestRunEndsSoonAfterCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		report := Run(ctx, driver.Config{
			Cluster: drivertest.CannedCluster{}, Workloads: Workloads(), Duration: time.Hour, Pause: 100 * time.Millisecond,
			Conditions: driver.Conditions{LargeBytes: 100},
		})
		if took := time.Since(began); took > 2*time.Second || len(report.Violations) > 0 {
			t.Errorf("the run took %v and reported %v", took, report.Violations)
		}
	})
}
