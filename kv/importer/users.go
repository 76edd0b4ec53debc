package importer

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
)

// maxUsersFileBytes allows for comments and for a form that is longer than the stored one.
const maxUsersFileBytes = 4 * directory.MaxUsersBytes

// ReadUsers parses a Redis ACL file, in which each line is "user NAME RULE ...". Errors quote no password.
func ReadUsers(r io.Reader) (users []directory.User, err error) {
	lines, err := readText(r, maxUsersFileBytes)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for i, line := range lines {
		fields := strings.FieldsFunc(withoutNumbering(line), func(r rune) bool { return r == ' ' || r == '\t' })
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		u, err := parseUser(fields)
		if err == nil && seen[u.Name] {
			err = fmt.Errorf("the user %q occurs twice", u.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		seen[u.Name] = true
		users = append(users, u)
	}
	return users, nil
}

var numberedLine = regexp.MustCompile(`^\s*\d+\) (".*")\s*$`)

// withoutNumbering undoes what redis-cli adds to the lines of ACL LIST on a terminal.
func withoutNumbering(line string) string {
	if match := numberedLine.FindStringSubmatch(line); match != nil {
		if unquoted, err := strconv.Unquote(match[1]); err == nil {
			return unquoted
		}
	}
	return line
}

func parseUser(fields []string) (directory.User, error) {
	if strings.Contains(strings.Join(fields[:min(len(fields), 2)], " "), "\u00a0") { // the name would swallow the rules
		return directory.User{}, errors.New("it has a no-break space; separate the words with ordinary spaces")
	}
	if len(fields) < 2 || fields[0] != "user" {
		return directory.User{}, errors.New(`it must begin with "user" and a name`)
	}
	name, rules := fields[1], fields[2:]
	if err := acl.CheckName(name); err != nil {
		return directory.User{}, err
	}
	u, err := applyRules(rules)
	if err != nil {
		return directory.User{}, fmt.Errorf("the user %q %s", name, explainRules(rules))
	}
	return directory.User{Name: name, Rules: u.Encode()}, nil
}

func applyRules(rules []string) (*acl.User, error) {
	rules = slices.Clone(rules)
	for i, rule := range rules {
		// Valkey 9.1 can limit a user to some databases. Here, every user has all of them.
		if word := unparenthesized(rule); strings.EqualFold(word, "alldbs") {
			rules[i] = strings.Replace(rule, word, "", 1)
		}
	}
	return acl.New().With(rules, isRedisCommand)
}

// unparenthesized returns a rule without the parentheses of the selector that it begins or ends.
func unparenthesized(rule string) string {
	return strings.TrimSuffix(strings.TrimPrefix(rule, "("), ")")
}

// explainRules returns why a user's rules were refused, as text that follows the user's name in a sentence. It names
// the rule at fault, unless that rule may be a password.
func explainRules(rules []string) string {
	if size := len(strings.Join(rules, " ")); size >= acl.MaxBytes {
		return fmt.Sprintf("has %s of rules, which exceed the limit of %d KiB", Count(int64(size), "byte"), acl.MaxBytes>>10)
	}
	// Appending a rule never repairs the earlier ones, so the shortest refused prefix ends with the culprit.
	i := sort.Search(len(rules), func(i int) bool {
		_, err := applyRules(closeSelector(rules[:i+1]))
		return err != nil
	})
	if i == len(rules) {
		return "has a selector without a closing parenthesis"
	}
	rule := unparenthesized(rules[i])
	lower := strings.ToLower(rule)
	switch {
	case lower == "resetdbs" || strings.HasPrefix(lower, "db="):
		return fmt.Sprintf("has the rule %q, but Understudy cannot limit a user to some databases; remove the rule to allow all", rule)
	case mayBePassword(rules, i):
		return fmt.Sprintf("has an invalid rule at position %d after the name, which is not shown because it may be a password", i+1)
	case strings.HasPrefix(rule, "~"), strings.HasPrefix(rule, "%"), strings.HasPrefix(rule, "&"):
		return fmt.Sprintf("has the pattern %s, which is malformed or follows a rule that allows everything", quote([]byte(rule)))
	}
	return fmt.Sprintf("has the unknown rule %s", quote([]byte(rule)))
}

// closeSelector appends a parenthesis if rules end within a selector.
func closeSelector(rules []string) []string {
	open := false
	for _, rule := range rules {
		open = (open || strings.HasPrefix(rule, "(")) && !strings.HasSuffix(rule, ")")
	}
	if open {
		return append(slices.Clip(rules), ")")
	}
	return rules
}

// mayBePassword reports whether a rule is a password or hash, the rest of a password with a space, or a password that
// lacks its sign.
func mayBePassword(rules []string, i int) bool {
	startsWith := func(rule, signs string) bool { return strings.IndexAny(unparenthesized(rule), signs) == 0 }
	if startsWith(rules[i], "+-~%&") {
		return false
	}
	if startsWith(rules[i], "><#!") || (i > 0 && startsWith(rules[i-1], "><")) {
		return true
	}
	return !slices.ContainsFunc(rules, func(rule string) bool { return startsWith(rule, ">#") || strings.EqualFold(rule, "nopass") })
}

// redisCommandList has every command and subcommand of Redis 6.2 to 8.10 and Valkey 9.1. To support another release, add the
// output of its COMMAND LIST.
//
//go:embed commands.txt
var redisCommandList string

// redisCommands maps each name in redisCommandList and in [redis.Table] to whether it has subcommands.
var redisCommands = sync.OnceValue(func() map[string]bool {
	commands := map[string]bool{}
	names := strings.Fields(redisCommandList)
	for _, row := range redis.Table() {
		names = append(names, row.Name)
	}
	for _, name := range names {
		container, _, isSub := strings.Cut(name, "|")
		commands[container] = commands[container] || isSub
		if isSub {
			commands[name] = false
		}
	}
	return commands
})

// isRedisCommand implements [acl.Catalog]. A rule about a command that only the source has is harmless, but a misspelled
// denial would leave the command allowed. Modules name their commands like "json.set".
func isRedisCommand(name string) (exists, container bool) {
	commands := redisCommands()
	if container, exists = commands[name]; exists {
		return true, container
	}
	module, command, _ := strings.Cut(name, ".")
	_, misspelled := commands[module] // as in "config.set"
	return module != "" && command != "" && !misspelled, false
}

// LacksDefaultPassword reports whether users include an enabled default user who can log in only with the password of
// a node. The users file of a backup has such a user, because it never holds that password.
func LacksDefaultPassword(users []directory.User) bool {
	i := slices.IndexFunc(users, func(u directory.User) bool { return u.Name == acl.DefaultName })
	if i < 0 {
		return false
	}
	u, err := acl.Decode(users[i].Rules)
	return err == nil && u.Enabled && !u.NoPassword && len(u.Hashes) == 0
}

// SetUsers creates or replaces users, all in one change. Other users stay.
func (im *Importer) SetUsers(ctx context.Context, users []directory.User) error {
	if im.options.KeepExisting {
		return errors.New("the option KeepExisting applies only to keys; importing users would replace existing users")
	}
	if err := im.awaitLevel(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, im.options.Timeout)
	defer cancel()
	for len(users) > 0 {
		m, err := im.options.Cluster.Admin(ctx, directory.Command{})
		if err == nil {
			change := directory.UserChange{ID: rand.Uint64(), Base: m.UsersVersion, Set: users}
			_, err = im.options.Cluster.Admin(ctx, directory.Command{Kind: directory.ChangeUsers, Users: change})
		}
		if refusal, refused := errors.AsType[*directory.Refusal](err); !refused || refusal.Code == directory.Rejected {
			return err
		}
	}
	return nil
}
