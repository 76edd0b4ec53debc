package server

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// A port is open if it gives access to data without any credentials. A node refuses to start with an open port beyond
// loopback, unless its operator has allowed that.

// openPorts reports which ports the node's own credentials leave open. The users may still close the client ports.
func (s security) openPorts() (peer, redis bool) {
	if s.peers.RequiresSecret() {
		return false, false
	}
	return s.peers.TLS == nil, s.auth != tls.RequireAndVerifyClientCert && s.password == nil
}

// listenAddresses returns the kinds and the addresses of the peer port and of the client ports, as far as each is selected.
// It includes loopback addresses only on request.
func (c nodeConfig) listenAddresses(peer, redis, loopback bool) (kinds, addresses []string) {
	add := func(selected bool, kind, address string) {
		if selected && address != "" && (loopback || !setup.IsLoopback(address)) {
			kinds, addresses = slices.Compact(append(kinds, kind)), append(addresses, setup.Shown(address))
		}
	}
	add(peer, "peer", c.listen)
	add(redis, "redis", c.redis)
	for _, setting := range c.optional {
		add(redis, "redis", setting.listen)
	}
	return kinds, addresses
}

// protectPorts returns an error if the node would open a port beyond loopback without permission.
//
// If only the users close such a port, a later change of the default user could open it. The node then behaves as if it had
// a password file whose password nobody knows, so that the default user always needs a password.
func (c *nodeConfig) protectPorts() error {
	if files := c.security.files; files.AllowOpenPorts || files.SecretOptional {
		return nil
	}
	peer, redis := c.security.openPorts()
	kinds, addresses := c.listenAddresses(peer, redis && node.DefaultUserIsOpen(c.users), false)
	if len(kinds) > 0 {
		return invalid(fmt.Errorf("%s (%s). %s", setup.DescribeOpenPorts(kinds), strings.Join(addresses, ", "), c.waysToStart(kinds[0] == "peer")))
	}
	if kinds, _ := c.listenAddresses(false, redis, false); len(kinds) > 0 {
		c.security.password = func([]byte) bool { return false }
	}
	return nil
}

// waysToStart lists what an operator can do about open ports.
func (c nodeConfig) waysToStart(peerPortOpen bool) string {
	protect := "Give all nodes --secret-file (in a running cluster, first together with --secret-optional), or certificates with --tls-cert"
	switch {
	case c.security.peers.TLS != nil:
		protect = "Give all nodes --password-file or --secret-file, or set --tls-auth-clients to yes"
	case !peerPortOpen:
		protect = "Give all nodes --password-file, --secret-file, or certificates with --tls-cert"
	case c.security.password != nil || !node.DefaultUserIsOpen(c.users):
		protect = "Passwords and users do not protect the peer port. " + protect
	}
	allow := "--allow-open-ports"
	if !c.embedded() {
		allow += " or UNDERSTUDY_ALLOW_OPEN_PORTS=true"
	}
	return protect + ". On a network that you trust, or to upgrade an unprotected cluster, set " + allow
}

// warnIfOpen warns about open ports. Loopback ports are exempt only on a node without any protection, whose operator
// expects none.
func (c nodeConfig) warnIfOpen() {
	s := c.security
	protected := s.password != nil || s.peers != tcp.Credentials{}
	peer, redis := s.openPorts()
	kinds, addresses := c.listenAddresses(peer, redis && node.DefaultUserIsOpen(c.users), protected)
	if len(kinds) == 0 {
		return
	}
	fix := "give all nodes --secret-file"
	if s.peers.SecretOptional {
		fix = "remove --secret-optional once all nodes and clients have the secret"
	} else if s.password != nil {
		fix = "--password-file protects only the Redis port, so " + fix
	}
	c.log.Warn(setup.DescribeOpenPorts(kinds)+"; "+fix, "ports", strings.Join(addresses, " "))
}
