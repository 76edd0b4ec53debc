package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestBackupThatNeverEndsIsFound(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		r := elasticRun(t, plan.FromMembers, "{at: 1s, kind: change-users, target: 1}")
		r.plan.Work.Backups = 1
		r.build(nil)
		client := r.clients[0]
		if stuck {
			client.Name = "nobody" // with a wrong actor name, the backup never gets a map
		}
		r.takeBackup(client)
		r.checkBackupEnds()
		if found := len(r.violations) == 1 && r.violations[0].Check == check.BackupsFinish; found != stuck || len(r.violations) > 1 {
			t.Errorf("stuck: %v; found %v", stuck, r.violations)
		}
	}
}
