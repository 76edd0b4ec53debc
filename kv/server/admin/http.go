package admin

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/internal/goclients"
	"github.com/understudy-kv/understudy/kv/server/resp"
)

const (
	// MaxConnections is how many connections a [Server] keeps by default.
	MaxConnections = 16
	// livenessTimeout is how long a node counts as alive after its last answer.
	livenessTimeout = 30 * time.Second
)

// A Config describes a [Server].
type Config struct {
	// Monitor is nil for a process that belongs to no cluster yet. Such a process is alive but not ready,
	// and has neither metrics nor profiles.
	Monitor *Monitor
	// OutOfService, unless nil, is [resp.Server.OutOfService]. It makes /servez fail.
	OutOfService func() bool
	// Stopping, unless nil, is called for each request of /servez, and makes it fail. It may delay the answer.
	Stopping func(*http.Request) bool
	// Metrics serves /metrics, and Profiles serves /debug/pprof/. Either may be nil. This package imports neither
	// Prometheus nor net/http/pprof, because both add handlers to [http.DefaultServeMux].
	Metrics, Profiles http.Handler
	// Password, unless nil, protects profiles. It checks the password of HTTP basic authentication.
	Password func(password []byte) bool
	// Connections is how many connections are kept, [MaxConnections] if zero. Each further connection
	// replaces the connection that was used least recently.
	Connections int
	Log         *slog.Logger
}

// An Exporter produces the metrics of one node. Package metrics has one for Prometheus. A node calls
// ObserveCommands and then Handler once, when it starts.
type Exporter interface {
	// ObserveSync records how long it took to make a journal batch durable.
	ObserveSync(time.Duration)
	// ObserveCommands returns a store that measures the calls that it passes on.
	ObserveCommands(resp.Store) resp.Store
	// ObserveDirectRead records how long a read took that did not pass through that store.
	ObserveDirectRead(time.Duration)
	// Handler returns the handler of /metrics.
	Handler(Node) http.Handler
}

// A Node is what an [Exporter] reads.
type Node struct {
	Version     string
	Directory   string // the data directory
	Monitor     *Monitor
	Redis       func() resp.Stats
	Peers       func() tcp.Stats
	GoClients   func() goclients.Totals
	DeadLetters func() uint64
	// Certificate is the file of the node's certificate. Expiry is nil if there is none.
	Certificate string
	Expiry      func() time.Time
}

// A Server answers the HTTP requests of load balancers, Kubernetes, Prometheus and similar tools.
type Server struct {
	http  http.Server
	ended chan struct{}
}

// Serve answers the clients that connect to l until [Server.Close].
func (c Config) Serve(l net.Listener) *Server {
	s := &Server{ended: make(chan struct{}), http: http.Server{
		Handler:        c.handler(),
		ReadTimeout:    5 * time.Second,
		WriteTimeout:   time.Minute, // a profile adds its own duration
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
		ConnState:      newConnectionPool(cmp.Or(c.Connections, MaxConnections)).track,
		ErrorLog:       slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug), // these errors concern misbehaving clients
	}}
	go func() {
		defer close(s.ended)
		_ = s.http.Serve(l) // returns when the server is closed
	}()
	return s
}

// Close stops the server and closes all connections.
func (s *Server) Close() {
	_ = s.http.Close()
	<-s.ended
}

func (c Config) handler() http.Handler {
	mux, m := http.NewServeMux(), c.Monitor
	if m == nil {
		mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
		mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "not ready: this process is not part of a cluster yet", http.StatusServiceUnavailable)
		})
		return mux
	}
	handlePage(mux, m)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { writeReadiness(w, r, m.State()) })
	mux.HandleFunc("GET /servez", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), probeWait)
		defer cancel()
		s := *m.State()
		if s.lacksOnlyCopies || s.isOnlyLeftBehind() || m.sharesFailure(ctx, &s) {
			s.Problems = nil
		}
		if s.Ready() && r.URL.Query().Has("majority") && m.blocksEvictions(ctx, &s) {
			s.Problems = []string{"a replica cannot count toward its majority, because it is left behind, has stopped or needs a snapshot"}
		}
		if c.OutOfService != nil && c.OutOfService() {
			s.Problems = append(slices.Clip(s.Problems), router.ErrOutOfService.Error())
		}
		if c.Stopping != nil && c.Stopping(r) && s.Ready() {
			s.Problems = []string{"the node is shutting down"}
		}
		writeReadiness(w, r, &s)
	})
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		if silence := time.Since(m.State().LastAnswer); silence > livenessTimeout {
			http.Error(w, fmt.Sprintf("the node has not responded for %v", silence.Round(time.Second)), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	if c.Metrics != nil {
		mux.Handle("GET /metrics", c.Metrics)
	}
	if c.Profiles != nil {
		mux.HandleFunc("GET /debug/pprof/", loopbackOnly(c.withPassword(c.Profiles.ServeHTTP)))
	}
	return mux
}

// writeReadiness responds in the style of Kubernetes components, with "ok" or a list of problems.
func writeReadiness(w http.ResponseWriter, r *http.Request, s *State) {
	if !s.Ready() {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "not ready")
	}
	if r.URL.Query().Has("verbose") {
		for _, text := range s.Problems {
			fmt.Fprintln(w, "[-] "+text)
		}
		fmt.Fprintf(w, "node %v, %d replicas\n", s.ID, len(s.Replicas))
	}
	if s.Ready() {
		fmt.Fprintln(w, "ok")
	}
}

// loopbackOnly refuses requests from other machines, because profiles reveal internals and cost CPU time.
func loopbackOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		from, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !from.Addr().Unmap().IsLoopback() {
			http.Error(w, "profiles are available only on this machine: connect to a loopback address", http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

func (c Config) withPassword(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); c.Password != nil && !c.Password([]byte(password)) {
			w.Header().Set("WWW-Authenticate", `Basic realm="understudy", charset="UTF-8"`)
			http.Error(w, "profiles require the cluster's secret: send it as the password, with any user name", http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}
