package resp

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
)

func TestTransactions(t *testing.T) {
	const ok, queued = "+OK\r\n", "+QUEUED\r\n"
	play(t, []row{
		{"EXEC", "-ERR EXEC without MULTI\r\n", ""},
		{"DISCARD", "-ERR DISCARD without MULTI\r\n", ""},

		{"MULTI", ok, ""},
		{"INCR {t}n", queued, ""},
		{"DISCARD", ok, ""},
		{"EXISTS {t}n", ":0\r\n", ""},

		{"MULTI", ok, ""},
		{"EXEC", "*0\r\n", ""},

		{"MULTI", ok, ""},
		{"SET {t}a 1", queued, ""},
		{"MSET {t}b 2 {t}c 3", queued, ""},
		{"MULTI", "-ERR MULTI calls can not be nested\r\n", ""},
		{"WATCH {t}a", "-ERR WATCH inside MULTI is not allowed\r\n", ""},
		{"PING", queued, ""},
		{"INCRBY {t}a x", queued, ""},
		{"INCR {t}a", queued, ""},
		{"MGET {t}a {t}b {t}x", queued, ""},
		{"GET {t}x", queued, ""},
		{"SELECT 0", queued, ""},
		{"EXEC", "*8\r\n+OK\r\n+OK\r\n+PONG\r\n-ERR value is not an integer or out of range\r\n:2\r\n" +
			"*3\r\n$1\r\n2\r\n$1\r\n2\r\n$-1\r\n$-1\r\n+OK\r\n",
			"*8\r\n+OK\r\n+OK\r\n+PONG\r\n-ERR value is not an integer or out of range\r\n:2\r\n" +
				"*3\r\n$1\r\n2\r\n$1\r\n2\r\n_\r\n_\r\n+OK\r\n"},
		{"EXEC", "-ERR EXEC without MULTI\r\n", ""},

		{"MULTI", ok, ""},
		{"CLIENT SETNAME one", queued, ""},
		{"CLIENT GETNAME", queued, ""},
		{"DISCARD", ok, ""},
		{"CLIENT GETNAME", "$-1\r\n", "_\r\n"},

		{"MULTI", ok, ""},
		{"INCR {t}r", queued, ""},
		{"RESET", "+RESET\r\n", ""},
		{"EXEC", "-ERR EXEC without MULTI\r\n", ""},
		{"EXISTS {t}r", ":0\r\n", ""},
	})
}

// Each of these commands aborts its whole transaction, at a feature level without transactions across partitions.
func TestErrorsThatAbortATransaction(t *testing.T) {
	for command, reason := range map[string]string{
		"FOO x":                  "ERR unknown command 'FOO', with args beginning with: 'x' ",
		"SET {t}b":               "ERR wrong number of arguments for 'set' command",
		"SET b 1":                crossPartition,
		"DEL {t}b b":             crossPartition,
		"KEYS *":                 notInMulti,
		"SCAN 0":                 notInMulti,
		"FLUSHALL":               notInMulti,
		"CLIENT WHAT":            "ERR unknown subcommand 'WHAT'. Try CLIENT HELP.",
		"DBSIZE":                 notInMulti,
		"CLIENT REPLY OFF":       notInMulti,
		"GET {t}" + long(262144): fmt.Sprintf("ERR GET %q… (262147 bytes): kv: key of 262147 bytes exceeds the limit of 262144", "{t}"+long(61)),
	} {
		_, address := start(t, Config{Store: newFakeAt(store.KeyspaceLevel - 1)})
		request := "MULTI\r\nINCR {t}n\r\n" + servertest.Encode(strings.Fields(command)...) + "INCR {t}n\r\nEXEC\r\nEXISTS {t}n\r\n"
		want := "+OK\r\n+QUEUED\r\n-" + reason + "\r\n+QUEUED\r\n-" + execAborted + reason + "\r\n:0\r\n"
		if got := servertest.Exchange(t, address, request); got != want {
			t.Errorf("%.40s: %q, want %q", command, got, want)
		}
	}
}

func long(n int) string { return strings.Repeat("k", n) }

func manyKeys(n int) string { return strings.Repeat(" {t}b", n) }

func TestATransactionWhoseConnectionEndsLeavesNothing(t *testing.T) {
	_, address := start(t, Config{})
	if got := servertest.Exchange(t, address, "MULTI\r\nINCR n\r\n"); got != "+OK\r\n+QUEUED\r\n" {
		t.Errorf("%q", got)
	}
	if got := servertest.Exchange(t, address, "MULTI\r\nINCR n\r\nQUIT\r\nEXEC\r\n"); got != "+OK\r\n+QUEUED\r\n+OK\r\n" {
		t.Errorf("%q", got)
	}
	if got := servertest.Exchange(t, address, "MULTI\r\nINCR n\r\nEXEC now\r\nEXEC\r\nEXISTS n\r\n"); got != "+OK\r\n+QUEUED\r\n"+
		"-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command\r\n"+
		"-ERR EXEC without MULTI\r\n:0\r\n" {
		t.Errorf("%q", got)
	}
}

// A transaction is one call to the store, and keeps its order relative to the surrounding commands.
func TestATransactionIsOneCall(t *testing.T) {
	f := newFake()
	f.late = shuffled
	_, address := start(t, Config{Store: f})
	request := strings.Repeat("INCR n\r\nMULTI\r\nINCR n\r\nGET n\r\nEXEC\r\nINCR n\r\n", 100)
	var want strings.Builder
	for i := 1; i <= 300; i += 3 {
		fmt.Fprintf(&want, ":%d\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:%d\r\n$%d\r\n%d\r\n:%d\r\n",
			i, i+1, len(fmt.Sprint(i+1)), i+1, i+2)
	}
	if got := servertest.Exchange(t, address, request); got != want.String() {
		t.Errorf("%q", got)
	}
}

func TestWatch(t *testing.T) {
	t.Run("first level", func(t *testing.T) {
		testWatch(t, store.FirstLevel, "-CLUSTERDOWN EXEC \"k\": "+router.ErrNotUpgraded.Error()+"; nothing happened, so it may be tried again\r\n")
	})
	t.Run("types", func(t *testing.T) { testWatch(t, store.TypesLevel, "*2\r\n+OK\r\n+OK\r\n") })
}

func testWatch(t *testing.T, level uint64, twoWrites string) {
	for name, row := range map[string]struct{ before, between, after, want string }{
		"unchanged":  {"WATCH k", "", "SET k 2", "*1\r\n+OK\r\n"},
		"changed":    {"WATCH k", "SET k 1", "SET k 2", "*-1\r\n"},
		"created":    {"DEL k\r\nWATCH k", "SET k 1", "INCR k", "*-1\r\n"},
		"deleted":    {"WATCH k", "DEL k", "APPEND k x", "*-1\r\n"},
		"unwatched":  {"WATCH k\r\nUNWATCH", "SET k 1", "SET k 2", "*1\r\n+OK\r\n"},
		"discarded":  {"WATCH k\r\nMULTI\r\nDISCARD", "SET k 1", "SET k 2", "*1\r\n+OK\r\n"},
		"read":       {"WATCH k {k}b", "", "GET k", "*1\r\n$1\r\n0\r\n"},
		"read late":  {"WATCH k {k}b", "SET {k}b 1", "GET k", "*-1\r\n"},
		"no keys":    {"WATCH k", "SET k 1", "PING", "*-1\r\n"},
		"two writes": {"WATCH k", "", "SET k 2\r\nSET {k}b 2", twoWrites},
		"refused":    {"WATCH k other", "", "SET k 2", "-" + execAborted + crossPartition + "\r\n"},
	} {
		_, address := start(t, Config{Store: newFakeAt(level)})
		one, other := servertest.Dial(t, address), servertest.Dial(t, address)
		one.DoInline("SET k 0")
		for _, command := range strings.Split(row.before, "\r\n") {
			one.DoInline(command)
		}
		if row.between != "" {
			other.DoInline(row.between)
		}
		one.DoInline("MULTI")
		for _, command := range strings.Split(row.after, "\r\n") {
			one.DoInline(command)
		}
		if got := one.DoInline("EXEC"); got != row.want {
			t.Errorf("%s: %q, want %q", name, got, row.want)
		}
		if got := one.DoInline("MULTI") + one.DoInline("SET k 3") + one.DoInline("EXEC"); got != "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n" {
			t.Errorf("%s: the next transaction: %q", name, got)
		}
	}
}

func TestStoreFailureFailsTheWholeTransaction(t *testing.T) {
	f := newFake()
	f.verdict = failing(store.Begin, router.Unknown)
	_, address := start(t, Config{Store: f})
	got := servertest.Exchange(t, address, "MULTI\r\nSET k 1\r\nEXEC\r\n")
	if want := "+OK\r\n+QUEUED\r\n-UNKNOWN EXEC \"k\": cause; it may or may not take effect, so check before retrying\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTransactionOfManyShortWritesFitsTheSmallestBudget(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	const writes = 30_000
	var request strings.Builder
	for i := range writes {
		request.WriteString(servertest.Encode("SET", fmt.Sprint("key:", i), strings.Repeat("v", 100)))
	}
	got := untilRead(t, address, "MULTI\r\n"+request.String()+"EXEC\r\n")
	if !strings.HasSuffix(got, fmt.Sprintf("*%d\r\n", writes)+strings.Repeat("+OK\r\n", writes)) {
		t.Errorf("the replies end with %q", got[max(len(got)-300, 0):])
	}
	mustRestore(t, s)
}

// The estimate decides which transactions fit, so it must not be below the memory that they take.
func TestEstimateOfAQueuedCommandCoversItsMemory(t *testing.T) {
	const args = 3
	size := unsafe.Sizeof(queuedCommand{}) + 2*unsafe.Sizeof(store.Op{}) + unsafe.Sizeof(store.Result{}) + args*parser.SliceBytes
	if estimate := newConn(New(Config{}), nil).queuedBytes(&request{spec: byName["set"], args: make([][]byte, args)}); estimate < int(size) {
		t.Errorf("a SET counts %d bytes, and takes %d", estimate, size)
	}
}

func TestGoRedisRunsTransactions(t *testing.T) {
	_, address := start(t, Config{})
	ctx, c := t.Context(), goRedis(t, address, 3)
	commands, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Set(ctx, "k", "1", 0)
		p.Incr(ctx, "k")
		return nil
	})
	if err != nil || commands[1].(*redis.IntCmd).Val() != 2 {
		t.Errorf("%v, %v", commands, err)
	}
	_, err = c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, "k")
		p.Do(ctx, "debug")
		return nil
	})
	if n, _ := c.Get(ctx, "k").Int(); n != 2 || err == nil {
		t.Errorf("after a refused transaction the value is %d; %v", n, err)
	}
	add := func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, "k").Int()
		if err == nil && n == 2 { // another client changes the key during the first attempt
			err = c.Set(ctx, "k", "10", 0).Err()
		}
		if err != nil {
			return err
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, "k", n+1, 0).Err() })
		return err
	}
	if err := c.Watch(ctx, add, "k"); !errors.Is(err, redis.TxFailedErr) {
		t.Errorf("Watch of a key that changes: %v", err)
	}
	if err := c.Watch(ctx, add, "k"); err != nil || c.Get(ctx, "k").Val() != "11" {
		t.Errorf("Watch: %v, then %q", err, c.Get(ctx, "k").Val())
	}
}

func TestMovedAbortsATransaction(t *testing.T) {
	_, address := start(t, Config{Store: newFakeWithMasters()})
	socket := servertest.Dial(t, address)
	socket.SendRaw("CLIENT CAPA redirect\r\nMULTI\r\nINCR " + keyOf(2) + "\r\nEXEC\r\nQUIT\r\n")
	if got := socket.ReceiveRest(); !strings.Contains(got, "\r\n-MOVED ") || !strings.Contains(got, "\r\n-EXECABORT ") {
		t.Errorf("%q", got)
	}
}

func TestALongValueUndoesATransaction(t *testing.T) {
	_, address := start(t, Config{})
	request := "SETRANGE k 67108863 x\r\nAPPEND k x\r\nMULTI\r\nINCR {k}n\r\nGET k\r\nSTRLEN k\r\nEXEC\r\nEXISTS {k}n\r\n"
	want := ":67108864\r\n:67108865\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: " +
		strings.TrimPrefix(store.ErrorText(store.OnlyRanges), "ERR ") + "\r\n:0\r\n"
	if got := servertest.Exchange(t, address, request); got != want {
		t.Errorf("%.400q, want %q", got, want)
	}
}

func TestAFailedWatchLeavesNothing(t *testing.T) {
	play(t, []row{
		{"WATCH a", "+OK\r\n", ""},
		{"SADD a m", ":1\r\n", ""},
		{"MULTI", "+OK\r\n", ""},
		{"RPUSH x 1", "+QUEUED\r\n", ""},
		{"CLIENT SETNAME me", "+QUEUED\r\n", ""},
		{"EXEC", "*-1\r\n", "_\r\n"},
		{"EXISTS x", ":0\r\n", ""},
		{"CLIENT GETNAME", "$-1\r\n", "_\r\n"},
	})
}

func TestTransactionsOfOnePartitionHoldAllKeys(t *testing.T) {
	f := newFake()
	f.nodes.Owners = f.nodes.Owners[:1]
	_, address := start(t, Config{Store: f})
	got := servertest.Exchange(t, address, "SET c 1\nMULTI\nFLUSHDB\nMSET a 1 b 2\nDBSIZE\nEXEC\n")
	if !strings.HasSuffix(got, "*3\r\n+OK\r\n+OK\r\n:2\r\n") {
		t.Errorf("%q", got)
	}
}

// The limit reserves a slot for the one extra operation that makes the transaction atomic.
func TestLongestTransaction(t *testing.T) {
	s, _ := start(t, Config{})
	for queued, want := range map[int]string{maxTransactionOps - 1: "", maxTransactionOps: transactionTooLarge} {
		c := newConn(s, nil)
		c.tx = &transaction{ops: queued}
		if got := c.addToTransaction(newRequest(c, byName["get"], [][]byte{[]byte("get"), []byte("k")})); got != want {
			t.Errorf("behind %d operations: %q, want %q", queued, got, want)
		}
	}
}
