package resp

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestAClientThatLeftDuringASlowStartIsIgnored(t *testing.T) {
	for delay, want := range map[time.Duration]string{0: "+OK\r\n", minPause: ""} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, "SET a b\r\n")
		c.(*net.TCPConn).CloseWrite()
		s, _ := start(t, Config{Store: newFake(), StartDelay: delay})
		go s.ServeStandalone(l)
		c.SetDeadline(time.Now().Add(10 * time.Second))
		if got, _ := io.ReadAll(c); string(got) != want {
			t.Errorf("after a delay of %v, the reply is %q, want %q", delay, got, want)
		}
	}
}
