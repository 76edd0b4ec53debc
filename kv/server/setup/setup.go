// Package setup holds what package server shares with the understudy binary: address checks, credential files,
// memory sizes and the hooks of a dedicated process. Programs that embed a node do not need it.
//
// Errors name command-line flags. Package server translates them to field names for other programs.
package setup

import (
	"io"
	"log/slog"
	"net/http"

	"github.com/understudy-kv/understudy/actors/disk"
)

// HTTPPort is the default port for health checks and metrics.
const HTTPPort = "7200"

// A Process describes the understudy binary to package server.
//
// With a Process, errors and logs name flags instead of fields. Start waits for init on an empty data directory,
// and tolerates options that only init needs, because both subcommands read one environment. StartLocal does not
// wait until the cluster is ready.
type Process struct {
	// Version is reported in INFO and in the metrics.
	Version string
	// Out receives progress messages, one line per call. Otherwise they are logged.
	Out io.Writer
	// Warnings, unless nil, receives a local cluster's warnings about its security settings.
	Warnings *slog.Logger
	// DefaultHTTP means that the user did not choose the HTTP address. The node then avoids the ports of other members,
	// and runs without HTTP if the port is taken.
	DefaultHTTP bool
	// Profiles, unless nil, serves /debug/pprof/ at the HTTP address.
	Profiles http.Handler
	// Unnamed makes an empty cluster name count as the name, instead of selecting the default.
	Unnamed bool
	// RecalledSentinelLogin reports that the Sentinel login option comes from the previous start. It is then no error that
	// the node has no Sentinel port, because an earlier release may have run in between and closed it.
	RecalledSentinelLogin bool
	// OnOpen, unless nil, is called when the node has locked its data directory, before it answers anyone. An error
	// ends the start.
	OnOpen func(*disk.Store) error
	// MemoryLimit applies to a node that has a memory budget, and no size as its memory limit.
	MemoryLimit LimitChoice
	// OnMemory, unless nil, is called once during the start of each node.
	OnMemory func(NodeMemory)
	// ReducedMemory, unless nil, returns the memory that the system grants the process if that is below its budget, and
	// otherwise zero. It must not block.
	ReducedMemory func() int64
	// OnShrunk is called when an idle node has freed much memory, and OnLongJob while a long command runs. They
	// may be nil, and must not block.
	OnShrunk, OnLongJob func()
}
