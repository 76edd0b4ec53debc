package resp

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestDrainWaitsForTheTransactionAfterWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Store: newFake()})
		defer s.Close()
		watch := func() *servertest.Conn {
			near, far := net.Pipe()
			s.accept(far, redisPort)
			c := servertest.NewConn(t, near)
			c.Expect("WATCH job", "+OK\r\n")
			return c
		}
		producer, idle, began := watch(), watch(), time.Now()
		go drainClients(t.Context(), s.findClients(func(*conn) bool { return true }))
		producer.Expect("EXISTS job", ":0\r\n")
		time.Sleep(stallTime / 2)
		producer.SendRaw("MULTI\r\nSET job 1\r\nEXEC\r\n")
		producer.ExpectRest("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n")
		idle.ExpectRest("")
		if took := time.Since(began); took > 2*stallTime {
			t.Errorf("an idle watcher has held up the drain for %v", took)
		}
	})
}
