package twins

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestTwinReplies(t *testing.T) {
	const hash = "*4;+a;+1;+b;+2;"
	for _, test := range []struct {
		name, command                  string
		way                            driver.Way
		subject, reference, population string
		differ                         bool
	}{
		{name: "equal", command: "lpop k", subject: "+a;", reference: "+a;"},
		{name: "other value", command: "lpop k", subject: "+a;", reference: "+b;", differ: true},
		{name: "other type", command: "smembers k", subject: "*1;+a;", reference: "~1;+a;", differ: true},
		{name: "other null", command: "lpop k", way: driver.Transaction, subject: "*-1;", reference: "$-1;", differ: true},
		{name: "null from Lua", command: "lpop k", way: driver.Scripted, subject: "*-1;", reference: "$-1;"},
		{name: "own key", command: "blpop k 1", subject: "*1;+S:k;", reference: "*1;+R:k;"},
		{name: "key of the twin", command: "blpop k 1", subject: "*1;+R:k;", reference: "*1;+R:k;", differ: true},
		{name: "raised error", command: "incr k", way: guessing, subject: "-ERR a script: 1;", reference: "-ERR a;"},
		{name: "error of a wrong guess", command: "incr k", way: guessing, subject: "-ERR a script: 1;", reference: ":1;", differ: true},
		{name: "later TTL", command: "ttl k", subject: ":1576800000;", reference: ":1576799000;"},
		{name: "other TTL", command: "ttl k", subject: ":1576800000;", reference: ":3153600000;", differ: true},
		{name: "lost TTL", command: "ttl k", subject: ":-1;", reference: ":1576800000;", differ: true},
		{name: "other deadline", command: "pexpiretime k", subject: ":7258118400001;", reference: ":7258118400000;", differ: true},
		{name: "other idle time", command: "xpending k g - + 1", subject: "*1;*3;+c;:5;:1;", reference: "*1;*3;+c;:6;:1;"},
		{name: "other deliveries", command: "xpending k g - + 1", subject: "*1;*3;+c;:5;:1;", reference: "*1;*3;+c;:5;:2;", differ: true},
		{name: "other choice", command: "hrandfield k 1 WITHVALUES", subject: "*2;+a;+1;", reference: "*2;+b;+2;", population: hash},
		{name: "wrong pair", command: "hrandfield k 1 WITHVALUES", subject: "*2;+a;+2;", reference: "*2;+b;+2;", population: hash, differ: true},
		{name: "no member", command: "hrandfield k", subject: "+c;", reference: "+a;", population: hash, differ: true},
		{name: "allowed repetition", command: "hrandfield k -2", subject: "*2;+a;+a;", reference: "*2;+a;+b;", population: hash},
		{name: "repetition", command: "hrandfield k 2", subject: "*2;+a;+a;", reference: "*2;+a;+b;", population: hash, differ: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := twinReply{
				command: twinCommand{words: strings.Fields(test.command)}, way: test.way, subjectPrefix: "S:", referencePrefix: "R:",
				subject: drivertest.ParseReply(t, test.subject), reference: drivertest.ParseReply(t, test.reference),
			}
			r.command.row.Name = r.command.words[0]
			if test.population != "" {
				r.population = drivertest.ParseReply(t, test.population)
			}
			want := ""
			if test.differ {
				want = TwinsReplyAlike
			}
			drivertest.ExpectOnly(t, want, (&twinHistory{replies: []twinReply{r}}).check())
		})
	}
}

func TestTwinContentsAndWatches(t *testing.T) {
	before, after, half := twinContents{"a 1", "b 1"}, twinContents{"a 2", "b 2"}, twinContents{"a 2", "b 1"}
	audit := func(allowed []twinContents, seen ...twinContents) twinHistory {
		return twinHistory{audits: []twinAudit{{allowed: allowed, seen: seen}}}
	}
	known, unknown := []twinContents{after}, []twinContents{before, after}
	for _, test := range []struct {
		name    string
		history twinHistory
		want    string
	}{
		{"kept", audit(known, after), ""},
		{"lost write", audit(known, before), TwinsHoldAlike},
		{"lost key", audit(known, after[:1]), TwinsHoldAlike},
		{"extra key", audit([]twinContents{nil}, after), TwinsHoldAlike},
		{"unknown without effect", audit(unknown, before, before), ""},
		{"unknown during a reading", audit(unknown, half, after), ""},
		{"half of a transaction", audit(unknown, half, half), TwinsHoldAlike},
		{"unchanged watched key", twinHistory{watches: []twinWatch{{before: "1", after: "1"}}}, ""},
		{"changed watched key", twinHistory{watches: []twinWatch{{before: "1", after: "2"}}}, WatchSeesWrites},
	} {
		t.Run(test.name, func(t *testing.T) { drivertest.ExpectOnly(t, test.want, test.history.check()) })
	}
}
