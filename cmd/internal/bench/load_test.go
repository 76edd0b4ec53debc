package bench

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// sleepy starts a server that answers every command with OK, but not before woken is closed.
func sleepy(t *testing.T, woken <-chan struct{}) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", processes.Loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan(); {
					if !strings.HasPrefix(lines.Text(), "*") {
						continue
					}
					<-woken
					if _, err := c.Write([]byte("+OK\r\n")); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

func TestSteadyLoadPaused(t *testing.T) {
	const pause, interval = 300 * time.Millisecond, 10 * time.Millisecond
	woken := make(chan struct{})
	s := openLoop{addresses: []string{sleepy(t, woken)}, keys: [][]byte{[]byte("k")}, interval: interval}
	began := time.Now()
	s.start(t.Context(), 1)
	time.Sleep(pause)
	close(woken)
	time.Sleep(pause)
	s.stop()
	l := s.between(began, began.Add(pause), true)
	if least := int(pause/interval) / 2; l.Count < least || l.Failed > 0 {
		t.Errorf("of the commands that were due in the pause %d were counted, and %d failures; not %d", l.Count, l.Failed, least)
	}
	if l.P50 < 100 || l.Max < 200 {
		t.Errorf("a pause of %v shows as %+v", pause, l)
	}
	if r := s.between(began.Add(-time.Hour), began, false); r.Count+r.Failed > 0 {
		t.Errorf("before the load began there was %+v", r)
	}
}

func TestSteadyLoadStopped(t *testing.T) {
	woken := make(chan struct{})
	s := openLoop{addresses: []string{sleepy(t, woken)}, keys: [][]byte{[]byte("k")}, interval: time.Millisecond}
	began := time.Now()
	s.start(t.Context(), 1)
	time.Sleep(100 * time.Millisecond)
	end := time.Now()
	time.AfterFunc(100*time.Millisecond, func() { close(woken) })
	s.stop()
	if l := s.between(began, end, true); l.Count != 1 || l.Failed > 0 {
		t.Errorf("one command was answered after the load stopped, and counted is %+v", l)
	}
}

func TestSteadyLoadFailures(t *testing.T) {
	l, err := net.Listen("tcp", processes.Loopback(0))
	if err != nil {
		t.Fatal(err)
	}
	dead := l.Addr().String()
	l.Close()
	s := openLoop{addresses: []string{dead}, keys: [][]byte{[]byte("k")}, interval: time.Millisecond}
	began := time.Now()
	s.start(t.Context(), 1)
	for s.between(began, time.Now(), false).Failed < 3 {
		time.Sleep(time.Millisecond)
	}
	s.stop()
	if l := s.between(began, time.Now(), false); l.Count > 0 {
		t.Errorf("%d commands were answered without a server", l.Count)
	}
}
