package resp

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestDisconnectReleasesTheMemoryOfAnOpenTransaction(t *testing.T) {
	s, address := start(t, Config{})
	client := servertest.Dial(t, address)
	client.DoInline("MULTI")
	for range 3 {
		if got := client.DoInline("SET k " + strings.Repeat("v", 60_000)); got != "+QUEUED\r\n" {
			t.Fatalf("SET returned %q", got)
		}
	}
	client.Close()
	mustRestore(t, s)
}
