package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// An optionalPort describes a further port for Redis clients, which a node opens only on request.
type optionalPort struct {
	name    string // in lower case, it completes the flags --advertise-NAME and --listen-NAME
	purpose string // for the startup message
	example string // a port number for messages
	offset  int    // the distance from the Redis port in a local cluster; offsets skip the default HTTP ports
	level   uint64 // the feature level from which the map records the address
	address func(*ring.Member) *string
	options func(*Config) (advertised *string, listen string)
	serve   func(*resp.Server, net.Listener) error
}

// These index [optionalPorts], and the arrays that hold a value for each optional port.
const (
	replicaPort = iota
	standalonePort
	sentinelPort
	optionalPortCount
)

var optionalPorts = [optionalPortCount]optionalPort{
	replicaPort: {
		name: "replica", purpose: "replica reads", example: setup.ReplicaPort, offset: 300, level: directory.ReplicaPortLevel,
		address: func(m *ring.Member) *string { return &m.Replica },
		options: func(c *Config) (*string, string) { return &c.ReplicaAddr, c.ReplicaListenAddr },
		serve:   (*resp.Server).ServeReplica,
	},
	standalonePort: {
		name: "standalone", purpose: "standalone Redis clients", example: setup.StandalonePort, offset: 400, level: directory.StandaloneLevel,
		address: func(m *ring.Member) *string { return &m.Standalone },
		options: func(c *Config) (*string, string) { return &c.StandaloneAddr, c.StandaloneListenAddr },
		serve:   (*resp.Server).ServeStandalone,
	},
	sentinelPort: {
		name: "Sentinel", purpose: "Sentinel clients", example: setup.SentinelPort, offset: 500, level: directory.SentinelPortLevel,
		address: func(m *ring.Member) *string { return &m.Sentinel },
		options: func(c *Config) (*string, string) { return &c.SentinelAddr, c.SentinelListenAddr },
		serve:   (*resp.Server).ServeSentinel,
	},
}

// A portSetting is one node's choice for an optional port.
type portSetting struct {
	listen string // the address to bind; empty if the port is closed
	off    bool   // the port of the previous start is not opened again
}

// portOff is the advertised address that closes an optional port.
const portOff = "off"

// key returns the port's name in flags and in the data directory.
func (p optionalPort) key() string { return strings.ToLower(p.name) }

func (p optionalPort) advertiseFlag() string { return "advertise-" + p.key() }
func (p optionalPort) listenFlag() string    { return "listen-" + p.key() }

// takeOptionalPorts copies the options of the optional ports to n, and removes [portOff] from the addresses in c.
func (c *Config) takeOptionalPorts(n *nodeConfig) {
	for i, p := range optionalPorts {
		advertised, listen := p.options(c)
		n.optional[i] = portSetting{listen: listen, off: *advertised == portOff}
		if n.optional[i].off {
			*advertised = ""
		}
		*p.address(&n.self) = *advertised
	}
}

// checkOptionalPorts checks the form of the optional ports' addresses.
func (c *Config) checkOptionalPorts() (err error) {
	for _, p := range optionalPorts {
		advertised, listen := p.options(c)
		err = cmp.Or(err, checkAdvertised(p.advertiseFlag(), p.example, *advertised), checkOptional(p.listenFlag(), p.example, listen))
	}
	return err
}

// completeOptionalPorts fills in the addresses of the optional ports that the node has, and checks that they fit
// together.
func (c *nodeConfig) completeOptionalPorts(known ring.Member) error {
	owners := map[string]string{} // port names by address
	for i, p := range optionalPorts {
		if err := c.completePort(p, &c.optional[i], known); err != nil {
			return err
		}
		address := *p.address(&c.self)
		if address == "" {
			continue
		}
		if other := owners[setup.Canonical(address)]; other != "" {
			return fmt.Errorf("%s is both the %s address and the %s address: give --%s a port of its own, such as %s",
				address, other, p.name, p.advertiseFlag(), p.example)
		}
		owners[setup.Canonical(address)] = p.name
	}
	return c.checkSentinelPort()
}

// completePort fills in the addresses of one port. An address that was not given follows the host of the Redis address.
func (c *nodeConfig) completePort(p optionalPort, s *portSetting, known ring.Member) error {
	advertised, previous := p.address(&c.self), *p.address(&known)
	switch {
	case s.off && s.listen != "":
		return fmt.Errorf("--%s does not apply when --%s is off: remove one of them", p.listenFlag(), p.advertiseFlag())
	case s.off || cmp.Or(*advertised, s.listen, previous) == "":
		return nil
	case c.self.Redis == known.Redis:
		*advertised = cmp.Or(*advertised, previous)
	}
	host, _, _ := net.SplitHostPort(c.self.Redis)
	_, port, _ := net.SplitHostPort(cmp.Or(s.listen, previous))
	*advertised = cmp.Or(*advertised, net.JoinHostPort(host, port))
	for _, m := range append([]ring.Member{c.self}, c.shape.Members...) {
		if own := setup.Canonical(*advertised); own == setup.Canonical(m.Address) || own == setup.Canonical(m.Redis) {
			return fmt.Errorf("the %s address %s is also a peer or Redis address: give --%s a port of its own, such as %s",
				p.name, *advertised, p.advertiseFlag(), p.example)
		}
	}
	s.listen = cmp.Or(s.listen, setup.ListenAt(*advertised))
	return nil
}

// checkSentinelPort refuses a Sentinel port that would have no master to name, and an option for a closed port.
func (c *nodeConfig) checkSentinelPort() error {
	recalled := !c.embedded() && c.process.RecalledSentinelLogin
	switch {
	case c.self.Sentinel != "" && c.self.Standalone == "":
		host, _, _ := net.SplitHostPort(c.self.Sentinel)
		return fmt.Errorf("the Sentinel port at %s sends clients to standalone ports, but this node has none: set --advertise-standalone "+
			"to an address such as %s, or set --advertise-sentinel to %s", c.self.Sentinel, net.JoinHostPort(host, setup.StandalonePort), portOff)
	case c.self.Sentinel == "" && c.security.sentinelLoginOptional() && !recalled:
		return errors.New("--sentinel-login optional applies only to a Sentinel port: open one with --advertise-sentinel, or set " +
			"--sentinel-login to required")
	}
	return nil
}

// hasUnrecordedPort reports whether the map could record one of this node's optional ports, but has another address.
func (c nodeConfig) hasUnrecordedPort(known ring.Member, level uint64) bool {
	for _, p := range optionalPorts {
		if level >= p.level && *p.address(&known) != *p.address(&c.self) {
			return true
		}
	}
	return false
}

// chooseOptionalPorts gives each member of a local cluster its optional ports. A free port replaces any that is taken,
// unless the user has asked for it.
func (c *Cluster) chooseOptionalPorts(l LocalConfig, members []ring.Member, http httpAddress) error {
	taken := map[string]bool{}
	for i, m := range members {
		_, port, _ := net.SplitHostPort(http.of(members, i).address)
		taken[net.JoinHostPort("127.0.0.1", port)], taken[m.Address], taken[m.Redis] = true, true, true
	}
	reserve := func(address string) bool {
		free := !taken[address] && c.reserved.tryReserve(address)
		taken[address] = true
		return free
	}
	requested := l.requestedPorts()
	for i, p := range optionalPorts { // these come first, so that no other port takes their place
		if requested[i] == 0 {
			continue
		}
		if !reserve(loopback(requested[i])) {
			return fmt.Errorf("--%s-port %d is not available: choose another port, or stop the process that is using it", p.key(), requested[i])
		}
		*p.address(&members[0]) = loopback(requested[i])
	}
	for i, p := range optionalPorts {
		if i == sentinelPort && !l.hasSentinel() {
			continue
		}
		first := requested[i]
		if first == 0 && l.Port != 0 {
			first = l.Port + p.offset
		}
		for n := range members {
			address := p.address(&members[n])
			switch {
			case *address != "":
			case first != 0 && reserve(loopback(first+n)):
				*address = loopback(first + n)
			default:
				*address = loopback(0)
			}
			if err := c.reserved.choose(address); err != nil {
				return err
			}
		}
	}
	return nil
}

// requestedPorts returns the optional ports that node 1 must have, or zeros.
func (l LocalConfig) requestedPorts() [optionalPortCount]int {
	return [optionalPortCount]int{standalonePort: l.StandalonePort, sentinelPort: l.SentinelPort}
}

func (l LocalConfig) hasSentinel() bool { return l.Sentinel || l.SentinelPort != 0 }
