package tcp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"
)

// Probe returns the identity of the node at addr, and closes the connection. The error is a [*Refusal] if that process
// shares no protocol version with this one, or is [Waiting].
func Probe(ctx context.Context, addr string, c *tls.Config) (Identity, error) {
	return Credentials{TLS: c}.probe(ctx, Identity{}, addr)
}

func (c Credentials) probe(ctx context.Context, id Identity, addr string) (Identity, error) {
	conn, theirs, err := spoken.dial(ctx, addr, c, Limits{}.withDefaults(), hello{Identity: id, class: probe}, Identity{})
	if err != nil {
		return Identity{}, fmt.Errorf("tcp: probe %s: %w", addr, err)
	}
	conn.Close()
	return theirs.Identity, nil
}

// An Answer is the result of probing one address.
type Answer struct {
	// Address identifies this particular process, and can be passed to [Transport.Learn]. If a name has several DNS
	// records, it has the form name@ip:port. The IP address is then dialed, and TLS verifies the name.
	Address  string
	Identity // valid if Err is nil
	Err      error
}

// Waiting reports whether the process belongs to no cluster yet. If so, it returns the process's random ID.
func (a Answer) Waiting() (process uint32, ok bool) {
	if r, ok := errors.AsType[*Refusal](a.Err); ok && r.Verdict == Waiting {
		return r.Acceptor.Directory, true
	}
	return 0, false
}

// ProbeAll is [Credentials.ProbeAll] without a secret.
func ProbeAll(ctx context.Context, addresses []string, c *tls.Config) iter.Seq[Answer] {
	return Credentials{TLS: c}.ProbeAll(ctx, addresses)
}

// ProbeAll probes all addresses concurrently, and each DNS record of a name separately. It yields the answers as they
// arrive, at least one for each address. Breaking out of the loop cancels the remaining probes.
func (c Credentials) ProbeAll(ctx context.Context, addresses []string) iter.Seq[Answer] {
	return func(yield func(Answer) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		answers := make(chan Answer)
		var probes sync.WaitGroup
		for _, addr := range addresses {
			addr := HidePasswords(addr) // a URL cannot be dialed, and the errors quote it
			probes.Go(func() {
				records, err := resolve(ctx, addr)
				if err != nil {
					answers <- Answer{Address: addr, Err: fmt.Errorf("tcp: probe %s: %w", addr, err)}
				}
				for _, record := range records {
					probes.Go(func() {
						id, err := c.probe(ctx, Identity{}, record)
						answers <- Answer{record, id, err}
					})
				}
			})
		}
		go func() {
			probes.Wait()
			close(answers)
		}()
		wanted := true
		for a := range answers {
			if wanted = wanted && yield(a); !wanted {
				cancel()
			}
		}
	}
}

var (
	userInfo       = regexp.MustCompile(`(:/+)[^\s/:@\[]*(:\S*)?@|^[^\s/:@]*:[^\s/]*@`) // [ begins a placeholder
	passwordOption = regexp.MustCompile(`(?i)([?&]password=)[^\s&"]*`)
)

// HidePasswords replaces the credentials of the URLs in a text, and of a text that begins with user:password@. It leaves
// valid addresses unchanged.
func HidePasswords(text string) string {
	return passwordOption.ReplaceAllString(userInfo.ReplaceAllString(text, "${1}xxxxx@"), "${1}xxxxx")
}

// resolve returns one address for each record of the host of addr, or addr itself if there is only one.
func resolve(ctx context.Context, addr string) ([]string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || endpointOf(addr) != addr {
		return []string{addr}, nil // if it is malformed, dialing it reports the error
	}
	ips, err := lookupHost(ctx, host)
	if len(ips) == 1 {
		return []string{addr}, nil
	}
	var records []string
	for _, ip := range ips {
		records = append(records, host+"@"+net.JoinHostPort(ip, port))
	}
	return records, err
}

// endpointOf returns the part of an address that is dialed.
func endpointOf(addr string) string { return addr[strings.IndexByte(addr, '@')+1:] }

// hostOf returns the part of an address that a certificate must name.
func hostOf(addr string) string {
	if name, _, pinned := strings.Cut(addr, "@"); pinned {
		return name
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// NewWaiting returns the transport of a process that belongs to no cluster yet. It carries no messages, and answers
// each hello with [Waiting]. c needs no IDs, Peers, Codec or Deliver.
func NewWaiting(c Config) (*Transport, error) {
	c.Node, c.Cluster, c.Directory = 0, 0, rand.Uint32()
	return open(c)
}

// ReservationTime is how long a reservation by [Reserve] lasts. Reservations expire so that a failed attempt to create
// a cluster does not block the next attempt forever.
const ReservationTime = time.Minute

// ErrReserved is wrapped by the error of [Reserve] if the process is already reserved for another new cluster.
var ErrReserved = errors.New("reserved for another new cluster")

// Reserve is [Credentials.Reserve] without a secret.
func Reserve(ctx context.Context, addr string, c *tls.Config, cluster uint64) error {
	return Credentials{TLS: c}.Reserve(ctx, addr, cluster)
}

// Reserve reserves the waiting process at addr for a cluster that is about to be created. If two new clusters need the
// same process, only one gets it.
func (c Credentials) Reserve(ctx context.Context, addr string, cluster uint64) error {
	_, err := c.probe(ctx, Identity{Cluster: cluster}, addr)
	r, refused := errors.AsType[*Refusal](err)
	switch {
	case err == nil || (refused && r.Verdict == WrongCluster):
		return fmt.Errorf("the process at %s has already joined a cluster", addr)
	case !refused || r.Verdict != Waiting:
		return err
	case r.Acceptor.Cluster != cluster:
		return fmt.Errorf("the process at %s is %w", addr, ErrReserved)
	}
	return nil
}

// A reservation is a waiting process's record of a [Reserve] call.
type reservation struct {
	cluster uint64 // 0 if there is no reservation
	until   time.Time
}

// request grants the reservation that a hello asks for, unless another one is still valid. It returns the cluster that
// holds the reservation.
func (r *reservation) request(h hello, now time.Time) uint64 {
	if now.After(r.until) {
		r.cluster = 0
	}
	if r.cluster == 0 && h.class == probe {
		*r = reservation{h.Cluster, now.Add(ReservationTime)}
	}
	return r.cluster
}
