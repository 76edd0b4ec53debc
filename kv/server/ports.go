package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"syscall"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// ports are the listeners of a node.
type ports struct {
	peers, redis net.Listener
	optional     [optionalPortCount]net.Listener // nil for a port that is disabled
	health       net.Listener                    // nil if the port is disabled
}

func (c nodeConfig) openPorts() (p ports, err error) {
	if p.peers, err = listenOn("listen", c.listen); err == nil {
		p.redis, err = listenOn("listen-redis", c.redis)
	}
	for i, setting := range c.optional {
		if err == nil && setting.listen != "" {
			p.optional[i], err = listenOn(optionalPorts[i].listenFlag(), setting.listen)
		}
	}
	if err == nil {
		p.health, err = c.http.listen(c.log)
	}
	if err != nil {
		p.close()
	}
	return p, err
}

// close closes all listeners. Closing a listener twice is harmless.
func (p ports) close() {
	closeListeners(p.peers, p.health)
	p.closeClientPorts()
}

func (p ports) closeClientPorts() { closeListeners(append(p.optional[:], p.redis)...) }

func closeListeners(listeners ...net.Listener) {
	for _, l := range listeners {
		if l != nil {
			l.Close()
		}
	}
}

// listenOn binds the address from a flag. If that fails, the error suggests a fix.
func listenOn(flag, address string) (net.Listener, error) {
	l, err := socket.Listen(address)
	switch {
	case err == nil:
		return l, nil
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		_, port, _ := net.SplitHostPort(address)
		return nil, fmt.Errorf("%w: no interface of this machine has that address: specify a listen address, such as --%s 0.0.0.0:%s", err, flag, port)
	case errors.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("%w: choose port 1024 or higher, or allow this binary to bind privileged ports", err)
	}
	return nil, fmt.Errorf("%w: choose another address, or stop the process that is using it", err)
}

// reservedPorts are free ports that the system has chosen in place of port 0. They stay reserved while no listener
// has them, so that a node can listen on them later, and again after a restart.
type reservedPorts []func()

func hasPortZero(address string) bool { return strings.HasSuffix(address, ":0") }

// choose replaces port 0 in the addresses.
func (r *reservedPorts) choose(addresses ...*string) error {
	for _, address := range addresses {
		if !hasPortZero(*address) {
			continue
		}
		port, release, err := reservePort(setup.ListenAt(*address))
		if err != nil {
			return fmt.Errorf("cannot find a free port at %s: %w", *address, err)
		}
		*r, *address = append(*r, release), strings.TrimSuffix(*address, "0")+strconv.Itoa(port)
	}
	return nil
}

// tryReserve reserves the port of an address, and reports whether it was free.
func (r *reservedPorts) tryReserve(address string) bool {
	_, release, err := reservePort(address)
	if err == nil {
		*r = append(*r, release)
	}
	return err == nil
}

func (r *reservedPorts) release() {
	for _, release := range *r {
		release()
	}
	*r = nil
}

// An httpAddress is where a node serves health checks and metrics. The zero value disables HTTP.
type httpAddress struct {
	address string
	// optional marks the binary's default address, which is not used if its port is taken.
	optional bool
}

// validate checks the address for the given number of nodes, which use consecutive ports.
func (f httpAddress) validate(nodes int) error {
	if f.address == "" {
		return nil
	}
	if err := setup.CheckAddress(f.address, setup.HTTPPort); err != nil {
		return fmt.Errorf("--http: %w", err)
	}
	_, port, _ := net.SplitHostPort(f.address)
	if n, _ := strconv.Atoi(port); n+nodes-1 > 65535 {
		return fmt.Errorf("--http %s: ports %d to %d must be between 1 and 65535", f.address, n, n+nodes-1)
	}
	return nil
}

// checkUnused returns an error if the HTTP address of one of the nodes is also another address of a member. Without
// this check, the conflict would look as if another process had the port.
func (f httpAddress) checkUnused(members []ring.Member, nodes int) error {
	if f.address == "" {
		return nil
	}
	for i := range nodes {
		own := f.of(members, i).address
		for _, m := range members {
			if setup.Canonical(own) == setup.Canonical(m.Address) || setup.Canonical(own) == setup.Canonical(m.Redis) {
				return fmt.Errorf("--http %s: node %d already uses %s as its peer or Redis address: choose another port", f.address, m.ID, own)
			}
			for _, p := range optionalPorts {
				if address := *p.address(&m); address != "" && setup.Canonical(own) == setup.Canonical(address) {
					return fmt.Errorf("--http %s: node %d already uses %s as its %s address: choose another port", f.address, m.ID, own, p.name)
				}
			}
		}
	}
	return nil
}

// of returns the HTTP address of the node with index i. The default port skips the ports of the cluster's members,
// because they may be about to start on this machine.
func (f httpAddress) of(members []ring.Member, i int) httpAddress {
	host, text, err := net.SplitHostPort(f.address)
	if err != nil {
		return f
	}
	taken := map[string]bool{}
	for _, m := range members {
		addresses := []string{m.Address, m.Redis}
		for _, p := range optionalPorts {
			addresses = append(addresses, *p.address(&m))
		}
		for _, address := range addresses {
			_, port, _ := net.SplitHostPort(address)
			taken[port] = true
		}
	}
	port, _ := strconv.Atoi(text)
	for skip := i; ; port++ {
		switch {
		case f.optional && taken[strconv.Itoa(port)]:
		case skip == 0:
			f.address = net.JoinHostPort(host, strconv.Itoa(port))
			return f
		default:
			skip--
		}
	}
}

// listen binds the address. If the default address is taken, as with several nodes on one machine, listen returns nil
// and the node continues without HTTP.
func (f httpAddress) listen(log *slog.Logger) (net.Listener, error) {
	if f.address == "" {
		return nil, nil
	}
	l, err := listenOn("http", f.address)
	if err != nil && f.optional {
		log.Warn("HTTP health checks and metrics are disabled: choose a free address with --http", "error", err)
		return nil, nil
	}
	return l, err
}
