package server

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"

	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// Errors to compare with [errors.Is].
var (
	// ErrInvalidConfig matches errors about an option that is invalid, missing or does not apply.
	ErrInvalidConfig = errors.New("invalid configuration")
	// ErrRemoved matches the error of a node that was removed from its cluster. Its data directory cannot be used
	// again.
	ErrRemoved = node.ErrRemoved
	// ErrPanic matches the error of a node that found a bug in itself. The message includes the stack.
	ErrPanic = errors.New("the node panicked")
	// ErrStopped is returned by Ready for a node or cluster that was shut down.
	ErrStopped = errors.New("the node was shut down")
)

// A describedError has a message of its own, and matches its causes.
type describedError struct {
	message string
	causes  []error
}

func (e *describedError) Error() string   { return e.message }
func (e *describedError) Unwrap() []error { return e.causes }

// invalid makes err match [ErrInvalidConfig].
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return &describedError{err.Error(), []error{err, ErrInvalidConfig}}
}

// Messages in this package and below it name flags and subcommands, so that operators can search the source and the
// manual for them. A fieldNames translates those names for programs that embed a node. It holds the names that
// depend on the configuration type, and [commonFields] holds the rest.
type fieldNames map[string]string

var (
	commonFields = fieldNames{
		"--data-dir": "DataDir", "--advertise": "Addr", "--advertise-redis": "RedisAddr", "--listen": "ListenAddr",
		"--listen-redis": "RedisListenAddr", "--http": "HTTPAddr", "--zone": "Zone", "--join": "Join", "--replace": "Replace",
		"--advertise-replica": "ReplicaAddr", "--listen-replica": "ReplicaListenAddr",
		"--advertise-standalone": "StandaloneAddr", "--listen-standalone": "StandaloneListenAddr", "--standalone-port": "StandalonePort",
		"--advertise-sentinel": "SentinelAddr", "--listen-sentinel": "SentinelListenAddr", "--sentinel-port": "SentinelPort",
		"--cluster": "ClusterName", "--members": "Members", "--node": "ID", "--partitions": "Partitions",
		"--replication-factor": "ReplicationFactor", "--max-memory": "MaxMemory", "--pipeline-order": "PipelineOrder",
		"--cluster-mode": "ClusterMode",
		"--idle-timeout": "Tuning.IdleTimeout", "--max-clients": "Tuning.MaxClients",
		"--memory-budget": "MemoryBudget", "--expect": "Expect", "--timeout": "Timeout", "--grace": "GracePeriod", "--nodes": "Nodes", "--port": "Port",

		"--secret-file": "Security.SecretFile", "--secret-optional": "Security.SecretOptional", "--secret-strict": "Security.SecretStrict",
		"--password-file": "Security.PasswordFile", "--tls-cert": "Security.CertFile", "--tls-key": "Security.KeyFile",
		"--tls-ca": "Security.CAFile", "--tls-auth-clients": "Security.RedisClientCerts", "--sentinel-login": "Security.SentinelLogin",
		"--allow-open-ports": "Security.AllowOpenPorts",

		"--election-timeout": "Tuning.ElectionTimeout", "--heartbeat": "Tuning.Heartbeat", "--clock-drift": "Tuning.ClockDrift",
		"--snapshot-every": "Tuning.SnapshotBytes", "--snapshot-rate": "Tuning.SnapshotRate",
		"--journal-generation": "Tuning.CompactionBytes", "--compare-every": "Tuning.CompareInterval",
	}
	configFields = fieldNames{"": "Config."}
	localFields  = fieldNames{"": "LocalConfig."}
	initFields   = fieldNames{"": "InitConfig.", "--election-timeout": "InitConfig.ElectionTimeout", "--heartbeat": "Tuning.Heartbeat"}

	flagName    = regexp.MustCompile(`(^|\s)--[a-z][a-z-]*`)
	subcommands = strings.NewReplacer("'understudy init'", "server.Init", "'understudy serve'", "server.Start")
)

func (f fieldNames) translate(message string) string {
	return flagName.ReplaceAllStringFunc(subcommands.Replace(message), func(match string) string {
		space, flag, _ := strings.Cut(match, "--")
		switch flag = "--" + flag; {
		case f[flag] != "":
			return space + f[flag]
		case commonFields[flag] != "":
			return space + f[""] + commonFields[flag]
		}
		return match
	})
}

// error translates the flag names in err to field names, unless the caller is the understudy binary.
func (f fieldNames) error(p *setup.Process, err error) error {
	if err == nil || p != nil {
		return err
	}
	if message := f.translate(err.Error()); message != err.Error() {
		return &describedError{message, []error{err}}
	}
	return err
}

// logger returns a logger that translates flag names in the same way.
func (f fieldNames) logger(p *setup.Process, log *slog.Logger) *slog.Logger {
	if p != nil {
		return log
	}
	return slog.New(translator{log.Handler(), f})
}

type translator struct {
	slog.Handler
	fields fieldNames
}

func (t translator) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, t.fields.translate(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok {
			a.Value = slog.AnyValue(t.fields.error(nil, err))
		}
		out.AddAttrs(a)
		return true
	})
	return t.Handler.Handle(ctx, out)
}

func (t translator) WithAttrs(attrs []slog.Attr) slog.Handler {
	return translator{t.Handler.WithAttrs(attrs), t.fields}
}

func (t translator) WithGroup(name string) slog.Handler {
	return translator{t.Handler.WithGroup(name), t.fields}
}
