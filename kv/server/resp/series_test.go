package resp_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// Commands that share a request or a direct read must get the same replies, and be counted, as if they came one by one.
func TestCombinedCommandsAreAnsweredOneByOne(t *testing.T) {
	t.Parallel()
	commands := strings.Split("GET a|MGET a b|GETRANGE a x 1|GET|LLEN a|SET a 1|SET a 2 NX|SET b 3 EX 100|SET b 4 PX 9223372036854775807|"+
		"SET c 5 XX|SET a 6 GET|SET a 7|SET a 8 BOGUS|SET a|SET a 9|SET d 10|"+
		"INCR d|DEL l|RPUSH l x y|INCR l|SETNX d 1|APPEND d 0|LPUSH l z|HSET d f v|DEL l|GET a|GET b|EXISTS c d", "|")
	address := startLocal(t, 1, 1).StandaloneAddrs()[0]
	single, piped := dialEndpoint(t, address), dialEndpoint(t, address)
	single.expect("SELECT 1", "OK")
	piped.expect("SELECT 2", "OK")
	for range 2 {
		var pipeline string
		for _, command := range commands {
			pipeline += servertest.Encode(strings.Fields(command)...)
		}
		piped.SendRaw(pipeline)
		for _, command := range commands {
			if got, want := piped.next().String(), single.do(strings.Fields(command)...).String(); got != want {
				t.Errorf("%s: got %s, want %s", command, got, want)
			}
		}
	}
	single.expect("INFO commandstats", "cmdstat_set:calls=40,")
	single.expect("INFO commandstats", "cmdstat_incr:calls=8,")
	single.expect("INFO errorstats", "errorstat_WRONGTYPE:count=10")
}
