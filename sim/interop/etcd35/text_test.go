package etcd35

import (
	"os"
	"strings"
	"testing"
)

// TestAdaptersAreEqual checks that the adapters for two versions are the same code. They cannot be shared, because the
// module was moved and its types have different import paths.
func TestAdaptersAreEqual(t *testing.T) {
	here, err := os.ReadFile("replica.go")
	if err != nil {
		t.Fatal(err)
	}
	there, err := os.ReadFile("../etcd36/replica.go")
	if err != nil {
		t.Fatal(err)
	}
	moved := strings.NewReplacer("package etcd36", "package etcd35", `"go.etcd.io/raft/`, `"go.etcd.io/etcd/raft/`)
	if moved.Replace(string(there)) != string(here) {
		t.Error("replica.go is not that of etcd36")
	}
}
