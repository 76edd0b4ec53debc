package admin

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
)

// prefixHelp describes the syntax of parsePrefix.
const prefixHelp = `A prefix is literal text, and cache:* means cache:. In double quotes, it is read
exactly and may have escapes, as in '"a\x00"'.`

// parsePrefix reads a prefix in quotes exactly. Without quotes, it also accepts a pattern such as cache:* for its prefix.
func parsePrefix(text string) (string, error) {
	if strings.HasPrefix(text, `"`) {
		prefix, err := strconv.Unquote(text)
		if err != nil {
			return "", errors.New("the closing quote is missing, or an escape is invalid")
		}
		return prefix, nil
	}
	switch prefix := strings.TrimSuffix(text, "*"); {
	case strings.Contains(prefix, "*,"):
		return "", errors.New("lists are not supported; give each prefix separately")
	case strings.Contains(prefix, "*"):
		return "", errors.New(`patterns are not supported; if keys contain the *, put the prefix in double quotes, as in '"a*b"'`)
	default:
		return prefix, nil
	}
}

// parseRulePrefix is like parsePrefix, but takes a text literally unless it ends with *. Released scripts rely on that.
func parseRulePrefix(text string) (string, error) {
	if strings.HasPrefix(text, `"`) || strings.HasSuffix(text, "*") {
		return parsePrefix(text)
	}
	return text, nil
}

// lookalikes are the other notations that people use where a prefix is expected.
var lookalikes = []struct {
	syntax *regexp.Regexp
	name   string
}{
	{regexp.MustCompile(`^\s|\s$|^\x{feff}`), "text with stray white space"},
	{regexp.MustCompile(`^['‘“].*['’”]$`), "quoted text"},
	{regexp.MustCompile(`^(%[RW]+)?~`), "a key pattern of ACL"},
	{regexp.MustCompile(`^\^|\.[*+]$|\$$|\(.*\|.*\)`), "a regular expression"},
	{regexp.MustCompile(`[,;\s]|:\|`), "a list"},
	{regexp.MustCompile(`\?|\*.|\[.+\]|%$`), "a pattern"},
	{regexp.MustCompile(`\\`), "text with escapes"},
	{regexp.MustCompile(`^\d+$`), "a number"},
}

// warnOfLookalikes reports the prefixes that were probably not meant literally. The hint says how to give several prefixes.
func warnOfLookalikes(errs io.Writer, texts []string, hint string) {
	for _, text := range texts {
		prefix, err := parseRulePrefix(text)
		if err != nil || strings.HasPrefix(text, `"`) {
			continue
		}
		for _, l := range lookalikes {
			if l.syntax.MatchString(text) {
				fmt.Fprintf(errs, "understudy: warning: %q looks like %s, but is one literal prefix: it covers only keys that begin with %q. "+
					"For several prefixes, %s\n", text, l.name, prefix, hint)
				break
			}
		}
	}
}
