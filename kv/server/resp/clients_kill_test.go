package resp

import (
	"strings"
	"testing"
)

func TestKilledClientLeavesTheListAtOnce(t *testing.T) {
	_, address := start(t, Config{})
	victim := &talk{t: t, socket: dial(t, address)}
	victim.expect("CLIENT ID", ":1\r\n")
	killer := &talk{t: t, socket: dial(t, address)}
	killer.expect(strings.Join([]string{"CLIENT KILL ID 1", "CLIENT LIST ID 1", "QUIT"}, "\r\n"), ":1\r\n")
	killer.expectRest("$0\r\n\r\n+OK\r\n")
}
