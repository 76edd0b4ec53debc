package coordinator

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestSlowUploadOfAUserGivesWay(t *testing.T) {
	const limit = 1 << 20
	for quota, givesWay := range []bool{false, true} {
		var us uploads
		slow := &store.Command{Session: store.Session{ID: 1, Serial: 1}, Ops: []store.Op{store.PieceOp([]byte{1}, 0)}, Quota: uint64(quota)}
		other, isAdmitted := &store.Command{Session: store.Session{ID: 2}}, false
		for now := time.Duration(0); now < 10*time.Second && !isAdmitted; now += time.Second {
			us.keep(slow, limit, now)
			isAdmitted = us.admits(other, 1, limit, now)
		}
		if isAdmitted != givesWay {
			t.Errorf("with the quota %d, another upload is admitted: %t", quota, isAdmitted)
		}
	}
}
