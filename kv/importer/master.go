package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The server that an import reads need not be the one that receives the writes. It may be a replica, or a master that
// has been replaced and does not know it yet. This file finds the current master, or the reason why that is impossible.

// A doubt is a reason why the copy cannot be confirmed as complete. Its text names what may be missing.
type doubt struct {
	text string
	// lasting says that waiting will not remove the doubt.
	lasting bool
}

func (d *doubt) Error() string { return d.text }

func doubtf(format string, args ...any) *doubt { return &doubt{text: fmt.Sprintf(format, args...)} }

// A role is what a server reports about its place in replication.
type role struct {
	// server is the address that was dialed, and socket is the IP address and port that it led to.
	server Source
	socket string
	// history is the replication ID. The previous ID is the one that the server had until its last change of master.
	history, previous string
	offset            int64 // -1 if the server does not report it

	master           string // the address of a replica's master, and empty for a master
	linkUp, writable bool

	// replicas maps the address of each replica that could be promoted to whether it has acknowledged recently.
	replicas map[string]bool
	// failover is the stage of a FAILOVER command.
	failover string
	// needsReplicas says that min-replicas-to-write is set.
	needsReplicas bool
	// lags has the seconds since the last acknowledgement of each online replica that is not an import.
	lags []int
}

func askRole(c *conn) (role, error) {
	info, err := c.do("INFO", "replication")
	if err != nil {
		return role{}, err
	}
	r := parseRole(info.Text)
	r.server, r.socket = c.source, c.socket.RemoteAddr().String()
	return r, nil
}

func parseRole(info []byte) role {
	r := role{
		history:  infoField(info, "master_replid"),
		previous: infoField(info, "master_replid2"),
		offset:   -1,
		linkUp:   infoField(info, "master_link_status") == "up",
		writable: infoField(info, "slave_read_only") == "0",
		replicas: map[string]bool{},
		failover: infoField(info, "master_failover_state"),

		needsReplicas: infoField(info, "min_slaves_good_slaves") != "",
	}
	if offset, err := strconv.ParseInt(infoField(info, "master_repl_offset"), 10, 64); err == nil {
		r.offset = offset
	}
	if infoField(info, "role") == "slave" {
		r.master = printable(net.JoinHostPort(infoField(info, "master_host"), infoField(info, "master_port")))
	}
	for line := range strings.Lines(string(info)) {
		name, list, _ := strings.Cut(strings.TrimSpace(line), ":")
		if strings.TrimRight(name, "0123456789") != "slave" {
			continue
		}
		values := map[string]string{}
		for pair := range strings.SplitSeq(list, ",") {
			name, value, _ := strings.Cut(pair, "=")
			values[name] = value
		}
		lag, err := strconv.Atoi(values["lag"])
		if err == nil && values["state"] == "online" && values["port"] != noPort {
			r.lags = append(r.lags, lag)
		}
		// Imports and similar tools have no valid port.
		if port, err := strconv.ParseUint(values["port"], 10, 16); err == nil && port != 0 {
			address := printable(net.JoinHostPort(values["ip"], values["port"]))
			r.replicas[address] = values["lag"] == "0" || values["lag"] == "1"
		}
	}
	return r
}

// relatives are the addresses of all servers that have been seen as a master or replica of a shard. A failover can only
// promote one of them. They are safe for concurrent use.
type relatives struct {
	mu        sync.Mutex
	addresses map[string]struct{}
}

func (rs *relatives) note(r role) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.addresses == nil {
		rs.addresses = map[string]struct{}{}
	}
	for address := range r.replicas {
		rs.addresses[address] = struct{}{}
	}
	if r.master != "" {
		rs.addresses[r.master] = struct{}{}
	}
}

func (rs *relatives) list() []string {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Sorted(maps.Keys(rs.addresses))
}

const (
	// probeTimeout limits a question to a server other than the source, which may be unreachable from here.
	probeTimeout = 3 * time.Second
	// maxChain limits a chain of replicas, which can also be a circle.
	maxChain = 8
)

// probe asks another server for its role, with the credentials of the source.
func (s *shard) probe(ctx context.Context, address string) (role, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := s.source.at(address).dial(ctx)
	if err != nil {
		return role{}, err
	}
	defer c.close()
	return askRole(c)
}

// currentMaster returns the role of the server that receives the shard's writes, given the role of the server that the
// import reads. It also returns the relatives that could not be asked whether they were promoted. The error is a [*doubt].
func (s *shard) currentMaster(ctx context.Context, r role) (master role, silent []string, err error) {
	attached := map[string]bool{} // the relatives that demonstrably replicate this master
	for chain := 0; ; chain++ {
		s.relatives.note(r)
		maps.Copy(attached, r.replicas)
		if r.master == "" {
			break
		}
		if chain == maxChain {
			return role{}, nil, doubtf("%v is in a chain of more than %d replicas without a master", r.server, maxChain)
		}
		attached[r.master] = true
		if r, err = s.masterOf(ctx, r); err != nil {
			return role{}, nil, err
		}
	}
	departed := slices.DeleteFunc(s.relatives.list(), func(address string) bool { return attached[address] })
	silent, err = s.findRival(ctx, r, departed)
	if err == nil && (len(silent) > 0 || len(r.replicas) == 0) {
		err = checkSentinel(ctx, r) // the server may have been replaced before the import began
	}
	return r, silent, err
}

// masterOf returns the role of a replica's master, if the replica is receiving its writes.
func (s *shard) masterOf(ctx context.Context, replica role) (role, error) {
	if !replica.linkUp {
		return role{}, doubtf("%v is a replica whose link to its master %s is down, so the master's latest writes may be missing",
			replica.server, replica.master)
	}
	if replica.writable {
		d := doubtf("%v is a writable replica, so its keys may differ from those of its master %s", replica.server, replica.master)
		d.lasting = true
		return role{}, d
	}
	master, err := s.probe(ctx, replica.master)
	if err != nil {
		return role{}, doubtf("%v is a replica, and its master's latest writes may be missing, because the master cannot be asked: %v",
			replica.server, err)
	}
	if master.history != replica.history {
		return role{}, doubtf("%v is a replica that is not synchronized with its master %s, so the master's latest writes may be missing",
			replica.server, replica.master)
	}
	return master, nil
}

// findRival asks relatives whether they have split off from a master's history, or the master from theirs. It returns
// the relatives that do not answer.
func (s *shard) findRival(ctx context.Context, master role, addresses []string) (silent []string, err error) {
	roles := make([]role, len(addresses))
	failures := make([]error, len(addresses))
	var wait sync.WaitGroup
	for i, address := range addresses {
		wait.Go(func() { roles[i], failures[i] = s.probe(ctx, address) })
	}
	wait.Wait()
	for i, r := range roles {
		switch {
		case errors.Is(failures[i], errRejected), errors.Is(failures[i], errNoPassword), isRefused(failures[i]):
			return nil, doubtf("%s no longer replicates with %v and may be a master whose writes are missing, but does not reveal its role: %v",
				addresses[i], master.server, failures[i])
		case r.history == "":
			silent = append(silent, addresses[i])
		case r.previous == master.history:
			promoted := addresses[i]
			if r.master != "" {
				promoted = r.master
			}
			return nil, doubtf("%s was promoted from a replica of %v to a master, so the writes that it has received since then are missing",
				promoted, master.server)
		case r.master == "" && r.history == master.previous:
			return nil, doubtf("%v no longer replicates %s, which is still a master, so that master's latest writes may be missing",
				master.server, addresses[i])
		}
	}
	return silent, nil
}

// Every two seconds, each Sentinel publishes on this channel of every server which server it considers the master.
const (
	helloChannel = "__sentinel__:hello"
	helloTimeout = 5 * time.Second
)

// checkSentinel returns a doubt if a Sentinel watches a server and names another master. After a failover, Sentinel
// leaves the old master in its role for about ten seconds. The named address is never dialed, because any client can
// publish such a message and would then receive the password.
func checkSentinel(ctx context.Context, master role) error {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	host, port, err := sentinelsMaster(ctx, master.server)
	switch {
	case isRefused(err), errors.Is(err, errNoSentinel):
		return nil
	case err != nil:
		return doubtf("it is unknown whether Sentinel has replaced the master %v, so the writes to a new master may be missing: %v",
			master.server, err)
	}
	hosts, _ := net.DefaultResolver.LookupHost(ctx, host) // the name itself may match
	for _, host := range append(hosts, host) {
		if address := net.JoinHostPort(host, port); address == master.server.Address || address == master.socket {
			return nil
		}
	}
	return doubtf("Sentinel names %s as the master instead of %v, so the writes to that server may be missing",
		printable(net.JoinHostPort(host, port)), master.server)
}

var errNoSentinel = errors.New("no Sentinel watches the server")

// sentinelsMaster waits for a Sentinel's next message on a server, and returns the master that it names.
func sentinelsMaster(ctx context.Context, server Source) (host, port string, err error) {
	c, err := server.dial(ctx)
	if err != nil {
		return "", "", err
	}
	defer c.close()
	count, err := c.do("PUBSUB", "NUMSUB", helloChannel)
	if err != nil {
		return "", "", err
	}
	if len(count.Items) != 2 || string(count.Items[1].Text) == "0" {
		return "", "", errNoSentinel
	}
	if _, err := c.do("SUBSCRIBE", helloChannel); err != nil {
		return "", "", err
	}
	for {
		message, err := c.receive("SUBSCRIBE")
		if ctx.Err() != nil {
			return "", "", fmt.Errorf("no message from Sentinel within %v", helloTimeout)
		} else if err != nil {
			return "", "", err
		}
		const hostField, portField, fieldCount = 5, 6, 8
		if len(message.Items) == 3 {
			if fields := strings.Split(string(message.Items[2].Text), ","); len(fields) == fieldCount {
				return fields[hostField], fields[portField], nil
			}
		}
	}
}

// warnOfSilent reports the relatives that may have been promoted without the import's knowledge.
func (t *tally) warnOfSilent(addresses []string) {
	for _, address := range addresses {
		t.warn(fmt.Sprintf("%s was a master or replica of the source, and could not be asked for its role. "+
			"If clients write to it, those writes are missing.", address))
	}
}
