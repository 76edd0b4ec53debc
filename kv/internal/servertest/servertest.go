// Package servertest provides a Redis client for tests, and runs real servers for them: Redis, and clusters of the
// understudy binary.
// Every process listens only on this machine, and exits with the test that started it.
package servertest

import (
	"net"
	"strconv"
	"testing"
	"time"
)

// patience limits each wait. It is long because tests also run on busy machines.
const patience = time.Minute

// Await polls a condition until it holds, and fails the test if that takes more than a minute.
func Await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// FreePort returns a free port of 127.0.0.1, and leaves a connection of that port in TIME_WAIT. For a minute, the
// kernel then does not assign the port to listeners on port 0, but a server can still bind it explicitly.
func FreePort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	check(t, err)
	defer client.Close()
	accepted, err := listener.Accept()
	check(t, err)
	accepted.Close() // the side that closes first enters TIME_WAIT
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
