package importer

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Every two seconds, each Sentinel publishes on this channel of every server which server it considers the master.
const (
	helloChannel = "__sentinel__:hello"
	helloTimeout = 5 * time.Second
)

// askSentinels reports whether most Sentinels name a server as the master. It returns a [*doubt] if Sentinels watch the
// server and do not confirm it. After a failover, Sentinel leaves the old master in its role for about ten seconds. A
// minority of Sentinels proves nothing, because it may be cut off together with the old master.
func (s *shard) askSentinels(ctx context.Context, master role) (confirmed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	unknown := func(cause error) error {
		return doubtf("it is unknown whether Sentinel has replaced the master %v, so the writes to a new master may be missing: %v",
			master.server, cause)
	}
	c, err := master.server.dial(ctx)
	if err != nil {
		return false, unknown(err)
	}
	defer c.close()
	watching, err := countSentinels(c)
	if err != nil && !isRefused(err) {
		return false, unknown(err)
	} else if watching <= 0 {
		return false, nil
	}
	own := append(subscribedAddresses(c), master.server.Address, master.socket)
	if _, err := c.do("SUBSCRIBE", helloChannel); isRefused(err) {
		return false, nil
	} else if err != nil {
		return false, unknown(err)
	}
	sentinels := s.relatives.noteSentinels(watching)
	for agreeing := map[string]bool{}; len(agreeing) <= sentinels/2; {
		h, err := receiveHello(c)
		switch {
		case ctx.Err() != nil:
			return false, unknown(fmt.Errorf("%d of %d Sentinels confirmed it within %v", len(agreeing), sentinels, helloTimeout))
		case err != nil:
			return false, unknown(err)
		case !h.namesOneOf(ctx, own):
			return false, doubtf("Sentinel names %s as the master instead of %v, so the writes to that server may be missing",
				printable(net.JoinHostPort(h.host, h.port)), master.server)
		}
		agreeing[h.sentinel] = true
	}
	return true, nil
}

func countSentinels(c *conn) (int, error) {
	count, err := c.do("PUBSUB", "NUMSUB", helloChannel)
	if err != nil || len(count.Items) != 2 {
		return 0, err
	}
	return strconv.Atoi(string(count.Items[1].Text))
}

// subscribedAddresses returns the addresses at which subscribers, such as Sentinels, have reached a server. The import
// knows the server by another address if it connects through a proxy or tunnel. Servers before Redis 6.2 reveal none.
func subscribedAddresses(c *conn) (addresses []string) {
	clients, _ := c.do("CLIENT", "LIST", "TYPE", "pubsub") // it may be refused, and the next command reports other failures
	for field := range strings.FieldsSeq(string(clients.Text)) {
		if address, is := strings.CutPrefix(field, "laddr="); is {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// A hello is the address that a Sentinel has for the master. That address is never dialed, because any client can publish
// such a message and would then receive the password. A Sentinel that watches a server under two names counts twice.
type hello struct{ sentinel, host, port string }

func receiveHello(c *conn) (hello, error) {
	const idField, nameField, hostField, portField, fieldCount = 2, 4, 5, 6, 8
	for {
		message, err := c.receive("SUBSCRIBE")
		if err != nil {
			return hello{}, err
		}
		if len(message.Items) != 3 {
			continue
		}
		if fields := strings.Split(string(message.Items[2].Text), ","); len(fields) == fieldCount {
			return hello{fields[idField] + fields[nameField], fields[hostField], fields[portField]}, nil
		}
	}
}

func (h hello) namesOneOf(ctx context.Context, addresses []string) bool {
	hosts, _ := net.DefaultResolver.LookupHost(ctx, h.host) // the name itself may match
	return slices.ContainsFunc(append(hosts, h.host), func(host string) bool {
		return slices.Contains(addresses, net.JoinHostPort(host, h.port))
	})
}
