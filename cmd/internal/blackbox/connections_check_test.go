package blackbox

import (
	"strings"
	"testing"
)

func TestDialogues(t *testing.T) {
	for _, test := range []struct {
		name, lines, replies string
		bad                  bool
	}{
		{"name", "CLIENT SETNAME a; CLIENT GETNAME", "+OK; $a", false},
		{"name survives RESET", "CLIENT SETNAME a; RESET; CLIENT GETNAME", "+OK; +RESET; $a", true},
		{"null of RESP3 in RESP2", "CLIENT GETNAME", "_", true},
		{"discarded SELECT", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $0", false},
		{"discarded SELECT takes effect", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $1", true},
		{"aborted transaction runs", "MULTI; ECHO; EXEC", "+OK; -ERR wrong number of arguments for 'echo' command; *[]", true},
		{"skipped reply", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$b", false},
		{"skipped reply arrives", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$a", true},
		{"connection breaks", "ECHO a; ECHO b", "$a", false},
		{"refused read", "GET k", "-CLUSTERDOWN", false},
		{"refused SELECT", "SELECT 1", "-CLUSTERDOWN", true},
		{"text between wildcards", "TIME", "*[$1 :2]", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var d dialogue
			model := connectionModel{protocol: 2}
			for line := range strings.SplitSeq(test.lines, "; ") {
				d.expect(line, model.reply(line))
			}
			for text := range strings.SplitSeq(test.replies, "; ") {
				d.replies = append(d.replies, heardReply{text: text, refused: text == "-CLUSTERDOWN"})
			}
			if violations := d.check(); (len(violations) > 0) != test.bad {
				t.Errorf("got the violations %v", violations)
			}
		})
	}
}
