package importer

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"time"
)

// The server that an import reads need not be the server that receives the writes. This file follows a replica to its
// master, or finds the reason why that is impossible. rival.go checks whether that master has been replaced.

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
	// history is the replication ID. previous is the ID that the server had until its last change of master.
	history, previous string
	offset            int64 // -1 if the server does not report it

	master           string // the address of a replica's master, and empty for a master
	linkUp, writable bool

	// replicas maps the address of each replica that could be promoted to whether it has acknowledged recently.
	replicas map[string]bool
	// attached is set by currentMaster. It says which servers demonstrably share this master's writes.
	attached map[string]bool
	// failover is the stage of a FAILOVER command.
	failover string
	// needsReplicas says that min-replicas-to-write is set.
	needsReplicas bool
	// lags has the seconds since the last acknowledgement of each online replica that is not an import.
	lags []int
	// hasBacklog says that the server has had a replica within its repl-backlog-ttl, or has been one.
	hasBacklog bool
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
		hasBacklog:    infoField(info, "repl_backlog_active") == "1",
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

const (
	// probeTimeout limits a question to a server other than the source, which may be unreachable from here.
	probeTimeout = 3 * time.Second
	// maxChain limits a chain of replicas, which can also be a circle.
	maxChain = 8
)

// probe asks another server for its role, with the credentials of the source.
func (s *shard) probe(ctx context.Context, address string) (r role, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := s.source.at(address).dial(ctx)
	if err == nil {
		defer c.close()
		r, err = askRole(c)
	}
	if err != nil && ctx.Err() != nil {
		return role{}, fmt.Errorf("no answer from %s within %v", address, probeTimeout)
	}
	return r, err
}

// currentMaster returns the role of the master whose writes a server receives, which may be the server itself. The error
// is a [*doubt].
func (s *shard) currentMaster(ctx context.Context, r role) (master role, err error) {
	attached := map[string]bool{}
	for chain := 0; ; chain++ {
		s.relatives.note(r)
		maps.Copy(attached, r.replicas)
		attached[r.server.Address] = true
		attached[r.socket] = true
		if r.master == "" {
			r.attached = attached
			return r, nil
		}
		if chain == maxChain {
			return role{}, doubtf("%v is in a chain of more than %d replicas without a master", r.server, maxChain)
		}
		if r, err = s.masterOf(ctx, r); err != nil {
			return role{}, err
		}
	}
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
