package data

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/store"
)

// addKeyFile lets a subcommand take its first argument from a file. Linux limits an argument to 128 KiB, which is less than the
// longest key.
func addKeyFile(cmd *cobra.Command) {
	var path string
	cmd.Flags().StringVar(&path, "key-file", "", "`file` whose exact bytes are the key, in place of the argument KEY")
	cli.NotFromEnvironment(cmd.Flags(), "key-file")
	checkArgs, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if path != "" {
			args = append([]string{"KEY"}, args...)
		}
		return checkArgs(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if path == "" {
			return run(cmd, args)
		}
		key, err := readKey(path)
		if err != nil {
			return err
		}
		return run(cmd, append([]string{key}, args...))
	}
}

func readKey(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	key, err := io.ReadAll(io.LimitReader(file, store.MaxKeyBytes+1))
	if len(key) > store.MaxKeyBytes {
		return "", fmt.Errorf("the key in %s exceeds the limit of %d bytes", path, store.MaxKeyBytes)
	}
	return string(key), err
}
