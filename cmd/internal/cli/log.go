package cli

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/pflag"
)

// LogFlags set the level and format of a long-running subcommand's log.
type LogFlags struct {
	Level  string
	Format string
}

// Add declares the flags, with a default level.
func (f *LogFlags) Add(flags *pflag.FlagSet, level string) {
	flags.StringVar(&f.Level, "log-level", level, "minimum log level: debug, info, warn or error")
	flags.StringVar(&f.Format, "log-format", "text", "log format: text or json")
}

// Logger returns a logger that writes to w.
func (f LogFlags) Logger(w io.Writer) (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.Level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: choose debug, info, warn or error", f.Level)
	}
	options := &slog.HandlerOptions{Level: level}
	switch f.Format {
	case "text":
		return slog.New(slog.NewTextHandler(w, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(w, options)), nil
	}
	return nil, fmt.Errorf("--log-format %q: choose text or json", f.Format)
}
