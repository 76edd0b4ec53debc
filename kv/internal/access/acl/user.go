// Package acl implements the users of Redis 7: their passwords, and the rules that say which commands, keys and
// channels they may use.
//
// Rules keep the names and categories that they were given, and are compared with a command's row when it runs. A rule
// about a category therefore also covers the commands of later releases. Replicas check the calls of scripts with this
// package, so changing the categories or the key access of a command that scripts can call needs a new feature level.
package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// DefaultName is the user of connections that have not logged in by name.
const DefaultName = "default"

// Limits of a user.
const (
	MaxNameBytes = 256
	// MaxBytes limits an encoded user, and the rules of one command. Every script call of a restricted user carries
	// the user's rules.
	MaxBytes = 64 << 10
)

// A User holds the passwords and permissions of one Redis user. It is immutable.
type User struct {
	Enabled bool
	// NoPassword accepts any password.
	NoPassword bool
	// Hashes are the SHA-256 hashes of the passwords, in lowercase hexadecimal.
	Hashes []string
	Rules  Rules
}

// New returns a user who is disabled and has no permissions.
func New() *User { return &User{Rules: Rules{{}}} }

// Default returns the default user of a cluster in which nobody has changed that user.
func Default() *User {
	return &User{Enabled: true, NoPassword: true, Rules: Rules{{allCommands: true, allKeys: true, allChannels: true}}}
}

// CheckName returns an error if a user name is invalid.
func CheckName(name string) error {
	switch {
	case hasSpace(name):
		return RuleError("Usernames can't contain spaces or null characters")
	case len(name) > MaxNameBytes:
		return fmt.Errorf("user name of %d bytes exceeds the limit of %d", len(name), MaxNameBytes)
	}
	return nil
}

// HasPassword reports whether a password matches one of the hashes, in constant time.
func (u *User) HasPassword(password []byte) bool {
	given, matches := []byte(hash(password)), 0
	for _, known := range u.Hashes {
		matches |= subtle.ConstantTimeCompare(given, []byte(known))
	}
	return matches == 1
}

// Accepts reports whether u, who has the given name, may log in with a password. The function own is nil, or recognizes the node's
// own password, which overrides the default user's nopass.
func (u *User) Accepts(name string, password []byte, own func([]byte) bool) bool {
	if own != nil && name == DefaultName {
		return u.Enabled && (own(password) || u.HasPassword(password))
	}
	return u.Enabled && (u.NoPassword || u.HasPassword(password))
}

func hash(password []byte) string {
	sum := sha256.Sum256(password)
	return hex.EncodeToString(sum[:])
}

// A RuleError says why the arguments of ACL SETUSER were refused. The text is Redis's, without "ERR".
type RuleError string

func (e RuleError) Error() string { return string(e) }

// With returns the user that results from applying the arguments of ACL SETUSER to u, from left to right. The catalog
// must not be nil.
func (u *User) With(args []string, catalog Catalog) (*User, error) {
	size := 0
	for _, arg := range args {
		size += len(arg) + 1
	}
	if size > MaxBytes {
		return nil, tooLarge(size)
	}
	rules, err := joinSelectors(args)
	if err != nil {
		return nil, err
	}
	changed, err := build(u.describe())
	if err != nil {
		return nil, err
	}
	if err := changed.applyAll(rules, catalog); err != nil {
		return nil, err
	}
	if size := len(changed.Encode()); size > MaxBytes {
		return nil, tooLarge(size)
	}
	return changed, nil
}

func tooLarge(size int) error {
	return RuleError(fmt.Sprintf("the user's rules have %d bytes, and the limit is %d: use fewer or shorter patterns", size, MaxBytes))
}

// joinSelectors makes one rule of each selector that is spread over several arguments.
func joinSelectors(args []string) (rules []string, err error) {
	for len(args) > 0 {
		last := 0
		if strings.HasPrefix(args[0], "(") {
			if last = slices.IndexFunc(args, func(arg string) bool { return strings.HasSuffix(arg, ")") }); last < 0 {
				return nil, RuleError("Unmatched parenthesis in acl selector starting at '" + args[0] + "'.")
			}
		}
		rules, args = append(rules, strings.Join(args[:last+1], " ")), args[last+1:]
	}
	return rules, nil
}

// build is the inverse of [User.describe].
func build(rules []string) (*User, error) {
	u := New()
	return u, u.applyAll(rules, nil)
}

func (u *User) applyAll(rules []string, catalog Catalog) error {
	for _, rule := range rules {
		if problem := u.apply(rule, catalog); problem != "" {
			return RuleError("Error in ACL SETUSER modifier '" + rule + "': " + problem)
		}
	}
	return nil
}

func (u *User) apply(rule string, catalog Catalog) (problem string) {
	switch toLower(rule) {
	case "", "sanitize-payload", "skip-sanitize-payload": // the last two concern only RESTORE
	case "on":
		u.Enabled = true
	case "off":
		u.Enabled = false
	case "nopass":
		u.NoPassword, u.Hashes = true, nil
	case "resetpass":
		u.NoPassword, u.Hashes = false, nil
	case "clearselectors":
		u.Rules = u.Rules[:1]
	case "reset":
		*u = *New()
	default:
		switch rule[0] {
		case '>', '<':
			return u.setHash(hash([]byte(rule[1:])), rule[0] == '>')
		case '#', '!':
			return u.setHash(rule[1:], rule[0] == '#')
		case '(':
			return u.addSelector(rule, catalog)
		}
		return u.Rules[0].apply(rule, catalog)
	}
	return ""
}

// setHash adds or removes the hash of a password.
func (u *User) setHash(hash string, add bool) (problem string) {
	switch i := slices.Index(u.Hashes, hash); {
	case len(hash) != 2*sha256.Size || strings.Trim(hash, "0123456789abcdef") != "":
		return "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	case add && i < 0:
		u.NoPassword, u.Hashes = false, append(u.Hashes, hash)
	case !add && i < 0:
		return "The password you are trying to remove from the user does not exist"
	case !add:
		u.Hashes = slices.Delete(u.Hashes, i, i+1)
	}
	return ""
}

func (u *User) addSelector(rule string, catalog Catalog) (problem string) {
	inner, closed := strings.CutSuffix(rule[1:], ")")
	if !closed {
		return syntaxError
	}
	var s Selector
	for _, part := range strings.FieldsFunc(inner, func(r rune) bool { return r == ' ' || ('\t' <= r && r <= '\r') }) {
		if problem := s.apply(part, catalog); problem != "" {
			return problem
		}
	}
	u.Rules = append(u.Rules, s)
	return ""
}

// Flags returns the flags that ACL GETUSER shows.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.Enabled {
		flags[0] = "on"
	}
	if u.NoPassword {
		flags = append(flags, "nopass")
	}
	return flags
}

// describe returns rules that turn a new user into u. Each selector is one rule.
func (u *User) describe() []string {
	rules := u.Flags()
	for _, hash := range u.Hashes {
		rules = append(rules, "#"+hash)
	}
	return append(rules, u.Rules.describe()...)
}

func (r Rules) describe() []string {
	rules := r[0].describe()
	for _, s := range r[1:] {
		rules = append(rules, "("+strings.Join(s.describe(), " ")+")")
	}
	return rules
}

// Describe returns the rules as ACL LIST shows them. They include the password hashes.
func (u *User) Describe() string { return strings.Join(u.describe(), " ") }

// Encode returns the rules that define u, one per line.
func (u *User) Encode() string { return strings.Join(u.describe(), "\n") }

// Encode returns the encoding of a user who has these rules and no passwords.
func (r Rules) Encode() string { return strings.Join(r.describe(), "\n") }

// ErrMalformed is the error of [Decode]. It quotes nothing, because the text may contain password hashes.
var ErrMalformed = errors.New("malformed user rules")

// Decode is the inverse of [User.Encode].
func Decode(text string) (*User, error) {
	if len(text) > MaxBytes {
		return nil, ErrMalformed
	}
	u, err := build(strings.Split(text, "\n"))
	if err != nil {
		return nil, ErrMalformed
	}
	return u, nil
}
