package blackbox

import (
	"strings"
	"testing"
)

func TestDialogues(t *testing.T) {
	for _, test := range []struct {
		name, lines, replies string
		want                 string
	}{
		{"name", "CLIENT SETNAME a; CLIENT GETNAME", "+OK; $a", ""},
		{"name survives RESET", "CLIENT SETNAME a; RESET; CLIENT GETNAME", "+OK; +RESET; $a", RepliesAsDocumented},
		{"null of RESP3 in RESP2", "CLIENT GETNAME", "_", RepliesAsDocumented},
		{"discarded SELECT", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $0", ""},
		{"discarded SELECT takes effect", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $1", RepliesAsDocumented},
		{"aborted transaction runs", "MULTI; ECHO; EXEC", "+OK; -ERR wrong number of arguments for 'echo' command; *[]", RepliesAsDocumented},
		{"skipped reply", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$b", ""},
		{"skipped reply arrives", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$a", RepliesAsDocumented},
		{"connection breaks", "ECHO a; ECHO b", "$a", ""},
		{"refused read", "GET k", "-CLUSTERDOWN", ""},
		{"refused SELECT", "SELECT 1", "-CLUSTERDOWN", RepliesAsDocumented},
		{"text between wildcards", "TIME", "*[$1 :2]", RepliesAsDocumented},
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
			expectOnly(t, test.want, d.check())
		})
	}
}
