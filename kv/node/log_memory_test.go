package node

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/raft"
)

func TestOneDeliveryFitsTheShareForLogs(t *testing.T) {
	const usual = 128 << 10
	for share, want := range map[int64]int{40 << 20: usual, 40 << 10: 10 << 10} {
		m := logMemory{shares: logShares{Logs: budget.DivideLogs(share)}}
		if got := m.shareMemory(raft.Config{ApplyBytes: usual}, 1).ApplyBytes; got != want {
			t.Errorf("with %d bytes for logs, a delivery may have %d bytes, want %d", share, got, want)
		}
	}
}
