package resp_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// aclProbes are the rules of the users with which every command is tried. Together, their results reveal which key and
// channel permissions a command needs.
var aclProbes = []string{"%R~*", "%W~*", "%R~a ~[^a]*", "%W~a ~[^a]*", "~a %R~*", "~a %W~*", "~a", "~b", "&a", "resetkeys"}

func TestDifferentialACL(t *testing.T) {
	if testing.Short() {
		t.Skip("short: compares every command for ten users")
	}
	ours, redis := dialEndpoint(t, startNode(t, 16)), dialEndpoint(t, startRedis(t))
	same := func(t *testing.T, args ...string) respValue {
		t.Helper()
		got, want := ours.do(args...), redis.do(args...)
		if !got.equal(want, 0) {
			t.Errorf("%q: %v, but Redis replies %v", args, got, want)
		}
		return want
	}
	var rows []string // the commands that Redis 7.0 also has
	for _, row := range readRows(ours.do("COMMAND", "DOCS")) {
		if redis.do("COMMAND", "INFO", row.Name).items[0].items != nil {
			rows = append(rows, row.Name)
		}
	}

	t.Run("categories", func(t *testing.T) {
		same(t, "ACL", "CAT")
		for _, name := range rows {
			categories := func(e *endpoint) string { return fmt.Sprint(e.do("COMMAND", "INFO", name).items[0].items[6]) }
			if got, want := categories(ours), categories(redis); got != want {
				t.Errorf("%s is in %s, but in Redis in %s: correct the group, flags or categories of its row", name, got, want)
			}
		}
	})

	t.Run("every command of Redis can be named", func(t *testing.T) {
		rules := []string{"ACL", "SETUSER", "names"}
		for _, name := range redis.do("COMMAND", "LIST").items {
			if got := ours.do("ACL", "SETUSER", "names", "-"+name.text, "?"); !strings.Contains(got.text, "'?'") {
				t.Errorf("%s: %v: add it to the refusals, or to otherSubcommands", name.text, got)
			}
			rules = append(rules, "+"+name.text)
		}
		same(t, rules...)
	})

	t.Run("keys and channels", func(t *testing.T) {
		for i, rules := range aclProbes {
			same(t, slices.Concat([]string{"ACL", "SETUSER", fmt.Sprint(i), "+@all"}, strings.Fields(rules))...)
		}
		for _, name := range rows {
			for _, args := range probeArguments(redis, name) {
				for i := range aclProbes {
					same(t, slices.Concat([]string{"ACL", "DRYRUN", fmt.Sprint(i)}, args)...)
				}
			}
		}
	})

	t.Run("random rules", func(t *testing.T) {
		rules := strings.Split("on|off|nopass|resetpass|>a|>b|<a|#0|reset|allkeys|resetkeys|~a|~*|%R~a*|%W~a*|%wR~b|%X~a|&a|&*|&[ab]|"+
			"resetchannels|allchannels|+@all|-@all|+@read|-@write|+@write|-@dangerous|+@connection|-@slow|+@nothing|+get|-GET|+set|-set|"+
			"+client|-client|+copy|+nothing|clearselectors|(+@all ~a)|(+get|%R~*)|(|)|(on)|()|?", "|")
		rules = append(rules, "+client|id", "-client|id", "+select|0", "-select|0", "+client|no", "+client|id|x", "+get|", "+client|help")
		commands := []string{"get a", "get b", "set ab 1", "set b 1 GET", "copy a b", "copy ab ac", "client id", "client list", "client help",
			"select 0", "select 1", "flushall", "strlen ab", "ping", "auth a", "command", "command count"}
		random := rand.New(rand.NewPCG(1, 2))
		for range 80 {
			change := []string{"ACL", "SETUSER", "random"}
			for range 1 + random.IntN(3) {
				change = append(change, rules[random.IntN(len(rules))])
			}
			same(t, change...)
			for _, field := range []string{"passwords", "keys", "channels"} {
				got, want := ours.do("ACL", "GETUSER", "random").fields()[field], redis.do("ACL", "GETUSER", "random").fields()[field]
				if !got.equal(want, 0) {
					t.Fatalf("after %q: %s are %v, but in Redis %v", change, field, got, want)
				}
			}
			for _, command := range commands {
				same(t, append([]string{"ACL", "DRYRUN", "random"}, strings.Fields(command)...)...)
				if t.Failed() {
					t.Fatalf("after %q, with %v", change, ours.do("ACL", "GETUSER", "random"))
				}
			}
		}
	})

	t.Run("enforcement", func(t *testing.T) {
		for command := range strings.SplitSeq(aclConversation, ";") {
			same(t, strings.Fields(command)...)
		}
		summary := func(e *endpoint) (entries []string) {
			for _, entry := range e.do("ACL", "LOG", "100").items {
				entries = append(entries, fmt.Sprint(entry.items[:10]))
			}
			return entries
		}
		if got, want := summary(ours), summary(redis); !slices.Equal(got, want) || len(want) == 0 {
			t.Errorf("ACL LOG has\n%s\nbut in Redis\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

const aclConversation = `SET b secret; ACL SETUSER u >pw +@read +set +multi +exec +acl|whoami +eval +publish ~a %R~r &c; AUTH u pw; ACL SETUSER u on;
	AUTH u wrong; AUTH nobody pw; AUTH u pw; ACL WHOAMI; SET a 1; GET a; GET b; GET b; MGET a b; SET r 1; GET r; DEL a; PING; ACL LIST;
	ACL HELP; GET; MULTI; SET b 1; GET a; DISCARD; PUBLISH c 1; PUBLISH d 1; EVAL return(1) 1 r;
	EVAL return(redis.call('get','a')) 0; EVAL return(redis.pcall('get','b')) 0; EVAL return(redis.pcall('del','a')) 0;
	EVAL return(redis.pcall('publish','d',1)) 0; EVAL return(redis.pcall('flushall')) 0; EVAL return(redis.pcall('time')) 0;
	EVAL return{redis.acl_check_cmd('get','r'),redis.acl_check_cmd('set','r',1)} 0;
	RESET; ACL WHOAMI; GET b; ACL DELUSER default; ACL DELUSER u u nobody; AUTH u pw;
	ACL GETUSER u; ACL DRYRUN u get a; ACL DRYRUN default nothing; ACL DRYRUN default get; ACL LOG x; ACL LOG -1; ACL CAT x; CLIENT KILL USER u;
	ACL SETUSER default >pw; AUTH wrong; AUTH pw; ACL SETUSER default nopass; AUTH pw`

// probeArguments returns argument lists for a command, in which the first key is "a" and all other keys are "b". The
// other arguments need not be valid.
func probeArguments(redis *endpoint, name string) (calls [][]string) {
	words := strings.Split(name, "|")
	tails := []string{"a", "a b", "a b b", "a b b b", "a b b b b", "a b b b b b", "a b b b b b b", "2 a b", "2 a b b", "0 2 a b", "0 2 a b b", "a 1 b"}
	tails = append(tails, map[string][]string{
		"set": {"a b GET", "a get"}, "sort": {"a STORE b"}, "bitop": {"and a b"},
		"bitfield": {"a GET u4 0", "a GET u4 0 SET u4 0 1", "a OVERFLOW SAT GET u4 0"},
		"xread":    {"STREAMS a b 0 0"}, "xreadgroup": {"GROUP g c STREAMS a b > >"},
		"georadius": {"a 0 0 1 m STORE b", "a 0 0 1 m STOREDIST b"}, "georadiusbymember": {"a m 1 m STORE b"},
	}[name]...)
	keyless := strings.Contains(redis.do(slices.Concat([]string{"COMMAND", "GETKEYS"}, words, []string{"a"})...).text, "no key arguments")
	for _, tail := range tails {
		call := slices.Concat(words, strings.Fields(tail))
		keys := redis.do(append([]string{"COMMAND", "GETKEYS"}, call...)...)
		usable := (len(keys.items) > 0 && keys.items[0].text == "a") || (keyless && strings.Contains(name, "publish")) || strings.Contains(name, "subscribe")
		if usable && (len(calls) < 2 || slices.Index(tails, tail) > 6) {
			calls = append(calls, call)
		}
	}
	return calls
}
