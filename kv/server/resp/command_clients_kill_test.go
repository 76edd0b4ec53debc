package resp

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestKilledClientLeavesTheListAtOnce(t *testing.T) {
	_, address := start(t, Config{})
	victim := servertest.Dial(t, address)
	victim.Expect("CLIENT ID", ":1\r\n")
	killer := servertest.Dial(t, address)
	killer.Expect(strings.Join([]string{"CLIENT KILL ID 1", "CLIENT LIST ID 1", "QUIT"}, "\r\n"), ":1\r\n")
	killer.ExpectRest("$0\r\n\r\n+OK\r\n")
}
