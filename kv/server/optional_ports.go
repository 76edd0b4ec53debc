package server

import (
	"cmp"
	"fmt"
	"net"

	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// An optionalPort is a further port for Redis clients, which a node opens only on request.
type optionalPort struct {
	name    string // as in the flags --advertise-NAME and --listen-NAME
	example string // a port number for messages
	listen  string // the address to bind; empty if the port is closed
	off     bool   // the port of the previous start is not opened again
}

// portOff is the advertised address that closes an optional port.
const portOff = "off"

// optionalPorts returns the ports that c asks for, and removes [portOff] from its addresses.
func (c *Config) optionalPorts() (replica, standalone optionalPort) {
	port := func(name, example string, advertised *string, listen string) optionalPort {
		off := *advertised == portOff
		if off {
			*advertised = ""
		}
		return optionalPort{name, example, listen, off}
	}
	return port("replica", setup.ReplicaPort, &c.ReplicaAddr, c.ReplicaListenAddr),
		port("standalone", setup.StandalonePort, &c.StandaloneAddr, c.StandaloneListenAddr)
}

func (p optionalPort) flag(verb string) string { return "--" + verb + "-" + p.name }

// open binds the port. It returns nil if the port is disabled.
func (p optionalPort) open() (net.Listener, error) {
	if p.listen == "" {
		return nil, nil
	}
	return listenOn("listen-"+p.name, p.listen)
}

// completeOptionalPorts fills in the addresses of the optional ports that the node has.
func (c *nodeConfig) completeOptionalPorts(known ring.Member) error {
	self, sameHost := &c.self, c.self.Redis == known.Redis
	err := cmp.Or(
		c.completePort(&c.replica, &self.Replica, known.Replica, sameHost),
		c.completePort(&c.standalone, &self.Standalone, known.Standalone, sameHost),
	)
	if err == nil && self.Standalone != "" && setup.Canonical(self.Standalone) == setup.Canonical(self.Replica) {
		return fmt.Errorf("%s is both the replica address and the standalone address: give --advertise-standalone a port of its own, such as %s",
			self.Standalone, setup.StandalonePort)
	}
	return err
}

// completePort fills in the addresses of one port. An address that was not given follows the host of the Redis address.
func (c *nodeConfig) completePort(p *optionalPort, advertised *string, previous string, sameHost bool) error {
	switch {
	case p.off && p.listen != "":
		return fmt.Errorf("%s does not apply when %s is off: remove one of them", p.flag("listen"), p.flag("advertise"))
	case p.off || cmp.Or(*advertised, p.listen, previous) == "":
		return nil
	case sameHost:
		*advertised = cmp.Or(*advertised, previous)
	}
	host, _, _ := net.SplitHostPort(c.self.Redis)
	_, port, _ := net.SplitHostPort(cmp.Or(p.listen, previous))
	*advertised = cmp.Or(*advertised, net.JoinHostPort(host, port))
	for _, m := range append([]ring.Member{c.self}, c.shape.Members...) {
		if own := setup.Canonical(*advertised); own == setup.Canonical(m.Address) || own == setup.Canonical(m.Redis) {
			return fmt.Errorf("the %s address %s is also a peer or Redis address: give %s a port of its own, such as %s",
				p.name, *advertised, p.flag("advertise"), p.example)
		}
	}
	p.listen = cmp.Or(p.listen, setup.ListenAt(*advertised))
	return nil
}

// These are the distances of a local cluster's optional ports from its Redis ports. They skip the default HTTP ports.
const replicaPortOffset, standalonePortOffset = 300, 400

// chooseOptionalPorts gives each member of a local cluster a replica port and a standalone port. A free port replaces
// any that is taken, unless the user has asked for it.
func (c *Cluster) chooseOptionalPorts(l LocalConfig, members []ring.Member, http httpAddress) error {
	taken := map[string]bool{}
	for i, m := range members {
		_, port, _ := net.SplitHostPort(http.of(members, i).address)
		taken[net.JoinHostPort("127.0.0.1", port)], taken[m.Address], taken[m.Redis] = true, true, true
	}
	choose := func(address *string, first, offset int) error {
		*address = loopback(first + offset)
		if first == 0 || taken[*address] || !c.reserved.tryReserve(*address) {
			*address = loopback(0)
		}
		taken[*address] = true
		return c.reserved.choose(address)
	}
	first, offset := l.Port, standalonePortOffset
	if l.StandalonePort != 0 {
		first, offset = l.StandalonePort, 0
	}
	for i := range members {
		m := &members[i]
		if err := cmp.Or(choose(&m.Standalone, first, offset+i), choose(&m.Replica, l.Port, replicaPortOffset+i)); err != nil {
			return err
		}
	}
	if l.StandalonePort != 0 && members[0].Standalone != loopback(l.StandalonePort) {
		return fmt.Errorf("--standalone-port %d is not available: choose another port, or stop the process that is using it", l.StandalonePort)
	}
	return nil
}
