package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestEvictionFlags(t *testing.T) {
	for line, want := range map[string]string{
		"--eviction-policy AllKeys-LRU":                         "1 allkeys-lru all keys in all databases",
		"--eviction-databases 15,1":                             "2 noeviction all keys in database 1 or 15",
		"--eviction-databases all --eviction-any-prefix":        "6 noeviction all keys in all databases",
		"--eviction-prefix a,b:* --eviction-prefix a,b:":        `4 noeviction keys with the prefix "a,b:" in`,
		`--eviction-prefix "\x00*" --eviction-prefix ` + "\x1b": `prefix "\x00*" or "\x1b" in`,
		"--eviction-policy lru":                                 "choose one of volatile-lru,",
		"--eviction-databases 16":                               "numbers from 0 to 15",
		"--eviction-databases=":                                 "numbers from 0 to 15",
		"--eviction-prefix=":                                    "would match every key",
		"--eviction-prefix *":                                   "would match every key",
		`--eviction-prefix ""`:                                  "would match every key",
		"--eviction-prefix *:cache":                             "patterns are not supported",
		`--eviction-prefix "a`:                                  "closing quote",
		"--eviction-prefix a --eviction-any-prefix":             "exclude each other",
		"--eviction-prefix " + strings.Repeat("a", 257):         "exceeds the limit of 256",
	} {
		var f evictionFlags
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.add(flags)
		if err := flags.Parse(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		c, err := f.parse(flags)
		got := fmt.Sprint(c.parts, " ", c.setting.Policy, " ", c.setting.Scope())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gave %q, want %q", line, got, want)
		}
	}
}
