package resp

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

func TestMonitor(t *testing.T) {
	s, address := startLeased(t, Config{}, nil)
	monitor, c := resp3(t, address, "MONITOR"), servertest.Dial(t, address)
	prefix := regexp.MustCompile(`^\+\d{10}\.\d{6} \[0 127\.0\.0\.1:\d+\] `)
	long := strings.Repeat("v", maxMonitoredBytes)
	for _, test := range []struct{ command, shown string }{
		{"GET b", `"GET" "b"`},
		{`set b "\"\\\r\n\t\x00\xff "`, `"set" "b" "\"\\\r\n\t\x00\xff "`},
		{"CONFIG GET hz", ""},
		{"NOSUCH secret", ""},
		{"AUTH me secret", `"AUTH" "(redacted)" "(redacted)"`},
		{"HELLO 2 AUTH me secret SETNAME n", `"HELLO" "2" "AUTH" "(redacted)" "(redacted)" "SETNAME" "n"`},
		{"MULTI", `"MULTI"`},
		{"AUTH secret", `"AUTH" "(redacted)"`},
		{"EXEC", `"EXEC"`},
		{fmt.Sprintf("*4\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$%d\r\n%s\r\n$1\r\nx", len(long), long), `more bytes)" "... (1 more arguments)"`},
	} {
		c.DoInline(test.command)
		if test.shown == "" {
			continue
		}
		got := monitor.ReceiveLine()
		if rest := prefix.ReplaceAllString(got, ""); rest == got || rest[max(len(rest)-len(test.shown)-2, 0):] != test.shown+"\r\n" {
			t.Errorf("%.40q: %.200q", test.command, got)
		}
	}
	if s.Stats().DirectReads != 1 {
		t.Error("the GET was not a direct read")
	}
	monitor.Expect("GET b", "-ERR Replica can't interact with the keyspace\r\n")
	if got := sendAndQuit(monitor, "RESET|PING"); !strings.HasSuffix(got, "+RESET|+PONG") || strings.Contains(got, `"RESET"`) {
		t.Error(got)
	}
}

func TestASlowMonitorIsClosed(t *testing.T) {
	if testing.Short() {
		t.Skip("short: formats more than 32 MiB of commands")
	}
	s, address := start(t, Config{MaxTotalUnreadBytes: 1 << 20, MemoryTimeout: time.Millisecond})
	monitor, c := resp3(t, address, "MONITOR"), resp3(t, address)
	command := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$65536\r\n%s", make([]byte, 65536)) // shown as 256 KiB
	for i := 0; s.Stats().Pushes.ClosedSlow == 0; i++ {
		c.Expect(command, "+OK\r\n")
		if i > maxPushBytes/maxMonitoredBytes {
			t.Fatal("the monitor is still connected")
		}
	}
	_, _ = io.Copy(io.Discard, monitor)
	if !eventually(func() bool { return s.Stats().Pushes == PushStats{ClosedSlow: 1} }) {
		t.Errorf("%+v", s.Stats())
	}
}
