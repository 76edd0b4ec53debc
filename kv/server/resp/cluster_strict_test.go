package resp

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
)

// Node 1 leads the keys A and B. Node 2 leads C, which node 1 does not hold. Node 3 leads D, and is the master of node 1's replica port.
func TestStrictRedirects(t *testing.T) {
	f := newFake()
	f.nodes.Owners[2] = []ring.NodeID{2, 3}
	master, replica := startBothPorts(t, f, Config{StrictCluster: true})
	expand := strings.NewReplacer("$A", keyOf(0), "$B", keyOf(1), "$C", keyOf(2), "$D", keyOf(3), "; ", "\r\n")
	for _, c := range []struct{ address, commands, want string }{
		{master, "SET $A 1; SET $B 1; SET $C 1", "+OK\r\n+OK\r\n-MOVED"},
		{master, "RESET; GET $C", " 10.0.0.2:7000"},
		{master, "READONLY; GET $D", "-MOVED"},
		{master, "ASKING; GET $D", "-MOVED"},
		{master, "MGET $A $B", "-CROSSSLOT"},
		{master, "EVAL return 1 $C", "-MOVED"},
		{master, "SPUBLISH $C m", "-MOVED"},
		{master, "SSUBSCRIBE $C", "-MOVED"},
		{master, "SSUBSCRIBE $A $B", "-CROSSSLOT"},
		{master, "COMMAND INFO dbsize", "response_policy:agg_sum"},
		{replica, "GET $D", " 10.0.0.3:7000"},
		{replica, "READONLY; GET $D", "+OK\r\n$-1\r\n"},
		{replica, "READONLY; SET $D 1", " 10.0.0.3:7000"},
		{replica, "READONLY; GET $A", " 10.0.0.1:7000"},
	} {
		if got := servertest.Exchange(t, c.address, expand.Replace(c.commands)+"\r\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in %q", c.commands, c.want, got)
		}
	}
	for _, command := range []string{"SLOTS", "SHARDS"} {
		if got := layout(servertest.Exchange(t, master, "CLUSTER "+command+"\r\n")); got != "M1 r2 | M2 r3 | M3 r1" {
			t.Errorf("CLUSTER %s lists %s", command, got)
		}
	}
}

func TestOnlyAScanOfAShardCountsAsScanned(t *testing.T) {
	for _, isStrict := range []bool{false, true} {
		s, address := start(t, Config{Store: newFake(), StrictCluster: isStrict})
		before := s.Scanned()
		servertest.Exchange(t, address, "SCAN 0\r\n")
		if before || s.Scanned() != isStrict {
			t.Errorf("strict mode %v: Scanned is %v before a scan, and %v after it", isStrict, before, s.Scanned())
		}
	}
}
