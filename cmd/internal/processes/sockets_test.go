package processes

import (
	"net"
	"os"
	"runtime"
	"testing"
)

func TestWhichQueuesAreCounted(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1B58 00000000:0000 0A 00000000:00000005 00:00000000 00000000     0        0 11 1 listening
   1: 0100007F:1B58 0100007F:A001 01 00000100:00000010 00:00000000 00000000     0        0 12 1 accepted
   2: 0100007F:A001 0100007F:1B58 01 00010000:00020000 00:00000000 00000000     0        0 99 1 its client
   3: 0100007F:1B58 0100007F:A002 04 00002000:00000000 00:00000000 00000000     0        0 0 1 closed
   4: 0100007F:1B59 0100007F:A003 04 00040000:00000000 00:00000000 00000000     0        0 0 1 closed by another process
   5: 0100007F:A004 0100007F:1B59 01 00000001:00000000 00:00000000 00000000     0        0 13 1 dialed
`
	if got := queuedBytes(table, map[string]bool{"11": true, "12": true, "13": true}); got != 0x2111 {
		t.Errorf("got %#x bytes, want 0x2111", got)
	}
}

func TestSocketQueuesSeeUnreadBytes(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports the queues")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	written, err := c.Write(make([]byte, 10_000))
	if got := SocketQueues(os.Getpid()); err != nil || got < int64(written) {
		t.Errorf("got %d bytes after a write of %d; error %v", got, written, err)
	}
}
