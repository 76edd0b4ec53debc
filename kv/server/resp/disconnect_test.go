package resp

import (
	"strings"
	"testing"
)

func TestDisconnectReleasesTheMemoryOfAnOpenTransaction(t *testing.T) {
	s, address := start(t, Config{})
	client := talk{t: t, socket: dial(t, address)}
	client.say("MULTI")
	for range 3 {
		if got := client.say("SET k " + strings.Repeat("v", 60_000)); got != "+QUEUED\r\n" {
			t.Fatalf("SET returned %q", got)
		}
	}
	client.socket.Close()
	mustRestore(t, s)
}
