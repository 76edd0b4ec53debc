package tcp

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

func TestStalledBulkLaneMutesTheSmallLane(t *testing.T) {
	repaired := make(chan struct{})
	addr := host(t, func(conn net.Conn) {
		theirs, err := answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 1})
		if err == nil && theirs.class == bulk {
			select {
			case <-repaired:
			case <-t.Context().Done():
			}
		}
		_, _ = io.Copy(io.Discard, conn) // until the connection ends
	})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	to := actors.Ref{Node: 2, Name: "y"}
	lossy := map[actors.NodeID]bool{2: true}
	dropsShortMessage := func() bool {
		a.checkStalls(50*time.Millisecond, lossy)
		before := a.Stats().Unroutable
		a.Send(a.ref("x"), to, "heartbeat")
		return a.Stats().Unroutable > before
	}
	if dropsShortMessage() {
		t.Error("a link that has never failed is muted")
	}
	a.Send(a.ref("x"), to, strings.Repeat("x", 16<<20))
	eventually(t, "the small lane to be muted", dropsShortMessage)
	close(repaired)
	eventually(t, "an empty bulk lane", func() bool { return a.BulkLane(2).Pending == 0 })
	if !dropsShortMessage() {
		t.Error("the link is used again although it still loses large packets")
	}
	lossy = nil
	eventually(t, "the small lane to work again", func() bool { return !dropsShortMessage() })
}
