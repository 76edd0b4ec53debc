package resp

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// callsOf sends a pipeline and returns the resulting calls to the store. Each call is shown as the kinds of its
// operations.
func callsOf(t *testing.T, config Config, request string) (calls []string) {
	t.Helper()
	f := newFake()
	f.verdict = func(c *router.Call) error {
		var kinds []string
		for _, op := range c.Ops {
			kinds = append(kinds, op.Kind.String())
		}
		calls = append(calls, strings.Join(kinds, "+"))
		return nil
	}
	config.Store = f
	_, address := start(t, config)
	servertest.Exchange(t, address, request)
	return calls
}

func TestConsecutiveShortWritesShareASeries(t *testing.T) {
	here, there := keyOf(1), keyOf(2)
	inKeyOrder := map[string]string{"partitions apart": "[put put add add]"}
	for name, row := range map[string]struct{ request, want string }{
		"one key":          {"INCR a\nINCR a\nSET a 1\nAPPEND a x\nDEL a\nCAS a 1 2\nSETNX a 1\n", "[add+add+put+append+delete+put+put]"},
		"partitions apart": {"SET " + here + " 1\nSET " + there + " 1\nINCR " + here + "\nINCR " + there + "\n", "[put+put+add+add]"},
		"a read between":   {"INCR a\nGET a\nINCR a\nINCR a\n", "[add get add+add]"},
		"a read elsewhere": {"INCR " + here + "\nGET " + there + "\nINCR " + here + "\n", "[add get add]"},
		"invalid between":  {"INCR a\nINCRBY a x\nINCR\nINCR a\nINCR a\n", "[add add+add]"},
		"two keys":         {"SADD {t}a x\nSMOVE {t}a {t}b x\nSPUBLISH {t}c x\nSADD {t}a y\n", "[do do do do]"},
		"a skipped reply":  {"CLIENT REPLY SKIP\nINCR a\nINCR a\nINCR a\n", "[add add+add]"},
		"long answers":     {"SET a 1\nGETSET a 2\nSET a 3 GET\nGETDEL a\nSET a 4\n", "[put put put delete put]"},
		"several keys":     {"SET {t}a 1\nMSET {t}a 1 {t}b 2\nDEL {t}a {t}b\nDEL {t}c\n", "[put put+put delete+delete delete]"},
		"gaps":             {"SET a 1\nSETRANGE a 5000000 x\nSETRANGE a 5000000 y\nSET a 2\n", "[put overwrite overwrite put]"},
		"collections":      {"RPUSH a x\nEXPIRE a 9\nSETEX {a}b 9 v\nLPOP a 5\n", "[do+do+put-expiring do]"},
		"spanning between": {"INCR a\nDEL b a\nINCR a\n", "[add delete+delete add]"},
		"local commands":   {"INCR a\nPING\nFOO\nINCR a\n", "[add add]"},
	} {
		if got := fmt.Sprint(callsOf(t, Config{}, row.request)); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
		if got, want := fmt.Sprint(callsOf(t, Config{KeyOrder: true}, row.request)), cmp.Or(inKeyOrder[name], row.want); got != want {
			t.Errorf("%s, in key order: %s, want %s", name, got, want)
		}
	}
}

func TestConsecutiveShortReadsShareASeries(t *testing.T) {
	for name, row := range map[string]struct{ request, want string }{
		"strings":          {"GET a\nSTRLEN b\nGETRANGE c 0 1\n", "[get+length+range]"},
		"collections":      {"HGET a f\nLLEN b\nHGETALL a\nTTL a\n", "[do+do do do]"},
		"a write between":  {"GET a\nGET b\nINCR a\nGET a\nGET b\n", "[get+get add get get]"},
		"several keys":     {"GET a\nMGET a b\nGET b\n", "[get get+get get]"},
		"invalid between":  {"GET a\nGETRANGE a x y\nGET a\nGET b\n", "[get get+get]"},
		"another database": {"GET a\nSELECT 1\nGET a\n", "[get get]"},
	} {
		if got := fmt.Sprint(callsOf(t, Config{}, row.request)); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
	if got := fmt.Sprint(callsOf(t, Config{KeyOrder: true}, "GET a\nGET a\n")); got != "[get get]" {
		t.Errorf("in key order: %s", got)
	}
}

// Each row lists the groups of calls that are submitted together. The key of an ordered call is followed by a "!",
// and by a "+" if the call is ordered within its partition.
func TestWhichCallsAreOrdered(t *testing.T) {
	newCluster := newFakeAt(store.FirstLevel)
	newCluster.nodes.DirectoryOwners = newCluster.nodes.Owners[0]
	for name, row := range map[string]struct {
		store          *fake
		keyOrder       bool
		commands, want string
	}{
		"by default":        {newFake(), false, "SET b 1|GET a|EVAL return 1 c|SET d 1", "[[b! a! c! d!]]"},
		"in key order":      {newFake(), true, "SET b 1|GET a|EVAL return 1 c|SET d 1", "[[b a] [c+ d+]]"},
		"before an upgrade": {newFakeAt(store.KeyspaceLevel - 1), false, "SET b 1|GET a", "[[b a]]"},
		"in a new cluster":  {newCluster, false, "SET b 1|GET a", "[[b] [a]]"},
		"split at level 1":  {newCluster, false, "MGET a b", "[[a b]]"},
		"following MOVED":   {newFake(), false, "SET b 1|CLIENT CAPA redirect|GET b|RESET|GET a", "[[b!] [b] [a!]]"},
	} {
		var groups [][]string
		row.store.late = func(calls []*router.Call) {
			var keys []string
			for _, c := range calls {
				keys = append(keys, string(c.Ops[0].Key)+map[bool]string{true: "!"}[c.Ordered]+map[bool]string{true: "+"}[c.ByPartition])
			}
			groups = append(groups, keys)
			finish(calls)
		}
		_, address := start(t, Config{Store: row.store, KeyOrder: row.keyOrder})
		servertest.Exchange(t, address, strings.ReplaceAll(row.commands, "|", "\n")+"\n")
		if got := fmt.Sprint(groups); got != row.want {
			t.Errorf("%s: %s, want %s", name, got, row.want)
		}
	}
}

func TestSeriesIsNotTooLong(t *testing.T) {
	many := callsOf(t, Config{}, strings.Repeat("INCR a\n", maxSeriesOps+1))
	if len(many) != 2 || strings.Count(many[0], "add") != maxSeriesOps {
		t.Errorf("%d calls, the first of %d operations", len(many), strings.Count(many[0], "add"))
	}
	long := servertest.Encode("SET", "a", strings.Repeat("v", maxSeriesBytes*2/3))
	if got := fmt.Sprint(callsOf(t, Config{}, long+long)); got != "[put put]" {
		t.Errorf("two long values: %s", got)
	}
}

func TestWithoutAMapOnlyOneSlotSharesASeries(t *testing.T) {
	c := &conn{server: new(Server)}
	r := &request{location: location{keyed: true, slot: ring.Slot([]byte("a"))}, series: &series{}}
	for key, want := range map[string]bool{"a": true, "{a}1": true, "b": false} {
		incr := admitted{byName["incr"], [][]byte{[]byte("incr"), []byte(key)}}
		if got := c.sharesDestination(r, incr); got != want {
			t.Errorf("%s shares a series with a: %v", key, got)
		}
	}
}

func TestInvalidCommandDoesNotFailItsSeries(t *testing.T) {
	_, address := start(t, Config{})
	long := strings.Repeat("k", store.MaxKeyBytes+1)
	got := servertest.Exchange(t, address, "INCR {t}n\n"+servertest.Encode("INCR", "{t}"+long)+"SET {t}s x\nINCR {t}s\nINCR {t}n\n")
	parts := strings.Split(got, "\r\n")
	if len(parts) != 6 || parts[0] != ":1" || !strings.Contains(parts[1], "262148 bytes") || parts[2] != "+OK" ||
		parts[3] != "-"+redis.NotAnInteger || parts[4] != ":2" {
		t.Errorf("%q", got)
	}
}

func TestFailedSeriesNamesTheKeyOfEachCommand(t *testing.T) {
	f := newFake()
	f.verdict = failing(store.Put, router.Unknown)
	_, address := start(t, Config{Store: f})
	got := servertest.Exchange(t, address, "SET {t}a 1\r\nINCR {t}b\r\n")
	want := "-UNKNOWN SET \"{t}a\": cause; it may or may not take effect, so check before retrying\r\n" +
		"-UNKNOWN INCR \"{t}b\": cause; it may or may not take effect, so check before retrying\r\n"
	if got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestPlainWritesDoNotWaitForALevel(t *testing.T) {
	_, address := start(t, Config{Store: newFakeAt(store.FirstLevel)})
	if got := servertest.Exchange(t, address, "SET {k}a 1\nEXPIRE {k}b 10\n"); !strings.HasPrefix(got, "+OK\r\n-") {
		t.Errorf("%q", got)
	}
}
