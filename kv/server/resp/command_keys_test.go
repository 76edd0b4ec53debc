package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// walk runs a full SCAN and counts how often each key was returned.
func walk(t *testing.T, client *servertest.Conn, options string) map[string]int {
	t.Helper()
	seen := map[string]int{}
	cursor := "0"
	for range 10_000 {
		parts := strings.Split(client.DoInline("SCAN "+cursor+options), "\r\n")
		cursor = parts[2]
		for i := 5; i < len(parts); i += 2 {
			seen[parts[i]]++
		}
		if cursor == "0" {
			return seen
		}
	}
	t.Fatal("SCAN does not end")
	return nil
}

func TestScanFindsEveryKeyOnce(t *testing.T) {
	_, address := start(t, Config{})
	client := servertest.Dial(t, address)
	for i := range 300 {
		client.DoInline(fmt.Sprintf("SET key%d x", i))
	}
	for options, want := range map[string]int{
		"": 300, " COUNT 1": 300, " COUNT 100000": 300, " MATCH key1?": 10, " TYPE string COUNT 50": 300, " TYPE list": 0,
	} {
		seen := walk(t, client, options)
		if len(seen) != want {
			t.Errorf("SCAN%s found %d keys, want %d", options, len(seen), want)
		}
		for key, times := range seen {
			if times != 1 {
				t.Errorf("SCAN%s found %s %d times", options, key, times)
			}
		}
	}
}

func TestScanRejectsInvalidArguments(t *testing.T) {
	play(t, []row{
		{"SCAN x", "-ERR invalid cursor\r\n", ""},
		{"SCAN -1", "-ERR invalid cursor\r\n", ""},
		{"SCAN 0 MATCH", "-ERR syntax error\r\n", ""},
		{"SCAN 0 COUNT x", "-ERR value is not an integer or out of range\r\n", ""},
		{"SCAN 0 COUNT 0", "-ERR syntax error\r\n", ""},
		{"SCAN 0 FOO 1", "-ERR syntax error\r\n", ""},
	})
}

// A shell script that deletes the keys matching "$PREFIX" must not delete everything when the variable is unset.
func TestAnEmptyPatternMatchesOnlyTheEmptyName(t *testing.T) {
	play(t, []row{
		{"MSET {t}a 1 {t}b 2", "+OK\r\n", ""},
		{"KEYS ''", "*0\r\n", ""},
		{"SCAN 0 MATCH ''", "*2\r\n$1\r\n0\r\n*0\r\n", ""},
		{"SCAN 0 MATCH '' COUNT 1000 TYPE string", "*2\r\n$1\r\n0\r\n*0\r\n", ""},
		{"SCAN 0 MATCH a* MATCH ''", "*2\r\n$1\r\n0\r\n*0\r\n", ""},
		{"SET '' 3", "+OK\r\n", ""},
		{"KEYS ''", "*1\r\n$0\r\n\r\n", ""},
		{"SCAN 0 MATCH ''", "*2\r\n$1\r\n0\r\n*1\r\n$0\r\n\r\n", ""},
		{"SCAN 1 MATCH ''", "*2\r\n$1\r\n0\r\n*0\r\n", ""},
		{"CONFIG GET ''", "*0\r\n", "%0\r\n"},
	})
}
