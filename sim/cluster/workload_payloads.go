package cluster

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/sim/check"
)

// payloadTemplates give the content of a payload for each type. No name occurs twice in a payload.
var payloadTemplates = map[string][]string{
	"string": {"unique", "number"},
	"hash":   {"name number", "n0 number n1 number", "fields"},
	"set":    {"name", "n0 n1 n2", "names"},
	"list":   {"unique", "unique unique", "names"},
	"zset":   {"name number", "n0 number n1 number", "fields"},
	// These payloads are for queues.
	"jobs":        {"job", "job job"},
	"scored-jobs": {"job number", "job number job number"},
}

var queueTypes = strings.NewReplacer("scored-jobs", "zset", "jobs", "list")

// dumps reports whether the next command is DUMP or RESTORE.
func (t *thread) dumps() bool { return t.plan.Work.Dumps > 0 && t.chance.Chance(t.plan.Work.Dumps) }

// dumpTemplates returns the commands that read or write a payload. The argument payload is a key of payloadTemplates.
func dumpTemplates(payload string, reads, expiring bool) []string {
	if reads {
		return []string{"DUMP key"}
	}
	forms := []string{"RESTORE key 0 @%s REPLACE", "RESTORE key 0 @%s REPLACE", "RESTORE key 0 @%s"}
	if expiring {
		forms = append(forms, "RESTORE key ttl @%s REPLACE", "RESTORE key ttl @%s")
	}
	for i, form := range forms {
		forms[i] = fmt.Sprintf(form, payload)
	}
	return forms
}

// drawPayload generates an argument of RESTORE, and occasionally corrupts it.
func (t *thread) drawPayload(e *operation, name string) string {
	payload := check.Payload(queueTypes.Replace(name), t.expand(e, pick(t, payloadTemplates[name])))
	if t.chance.Chance(0.05) {
		return payload[:len(payload)-1]
	}
	return payload
}
