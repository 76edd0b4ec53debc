package metrics

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

var (
	linkHealthy    = newDesc("peer_link_healthy", "Whether the link to another node works, as far as this node can judge.", "node")
	roundTrip      = newDesc("peer_round_trip_seconds", "Shortest recent round trip of heartbeats to another node.", "node")
	nodeLagging    = newDesc("node_lagging", "Whether a node has a replica that does not keep up. Only the directory group's members report it.", "node")
	sentinelMaster = newDesc("sentinel_master", "Whether Sentinel clients are sent to this node.")
	caExpiry       = newDesc("ca_expiry_timestamp_seconds", "Expiry time of the CA of the certificate in use, as a Unix timestamp.")
)

// collectHealth reports the node's links, its role for Sentinel clients, and the faults of its disk and credentials.
func collectHealth(s *admin.State, gauge func(*prometheus.Desc, float64, ...string)) {
	for _, h := range s.Hearings {
		node := strconv.FormatUint(uint64(h.Node), 10)
		gauge(linkHealthy, boolValue(status.LinkStateOf(h) == status.LinkOK), node)
		if h.RoundTrip > 0 {
			gauge(roundTrip, h.RoundTrip.Seconds(), node)
		}
	}
	gauge(sentinelMaster, boolValue(s.ID != 0 && s.Map.SentinelMaster == ring.NodeID(s.ID)))
	credentials := s.Process.Credentials
	if credentials.CAExpiry != 0 {
		gauge(caExpiry, float64(credentials.CAExpiry))
	}
	faulty := func(h wire.Hearing) bool { return status.LinkStateOf(h) != status.LinkOK }
	gauge(warning, boolValue(slices.ContainsFunc(s.Hearings, faulty)), "link_faulty")
	gauge(warning, boolValue(s.SlowDisk), "disk_slow")
	gauge(warning, boolValue(s.Process.DirectoryDeleted || s.Process.MissingFile != ""), "file_missing")
	gauge(warning, boolValue(credentials.Rejected != ""), "credentials_rejected")
	gauge(warning, boolValue(credentials.CertificateExpiring), "certificate_expiring")
	gauge(warning, boolValue(credentials.CAExpiring), "ca_expiring")
}
