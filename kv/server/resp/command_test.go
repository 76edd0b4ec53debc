package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
)

// A row is an inline command with its expected replies in RESP2 and RESP3. The field three is empty if the replies are
// equal.
type row struct{ command, two, three string }

// play sends the commands and checks their replies, once in RESP2 and once in RESP3, each time on a new server.
func play(t *testing.T, rows []row) {
	t.Helper()
	for _, resp3 := range []bool{false, true} {
		_, address := start(t, Config{})
		playOn(t, address, resp3, rows)
	}
}

func playOn(t *testing.T, address string, resp3 bool, rows []row) {
	t.Helper()
	client := servertest.Dial(t, address)
	if resp3 {
		client.DoInline("HELLO 3")
	}
	for _, r := range rows {
		want := r.two
		if resp3 && r.three != "" {
			want = r.three
		}
		if got := client.DoInline(r.command); got != want {
			t.Errorf("resp3=%v: %s: %q, want %q", resp3, r.command, got, want)
		}
	}
}

func TestStrings(t *testing.T) {
	play(t, []row{
		{"GET a", "$-1\r\n", "_\r\n"},
		{"SET a 1", "+OK\r\n", ""},
		{"get a", "$1\r\n1\r\n", ""},
		{"SET a 2 NX", "$-1\r\n", "_\r\n"},
		{"SET a 2 xx KEEPTTL", "+OK\r\n", ""},
		{"SET b 2 XX", "$-1\r\n", "_\r\n"},
		{"SET a 3 GET", "$1\r\n2\r\n", ""},
		{"SET a 4 NX GET", "$1\r\n3\r\n", ""},
		{"SET c 4 NX GET", "$-1\r\n", "_\r\n"},
		{"SET d 4 XX GET", "$-1\r\n", "_\r\n"},
		{"GET a", "$1\r\n3\r\n", ""},
		{"SET a 5 NX XX", "-ERR syntax error\r\n", ""},
		{"SET a 5 NX NX", "$-1\r\n", "_\r\n"},
		{"SET a 5 SOON", "-ERR syntax error\r\n", ""},
		{"SETNX a 6", ":0\r\n", ""},
		{"SETNX e 6", ":1\r\n", ""},
		{"GETSET e 7", "$1\r\n6\r\n", ""},
		{"GETSET f 7", "$-1\r\n", "_\r\n"},
		{"GETDEL f", "$1\r\n7\r\n", ""},
		{"GETDEL f", "$-1\r\n", "_\r\n"},
		{"CAS e 6 8", ":0\r\n", ""},
		{"CAS e 7 8", ":1\r\n", ""},
		{"CAS none '' 8", ":0\r\n", ""},
		{"APPEND e 9", ":2\r\n", ""},
		{"APPEND g ''", ":0\r\n", ""},
		{"GET g", "$0\r\n\r\n", ""},
		{"STRLEN e", ":2\r\n", ""},
		{"STRLEN none", ":0\r\n", ""},
		{"SETRANGE r 3 xyz", ":6\r\n", ""},
		{"GET r", "$6\r\n\x00\x00\x00xyz\r\n", ""},
		{"SETRANGE r 1 ab", ":6\r\n", ""},
		{"GETRANGE r 1 3", "$3\r\nabx\r\n", ""},
		{"GETRANGE r -3 -2", "$2\r\nxy\r\n", ""},
		{"GETRANGE r 3 -1", "$3\r\nxyz\r\n", ""},
		{"GETRANGE r 4 9223372036854775807", "$2\r\nyz\r\n", ""},
		{"GETRANGE e 0 -100", "$1\r\n8\r\n", ""},
		{"SUBSTR e -200 -100", "$1\r\n8\r\n", ""},
		{"GETRANGE e -100 -200", "$0\r\n\r\n", ""},
		{"GETRANGE e 1 -100", "$0\r\n\r\n", ""},
		{"GETRANGE r 4 2", "$0\r\n\r\n", ""},
		{"GETRANGE none 0 -1", "$0\r\n\r\n", ""},
		{"GETRANGE r 0 x", "-ERR value is not an integer or out of range\r\n", ""},
		{"GETRANGE r x 0", "-ERR value is not an integer or out of range\r\n", ""},
		{"SETRANGE r 2 ''", ":6\r\n", ""},
		{"SETRANGE none 2 ''", ":0\r\n", ""},
		{"EXISTS none", ":0\r\n", ""},
		{"SETRANGE r -1 x", "-ERR offset is out of range\r\n", ""},
		{"SETRANGE r x x", "-ERR value is not an integer or out of range\r\n", ""},
		{"SETRANGE r 536870912 x", "-ERR string exceeds maximum allowed size (proto-max-bulk-len)\r\n", ""},
		{"SETRANGE gap 536870911 x", ":536870912\r\n", ""},
		{"DEL gap", ":1\r\n", ""},
		{"MSET" + strings.Repeat(" m 1", store.MaxOps+1), "+OK\r\n", ""},
		{"MSET {t}a 1 {t}b 2", "+OK\r\n", ""},
		{"MGET {t}a {t}x {t}b", "*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n", "*3\r\n$1\r\n1\r\n_\r\n$1\r\n2\r\n"},
		{"MSET a 1 a", "-ERR wrong number of arguments for 'mset' command\r\n", ""},
	})
}

func TestSetWithExpiry(t *testing.T) {
	play(t, []row{
		{"SET a 1 EX 5 ex 100", "+OK\r\n", ""},
		{"SET a 2 KEEPTTL GET", "$1\r\n1\r\n", ""},
		{"PTTL a", ":100000\r\n", ""},
		{"SET a 3 PX 7 NX", "$-1\r\n", "_\r\n"},
		{"SET a 3 EXAT 4000000000", "+OK\r\n", ""},
		{"PEXPIRETIME a", ":4000000000000\r\n", ""},
		{"PSETEX a 7 v", "+OK\r\n", ""},
		{"PTTL a", ":7\r\n", ""},
		{"SETEX a 7 v", "+OK\r\n", ""},
		{"PTTL a", ":7000\r\n", ""},
		{"SETEX a 0 v", "-ERR invalid expire time in 'setex' command\r\n", ""},
		{"SET a 1 EX 9223372036854776", "-ERR invalid expire time in 'set' command\r\n", ""},
		{"SET a 1 EX x", "-" + redis.NotAnInteger + "\r\n", ""},
		{"SET a 1 EX x PX 1", "-" + redis.SyntaxError + "\r\n", ""},
		{"SET a 1 EX 1 KEEPTTL", "-" + redis.SyntaxError + "\r\n", ""},
		{"SET a 1 EX", "-" + redis.SyntaxError + "\r\n", ""},
	})
}

func TestOtherTypes(t *testing.T) {
	play(t, []row{
		{"HSET h f v", ":1\r\n", ""},
		{"HGETALL h", "*2\r\n$1\r\nf\r\n$1\r\nv\r\n", "%1\r\n$1\r\nf\r\n$1\r\nv\r\n"},
		{"TYPE h", "+hash\r\n", ""},
		{"SET {h}s 1", "+OK\r\n", ""},
		{"SCAN 2 TYPE HASH", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nh\r\n", ""},
		{"GET h", "-" + redis.WrongType + "\r\n", ""},
		{"SET h 1 GET", "-" + redis.WrongType + "\r\n", ""},
		{"INCR h", "-" + redis.WrongType + "\r\n", ""},
		{"SETRANGE h 0 ''", "-" + redis.WrongType + "\r\n", ""},
		{"MGET h", "*1\r\n$-1\r\n", "*1\r\n_\r\n"},
		{"FLUSHALL now", "-" + redis.SyntaxError + "\r\n", ""},
		{"FLUSHALL ASYNC", "+OK\r\n", ""},
		{"RANDOMKEY", "$-1\r\n", "_\r\n"},
		{"SET '' 1", "+OK\r\n", ""},
		{"RANDOMKEY", "$0\r\n\r\n", ""},
	})
}

// The keys a and x are in one partition, and b and c are in two other partitions.
func TestKeysOfSeveralSlots(t *testing.T) {
	play(t, []row{
		{"MSET a 1 x 2", "+OK\r\n", ""},
		{"SET b 3", "+OK\r\n", ""},
		{"MGET a b c x", "*4\r\n$1\r\n1\r\n$1\r\n3\r\n$-1\r\n$1\r\n2\r\n", "*4\r\n$1\r\n1\r\n$1\r\n3\r\n_\r\n$1\r\n2\r\n"},
		{"TOUCH a b c a", ":3\r\n", ""},
		{"MSET a 1 b 2", "+OK\r\n", ""},
		{"RENAME a x", "+OK\r\n", ""},
		{"DEL a b c x", ":2\r\n", ""},
		{"CLIENT CAPA redirect", "+OK\r\n", ""},
		{"MGET a x", "-" + crossSlot + "\r\n", ""},
	})
}

func TestSeveralPartitionsBeforeAnUpgrade(t *testing.T) {
	_, address := start(t, Config{Store: newFakeAt(store.KeyspaceLevel - 1)})
	c := servertest.Dial(t, address)
	c.Expect("MSET a 1 x 2", "+OK\r\n")
	c.Expect("SET b 3", "+OK\r\n")
	for _, command := range []string{"MSET a 1 b 2", "RENAME a b", "BLMOVE a b LEFT LEFT 0", "WATCH a b", "EVAL return 2 a b"} {
		c.Expect(command, "-"+crossPartition+"\r\n")
	}
	c.Expect("SWAPDB 0 1", "-"+swapNeedsUpgrade+"\r\n")
	c.Expect("MGET a b c", "*3\r\n$1\r\n1\r\n$1\r\n3\r\n$-1\r\n")
	c.Expect("DBSIZE", ":3\r\n")
	c.Expect("DEL a b c x", ":3\r\n")
}

func TestServerCommands(t *testing.T) {
	play(t, []row{
		{"CONFIG SET list-max-ziplist-size 5 appendonly YES", "+OK\r\n", ""},
		{"CONFIG SET list-max-ziplist-size 6 appendonly no", "-ERR CONFIG SET failed (possibly related to argument 'appendonly') - every write is synced on a majority of its replicas\r\n", ""},
		{"CONFIG GET list-max-listpack-size", "*2\r\n$22\r\nlist-max-listpack-size\r\n$1\r\n5\r\n", "%1\r\n$22\r\nlist-max-listpack-size\r\n$1\r\n5\r\n"},
		{"CONFIG SET maxmemory-policy lru", "-ERR CONFIG SET failed (possibly related to argument 'maxmemory-policy') - argument(s) must be one " +
			"of the following: volatile-lru, volatile-lfu, volatile-random, volatile-ttl, volatile-lrm, allkeys-lru, allkeys-lfu, " +
			"allkeys-random, allkeys-lrm, noeviction\r\n", ""},
		{"CONFIG SET hz x", "-ERR CONFIG SET failed (possibly related to argument 'hz') - argument couldn't be parsed into an integer\r\n", ""},
		{"CONFIG SET activedefrag 1", "-ERR CONFIG SET failed (possibly related to argument 'activedefrag') - argument must be 'yes' or 'no'\r\n", ""},
		{"CONFIG SET dir x", "-ERR Unknown option or number of arguments for CONFIG SET - 'dir'\r\n", ""},
		{"CONFIG SET hz 1 hz", "-" + redis.SyntaxError + "\r\n", ""},
		{"FUNCTION FLUSH SYNC", "+OK\r\n", ""},
		{"ACL WHOAMI", "$7\r\ndefault\r\n", ""},
		{"ACL LIST", "*1\r\n$34\r\nuser default on nopass ~* &* +@all\r\n", ""},
		{"ACL GETUSER other", "$-1\r\n", "_\r\n"},
		{"ACL DRYRUN default GET a", "+OK\r\n", ""},
		{"ACL DRYRUN other GET a", "-ERR User 'other' not found\r\n", ""},
		{"ACL CAT x", "-ERR Unknown category 'x'\r\n", ""},
		{"ACL CAT transaction", "*5\r\n$7\r\ndiscard\r\n$4\r\nexec\r\n$5\r\nmulti\r\n$7\r\nunwatch\r\n$5\r\nwatch\r\n", ""},
		{"CLIENT KILL 1", "-ERR No such client\r\n", ""},
		{"CLIENT KILL TYPE normal", ":0\r\n", ""},
		{"CLIENT KILL TYPE pubsub SKIPME no", ":0\r\n", ""},
		{"CLIENT KILL ADDR '' SKIPME no", ":0\r\n", ""},
		{"CLIENT KILL MAXAGE 3600 SKIPME no", ":0\r\n", ""},
		{"CLIENT KILL MAXAGE 0", "-ERR maxage should be greater than 0\r\n", ""},
		{"CLIENT KILL ID 0", "-ERR client-id should be greater than 0\r\n", ""},
		{"CLIENT KILL USER default SKIPME no", ":1\r\n", ""},
	})
}

func TestCounters(t *testing.T) {
	play(t, []row{
		{"INCR n", ":1\r\n", ""},
		{"DECR n", ":0\r\n", ""},
		{"INCRBY n 10", ":10\r\n", ""},
		{"DECRBY n 3", ":7\r\n", ""},
		{"INCRBY n x", "-ERR value is not an integer or out of range\r\n", ""},
		{"DECRBY n 1.5", "-ERR value is not an integer or out of range\r\n", ""},
		{"DECRBY n -9223372036854775808", "-ERR decrement would overflow\r\n", ""},
		{"SET n 9223372036854775807", "+OK\r\n", ""},
		{"INCR n", "-ERR increment or decrement would overflow\r\n", ""},
		{"SET n ten", "+OK\r\n", ""},
		{"INCR n", "-ERR value is not an integer or out of range\r\n", ""},
	})
}

func TestKeys(t *testing.T) {
	play(t, []row{
		{"DBSIZE", ":0\r\n", ""},
		{"MSET {t}a 1 {t}b 2", "+OK\r\n", ""},
		{"SET other 1", "+OK\r\n", ""},
		{"EXISTS {t}a {t}a {t}x", ":2\r\n", ""},
		{"TYPE other", "+string\r\n", ""},
		{"TYPE none", "+none\r\n", ""},
		{"DBSIZE", ":3\r\n", ""},
		{"KEYS {t}*", "*2\r\n$4\r\n{t}a\r\n$4\r\n{t}b\r\n", ""},
		{"DEL {t}a {t}x", ":1\r\n", ""},
		{"UNLINK {t}b", ":1\r\n", ""},
		{"DBSIZE", ":1\r\n", ""},
		{"WAIT 2 100", ":1\r\n", ""},
		{"WAIT x 100", "-ERR value is not an integer or out of range\r\n", ""},
		{"WAIT 1 x", "-ERR timeout is not an integer or out of range\r\n", ""},
		{"WAIT 1 -1", "-ERR timeout is negative\r\n", ""},
	})
}

func TestConnectionCommands(t *testing.T) {
	play(t, []row{
		{"PING", "+PONG\r\n", ""},
		{"PING hi", "$2\r\nhi\r\n", ""},
		{"PING a b", "-ERR wrong number of arguments for 'ping' command\r\n", ""},
		{"ECHO hi", "$2\r\nhi\r\n", ""},
		{"SELECT 0", "+OK\r\n", ""},
		{"SELECT 16", "-ERR DB index is out of range\r\n", ""},
		{"SELECT x", "-ERR value is not an integer or out of range\r\n", ""},
		{"AUTH pass", "-" + noPassword + "\r\n", ""},
		{"AUTH user pass", "-" + wrongPassword + "\r\n", ""},
		{"AUTH default pass", "+OK\r\n", ""},
		{"AUTH a b c", "-ERR syntax error\r\n", ""},
		{"HELLO 4", "-NOPROTO unsupported protocol version\r\n", ""},
		{"HELLO x", "-ERR Protocol version is not an integer or out of range\r\n", ""},
		{"HELLO 3 AUTH user x", "-" + wrongPassword + "\r\n", ""},
		{"HELLO 3 AUTH x", "-ERR Syntax error in HELLO option 'AUTH'\r\n", ""},
		{"HELLO 3 SETNAME 'a b'", "-ERR Client names cannot contain spaces, newlines or special characters.\r\n", ""},
		{"HELLO 3 PLEASE", "-ERR Syntax error in HELLO option 'PLEASE'\r\n", ""},
		{"CLIENT GETNAME", "$-1\r\n", "_\r\n"},
		{"CLIENT SETNAME me", "+OK\r\n", ""},
		{"CLIENT GETNAME", "$2\r\nme\r\n", ""},
		{"CLIENT SETNAME 'a b'", "-ERR Client names cannot contain spaces, newlines or special characters.\r\n", ""},
		{"CLIENT ID", ":1\r\n", ""},
		{"CLIENT SETINFO LIB-NAME lib", "+OK\r\n", ""},
		{"CLIENT SETINFO LIB-VER 'a b'", "-ERR lib-ver cannot contain spaces, newlines or special characters.\r\n", ""},
		{"CLIENT SETINFO LIB-SIZE 1", "-ERR Unrecognized option 'LIB-SIZE'\r\n", ""},
		{"CLIENT NO-EVICT on", "+OK\r\n", ""},
		{"CLIENT NO-TOUCH maybe", "-ERR syntax error\r\n", ""},
		{"CLIENT LIST TYPE pubsub", "$0\r\n\r\n", "=4\r\ntxt:\r\n"},
		{"CLIENT LIST ID 99", "$0\r\n\r\n", "=4\r\ntxt:\r\n"},
		{"CLIENT LIST ID x", "-ERR Invalid client ID\r\n", ""},
		{"CLIENT LIST WHAT", "-ERR syntax error\r\n", ""},
		{"CLIENT REPLY maybe", "-ERR syntax error\r\n", ""},
		{"CLIENT TRACKING ON OPTIN", "-ERR client tracking is not enabled on this server\r\n", ""},
		{"CLIENT TRACKING OFF", "+OK\r\n", ""},
		{"CLIENT", "-ERR wrong number of arguments for 'client' command\r\n", ""},
		{"CLIENT SETNAME", "-ERR wrong number of arguments for 'client|setname' command\r\n", ""},
		{"READONLY", "+OK\r\n", ""},
		{"READWRITE", "+OK\r\n", ""},
		{"ASKING", "+OK\r\n", ""},
		{"RESET", "+RESET\r\n", ""},
		{"CLIENT GETNAME", "$-1\r\n", ""},
	})
}

func TestUnknownCommandAndArityErrorsMatchRedis(t *testing.T) {
	play(t, []row{
		{"FOO", "-ERR unknown command 'FOO', with args beginning with: \r\n", ""},
		{"FOO bar 'b z'", "-ERR unknown command 'FOO', with args beginning with: 'bar' 'b z' \r\n", ""},
		{"FOO \"a\\r\\nb\"", "-ERR unknown command 'FOO', with args beginning with: 'a  b' \r\n", ""},
		{"'' ''", "-ERR unknown command '', with args beginning with: '' \r\n", ""},
		{strings.Repeat("x", 200), "-ERR unknown command '" + strings.Repeat("x", 128) + "', with args beginning with: \r\n", ""},
		{"FOO " + strings.Repeat("y", 200) + " z", "-ERR unknown command 'FOO', with args beginning with: '" +
			strings.Repeat("y", 128) + "' \r\n", ""},
		{"%2", "-ERR unknown command '%2', with args beginning with: \r\n", ""},
		{"GET", "-ERR wrong number of arguments for 'get' command\r\n", ""},
		{"get a b", "-ERR wrong number of arguments for 'get' command\r\n", ""},
		{"SET a", "-ERR wrong number of arguments for 'set' command\r\n", ""},
		{"CLIENT|ID x", "-ERR unknown command 'CLIENT|ID', with args beginning with: 'x' \r\n", ""},
		{"MIGRATE host 1 k 0 1", "-ERR unknown command 'MIGRATE': a node does not connect to other servers; use DUMP and RESTORE, or understudy backup\r\n", ""},
		{"MODULE LOAD x", "-ERR unknown subcommand 'LOAD': modules are not supported; use EVAL or FCALL\r\n", ""},
		{"CLUSTER what", "-ERR unknown subcommand 'what'. Try CLUSTER HELP.\r\n", ""},
	})
}

func TestCommandDescribesTheTable(t *testing.T) {
	play(t, []row{
		{"COMMAND COUNT", fmt.Sprintf(":%d\r\n", len(table)), ""},
		{"COMMAND INFO mset nothing",
			"*2\r\n*10\r\n$4\r\nmset\r\n:-3\r\n*2\r\n+write\r\n+denyoom\r\n:1\r\n:-1\r\n:2\r\n" +
				"*3\r\n+@write\r\n+@string\r\n+@slow\r\n*2\r\n$26\r\nrequest_policy:multi_shard\r\n$29\r\nresponse_policy:all_succeeded\r\n" +
				"*1\r\n*6\r\n$5\r\nflags\r\n*2\r\n+OW\r\n+update\r\n" +
				"$12\r\nbegin_search\r\n*4\r\n$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n*2\r\n$5\r\nindex\r\n:1\r\n" +
				"$9\r\nfind_keys\r\n*4\r\n$4\r\ntype\r\n$5\r\nrange\r\n$4\r\nspec\r\n*6\r\n$7\r\nlastkey\r\n:-1\r\n" +
				"$7\r\nkeystep\r\n:2\r\n$5\r\nlimit\r\n:0\r\n*0\r\n$-1\r\n",
			"*2\r\n*10\r\n$4\r\nmset\r\n:-3\r\n~2\r\n+write\r\n+denyoom\r\n:1\r\n:-1\r\n:2\r\n" +
				"~3\r\n+@write\r\n+@string\r\n+@slow\r\n*2\r\n$26\r\nrequest_policy:multi_shard\r\n$29\r\nresponse_policy:all_succeeded\r\n" +
				"*1\r\n%3\r\n$5\r\nflags\r\n~2\r\n+OW\r\n+update\r\n" +
				"$12\r\nbegin_search\r\n%2\r\n$4\r\ntype\r\n$5\r\nindex\r\n$4\r\nspec\r\n%1\r\n$5\r\nindex\r\n:1\r\n" +
				"$9\r\nfind_keys\r\n%2\r\n$4\r\ntype\r\n$5\r\nrange\r\n$4\r\nspec\r\n%3\r\n$7\r\nlastkey\r\n:-1\r\n" +
				"$7\r\nkeystep\r\n:2\r\n$5\r\nlimit\r\n:0\r\n*0\r\n_\r\n"},
		{"COMMAND DOCS ping nothing",
			"*2\r\n$4\r\nping\r\n*6\r\n$7\r\nsummary\r\n$30\r\nReturns PONG, or its argument.\r\n$5\r\ngroup\r\n$10\r\nconnection\r\n" +
				"$9\r\narguments\r\n*1\r\n*6\r\n$4\r\nname\r\n$9\r\n[message]\r\n$4\r\ntype\r\n$6\r\nstring\r\n$12\r\ndisplay_text\r\n$9\r\n[message]\r\n",
			"%1\r\n$4\r\nping\r\n%3\r\n$7\r\nsummary\r\n$30\r\nReturns PONG, or its argument.\r\n$5\r\ngroup\r\n$10\r\nconnection\r\n" +
				"$9\r\narguments\r\n*1\r\n%3\r\n$4\r\nname\r\n$9\r\n[message]\r\n$4\r\ntype\r\n$6\r\nstring\r\n$12\r\ndisplay_text\r\n$9\r\n[message]\r\n"},
		{"COMMAND GETKEYS MSET a 1 b 2", "*2\r\n$1\r\na\r\n$1\r\nb\r\n", ""},
		{"COMMAND GETKEYS ZUNIONSTORE d 2 a b WEIGHTS 1 2", "*3\r\n$1\r\nd\r\n$1\r\na\r\n$1\r\nb\r\n", ""},
		{"COMMAND GETKEYS OBJECT ENCODING a", "*1\r\n$1\r\na\r\n", ""},
		{"COMMAND GETKEYS ZUNION 3 a", "-ERR Invalid arguments specified for command\r\n", ""},
		{"COMMAND GETKEYS GET", "-ERR Invalid number of arguments specified for command\r\n", ""},
		{"COMMAND GETKEYS PING", "-ERR The command has no key arguments\r\n", ""},
		{"COMMAND GETKEYSANDFLAGS GEORADIUS a 0 0 1 m STORE b",
			"*2\r\n*2\r\n$1\r\na\r\n*2\r\n+RO\r\n+access\r\n*2\r\n$1\r\nb\r\n*2\r\n+OW\r\n+update\r\n",
			"*2\r\n*2\r\n$1\r\na\r\n~2\r\n+RO\r\n+access\r\n*2\r\n$1\r\nb\r\n~2\r\n+OW\r\n+update\r\n"},
		{"COMMAND LIST FILTERBY PATTERN OBJECT|E*", "*1\r\n$15\r\nobject|encoding\r\n", ""},
		{"COMMAND LIST FILTERBY ACLCAT hyperloglog",
			"*5\r\n$5\r\npfadd\r\n$7\r\npfcount\r\n$7\r\npfdebug\r\n$7\r\npfmerge\r\n$10\r\npfselftest\r\n", ""},
		{"COMMAND LIST FILTERBY MODULE json", "*0\r\n", ""},
		{"COMMAND LIST FILTERBY NAME get", "-ERR syntax error\r\n", ""},
		{"COMMAND GETKEYS FOO", "-ERR Invalid command specified\r\n", ""},
		{"COMMAND WHAT", "-ERR unknown subcommand 'WHAT'. Try COMMAND HELP.\r\n", ""},
	})
}

func TestKeyFlagsFollowFromTheRow(t *testing.T) {
	for command, want := range map[string]string{
		"hlen a": "RO", "get a": "RO access", "lpush a x": "RW insert", "hset a f v": "RW update", "hdel a f": "RW delete",
		"setnx a v": "OW insert", "set a v": "OW update", "set a v get": "RW access update", "del a": "RM delete",
		"lpop a": "RW access delete", "bitfield a get u4 0": "RO access", "bitfield a set u4 0 1": "RW access update",
	} {
		var args [][]byte
		for word := range strings.FieldsSeq(command) {
			args = append(args, []byte(word))
		}
		access, _ := lookup(args).AccessTo(args)
		if got := strings.Join(keyFlags(access), " "); got != want {
			t.Errorf("%s: got the flags %s, want %s", command, got, want)
		}
	}
}

func TestEveryCommandIsDescribedAndCanBeRun(t *testing.T) {
	_, address := start(t, Config{})
	for _, c := range table {
		if c.Summary == "" || c.Group == "" || c.run == nil || c.Arity == 0 || len(c.Name) > parser.MaxCommandName {
			t.Errorf("%s is incomplete", c.Name)
		}
		if c.Keys.First > 0 && (c.Keys.Step == 0 || (!c.usesStore() && c.Name != "watch")) {
			t.Errorf("%s has keys, but neither reads nor writes them", c.Name)
		}
		if c.Keys != (redis.KeySpec{}) && c.Access == 0 && !c.Publishes() {
			t.Errorf("%s has keys, but does not state its access to them", c.Name)
		}
		if c.subs == nil && whyRefused[c.Name] != "" {
			t.Errorf("%s is both served and refused", c.Name)
		}
		if c.Is(redis.Blocking) {
			continue
		}
		least := c.Arity
		if least < 0 {
			least = -least
		}
		request := c.Name + strings.Repeat(" 1", least-1) + "\r\nPING\r\n"
		if got := servertest.Exchange(t, address, request); !strings.HasSuffix(got, "+PONG\r\n") && c.Name != "quit" && c.Name != "multi" {
			t.Errorf("%q: %q", request, got)
		}
	}
}

func TestConfigGetReturnsTheSettingsThatToolsRead(t *testing.T) {
	play(t, []row{
		{"CONFIG GET save", "*2\r\n$4\r\nsave\r\n$0\r\n\r\n", "%1\r\n$4\r\nsave\r\n$0\r\n\r\n"},
		{"CONFIG GET append* nothing [", "*4\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n$11\r\nappendfsync\r\n$6\r\nalways\r\n",
			"%2\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n$11\r\nappendfsync\r\n$6\r\nalways\r\n"},
	})
}

func TestHelloDescribesTheServer(t *testing.T) {
	_, address := start(t, Config{})
	body := "$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:%d\r\n$2\r\nid\r\n:%d\r\n" +
		"$4\r\nmode\r\n$7\r\ncluster\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n"
	want := fmt.Sprintf("*14\r\n"+body+"%%7\r\n"+body+"%%7\r\n"+body+"*14\r\n"+body, 2, 1, 3, 1, 3, 1, 2, 1)
	if got := servertest.Exchange(t, address, "HELLO\r\nHELLO 3 SETNAME x\r\nHELLO\r\nHELLO 2\r\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestClientsAreListed(t *testing.T) {
	_, address := start(t, Config{})
	other := servertest.Dial(t, address)
	other.DoInline("HELLO 3 SETNAME other")
	other.DoInline("CLIENT SETINFO LIB-NAME lib")
	got := servertest.Exchange(t, address, "CLIENT LIST\r\n")
	for _, part := range []string{"id=1 addr=127.0.0.1:", "name=other ", "cmd=client|setinfo", "resp=3 lib-name=lib lib-ver=\n", "id=2 ", "cmd=client|list"} {
		if !strings.Contains(got, part) {
			t.Errorf("no %q in %q", part, got)
		}
	}
	if got := servertest.Exchange(t, address, "CLIENT LIST ID 1\r\n"); strings.Count(got, "id=") != 1 {
		t.Errorf("CLIENT LIST ID 1: %q", got)
	}
}

func TestClientReplySilencesACommandOrAll(t *testing.T) {
	_, address := start(t, Config{})
	request := "ECHO 1\nCLIENT REPLY SKIP\nSET a 2\nECHO 3\nCLIENT REPLY OFF\nECHO 4\nFOO\nCLIENT REPLY ON\nGET a\n"
	want := "$1\r\n1\r\n$1\r\n3\r\n+OK\r\n$1\r\n2\r\n"
	if got := servertest.Exchange(t, address, request); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInfoReturnsTheRequestedSections(t *testing.T) {
	_, address := start(t, Config{Version: "v9"})
	all := servertest.Exchange(t, address, "SET a 1\r\nINFO\r\n")
	for _, part := range []string{"# Server\r\nredis_version:7.4.0\r\n", "understudy_version:v9\r\n", "\r\n\r\n# Clients\r\nconnected_clients:1\r\n",
		"loading:0\r\n", "total_commands_processed:", "# Cluster\r\ncluster_enabled:1\r\n", "# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n"} {
		if !strings.Contains(all, part) {
			t.Errorf("no %q in %q", part, all)
		}
	}
	if got, want := servertest.Exchange(t, address, "INFO cluster\r\n"), "$30\r\n# Cluster\r\ncluster_enabled:1\r\n\r\n"; got != want {
		t.Errorf("INFO cluster: %q, want %q", got, want)
	}
	if got, want := servertest.Exchange(t, address, "INFO nothing\r\n"), "$0\r\n\r\n"; got != want {
		t.Errorf("INFO nothing: %q, want %q", got, want)
	}
}

func TestInfoOmitsUnavailableKeyCounts(t *testing.T) {
	f := newFake()
	f.verdict = failing(store.Size, router.Unavailable)
	_, address := start(t, Config{Store: f})
	if got, want := servertest.Exchange(t, address, "INFO keyspace\r\n"), "$12\r\n# Keyspace\r\n\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// redis-cli --stat, redis_exporter and dashboards read these fields.
func TestInfoHasTheFieldsOfMonitoringTools(t *testing.T) {
	_, address := start(t, Config{})
	client := servertest.Dial(t, address)
	client.DoInline("MSET {t}a 1 {t}b 2")
	client.DoInline("MGET {t}a {t}b {t}c")
	client.DoInline("GET none")
	info := client.DoInline("INFO")
	for _, line := range []string{"\r\nused_memory:", "\r\nmaxmemory:0\r\n", "\r\nconnected_clients:1\r\n", "\r\nblocked_clients:0\r\n",
		"\r\ntotal_connections_received:1\r\n", "\r\ntotal_commands_processed:3\r\n", "\r\nkeyspace_hits:2\r\n", "\r\nkeyspace_misses:2\r\n",
		"\r\nevicted_keys:0\r\n", "\r\nused_cpu_user:", "\r\nuptime_in_seconds:", "\r\ndb0:keys=2,expires=0,"} {
		if !strings.Contains(info, line) {
			t.Errorf("no %q in %s", line, info)
		}
	}
	if strings.Contains(info, "used_memory:0\r\n") || strings.Contains(info, "net_input_bytes:0\r\n") {
		t.Errorf("nothing is used: %s", info)
	}
	if info := client.DoInline("CONFIG RESETSTAT") + client.DoInline("INFO stats"); !strings.Contains(info, "keyspace_hits:0") {
		t.Errorf("after a reset: %s", info)
	}
	for bytes, want := range map[uint64]string{1: "1B", 1536: "1.50K", 3 << 20: "3.00M", 5 << 40: "5.00T", 1 << 50: "1024.00T"} {
		if got := humanBytes(bytes); got != want {
			t.Errorf("%d bytes are %s, want %s", bytes, got, want)
		}
	}
}
