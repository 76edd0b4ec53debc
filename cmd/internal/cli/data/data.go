// Package data implements the subcommands that read and write single keys.
package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// Commands returns the subcommands of this package.
func Commands() []*cobra.Command {
	commands := []*cobra.Command{newGet(), newPut(), newDel(), newIncr(), newCas()}
	for _, cmd := range commands {
		addKeyFile(cli.TakesAnyWord(cmd))
	}
	return commands
}

// A keyCommand describes a subcommand that runs one operation on a key.
type keyCommand struct {
	use, short, long string
	args             cobra.PositionalArgs
	do               func(ctx context.Context, c *client.Client, args []string, out io.Writer) error
}

func (v keyCommand) command() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: v.use, Short: v.short, Long: v.long, Args: v.args,
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.With(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				return v.do(ctx, c, args, cmd.OutOrStdout())
			})
		},
	}
	f.AddForKeys(cmd.Flags())
	return cmd
}

// errAbsent is the error of a subcommand whose key does not exist.
var errAbsent = errors.New("no such key")

func newDel() *cobra.Command {
	return keyCommand{
		use: "del KEY", short: "Delete a key (exit code 1 if it does not exist)", args: cli.Exactly(1),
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
	return keyCommand{
		use: "incr KEY [BY]", short: "Increment the integer at a key and print the result",
		args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				if _, err := strconv.ParseInt(args[1], 10, 64); err != nil {
					return cli.Usage(fmt.Errorf("the increment must be a 64-bit integer, not %q", args[1]))
				}
				return nil
			}
			return cli.Exactly(1)(cmd, args)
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
	return keyCommand{
		use: "cas KEY EXPECTED VALUE", short: "Set a key if it has the expected value (exit code 1 otherwise)",
		args: cli.Exactly(3),
		do: func(ctx context.Context, c *client.Client, args []string, out io.Writer) error {
			swapped, err := c.CompareAndSet(ctx, args[0], []byte(args[1]), []byte(args[2]))
			if err == nil && !swapped {
				err = fmt.Errorf("key %.200q does not have the expected value", args[0])
			}
			return err
		},
	}.command()
}

func newGet() *cobra.Command {
	var f cli.ClientFlags
	var file string
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key (exit code 1 if it does not exist)",
		Long: `Print the value of a key, followed by a newline. With --file, write the exact value to a
file instead. Only its owner can read a new file, and an existing file keeps its mode. Values
of any size are supported, but large ones need a longer --timeout.

On a terminal, control characters and invalid UTF-8 are shown as escapes such as \x1b. A
pipe or file receives the exact bytes.`,
		Args: cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.With(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
				if file != "" {
					return getFile(ctx, c, args[0], file)
				}
				return get(ctx, c, args[0], cmd.OutOrStdout())
			})
		},
	}
	f.AddForKeys(cmd.Flags())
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

// getFile writes a value to a file. After a failure, an existing file is unchanged.
func getFile(ctx context.Context, c *client.Client, key, path string) error {
	part, err := os.CreateTemp(filepath.Dir(path), ".understudy-get-*")
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", path, errors.Unwrap(err))
	}
	defer os.Remove(part.Name())
	defer part.Close()
	if err := download(ctx, c, key, part); err != nil {
		return err
	}
	if err := errors.Join(inheritAccess(part, path), part.Sync(), part.Close()); err != nil {
		return err
	}
	return os.Rename(part.Name(), path)
}

// inheritAccess gives a private file the owner, group and mode of the file that it replaces, if any. If the owner or the group cannot
// be kept, the file stays private, because the same mode would admit other users.
func inheritAccess(file *os.File, replaced string) error {
	info, err := os.Stat(replaced)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	mode, owner := info.Mode().Perm(), info.Sys().(*syscall.Stat_t)
	if file.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		mode &= 0o700
	}
	if err := file.Chmod(mode); !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, os.ErrPermission) { // as on FAT
		return err
	}
	return nil
}

func download(ctx context.Context, c *client.Client, key string, out io.Writer) error {
	_, found, err := c.Download(ctx, key, out)
	if err == nil && !found {
		err = errAbsent
	}
	return err
}

func newPut() *cobra.Command {
	var f cli.ClientFlags
	var file string
	cmd := &cobra.Command{
		Use:     "put KEY VALUE | put KEY --file FILE",
		Aliases: []string{"set"},
		Short:   "Set the value of a key",
		Long: `Set the value of a key. With --file, read the value from a file of up to 512 MiB, or from
standard input if the file name is -.

The write is atomic at every size: other clients never see a part of the value, and an
interrupted write leaves the old value or the whole new one. Standard input is read to its
end before anything is written. Large values need a longer --timeout.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if file != "" {
				return cli.Exactly(1)(cmd, args)
			}
			return cli.Exactly(2)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.With(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, c *client.Client) error {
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
	f.AddForKeys(cmd.Flags())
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

func upload(ctx context.Context, c *client.Client, key string, in io.Reader) error {
	_, err := c.Upload(ctx, key, in)
	return err
}
