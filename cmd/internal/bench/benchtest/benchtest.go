// Package benchtest provides a mock Redis server for tests of the benchmarks.
package benchtest

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// Lock is held during every call of a mock's answer function. Tests take it to read what those functions have recorded.
var Lock sync.Mutex

// MockRedis starts a server that replies to each command with the result of answer, and returns its address.
func MockRedis(t *testing.T, answer func(words []string) string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	serve := func(c net.Conn) {
		defer c.Close()
		for r := bufio.NewReader(c); ; {
			var n int
			if _, err := fmt.Fscanf(r, "*%d\n", &n); err != nil {
				return
			}
			words := make([]string, n)
			for i := range words {
				fmt.Fscanf(r, "$%d\n", &n)
				word := make([]byte, n+2)
				io.ReadFull(r, word)
				words[i] = string(word[:n])
			}
			Lock.Lock()
			reply := answer(words)
			Lock.Unlock()
			io.WriteString(c, reply)
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

// Replies returns an answer function that looks up the reply by the command's name. Other commands get OK.
func Replies(byName map[string]string) func([]string) string {
	return func(words []string) string { return cmp.Or(byName[words[0]], "+OK\r\n") }
}

// BulkLines encodes lines as one bulk string.
func BulkLines(lines ...string) string {
	text := strings.Join(lines, "\r\n")
	return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
}
