package server

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/server/internal/goclients"
	"github.com/understudy-kv/understudy/kv/store"
)

// twinUsers are two users with equal rules. The user "redis" is at a Redis port, and the user "go" has a Go client.
type twinUsers struct {
	t           *testing.T
	node        *Server
	admin, port *servertest.Conn
	clients     [2]*client.Client // by database
	attempts    int               // of the Go client's last command
	rules       string
	// outcomes counts the compared commands by whether they were denied.
	outcomes map[bool]int
}

func startTwinUsers(t *testing.T) *twinUsers {
	t.Parallel()
	const secret = "the-secret-of-the-cluster"
	files := Security{SecretFile: filepath.Join(t.TempDir(), "secret")}
	must(0, os.WriteFile(files.SecretFile, []byte(secret), 0o600))
	cluster := must(StartLocal(soon(t), LocalConfig{Nodes: 1, Partitions: 3, Security: files}))
	t.Cleanup(func() { must(0, cluster.Shutdown(context.Background())) })
	u := &twinUsers{t: t, node: cluster.Node(1), outcomes: map[bool]int{}}
	u.admin, u.port = servertest.Dial(t, u.node.StandaloneAddr()), servertest.Dial(t, u.node.StandaloneAddr())
	u.admin.Expect("AUTH "+secret, "+OK\r\n")
	u.allow("")
	hook := func(_ context.Context, trace client.Trace) { u.attempts = trace.Attempts }
	for db := range u.clients {
		u.clients[db] = must(client.New(soon(t), client.Config{Addresses: cluster.Addrs(), User: "go", Database: db, Hook: hook}))
		t.Cleanup(func() { u.clients[db].Close() })
	}
	return u
}

func (u *twinUsers) allow(rules string) {
	u.rules = rules
	for _, name := range []string{"redis", "go"} {
		u.admin.Expect("ACL SETUSER "+name+" reset on nopass "+rules, "+OK\r\n")
	}
}

// logOf returns the reason, context and object of a user's entries in ACL LOG.
func (u *twinUsers) logOf(name string) (entries []string) {
	for _, entry := range u.admin.Do("ACL", "LOG", "128").Items {
		if f := entry.Items; string(f[9].Text) == name {
			entries = append(entries, fmt.Sprintf("%s %s %s", f[3].Text, f[5].Text, f[7].Text))
		}
	}
	return entries
}

// deniedAtPort runs commands up to the first that is denied, and returns that error without its code.
func (u *twinUsers) deniedAtPort(commands ...string) string {
	u.admin.Do("ACL", "LOG", "RESET")
	u.port.Do("RESET")
	u.port.Do("AUTH", "redis", "any")
	for _, command := range commands {
		if v := u.port.Do(strings.Fields(command)...); v.IsError() && len(u.logOf("redis")) > 0 {
			_, text, _ := strings.Cut(string(v.Text), " ")
			return text
		}
	}
	return ""
}

// compare checks that a call of the Go client is denied and logged like the commands for which it stands.
func (u *twinUsers) compare(call func() error, commands ...string) {
	want, err := u.deniedAtPort(commands...), call()
	isDenied := errors.Is(err, client.ErrPermission)
	reply, isReply := errors.AsType[*client.RedisError](err)
	switch {
	case isReply && !isDenied && u.attempts == 0: // the client has found a mistake in the arguments
		return
	case err != nil && !isReply, isDenied != (want != ""), isDenied && !strings.HasSuffix(want, reply.Message):
		u.t.Errorf("%q with the rules %q: the Redis port denies %q, and the Go client returns %v", commands, u.rules, want, err)
	case isDenied:
		entry := strings.Replace(u.logOf("redis")[0], "command multi ", "command toplevel ", 1) // the gate has no queued commands
		what := fmt.Sprintf("the entry %q for %q with the rules %q", entry, commands, u.rules)
		servertest.Await(u.t, what, func() bool { return slices.Contains(u.logOf("go"), entry) }) // each partition is asked by itself
	}
	u.outcomes[isDenied]++
}

func (u *twinUsers) run(db int, command string) error {
	words := strings.Fields(command)
	_, err := u.clients[db].Command(soon(u.t), words[0], words[1:])
	return err
}

func (u *twinUsers) compareCommand(command string) {
	u.compare(func() error { return u.run(0, command) }, command)
}

// drawSelector returns rules that permit about half of the commands, and some of the keys and channels.
func drawSelector(g *draw.Generator, categories []string) string {
	rules := []string{draw.OneOf(g, "+@all", "+@all", "+@read +@write"), draw.OneOf(g, "&*", "&0", "&a*", "resetchannels")}
	for range 4 {
		rules = append(rules, draw.OneOf(g, "+@", "-@")+draw.OneOf(g, categories...))
	}
	for _, row := range redis.Table() {
		if g.OneIn(3) {
			rules = append(rules, draw.OneOf(g, "+", "+", "-")+row.Name)
		}
	}
	for _, pattern := range []string{"a*", "[ab]*", "c*"} {
		rules = append(rules, draw.OneOf(g, "~", "~", "%R~", "%W~")+pattern)
	}
	return strings.Join(rules, " ")
}

// drawCall returns a command whose keys begin with a letter from a to d, and which blocks for at most a millisecond.
func drawCall(g *draw.Generator, row *redis.Command) (words []string) {
	var args [][]byte
	for _, word := range g.Outline(draw.Row{Name: row.Name, Group: row.Group, Usage: row.Usage}) {
		args = append(args, []byte(word))
	}
	for key := range row.Keys.In(args) {
		key[0] = draw.OneOf(g, []byte("aabbccd")...)
	}
	for _, arg := range args {
		words = append(words, string(arg))
	}
	switch block := slices.Index(words, "BLOCK"); {
	case block >= 0:
		words[block+1] = "1"
	case strings.HasPrefix(row.Usage, "timeout"):
		words[1] = "0.001"
	case strings.HasSuffix(row.Usage, "timeout"):
		words[len(words)-1] = "0.001"
	}
	return words
}

func (u *twinUsers) categories() (names []string) {
	for _, name := range u.admin.Do("ACL", "CAT").Items {
		names = append(names, string(name.Text))
	}
	return names
}

func TestGoUserHasPermissionsOfRedisUser(t *testing.T) {
	u, seeds := startTwinUsers(t), uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		g, hasSelector := draw.New(rand.New(rand.NewPCG(seed, 0))), seed%2 == 1
		rules := drawSelector(g, u.categories())
		if hasSelector {
			rules += " (" + drawSelector(g, u.categories()) + ")"
		}
		u.allow(rules)
		for _, row := range redis.Table() {
			words := drawCall(g, row)
			checksEachKey := hasSelector && row.Is(redis.Typed) && row.Keys.Last < 0
			comparesValue := row.Name == "set" && slices.Contains(words, "IFEQ")
			if checksEachKey || comparesValue { // see TestWhereGoUserDiffers
				words = words[:-row.Arity]
			}
			u.compareCommand(strings.Join(words, " "))
		}
	}
	if least := int(seeds) * len(redis.Table()) / 8; min(u.outcomes[true], u.outcomes[false]) < least {
		t.Errorf("%d commands were denied and %d permitted, want at least %d of each", u.outcomes[true], u.outcomes[false], least)
	}
}

// The commands of this test are not in [redis.Table], so the gate has its own rows for them, or they reach other databases.
func TestGoUserHasPermissionsOfOtherCommands(t *testing.T) {
	servertest.SkipIfShort(t, "tries every category")
	u, ctx := startTwinUsers(t), soon(t)
	ruleSets := []string{"+@all %R~a", "+@all %W~a", "+@all ~b", "+@all ~a", "+@all ~* -select +select|1", "+@all ~* -select +select|2"}
	ruleSets = append(ruleSets, "+@all ~* -multi", "+@all ~* -exec")
	names := strings.Fields("select watch keys scan dbsize randomkey flushdb flushall eval eval_ro get")
	for _, name := range u.categories() {
		names = append(names, "@"+name)
	}
	for _, name := range names { // denied commands are cheap, so most rules permit little
		ruleSets = append(ruleSets, "~* +"+name)
	}
	c := u.clients[0]
	queue := func(tx *client.Batch) error {
		tx.Command("STRLEN", "z")
		return nil
	}
	for _, rules := range ruleSets {
		u.allow(rules + " (+strlen ~z)")
		for _, command := range []string{
			"dbsize", "keys *", "randomkey", "flushdb", "flushall", "eval return 1 a", "eval_ro return 1 a", "eval return 2 a b",
			"eval redis.call('get','a') 0", "copy a b db 1", "move a 1", "sort a by nosort store b",
		} {
			u.compareCommand(command)
		}
		u.compare(func() error { return u.run(1, "strlen z") }, "select 1", "strlen z")
		u.compare(func() error { return c.Transaction(ctx, queue) }, "multi", "strlen z", "exec")
		u.compare(func() error { return c.Watch(ctx, queue, "a") }, "watch a", "multi", "strlen z", "exec")
		u.compare(func() (err error) {
			for _, err = range c.Scan(ctx, client.Range{}) {
			}
			return err
		}, "scan 0")
	}
}

func TestWhereGoUserDiffers(t *testing.T) {
	u := startTwinUsers(t)
	for _, test := range []struct {
		rules, command string
		goIsDenied     bool
	}{
		{"+mget ~a (+mget ~b)", "mget a b", false}, // each key may use another selector
		{"+set %W~a", "set a new ifeq old", true},  // a comparison reveals the value
	} {
		u.allow(test.rules)
		atPort, err := u.deniedAtPort(test.command), u.run(0, test.command)
		if errors.Is(err, client.ErrPermission) != test.goIsDenied || (atPort == "") != test.goIsDenied {
			t.Errorf("%s: the Redis port denies %q, and the Go client returns %v", test.command, atPort, err)
		}
	}
	for problem, n := range u.node.goClients.Totals().Problems {
		if goclients.Problem(problem).String() == "denied" && n != 1 {
			t.Errorf("the metrics count %d denials, want 1", n)
		}
	}
}

func TestGoUserReachesNothingHidden(t *testing.T) {
	u := startTwinUsers(t)
	u.allow("+@all ~a")
	must(0, u.run(0, "rpush a 1"))
	for _, command := range []string{"sort a get b*", "sort_ro a by b*", "sort a get # store b"} {
		u.deniedAtPort() // logs in
		if v, err := u.port.Do(strings.Fields(command)...), u.run(0, command); !v.IsError() || !errors.Is(err, client.ErrInvalid) {
			t.Errorf("%s: the Redis port replies %q, and the Go client returns %v", command, v.Text, err)
		}
	}
	u.allow("+@all ~* &*")
	for _, op := range []store.Op{{Kind: store.Swap, OtherDB: 1}, {Kind: store.GetEviction}, {Kind: store.SetNotifications}} {
		if _, err := u.clients[0].Do(soon(t), op); !errors.Is(err, client.ErrPermission) {
			t.Errorf("%v: %v", op.Kind, err)
		}
	}
}
