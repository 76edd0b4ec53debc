package acl

import (
	"bytes"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// Compiled holds rules together with their encodings, which are too costly to compute for each command.
type Compiled struct {
	Rules
	Text string
	// ForScripts is Text, or empty if the rules permit everything.
	ForScripts string
}

// Compile encodes rules. Empty rules permit nothing.
func Compile(r Rules) *Compiled {
	if len(r) == 0 {
		r = Rules{{}}
	}
	c := &Compiled{Rules: r, Text: r.Encode()}
	if !r.Unrestricted() {
		c.ForScripts = c.Text
	}
	return c
}

// CheckKey is [Rules.Check] for a command of which only the first key is known.
func (r Rules) CheckKey(c *redis.Command, key []byte) Denial {
	return r.checkWith(c, [][]byte{nil, key}, string(key), func(s *Selector) bool { return s.allowsKey(key, Needed(c.Access)) })
}

// CheckPrefix decides whether a command may run for every key with a prefix. It recognizes only patterns of the form "text*".
func (r Rules) CheckPrefix(c *redis.Command, prefix string) Denial {
	need := Needed(c.Access)
	covers := func(p keyPattern) bool {
		text, isOpen := bytes.CutSuffix(p.pattern, []byte("*"))
		isLiteral := redis.MatchPrefix(text) == string(text)
		return p.access&need == need && isOpen && isLiteral && strings.HasPrefix(prefix, string(text))
	}
	return r.checkWith(c, nil, prefix+"*", func(s *Selector) bool { return slices.ContainsFunc(s.keys, covers) })
}

func (r Rules) checkWith(c *redis.Command, args [][]byte, keys string, allowsKeys func(*Selector) bool) Denial {
	denial := Denial{Command, c.Name}
	for i := range r {
		switch s := &r[i]; {
		case !s.allowsCommand(c, args):
		case s.allKeys || allowsKeys(s):
			return Denial{}
		default:
			denial = Denial{Key, keys}
		}
	}
	return denial
}

// loggedCommands go through the log, although package redis does not know them.
var loggedCommands = []*redis.Command{
	{Name: "eval", Categories: category.Scripting},
	{Name: "flushdb", Flags: redis.Write, Categories: category.Keyspace | category.Dangerous},
	{Name: "flushall", Flags: redis.Write, Categories: category.Keyspace | category.Dangerous},
}

// MayWrite reports whether the rules permit any command that goes through the log.
func (r Rules) MayWrite() bool {
	return slices.ContainsFunc(r, func(s Selector) bool {
		allows := func(c *redis.Command) bool {
			withFirstArgument := func(rule commandRule) bool { return rule.allow && rule.name != c.Name && within(rule.name, c.Name) }
			return s.allowsCommand(c, nil) || slices.ContainsFunc(s.commands, withFirstArgument)
		}
		allowsWrite := func(c *redis.Command) bool { return c.Is(redis.Write) && allows(c) }
		return slices.ContainsFunc(loggedCommands, allows) || slices.ContainsFunc(redis.Table(), allowsWrite)
	})
}
