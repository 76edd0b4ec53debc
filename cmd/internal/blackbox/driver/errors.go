package driver

import (
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
)

// The checks that apply to every client.
const (
	// ErrorsDocumented requires that the manual allows every error for its command and for the state of the cluster.
	ErrorsDocumented = "errors-documented"
	// RepliesArrive requires that a healed cluster answers every command on an open connection.
	RepliesArrive = "replies-arrive"
	// RepliesWellFormed requires that replies follow the protocol and the rules of transactions.
	RepliesWellFormed = "replies-well-formed"
	// RepliesAsDocumented requires that commands about a connection or a node have the replies that the manual describes.
	RepliesAsDocumented = "replies-as-documented"
	// ServiceResumes requires that a healed cluster serves commands again.
	ServiceResumes = "service-resumes"
)

const abortedBecause = "EXECABORT Transaction discarded because of"

// ErrorCode returns the code of an error reply. For an aborted transaction it returns the code of the cause, if the
// cause has one.
func ErrorCode(v reply.Value) string {
	text := string(v.Text)
	if strings.HasPrefix(text, abortedBecause) {
		_, text, _ = strings.Cut(text, ": ")
	}
	code, _, _ := strings.Cut(text, " ")
	if code == "" || code != strings.ToUpper(code) {
		return "ERR"
	}
	return code
}

// judge returns what a reply means according to docs/start/guarantees.md and docs/use/redis.md. The problem is not empty if the
// manual does not allow the reply.
func judge(c Command, v reply.Value, conditions Conditions) (outcome Outcome, problem string) {
	if !v.IsError() {
		return Succeeded, ""
	}
	outcome, reason := Refused, ""
	switch code := ErrorCode(v); {
	case code == "UNKNOWN":
		outcome = Unknown
		if c.ReadOnly {
			reason = "only writes can have an unknown outcome"
		}
	case code == "OOM":
		if conditions.MemoryBytes == 0 {
			reason = "the cluster has no memory limit"
		}
	case code == "MISCONF":
		if conditions.VolumeBytes == 0 {
			reason = "no disk can be full"
		}
	case code == "CLUSTERDOWN", code == "LOADING", code == "OVERLOADED":
	case code == "ERR" && strings.Contains(string(v.Text), "may be tried again"):
	default:
		outcome = Rejected
		if !c.ExpectsErrors {
			reason = "the command is valid"
		}
	}
	if reason != "" {
		problem = fmt.Sprintf("%s returned the error %s, but %s", c, Show(v), reason)
	}
	return outcome, problem
}

// resentTwice returns a problem if a client library would apply a write of a pipeline twice. Libraries resend a whole
// pipeline when its first reply is CLUSTERDOWN or LOADING.
func resentTwice(commands []Command, results []Result) (problem string) {
	first := results[0].Value
	if !first.IsError() || (ErrorCode(first) != "CLUSTERDOWN" && ErrorCode(first) != "LOADING") {
		return ""
	}
	for i, r := range results {
		if r.OK() && !commands[i].ReadOnly && string(r.Text) != "QUEUED" {
			return fmt.Sprintf("the first command of a pipeline returned %s, which makes libraries resend the pipeline, "+
				"but %s took effect", Show(first), commands[i])
		}
	}
	return ""
}
