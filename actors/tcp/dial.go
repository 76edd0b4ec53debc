package tcp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

const (
	// lookupTimeout lets the system resolver try three DNS servers for five seconds each.
	lookupTimeout = 20 * time.Second
	// attemptDelay is the head start of one lookup or connection attempt over the next.
	attemptDelay = 250 * time.Millisecond
	// A DNS server that does not answer within silenceTimeout is skipped for silenceMemory.
	silenceTimeout = 400 * time.Millisecond
	silenceMemory  = 30 * time.Second
)

// dialTCP connects to host:port. The timeout starts once the host is resolved.
func dialTCP(ctx context.Context, addr string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	host, port, err := net.SplitHostPort(addr)
	if _, notIP := netip.ParseAddr(host); err != nil || host == "" || notIP == nil {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	ips, err := lookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	return race(ctx, len(ips), attemptDelay, func(ctx context.Context, i int) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", net.JoinHostPort(ips[i], port))
	}, func(unused net.Conn) { unused.Close() })
}

// lookupHost is replaced by tests.
var lookupHost = lookupPastSilentServers

// lookupPastSilentServers resolves a name. The system resolver waits five seconds for a DNS server that is down, which
// is longer than most callers can wait. So if it is slow, a second lookup runs concurrently and moves on to the next
// server quickly. The second lookup's failures are ignored, because a slow server may be the only one.
func lookupPastSilentServers(ctx context.Context, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	delay := attemptDelay
	if silentServers.any() {
		delay = 0
	}
	return race(ctx, 2, delay, func(ctx context.Context, i int) ([]string, error) {
		if i == 0 {
			ips, err := net.DefaultResolver.LookupHost(ctx, host)
			if err != nil {
				cancel() // the system resolver's error is final
			}
			return ips, err
		}
		for ; ctx.Err() == nil; sleep(ctx, time.Second, nil) { // the name may be about to appear
			if ips, err := (&net.Resolver{PreferGo: true, Dial: dialDNS}).LookupHost(ctx, host); err == nil {
				return ips, nil
			}
		}
		return nil, ctx.Err()
	}, func([]string) {})
}

// race runs n attempts and returns the first success, or else the error of attempt 0. Each attempt starts
// after the delay, or as soon as another attempt fails. Later successes are passed to discard.
func race[T any](ctx context.Context, n int, delay time.Duration, attempt func(context.Context, int) (T, error), discard func(T)) (T, error) {
	type result struct {
		index int
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan result), make(chan struct{})
	defer close(returned)
	var first result
	for started, failed := 0, 0; failed < n; {
		var next <-chan time.Time
		if i := started; i < n {
			started, next = started+1, time.After(delay)
			go func() {
				value, err := attempt(ctx, i)
				select {
				case results <- result{i, value, err}:
				case <-returned:
					if err == nil {
						discard(value)
					}
				}
			}()
		}
		select {
		case <-next:
		case r := <-results:
			if r.err == nil {
				return r.value, nil
			}
			failed++
			if r.index == 0 {
				first = r
			}
		}
	}
	return first.value, cmp.Or(first.err, errors.New("the host name resolves to no address"))
}

// silentServers are the DNS servers that recently failed to answer in time.
var silentServers = serverSet{until: map[string]time.Time{}}

type serverSet struct {
	mu    sync.Mutex
	until map[string]time.Time
}

func (s *serverSet) add(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until[server] = time.Now().Add(silenceMemory)
}

func (s *serverSet) has(server string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.until[server])
}

func (s *serverSet) any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, until := range s.until {
		if time.Now().Before(until) {
			return true
		}
	}
	return false
}

// dialDNS connects the second lookup to a DNS server.
func dialDNS(ctx context.Context, network, server string) (net.Conn, error) {
	if silentServers.has(server) {
		return nil, os.ErrDeadlineExceeded
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, server)
	if udp, ok := conn.(*net.UDPConn); ok {
		return impatientConn{udp, server}, nil
	}
	return conn, err
}

// An impatientConn waits only briefly for the answer of a DNS server.
type impatientConn struct {
	*net.UDPConn
	server string
}

func (c impatientConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return 0, err
	}
	n, err := c.UDPConn.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		silentServers.add(c.server)
	}
	return n, err
}
