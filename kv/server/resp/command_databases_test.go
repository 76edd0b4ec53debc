package resp

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
)

// The keys a and b are in different partitions.
func TestDatabasesOfSeveralPartitions(t *testing.T) {
	const ok, queued = "+OK\r\n", "+QUEUED\r\n"
	play(t, []row{
		{"SET a zero", ok, ""},
		{"SELECT 1", ok, ""},
		{"RANDOMKEY", "$-1\r\n", "_\r\n"},
		{"SET a one", ok, ""},
		{"SET b two EX 100", ok, ""},
		{"MGET a b", "*2\r\n$3\r\none\r\n$3\r\ntwo\r\n", ""},
		{"EXISTS a" + strings.Repeat(" b", store.MaxOps), ":4097\r\n", ""},
		{"DBSIZE", ":2\r\n", ""},
		{"KEYS b", "*1\r\n$1\r\nb\r\n", ""},
		{"MOVE b 15", ":1\r\n", ""},
		{"SWAPDB 15 1", ok, ""},
		{"MGET a b", "*2\r\n$-1\r\n$3\r\ntwo\r\n", "*2\r\n_\r\n$3\r\ntwo\r\n"},
		{"SWAPDB 1 15", ok, ""},
		{"FLUSHDB", ok, ""},
		{"DBSIZE", ":0\r\n", ""},

		{"MULTI", ok, ""},
		{"SELECT 0", queued, ""},
		{"DISCARD", ok, ""},
		{"EXISTS a", ":0\r\n", ""},
		{"MULTI", ok, ""},
		{"SELECT 15", queued, ""},
		{"GET b", queued, ""},
		{"EXEC", "*2\r\n+OK\r\n$3\r\ntwo\r\n", ""},
		{"EXISTS b", ":1\r\n", ""},

		{"RESET", "+RESET\r\n", ""},
		{"GET a", "$4\r\nzero\r\n", ""},
		{"INFO keyspace", "$77\r\n# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\ndb15:keys=1,expires=1,avg_ttl=0\r\n\r\n", ""},
		{"FLUSHALL", ok, ""},
		{"INFO keyspace", "$12\r\n# Keyspace\r\n\r\n", ""},
		{"CONFIG GET databases", "*2\r\n$9\r\ndatabases\r\n$2\r\n16\r\n", ""},
	})
}

func TestClientInfoShowsDatabase(t *testing.T) {
	_, address := start(t, Config{})
	got := servertest.Exchange(t, address, "SELECT 7\r\nCLIENT INFO\r\nRESET\r\nCLIENT INFO\r\n")
	if before, after, _ := strings.Cut(got, "+RESET"); !strings.Contains(before, " db=7 ") || !strings.Contains(after, " db=0 ") {
		t.Error(got)
	}
}

func TestDirectReadsUseSelectedDatabase(t *testing.T) {
	s, address := startLeased(t, Config{}, nil)
	servertest.Exchange(t, address, "SET a 0\r\nSELECT 1\r\nSET a 1\r\n")
	got := servertest.Exchange(t, address, "GET a\r\nSELECT 1\r\nGET a\r\nSELECT 0\r\nGET a\r\n")
	if want := "$1\r\n0\r\n+OK\r\n$1\r\n1\r\n+OK\r\n$1\r\n0\r\n"; got != want || s.Stats().DirectReads != 3 {
		t.Errorf("%q with %d direct reads, want %q with 3", got, s.Stats().DirectReads, want)
	}
}

func TestLongValueInSelectedDatabase(t *testing.T) {
	if testing.Short() {
		t.Skip("short: reads 70 MB")
	}
	_, address := start(t, Config{})
	got := servertest.Exchange(t, address, "SELECT 1\r\nSETRANGE a 70000000 x\r\nGETRANGE a 1 -1\r\n")
	if !strings.HasSuffix(got, "\x00x\r\n") || len(got) < 70000000 {
		t.Errorf("%d bytes: %.200q", len(got), got)
	}
}
