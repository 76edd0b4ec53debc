package processes

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// FreePorts reserves n unused ports of the loopback interface. They lie below the ephemeral range, so that no outgoing
// connection takes the port of a node that is down for a while.
func FreePorts(n int) (ports []int, err error) {
	const first, count = 10_000, 20_000
	for tries := 0; len(ports) < n; tries++ {
		if tries == 100*n {
			return nil, fmt.Errorf("cannot find %d free ports between %d and %d", n, first, first+count)
		}
		if port := first + rand.IntN(count); Reserve(port) {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// reservations keeps the sockets of Reserve open.
var reservations sync.Map

// Reserve reports whether a TCP port is free and has not been reserved by any running process. The reservation is the UDP
// port with the same number, which stays bound until the process exits.
func Reserve(port int) bool {
	lock, err := net.ListenPacket("udp", Loopback(port))
	if err != nil {
		return false
	}
	reservations.Store(port, lock)
	return IsFree(port)
}

// IsFree reports whether a server can listen on a TCP port of the loopback interface.
func IsFree(port int) bool {
	l, err := net.Listen("tcp", Loopback(port))
	return err == nil && l.Close() == nil
}
