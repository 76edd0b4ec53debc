package resp_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestPipelinedPopsGetOneReplyEach(t *testing.T) {
	const (
		jobs        = 40                // more pops than fit into one call
		awaitLeader = "BLPOP q 0.6\r\n" // waits until a new leader serves blocked clients
		pop         = "*3\r\n$5\r\nBLPOP\r\n$1\r\nq\r\n$4\r\n0.01\r\n"
		popped      = "*2\r\n$1\r\nq\r\n$3\r\njob\r\n"
		timedOut    = "*-1\r\n"
	)
	c := servertest.Dial(t, startNode(t, 1))
	push := "RPUSH q" + strings.Repeat(" job", jobs) + "\r\n"
	c.SendRaw(awaitLeader + push + strings.Repeat(pop, jobs+2) + "RPUSH q job\r\nQUIT\r\n")
	want := timedOut + ":40\r\n" + strings.Repeat(popped, jobs) + timedOut + timedOut + ":1\r\n+OK\r\n"
	if got := c.ReceiveRest(); got != want {
		t.Errorf("the replies are %q, want %q", got, want)
	}
}
