package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server"
	"github.com/understudy-kv/understudy/kv/store"
)

const clusterSecret, password = "the secret of the cluster", "open-sesame"

// A securedCluster has one node and a secret. Its config logs in as the user "app".
type securedCluster struct {
	*server.Cluster
	t        *testing.T
	config   client.Config
	operator *client.Client
	redis    *goredis.Client
}

func startSecured(t *testing.T, local server.LocalConfig) *securedCluster {
	t.Parallel()
	files := &local.Security
	local.Nodes, local.Partitions, files.SecretFile = 1, 4, filepath.Join(t.TempDir(), "secret")
	must(0, os.WriteFile(files.SecretFile, []byte(clusterSecret), 0o600))
	s := &securedCluster{Cluster: must(server.StartLocal(soon(t), local)), t: t}
	t.Cleanup(func() { must(0, s.Shutdown(context.Background())) })
	s.config = client.Config{Addresses: s.Addrs(), Secret: must(client.NewSecret(clusterSecret)), WaitForCluster: time.Minute}
	options := &goredis.Options{Addr: s.RedisAddrs()[0], Password: clusterSecret, ReadTimeout: time.Minute}
	if files.CertFile != "" {
		s.config.TLS = must(client.LoadTLS(files.CertFile, files.KeyFile, files.CAFile))
		options.TLSConfig = s.config.TLS
	}
	s.operator, s.redis = s.connect(), goredis.NewClient(options)
	t.Cleanup(func() { s.redis.Close() })
	s.config.Secret, s.config.User, s.config.Password = nil, "app", password
	return s
}

func (s *securedCluster) connect() *client.Client {
	c := must(client.New(soon(s.t), s.config))
	s.t.Cleanup(func() { c.Close() })
	return c
}

// allow replaces the user's rules.
func (s *securedCluster) allow(rules string) *securedCluster {
	must(0, s.redis.ACLSetUser(soon(s.t), "app", strings.Fields("reset on >"+password+" "+rules)...).Err())
	return s
}

// expectDenied checks that an error reports a missing permission with the given code.
func expectDenied(t *testing.T, what string, err, code error) {
	t.Helper()
	reply, isReply := errors.AsType[*client.RedisError](err)
	if !errors.Is(err, client.ErrPermission) || !errors.Is(err, code) || !isReply || reply.Code != "NOPERM" {
		t.Errorf("%s: got %v, want a denial that is %v", what, err, code)
	}
}

func TestUserRunsTypedCommands(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@all -@dangerous ~{t}* &*unheard").connect(), soon(t)
	for _, step := range script {
		step.check(t, call(c, step.method, append([]any{ctx}, step.args...)...))
	}
	must(0, s.operator.FlushAll(ctx))
	b := c.NewBatch()
	defer queueScript(t, b)()
	must(0, b.Exec(ctx))
}

// neededCommands lists the permissions of the methods that are not named after their Redis command.
var neededCommands = map[string]string{
	"Put": "set", "CompareAndSet": "set", "Upload": "set", "Lock": "set", "TryLock": "set",
	"GetString": "get", "Download": "get", "Mirror": "get", "Do": "get", "Command": "set",
	"Delete": "del", "CompareAndDelete": "getdel", "Increment": "incrby", "IncrementFloat": "incrbyfloat",
	"Expire": "pexpire", "ExpireAt": "pexpireat", "TTL": "pttl", "ZRangeByScore": "zrange",
	"Eval": "eval append", "EvalReadOnly": "eval_ro get",
	"XGroupCreate": "xgroup|create", "XGroupDestroy": "xgroup|destroy", "XGroupDelConsumer": "xgroup|delconsumer",
	"XInfoGroups": "xinfo|groups", "Transaction": "multi exec set lpush", "Watch": "watch multi exec set lpush",
}

func TestEveryMethodNeedsExactlyItsCommands(t *testing.T) {
	if testing.Short() {
		t.Skip("short: changes a user hundreds of times")
	}
	s := startSecured(t, server.LocalConfig{})
	session, ctx := s.allow("").connect().Session(client.SessionConfig{MaxStaleness: time.Hour}), soon(t)
	for m, method := range reflect.ValueOf(session).Methods() {
		run := func() error {
			if i := slices.IndexFunc(script, func(s step) bool { return s.method == m.Name }); i >= 0 {
				results := call(session, m.Name, append([]any{ctx}, script[i].args...)...)
				err, _ := results[len(results)-1].Interface().(error)
				return err
			}
			return callMethod(method, sampleArguments(ctx, method.Type(), "{t}"+m.Name))
		}
		switch m.Name {
		case "Close", "First", "Map", "NewBatch", "Session", "SetPassword", "Token", "Unblock": // they send no command
		case "Subscribe", "PSubscribe", "SSubscribe", "WatchKeys":
			must(0, s.redis.ConfigSet(ctx, "notify-keyspace-events", "KA").Err())
			command := strings.Replace(m.Name, "WatchKeys", "PSubscribe", 1)
			s.allow("&* +@all -" + command)
			expectDenied(t, m.Name, run(), client.ErrInvalid)
			s.allow("&* +" + command)
			must(0, run())
		case "Submit":
			s.allow("")
			done := make(chan error, 1)
			session.Submit([]*client.Call{{Ops: []store.Op{{Kind: store.Get}}, Done: func(c *client.Call) { done <- c.Err }}})
			expectDenied(t, m.Name, <-done, client.ErrInvalid)
		case "Ping", "Sync":
			s.allow("")
			must(0, run())
		case "Admin", "Status", "StatusWithSizes":
			s.allow("+@all ~* &*")
			expectDenied(t, m.Name, run(), client.ErrInvalid)
		default:
			needed := strings.Fields(neededCommands[m.Name])
			if len(needed) == 0 {
				needed = []string{m.Name}
			}
			for _, command := range needed {
				s.allow("~* &* +@all -" + command)
				expectDenied(t, m.Name+" without "+command, run(), client.ErrInvalid)
			}
			if strings.HasPrefix(m.Name, "B") { // a blocking command returns an element or WRONGTYPE
				must(s.operator.RPush(ctx, "{t}"+m.Name, "x"))
			}
			s.allow("~{t}* ~text &*unheard +" + strings.Join(needed, " +"))
			err := run()
			if _, isReply := errors.AsType[*client.RedisError](err); errors.Is(err, client.ErrPermission) || (err != nil && !isReply) {
				t.Errorf("%s with only %v: %v", m.Name, needed, err)
			}
		}
	}
}

func TestDenialFailsOnlyItsMemberOfBatch(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@all ~*mine*").connect(), soon(t)
	const members, denied = 3000, 1700
	for _, tag := range []string{"{one partition}", ""} {
		writes, reads := c.NewBatch(), c.NewBatch()
		var sums []*client.Result[int64]
		var values []*client.Optional[string]
		for i := range members {
			key := fmt.Sprint(tag, "mine", i)
			if i == denied {
				key = tag + "theirs"
			}
			sums, values = append(sums, writes.Increment(key, 1)), append(values, reads.GetString(key))
		}
		expectDenied(t, "writes", writes.Exec(ctx), client.ErrUnknown)
		expectDenied(t, "reads", reads.Exec(ctx), client.ErrInvalid)
		expectDenied(t, "the member", sums[denied].Err(), client.ErrInvalid)
		for i := range members {
			if value, _, err := values[i].Value(); i != denied && (value != "1" || sums[i].Err() != nil) {
				t.Fatalf("%s member %d: wrote with %v, and read %q with %v", tag, i, sums[i].Err(), value, err)
			}
		}
	}
}

func TestDenialsOfCompoundCommands(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("+@all ~mine*").connect(), soon(t)
	expectDenied(t, "transaction", c.Transaction(ctx, func(tx *client.Batch) error {
		tx.Set("mine", "x")
		tx.Set("theirs", "x")
		return nil
	}), client.ErrInvalid)
	if must(c.Exists(ctx, "mine")) {
		t.Error("a part of the denied transaction has run")
	}
	for _, text := range []string{"redis.call('GET', 'theirs')", "return redis.pcall('PUBLISH', 'c', '')", "redis.call('SORT', 'mine', 'BY', '*')"} {
		expectDenied(t, text, errOf(c.Eval(ctx, client.NewScript(text), nil)), client.ErrInvalid)
	}
	if _, err := c.Eval(ctx, client.NewScript("redis.pcall('GET', 'theirs') error('other')"), nil); errors.Is(err, client.ErrPermission) {
		t.Errorf("a denial that the script has caught: %v", err)
	}
	scan := func(r client.Range) error {
		return callMethod(reflect.ValueOf(c.Scan), []reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(r)})
	}
	must(0, scan(client.Range{Match: "mine*", Values: true}))
	expectDenied(t, "a scan of all values", scan(client.Range{Values: true}), client.ErrInvalid)

	readEverywhere := func(tx *client.Batch) error {
		tx.MGet("mine1", "mine2", "mine3", "mine4")
		return nil
	}
	must(0, c.Transaction(ctx, readEverywhere))
	s.allow("+@all -multi ~mine*")
	expectDenied(t, "a transaction of reads", c.Transaction(ctx, readEverywhere), client.ErrInvalid)
}

func TestLockEndsWhenRenewalIsDenied(t *testing.T) {
	if testing.Short() {
		t.Skip("short: waits for renewals")
	}
	const rules = "~lock* +set +get +pexpire +del"
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow(rules).connect(), soon(t)
	for _, command := range []string{"get", "pexpire"} {
		s.allow(rules)
		key := "lock without " + command
		l := must(c.Lock(ctx, key, client.TTL(6*time.Second)))
		for l.Err() == nil && must(c.Do(ctx, store.Op{Kind: store.Get, Key: []byte(key)}))[0].Version == l.Token() {
			time.Sleep(20 * time.Millisecond) // until the first renewal
		}
		must(0, l.Err())
		expectDenied(t, "transaction", l.Transaction(ctx, func(*client.Batch) error { return nil }), client.ErrInvalid)
		s.allow(rules + " -" + command)
		<-l.Lost()
		expectDenied(t, key, l.Err(), client.ErrLockLost)
	}
}

func TestUsersQueueForLocks(t *testing.T) {
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow("~lock +set +get +pexpire +del").connect(), soon(t)
	first := must(c.Lock(ctx, "lock"))
	second := make(chan *client.Lock)
	go func() { second <- must(c.Lock(ctx, "lock")) }()
	time.Sleep(50 * time.Millisecond)
	must(0, first.Unlock(ctx))
	must(0, (<-second).Unlock(ctx))
	expectDenied(t, "another key", errOf(c.Lock(ctx, "other")), client.ErrInvalid)
}

func TestBlockedCommandEndsWithItsPermission(t *testing.T) {
	if testing.Short() {
		t.Skip("short: waits for renewals")
	}
	s := startSecured(t, server.LocalConfig{})
	const rules = "+@all ~a ~b"
	c, ctx := s.allow(rules).connect(), soon(t)
	for _, test := range []struct{ command, rules string }{
		{"blpop a b 0", "+@all ~a"},
		{"brpop a 0", rules + " -brpop"},
		{"blmove a b left left 0", "+@all ~a"},
		{"xread block 0 streams a $", "+@all ~b"},
	} {
		s.allow(rules)
		parked, done := make(chan struct{}), make(chan error, 1)
		c.Submit([]*client.Call{{
			Ops: []store.Op{store.DoOp(bytes.Fields([]byte(test.command)))}, Block: true, Timeout: time.Minute,
			Parked: func() { close(parked) }, Done: func(c *client.Call) { done <- c.Err },
		}})
		<-parked
		s.allow(test.rules)
		select {
		case err := <-done:
			expectDenied(t, test.command, err, client.ErrInvalid)
		case <-ctx.Done():
			t.Fatalf("%s still waits", test.command)
		}
	}
}

func TestLongValuesOfUser(t *testing.T) {
	if testing.Short() {
		t.Skip("short: transfers very long values")
	}
	s := startSecured(t, server.LocalConfig{MaxMemory: 20 << 20})
	c, ctx, value := s.allow("+@all -append ~mine*").connect(), soon(t), long(5<<20)
	must(0, c.Put(ctx, "mine", value))
	if got, _, err := c.Get(ctx, "mine"); !bytes.Equal(got, value) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
	expectDenied(t, "Put", c.Put(ctx, "theirs", value), client.ErrInvalid)
	for _, size := range []int{len(value), store.MaxLargeValueBytes + 1} {
		expectDenied(t, "Upload", errOf(c.Upload(ctx, "theirs", bytes.NewReader(make([]byte, size)))), client.ErrInvalid)
	}
	spread := fields{"mine1": string(value), "mine2": "", "mine3": "", "theirs": ""}
	expectDenied(t, "MSet", c.MSet(ctx, spread), client.ErrInvalid)
	delete(spread, "theirs")
	must(0, c.MSet(ctx, spread))

	s.allow("+@all ~mine*")
	var size int64
	var err error
	for i := 0; err == nil; i++ {
		size, err = c.Upload(ctx, fmt.Sprint("mine, filler ", i), bytes.NewReader(make([]byte, 8<<20)))
	}
	if !errors.Is(err, client.ErrOutOfMemory) || !errors.Is(err, client.ErrUnavailable) || size != 0 {
		t.Errorf("an upload has stopped after %d bytes: %v", size, err)
	}
	for _, err := range []error{c.Put(ctx, "mine", value), c.MSet(ctx, spread)} {
		if !errors.Is(err, client.ErrOutOfMemory) {
			t.Errorf("a long write on a full node: %v", err)
		}
	}
	if !must(c.CompareAndDelete(ctx, "mine1", value)) {
		t.Error("a long command has not freed memory")
	}
}

func TestLoginFollowsItsUser(t *testing.T) {
	if testing.Short() {
		t.Skip("short: waits for reconnections")
	}
	const rules = "+@all ~*"
	s := startSecured(t, server.LocalConfig{})
	c, ctx := s.allow(rules).connect(), soon(t)
	await := func(want error) {
		t.Helper()
		for err := c.Put(ctx, "k", nil); !errors.Is(err, want); err = c.Put(ctx, "k", nil) {
			if ctx.Err() != nil {
				t.Fatalf("got %v, want %v", err, want)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	must(0, s.redis.ACLDelUser(ctx, "app").Err())
	if err := c.Put(ctx, "k", nil); !errors.Is(err, client.ErrPermission) && !errors.Is(err, client.ErrLogin) {
		t.Errorf("a deleted user: %v", err)
	}
	await(client.ErrLogin)
	for _, change := range []string{"off", "resetpass >another"} {
		s.allow(rules)
		await(nil)
		s.allow(rules + " " + change)
		must(0, c.Put(ctx, "k", nil)) // open connections stay logged in, as in Redis
		must(0, errors.Join(s.StopNode(1), s.StartNode(ctx, 1)))
		await(client.ErrLogin)
	}
}

func TestLoginErrors(t *testing.T) {
	files := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{Hosts: []string{"127.0.0.1"}})
	s := startSecured(t, server.LocalConfig{Security: server.Security{CertFile: files.Cert, KeyFile: files.Key, CAFile: files.CA}})
	c := s.allow("+set ~*").connect()
	must(0, c.Put(soon(t), "k", nil))
	_, open := user(t, 1)

	var shown strings.Builder
	for want, change := range map[string]func(*client.Config){
		"wrong user name":     func(c *client.Config) { c.User = "nobody" },
		"or password":         func(c *client.Config) { c.Password += "!" },
		"TLS":                 func(c *client.Config) { c.TLS = nil },
		"needs Config.User":   func(c *client.Config) { c.User = "" },
		"cannot be combined":  func(c *client.Config) { c.SecretOptional = true },
		"exceeds 16384 bytes": func(c *client.Config) { c.Password = strings.Repeat(password, 2000) },
		"--secret-file":       func(c *client.Config) { c.Addresses, c.TLS = open.addresses, nil },
	} {
		config := s.config
		change(&config)
		_, err := client.New(soon(t), config)
		isLogin := strings.Contains(client.ErrLogin.Error(), want)
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrLogin) != isLogin {
			t.Errorf("got %v, want a final error with %q", err, want)
		}
		if want == "--secret-file" && !strings.Contains(fmt.Sprint(err), "authentication failed") {
			t.Errorf("the node has answered, but the error is %v", err)
		}
		fmt.Fprintln(&shown, err)
	}
	log := slog.New(slog.NewMultiHandler(slog.NewTextHandler(&shown, nil), slog.NewJSONHandler(&shown, nil)))
	c.Close()
	for _, v := range []any{s.config, &s.config, []client.Config{s.config}, c} {
		fmt.Fprintf(&shown, "%v %+v %#v\n", v, v, v)
		log.Info("started", "with", v)
	}
	if text := shown.String(); strings.Contains(text, password) || !strings.Contains(text, "User:app") {
		t.Error(text)
	}
}
