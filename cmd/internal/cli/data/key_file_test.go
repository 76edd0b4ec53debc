package data

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestTheLongestKeyComesFromAFile(t *testing.T) {
	nodes, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Shutdown(context.Background())
	path := filepath.Join(t.TempDir(), "key")
	for _, step := range []struct {
		keyBytes      int
		command, want string
		code          int
	}{
		{store.MaxKeyBytes, "put 1", "", cli.ExitOK},
		{store.MaxKeyBytes, "incr 4", "5\n", cli.ExitOK},
		{store.MaxKeyBytes, "cas 5 6", "", cli.ExitOK},
		{store.MaxKeyBytes - 1, "get", "no such key", 1},
		{store.MaxKeyBytes + 1, "get", "exceeds the limit of 262144 bytes", 1},
		{store.MaxKeyBytes, "get other", "wrong number of arguments", cli.ExitUsage},
		{store.MaxKeyBytes, "get", "6\n", cli.ExitOK},
		{store.MaxKeyBytes, "del", "", cli.ExitOK},
	} {
		if err := os.WriteFile(path, []byte(strings.Repeat("k", step.keyBytes)), 0o600); err != nil {
			t.Fatal(err)
		}
		args := append(strings.Fields(step.command), "--key-file", path, "--addr", nodes.Addrs()[0])
		code, out, errs := clitest.Run(t, clitest.Root(Commands()...), args...)
		if code != step.code || !strings.Contains(out+errs, step.want) {
			t.Errorf("%s with %d bytes: exit code %d, %q, %.200q", step.command, step.keyBytes, code, out, errs)
		}
	}
}
