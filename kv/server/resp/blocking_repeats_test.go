package resp_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func TestPipelinedPopsGetOneReplyEach(t *testing.T) {
	const (
		jobs        = 40                // more than share one call
		awaitLeader = "BLPOP q 0.6\r\n" // a new leader gives no turns at first
		pop         = "*3\r\n$5\r\nBLPOP\r\n$1\r\nq\r\n$4\r\n0.01\r\n"
		popped      = "*2\r\n$1\r\nq\r\n$3\r\njob\r\n"
		timedOut    = "*-1\r\n"
	)
	c := must(net.Dial("tcp", startNode(t, 1).String()))(t)
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	push := "RPUSH q" + strings.Repeat(" job", jobs) + "\r\n"
	must(io.WriteString(c, awaitLeader+push+strings.Repeat(pop, jobs+2)+"RPUSH q job\r\nQUIT\r\n"))(t)
	want := timedOut + ":40\r\n" + strings.Repeat(popped, jobs) + timedOut + timedOut + ":1\r\n+OK\r\n"
	if got := string(must(io.ReadAll(c))(t)); got != want {
		t.Errorf("the replies are %q, want %q", got, want)
	}
}
