package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/store"
)

// ClientFlags are the flags with which a subcommand connects to a cluster.
type ClientFlags struct {
	Addresses []string
	Timeout   time.Duration
	TLS       TLSFlags
	Secret    SecretFlags
	Database  int
	login     loginFlags
	// OnlyAddresses turns off the fallback to UNDERSTUDY_JOIN, for a subcommand that asks about one particular node.
	OnlyAddresses bool
	addrFlag      *pflag.Flag
}

// Add declares the flags.
func (f *ClientFlags) Add(flags *pflag.FlagSet) {
	f.Addresses = []string{"127.0.0.1:7100"}
	flags.Var(List(&f.Addresses), "addr", "comma-separated host:port addresses of one or more nodes")
	f.addrFlag = flags.Lookup("addr")
	flags.DurationVar(&f.Timeout, "timeout", 5*time.Second, "time limit for the operation, including retries")
	f.TLS.Add(flags, "of this client")
	f.Secret.Add(flags)
}

// AddForKeys adds the flags of a subcommand that works on keys.
func (f *ClientFlags) AddForKeys(flags *pflag.FlagSet) {
	f.Add(flags)
	flags.IntVar(&f.Database, "db", 0, "number of the database, from 0 to 15")
	f.login.add(flags)
}

// Validate checks the values of the flags. It reads no files.
func (f *ClientFlags) Validate() error {
	switch {
	case f.Timeout <= 0:
		return errors.New("--timeout must be greater than 0")
	case f.Database < 0 || f.Database >= store.Databases:
		return fmt.Errorf("--db is %d; it must be from 0 to %d", f.Database, store.Databases-1)
	case len(f.Addresses) == 0:
		return errors.New("--addr is empty: specify a node, such as 127.0.0.1:" + setup.PeerPort)
	}
	return setup.CheckAddresses("addr", setup.PeerPort, f.Addresses...)
}

// Config validates the flags, and loads the credentials that they name.
func (f *ClientFlags) Config(errs io.Writer) (client.Config, error) {
	if err := f.Validate(); err != nil {
		return client.Config{}, Usage(err)
	}
	log := slog.New(slog.NewTextHandler(errs, &slog.HandlerOptions{Level: slog.LevelError}))
	password, secret, err := f.login.load(f.Secret)
	if err != nil {
		return client.Config{}, Usage(err)
	}
	secured, err := clientCredentials(secret, f.TLS, log)
	config := client.Config{
		Addresses: f.Addresses, Timeout: f.Timeout, Database: f.Database, User: f.login.user, Password: string(password),
		TLS: secured.TLS, Secret: secured.Secret, SecretOptional: secured.SecretOptional, Log: log,
	}
	return config, Usage(err)
}

// Connect calls dial with the configuration of the flags. If --addr is not given and the local node does not answer, it
// calls dial again with the addresses in UNDERSTUDY_JOIN. The local node comes first, because it may belong to another cluster.
func Connect[C any](ctx context.Context, f *ClientFlags, errs io.Writer, dial func(context.Context, client.Config) (C, error)) (c C, err error) {
	config, err := f.Config(errs)
	if err != nil {
		return c, err
	}
	var others []string
	_ = List(&others).Set(os.Getenv(joinVariable)) // it never fails
	if len(others) > 0 && f.addrFlag != nil && !f.addrFlag.Changed && !f.OnlyAddresses {
		local, cancel := context.WithTimeout(ctx, f.Timeout/2)
		defer cancel()
		if c, err = dial(local, config); !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			return c, explainConnect(err)
		}
		fmt.Fprintf(errs, "understudy: no node answers at %s, so using %s\n", f.Addresses[0], joinVariable)
		config.Addresses = others
	}
	c, err = dial(ctx, config)
	return c, explainConnect(err)
}

const joinVariable = VariablePrefix + "JOIN"

// explainConnect adds advice to the error of a connection attempt.
func explainConnect(err error) error {
	switch {
	case errors.Is(err, client.ErrSecret):
		return &ExitError{Code: ExitFailure, Cause: err} // final, even for subcommands that wait
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w\nCheck that the node is running, and that --addr is its peer address", err)
	}
	return err
}

// With connects to the cluster, calls do, and closes the client. The context that do receives ends after --timeout.
func (f *ClientFlags) With(ctx context.Context, errs io.Writer, do func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	c, err := Connect(ctx, f, errs, client.New)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}

// WithObserver is like [ClientFlags.With], for a subcommand that only asks nodes for their status. It keeps using
// --addr for the first node instead of the advertised address, so that it works through a mapped port.
func (f *ClientFlags) WithObserver(ctx context.Context, errs io.Writer, do func(context.Context, *router.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	c, err := Connect(ctx, f, errs, func(ctx context.Context, config client.Config) (*router.Client, error) {
		return router.New(ctx, router.Config{
			Addresses: config.Addresses, TLS: config.TLS, Secret: config.Secret, SecretOptional: config.SecretOptional,
			Timeout: config.Timeout, Log: config.Log, KeepFirstAddress: true,
		})
	})
	if err != nil {
		return err
	}
	defer c.Close()
	return do(ctx, c)
}
