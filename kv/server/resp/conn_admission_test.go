package resp

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// encodePipeline encodes commands that are separated by "|" as arrays, because the parser looks ahead only at those.
func encodePipeline(commands string) string {
	var pipeline string
	for command := range strings.SplitSeq(commands, "|") {
		pipeline += servertest.Encode(strings.Fields(command)...)
	}
	return pipeline
}

// Each denied command stands between permitted commands that take a fast path.
func TestFastPathsCheckEveryCommand(t *testing.T) {
	const one = "$1\r\n1\r\n"
	for name, test := range map[string]struct {
		commands, want string
		direct         uint64
	}{
		"key in a series": {
			"SET my:a 1|SET my:b 1|SET other 2|SET my:c 1", okReply + okReply + deniedKey + okReply, 0,
		},
		"command in a series": {
			"SET my:a 1|INCR my:a|DEL my:a|INCR my:a", okReply + ":2\r\n" + deniedCommand("del") + ":3\r\n", 0,
		},
		"first direct read":    {"GET other|GET my:a", deniedKey + one, 1},
		"later direct read":    {"GET my:a|GET my:a|GET other|GET my:a", one + one + deniedKey + one, 3},
		"command among reads":  {"GET my:a|STRLEN my:a|GET my:a", one + deniedCommand("strlen") + one, 2},
		"second key of a read": {"GET my:a|EXISTS my:a other", one + deniedKey, 1},
	} {
		t.Run(name, func(t *testing.T) {
			store := newLeased(t, nil)
			store.nodes.Owners = store.nodes.Owners[:1] // with one partition, reads are combined
			_, address := startWithUsers(t, Config{Store: store, ReadDirect: store.readDirect})
			setup := servertest.Exchange(t, address, "SET my:a 1\nSET other 1\nACL SETUSER u on >pw +@all -del -strlen ~my:*\n")
			if setup != strings.Repeat(okReply, 3) {
				t.Fatalf("the setup got %q", setup)
			}
			if got := servertest.Exchange(t, address, encodePipeline("AUTH u pw|"+test.commands)); got != okReply+test.want {
				t.Errorf("got %q, want %q", got, okReply+test.want)
			}
			if got := store.answered.Load(); got != test.direct {
				t.Errorf("%d direct reads, want %d", got, test.direct)
			}
			if got := servertest.Exchange(t, address, "GET other\n"); got != one {
				t.Errorf("the other key holds %q", got)
			}
		})
	}
}
