package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
)

// clientFlags say how to reach a cluster.
type clientFlags struct {
	addresses []string
	timeout   time.Duration
	tls       tlsFlags
	secret    secretFlags
	database  int
}

func (f *clientFlags) add(flags *pflag.FlagSet) {
	f.addresses = []string{"127.0.0.1:7100"}
	flags.Var(&list{items: &f.addresses}, "addr", "comma-separated host:port addresses of one or more nodes")
	flags.DurationVar(&f.timeout, "timeout", 5*time.Second, "time limit for the operation, including retries")
	f.tls.add(flags, "of this client")
	f.secret.add(flags)
}

// addForKeys adds the flags of a subcommand that works on keys.
func (f *clientFlags) addForKeys(flags *pflag.FlagSet) {
	f.add(flags)
	flags.IntVar(&f.database, "db", 0, "number of the database, from 0 to 15")
}

func (f *clientFlags) validate() error {
	switch {
	case f.timeout <= 0:
		return errors.New("--timeout must be greater than 0")
	case f.database < 0 || f.database >= kv.Databases:
		return fmt.Errorf("--db is %d; it must be from 0 to %d", f.database, kv.Databases-1)
	case len(f.addresses) == 0:
		return errors.New("--addr is empty: specify a node, such as 127.0.0.1:" + examplePort)
	}
	return checkAddresses("addr", examplePort, f.addresses...)
}

// config validates the flags, and loads the credentials that they name.
func (f *clientFlags) config(errs io.Writer) (client.Config, error) {
	if err := f.validate(); err != nil {
		return client.Config{}, usage(err)
	}
	log, err := logFlags{level: "error", format: "text"}.logger(errs)
	if err != nil {
		return client.Config{}, err
	}
	secured, err := clientCredentials(f.secret, f.tls, log)
	config := clientConfig(secured, log, f.addresses...)
	config.Timeout, config.Database = f.timeout, f.database
	return config, usage(err)
}

// explainConnect adds advice to the error of a connection attempt.
func explainConnect(err error) error {
	switch {
	case errors.Is(err, client.ErrSecret):
		return &exitError{code: exitFailure, cause: err} // final, even for subcommands that wait
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w\nCheck that the cluster is running, and that --addr is the peer address of a node", err)
	}
	return err
}

// with connects, does something, and disconnects.
func (f *clientFlags) with(ctx context.Context, errs io.Writer, do func(context.Context, *client.Client) error) error {
	config, err := f.config(errs)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	c, err := client.New(ctx, config)
	if err != nil {
		return explainConnect(err)
	}
	defer c.Close()
	return do(ctx, c)
}

// withObserver is like with, for a subcommand that only asks nodes for their status. The node at --addr is asked at that
// address, which may be a mapped port.
func (f *clientFlags) withObserver(ctx context.Context, errs io.Writer, do func(context.Context, *router.Client) error) error {
	config, err := f.config(errs)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	c, err := router.New(ctx, router.Config{
		Addresses: config.Addresses, TLS: config.TLS, Secret: config.Secret, SecretOptional: config.SecretOptional,
		Timeout: config.Timeout, Log: config.Log, KeepFirstAddress: true,
	})
	if err != nil {
		return explainConnect(err)
	}
	defer c.Close()
	return do(ctx, c)
}

// A verb is a command that does one thing with a client.
type verb struct {
	use, short, long string
	args             cobra.PositionalArgs
	do               func(ctx context.Context, c *client.Client, args []string, out io.Writer) error
}

func (v verb) command() *cobra.Command {
	var f clientFlags
	cmd := &cobra.Command{
		Use: v.use, Short: v.short, Long: v.long, Args: v.args,
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				return v.do(ctx, c, args, cmd.OutOrStdout())
			})
		},
	}
	f.addForKeys(cmd.Flags())
	return cmd
}

// errAbsent ends a verb that found no key.
var errAbsent = errors.New("no such key")

func newDel() *cobra.Command {
	return verb{
		use: "del KEY", short: "Delete a key (exit code 1 if it does not exist)", args: exactly(1),
		do: func(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
			existed, err := c.Delete(ctx, args[0])
			if err == nil && !existed {
				err = errAbsent
			}
			return err
		},
	}.command()
}

func newIncr() *cobra.Command {
	return verb{
		use: "incr KEY [BY]", short: "Increment the integer at a key and print the result",
		args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				if _, err := strconv.ParseInt(args[1], 10, 64); err != nil {
					return usage(fmt.Errorf("the increment must be a 64-bit integer, not %q", args[1]))
				}
				return nil
			}
			return exactly(1)(cmd, args)
		},
		do: func(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
			by := int64(1)
			if len(args) == 2 {
				by, _ = strconv.ParseInt(args[1], 10, 64) // checked with the arguments
			}
			sum, err := c.Increment(ctx, args[0], by)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(out, sum)
			return err
		},
	}.command()
}

func newCas() *cobra.Command {
	return verb{
		use: "cas KEY EXPECTED VALUE", short: "Set a key if it has the expected value (exit code 1 otherwise)",
		args: exactly(3),
		do: func(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
			swapped, err := c.CompareAndSet(ctx, args[0], []byte(args[1]), []byte(args[2]))
			if err == nil && !swapped {
				err = fmt.Errorf("key %q does not have the expected value", args[0])
			}
			return err
		},
	}.command()
}

func newGet() *cobra.Command {
	var f clientFlags
	var file string
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key (exit code 1 if it does not exist)",
		Long: `Print the value of a key, followed by a newline. With --file, write the exact value to a
file instead. Values of any size are supported, but large ones need a longer --timeout.

On a terminal, control characters and invalid UTF-8 are shown as escapes such as \x1b. A
pipe or file receives the exact bytes.`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				if file != "" {
					return getFile(ctx, c, args[0], file)
				}
				return get(ctx, c, args[0], cmd.OutOrStdout())
			})
		},
	}
	f.addForKeys(cmd.Flags())
	cmd.Flags().StringVar(&file, "file", "", "file to write the value to")
	return cmd
}

func get(ctx context.Context, c *client.Client, key string, out io.Writer) error {
	if err := download(ctx, c, key, out); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out)
	return err
}

// getFile writes the whole value to a file, or leaves what is there as it is.
func getFile(ctx context.Context, c *client.Client, key, path string) error {
	part, err := os.Create(path + ".part")
	if err != nil {
		return err
	}
	err = errors.Join(download(ctx, c, key, part), part.Close())
	if err != nil {
		return errors.Join(err, os.Remove(part.Name()))
	}
	return os.Rename(part.Name(), path)
}

func download(ctx context.Context, c *client.Client, key string, out io.Writer) error {
	_, found, err := c.Download(ctx, key, out)
	if err == nil && !found {
		err = errAbsent
	}
	return err
}

func newPut() *cobra.Command {
	var f clientFlags
	var file string
	cmd := &cobra.Command{
		Use:     "put KEY VALUE | put KEY --file FILE",
		Aliases: []string{"set"},
		Short:   "Set the value of a key",
		Long: `Set the value of a key. With --file, read the value from a file of up to 512 MiB, or from
standard input if the file name is -.

A value larger than 4 MiB is written in chunks, so the write is not atomic: other clients
can see a partial value, and an interrupted upload leaves one behind. Large values need a
longer --timeout.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if file != "" {
				return exactly(1)(cmd, args)
			}
			return exactly(2)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.with(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				switch file {
				case "":
					return c.Put(ctx, args[0], []byte(args[1]))
				case "-":
					return upload(ctx, c, args[0], cmd.InOrStdin())
				}
				return putFile(ctx, c, args[0], file)
			})
		},
	}
	f.addForKeys(cmd.Flags())
	cmd.Flags().StringVar(&file, "file", "", "file to read the value from, or - for standard input")
	return cmd
}

func putFile(ctx context.Context, c *client.Client, key, path string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	return upload(ctx, c, key, in)
}

// upload says how far it came: so much of the value is there.
func upload(ctx context.Context, c *client.Client, key string, in io.Reader) error {
	size, err := c.Upload(ctx, key, in)
	if err != nil && size > 0 {
		err = fmt.Errorf("only the first %d bytes were written: %w", size, err)
	}
	return err
}
