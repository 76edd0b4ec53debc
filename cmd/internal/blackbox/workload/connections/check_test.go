package connections

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestDialogues(t *testing.T) {
	for _, test := range []struct {
		name, lines, replies string
		want                 string
	}{
		{"name", "CLIENT SETNAME a; CLIENT GETNAME", "+OK; $a", ""},
		{"name survives RESET", "CLIENT SETNAME a; RESET; CLIENT GETNAME", "+OK; +RESET; $a", driver.RepliesAsDocumented},
		{"null of RESP3 in RESP2", "CLIENT GETNAME", "_", driver.RepliesAsDocumented},
		{"discarded SELECT", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $0", ""},
		{"discarded SELECT takes effect", "MULTI; SELECT 1; DISCARD; GET k", "+OK; +QUEUED; +OK; $1", driver.RepliesAsDocumented},
		{"aborted transaction runs", "MULTI; ECHO; EXEC", "+OK; -ERR wrong number of arguments for 'echo' command; *[]", driver.RepliesAsDocumented},
		{"skipped reply", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$b", ""},
		{"skipped reply arrives", "CLIENT REPLY SKIP; ECHO a; ECHO b", "$a", driver.RepliesAsDocumented},
		{"connection breaks", "ECHO a; ECHO b", "$a", ""},
		{"refused read", "GET k", "-CLUSTERDOWN", ""},
		{"refused SELECT", "SELECT 1", "-CLUSTERDOWN", driver.RepliesAsDocumented},
		{"text between wildcards", "TIME", "*[$1 :2]", driver.RepliesAsDocumented},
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
			drivertest.ExpectOnly(t, test.want, d.check(nil))
		})
	}
}
