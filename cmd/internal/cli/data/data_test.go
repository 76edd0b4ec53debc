package data

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestGetKeepsFilesPrivate(t *testing.T) {
	nodes, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Shutdown(context.Background())
	run := func(args ...string) {
		if code, _, errs := clitest.Run(t, clitest.Root(Commands()...), append(args, "--addr", nodes.Addrs()[0])...); code != cli.ExitOK {
			t.Fatalf("%v: exit code %d, %q", args, code, errs)
		}
	}
	run("put", "k", "private")
	path := filepath.Join(t.TempDir(), "value")
	for i, want := range []os.FileMode{0o600, 0o600, 0o400, 0o640} { // the first call creates the file
		if err := os.Chmod(path, want); err != nil && i > 0 {
			t.Fatal(err)
		}
		run("get", "k", "--file", path)
		if info, err := os.Stat(path); err != nil || info.Mode() != want || info.Size() != 7 {
			t.Errorf("got %+v (%v), want the mode %v", info, err, want)
		}
	}
}
