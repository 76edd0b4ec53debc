package importer_test

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/server"
)

func TestRulesAreAcceptedOrNamed(t *testing.T) {
	for rules, want := range map[string]string{
		"on nopass ~* alldbs +@all (alldbs +get) (+set alldbs)": "",
		"+@all -vadd -json.set -config|rewrite +select|0":       "",
		"+@all -flushal":                     `unknown rule "-flushal"`,
		"+@all -config|sett":                 `unknown rule "-config|sett"`,
		"+@all -config.set":                  `unknown rule "-config.set"`,
		"+@all -flushall,flushdb":            `unknown rule "-flushall,flushdb"`,
		"on >secret (~a +@all -flushal) ~b":  `unknown rule "-flushal"`,
		"on >secret ~* frobnicate":           `unknown rule "frobnicate"`,
		"on nopass db=0,1":                   `"db=0,1", but Understudy cannot limit`,
		"on nopass (resetdbs +get)":          `"resetdbs", but Understudy cannot limit`,
		"on nopass ~* ~a":                    `the pattern "~a"`,
		"on nopass (~a +get":                 "closing parenthesis",
		"on secret ~*":                       "position 2",
		"on #secret":                         "position 2",
		"~" + strings.Repeat("secret", 20e3): "exceed the limit",
	} {
		_, err := importer.ReadUsers(strings.NewReader("user a " + rules))
		if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret"))) {
			t.Errorf("%.60s: got %v, want %q", rules, err, want)
		}
	}
}

func TestRulesMayNameEveryCommand(t *testing.T) {
	t.Parallel()
	commands := startTarget(t, server.LocalConfig{Partitions: 1}).db(0).CommandList(t.Context(), nil).Val()
	if len(commands) < 200 {
		t.Fatalf("the cluster lists only %d commands", len(commands))
	}
	for _, name := range commands {
		if _, err := importer.ReadUsers(strings.NewReader("user a +@all -" + name)); err != nil {
			t.Errorf("add the command to commands.txt: %v", err)
		}
	}
}

func TestTextFilesAsEditorsSaveThem(t *testing.T) {
	in16 := func(text string, order binary.AppendByteOrder) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	const users = "user anna on >pässword ~* +get\nuser bob off\n"
	want, _ := importer.ReadUsers(strings.NewReader(users))
	for name, save := range map[string]func(string) string{
		"UTF-8 with a mark":  func(s string) string { return "\ufeff" + s },
		"Windows":            func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"carriage returns":   func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"blank lines":        func(s string) string { return "\n" + s + " \n" },
		"UTF-16":             func(s string) string { return in16("\ufeff"+s, binary.LittleEndian) },
		"UTF-16 and no mark": func(s string) string { return in16(s, binary.BigEndian) },
	} {
		if got, err := importer.ReadUsers(strings.NewReader(save(users))); err != nil || len(got) != 2 || !slices.Equal(got, want) {
			t.Errorf("%s: got the users %v and %v", name, got, err)
		}
		if got, err := importer.ReadPassword(strings.NewReader(save("pässword \n"))); err != nil || got != "pässword " {
			t.Errorf("%s: got the password %q and %v", name, got, err)
		}
	}
	pasted := `1) "user anna on >p\xc3\xa4ssword ~* +get"` + "\n" + `2) "user bob off"`
	if got, err := importer.ReadUsers(strings.NewReader(pasted)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the output of redis-cli gave %v and %v", got, err)
	}
	_, err := importer.ReadPassword(strings.NewReader("anna\nsecret\n"))
	requireError(t, err, "more than one line")
}
