package server

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// failSync redirects the node's open logs to /dev/null, which accepts writes but fails to sync. It then writes a key.
func failSync(t *testing.T, s *Server) {
	c := servertest.Dial(t, s.RedisAddr()) // any other sync may end the node before the write
	c.Expect("PING", "+PONG\r\n")
	null := must(os.OpenFile(os.DevNull, os.O_WRONLY, 0))
	defer null.Close()
	for fd, path := range openFiles() {
		if strings.HasPrefix(path, s.config.dir) && strings.Contains(path, "journal") {
			must(0, syscall.Dup3(int(null.Fd()), fd, syscall.O_CLOEXEC))
		}
	}
	c.Send("SET", "k", "v")
	if reply, _ := c.TryReceive(); string(reply.Text) == "OK" {
		t.Fatal("a write that was not synced is acknowledged")
	}
}
