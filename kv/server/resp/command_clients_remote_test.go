package resp_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestClientCommandsReachOtherStandalonePorts(t *testing.T) {
	t.Parallel()
	cluster := startLocal(t, 3, 1)
	nodes := cluster.StandaloneAddrs()
	control, worker, unnamed := dialEndpoint(t, nodes[0]), dialEndpoint(t, nodes[1]), dialEndpoint(t, nodes[2])
	atRedisPort := dialEndpoint(t, cluster.RedisAddrs()[2])
	atRedisPort.expect("CLIENT SETNAME other-port", "OK")
	worker.expect("CLIENT SETNAME worker", "OK")
	id := worker.do("CLIENT", "ID").text
	control.expect("CLIENT TRACKING ON REDIRECT "+id, "does not exist", "CLIENT UNBLOCK "+id, `:"0"`)

	for reason, want := range map[string]string{"TIMEOUT": "*-1", "ERROR": "UNBLOCKED"} {
		worker.Send("BLPOP", "queue", "0")
		servertest.Await(t, "a blocked worker in the list", func() bool {
			list := control.do("CLIENT", "LIST", "TYPE", "normal").text
			return strings.Contains(list, "name=worker") && strings.Contains(list, "flags=b")
		})
		control.expect("CLIENT UNBLOCK "+id+" "+reason, `:"1"`)
		if got := worker.next().String(); !strings.Contains(got, want) {
			t.Errorf("%s: the worker got %s", reason, got)
		}
	}
	if list := control.do("CLIENT", "LIST").text; strings.Count(list, "\n") != 2 {
		t.Errorf("want only the caller and the worker, got\n%s", list)
	}

	atRedisPort.expect("CLIENT KILL ID "+id, `:"0"`)
	control.expect("CLIENT LIST TYPE pubsub", `$""`, "CLIENT KILL TYPE normal", `:"0"`,
		"CLIENT KILL ID "+id+" TYPE pubsub", `:"0"`, "CLIENT KILL ID "+id, `:"1"`)
	worker.AwaitClose()
	unnamed.expect("PING", "PONG")
}
