package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestWaitFindsItsValue(t *testing.T) {
	plain, words, nodes := adminCommand{}, adminCommand{parse: func([]string) error { return nil }}, adminCommand{takesNodes: true}
	for _, test := range []struct {
		command    adminCommand
		line, want string
	}{
		{plain, "--wait 60", "1m0s []"},
		{words, "rq: --wait 60", "1m0s [rq:]"},
		{words, "--wait 60 rq:", "1m0s [rq:]"},
		{words, "rq: --wait=60", "1m0s [rq:]"},
		{words, "rq: --wait 1d", "24h0m0s [rq:]"},
		{words, "rq: --wait true", "forever [rq:]"},
		{words, "rq: --wait 0", "0 [rq:]"},
		{words, "60 5m --wait", "forever [60 5m]"},
		{words, "--wait 16", "forever [16]"},
		{words, "--wait 2024 2025", "forever [2024 2025]"},
		{nodes, "--wait 3 5", "forever [3 5]"},
		{nodes, "--wait 3 10m", "10m0s [3]"},
		{nodes, "3 --wait 5", "--wait 5 could be a time or a node"},
	} {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		wait := &waitFlag{waitLimit: new(waitLimit), flags: flags}
		flags.VarPF(wait, "wait", "", "").NoOptDefVal = forever.String()
		if err := flags.Parse(strings.Fields(test.line)); err != nil {
			t.Fatal(err)
		}
		args, err := wait.takeFrom(flags.Args(), test.command)
		if got := fmt.Sprint(wait, args, err); !strings.Contains(got, test.want) {
			t.Errorf("%q gave %q, want %q", test.line, got, test.want)
		}
	}
}

func TestStarInsideARuleIsLiteral(t *testing.T) {
	for text, want := range map[string]string{"a*b": "a*b", "*a": "*a", "a*,b": "a*,b", "a:*": "a:", `"a*"`: "a*"} {
		rules, err := parseRules([]string{text})
		if _, found := rules.Find(want); err != nil || !found {
			t.Errorf("%q gave %v and %v, want %q", text, rules, err, want)
		}
	}
}

func TestPrefixesInOtherNotationsGetAWarning(t *testing.T) {
	for text, want := range map[string]string{
		"bull:,rq:": "a list", "^rq:": "a regular expression", "queue:.*": `begin with "queue:."`, "~queue:*": "ACL", "rq:\r": "white space",
		"'rq:'": "quoted", "job:[0-9]": "a pattern", `a\x00`: "escapes", "a*b": `a pattern, but is one literal prefix: it covers only keys that begin with "a*b"`,
		"bull:mail:": "", "cache:*": "", ":1:views.": "", "app|": "", `"^a,b"`: "",
	} {
		var errs strings.Builder
		warnOfLookalikes(&errs, []string{text}, "repeat the flag")
		if got := errs.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q gave %q, want %q", text, got, want)
		}
	}
}
