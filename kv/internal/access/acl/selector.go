package acl

import (
	"bytes"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
)

// The reasons for rejecting a rule. The texts are Redis's.
const (
	syntaxError      = "Syntax error"
	unknownName      = "Unknown command or category name in ACL"
	subcommandArg    = "Allowing first-arg of a subcommand is not supported"
	afterAllKeys     = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	afterAllChannels = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels"
)

// A Catalog reports whether a command or "container|subcommand" exists, and whether it has subcommands. The name is
// in lowercase.
type Catalog func(name string) (exists, container bool)

// apply changes s by one rule, or returns why that is impossible. Without a catalog, the rule comes from
// [Selector.describe], so it is neither looked up nor compared with the earlier rules. That keeps [Decode] linear.
func (s *Selector) apply(rule string, catalog Catalog) (problem string) {
	switch lower := toLower(rule); {
	case rule == "" || hasSpace(rule):
		return syntaxError
	case lower == "allkeys" || rule == "~*":
		s.allKeys, s.keys = true, nil
	case lower == "resetkeys":
		s.allKeys, s.keys = false, nil
	case lower == "allchannels" || rule == "&*":
		s.allChannels, s.channels = true, nil
	case lower == "resetchannels":
		s.allChannels, s.channels = false, nil
	case lower == "allcommands" || lower == "+@all":
		s.allCommands, s.commands = true, nil
	case lower == "nocommands" || lower == "-@all":
		s.allCommands, s.commands = false, nil
	case rule[0] == '~' || rule[0] == '%':
		return s.addKeys(rule, catalog != nil)
	case rule[0] == '&':
		return s.addChannels([]byte(rule[1:]), catalog != nil)
	case rule[0] == '+' || rule[0] == '-':
		return s.addCommands(commandRule{allow: rule[0] == '+', name: lower[1:]}, catalog)
	default:
		return syntaxError
	}
	return ""
}

func (s *Selector) addKeys(rule string, merge bool) (problem string) {
	if s.allKeys {
		return afterAllKeys
	}
	prefix, pattern, found := strings.Cut(rule, "~")
	prefix, access := toLower(prefix), Access(0)
	if prefix == "" || strings.Contains(prefix, "r") {
		access |= Read
	}
	if prefix == "" || strings.Contains(prefix, "w") {
		access |= Write
	}
	if !found || access == 0 || strings.Trim(strings.TrimPrefix(prefix, "%"), "rw") != "" {
		return syntaxError
	}
	i := -1
	if merge {
		i = slices.IndexFunc(s.keys, func(p keyPattern) bool { return string(p.pattern) == pattern })
	}
	if i < 0 {
		i, s.keys = len(s.keys), append(s.keys, keyPattern{pattern: []byte(pattern)})
	}
	s.keys[i].access |= access
	if pattern == "*" && s.keys[i].access == ReadWrite { // this is written as ~*, which replaces all other patterns
		s.allKeys, s.keys = true, nil
	}
	return ""
}

func (s *Selector) addChannels(pattern []byte, merge bool) (problem string) {
	if s.allChannels {
		return afterAllChannels
	}
	if !merge || !slices.ContainsFunc(s.channels, func(p []byte) bool { return bytes.Equal(p, pattern) }) {
		s.channels = append(s.channels, pattern)
	}
	return ""
}

// addCommands appends a rule, and removes the earlier rules that it overrides.
func (s *Selector) addCommands(rule commandRule, catalog Catalog) (problem string) {
	if name, is := strings.CutPrefix(rule.name, "@"); is {
		if rule.category = category.Named(name); rule.category == 0 {
			return unknownName
		}
	} else if catalog != nil {
		problem = catalog.checkRule(rule)
	}
	if problem != "" {
		return problem
	}
	if catalog != nil {
		s.commands = slices.DeleteFunc(s.commands, func(old commandRule) bool { return rule.covers(old.name) })
	}
	s.commands = append(s.commands, rule)
	for len(s.commands) > 0 && s.commands[0].allow == s.allCommands {
		s.commands = s.commands[1:]
	}
	return ""
}

// checkRule returns an error text if a rule names no known command. Only rules that allow may name a first argument.
func (c Catalog) checkRule(rule commandRule) (problem string) {
	if exists, _ := c(rule.name); exists {
		return ""
	}
	command, argument, found := strings.CutLast(rule.name, "|")
	if !found || !rule.allow {
		return unknownName
	}
	switch exists, container := c(command); {
	case !exists:
		return unknownName
	case strings.Contains(command, "|"):
		return subcommandArg
	case argument == "":
		return syntaxError
	case container:
		return unknownName
	}
	return ""
}

// Commands returns the rules about commands.
func (s Selector) Commands() []string {
	rules := []string{sign(s.allCommands) + "@all"}
	for _, rule := range s.commands {
		rules = append(rules, sign(rule.allow)+rule.name)
	}
	return rules
}

func sign(allow bool) string {
	if allow {
		return "+"
	}
	return "-"
}

// Keys returns the rules about keys.
func (s Selector) Keys() (rules []string) {
	if s.allKeys {
		return []string{"~*"}
	}
	for _, p := range s.keys {
		rules = append(rules, [...]string{Read: "%R~", Write: "%W~", ReadWrite: "~"}[p.access]+string(p.pattern))
	}
	return rules
}

// Channels returns the rules about channels.
func (s Selector) Channels() (rules []string) {
	if s.allChannels {
		return []string{"&*"}
	}
	for _, pattern := range s.channels {
		rules = append(rules, "&"+string(pattern))
	}
	return rules
}

// describe returns rules that turn an empty selector into s.
func (s Selector) describe() []string {
	rules := s.Keys()
	if !s.allChannels {
		rules = append(rules, "resetchannels")
	}
	return slices.Concat(rules, s.Channels(), s.Commands())
}

func hasSpace(text string) bool { return strings.ContainsAny(text, " \t\n\v\f\r\x00") }

// toLower changes only ASCII letters, as Redis does.
func toLower(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c + 'a' - 'A'
		}
	}
	return string(lower)
}
