package goclients

import (
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Problem is a reason for which the cluster has not completed a command. An outcome that depends on the data, such as a
// wrong type, is not a problem.
type Problem uint8

const (
	// The client tries again after these problems, until its timeout.
	redirected Problem = iota // another node or partition has to run the command
	overloaded
	blocked    // by a lock, a change of leader or an upgrade
	unknown    // the leader has lost track of the write
	incomplete // the command has to be sent in another form, such as alone or with its script

	// These problems are final.
	outOfMemory
	diskFull
	invalid
	replyLost // the store no longer has the reply to an earlier copy
	internal
	denied // the client's user lacks a permission

	// Problems is the number of problems.
	Problems
)

// IsFinal reports whether the caller gets an error without another attempt.
func (p Problem) IsFinal() bool { return p >= outOfMemory }

// String returns the label of p in the metrics.
func (p Problem) String() string {
	return [Problems]string{
		"redirected", "overloaded", "blocked", "unknown", "incomplete", "out_of_memory", "disk_full", "invalid", "reply_lost", "internal",
		"denied",
	}[p]
}

var (
	verdictProblems = map[store.Verdict]Problem{
		store.Misplaced: redirected, store.WindowFull: overloaded, store.Crowded: overloaded, store.Early: incomplete, store.PiecesLost: incomplete,
		store.SessionExpired: unknown, store.Forgotten: replyLost, store.Invalid: invalid, store.Denied: denied,
	}
	resultProblems = map[store.Code]Problem{
		store.Elsewhere: redirected, store.MissingScript: incomplete, store.OutOfMemory: outOfMemory, store.DiskFull: diskFull, store.Internal: internal,
	}
)

// countProblems counts the problems in the response to some commands, and returns how many of the commands it has ended.
func (t *Totals) countProblems(commands uint64, p *message.Response) (answered uint64) {
	switch {
	case p.Outcome == message.Parked: // a blocking command is sent again when it has its turn
		return 0
	case p.Outcome != message.Done:
		return t.countAll(commands, problemOfRefusal(p))
	case p.Download != 0: // the body is only the beginning of a long reply
		return commands
	case p.Length > 0:
		return t.countAll(commands, incomplete)
	case isPlainReply(p.Body):
		return commands
	}
	reply, err := store.DecodeReply(p.Body)
	if problem, found := verdictProblems[reply.Verdict]; found {
		return t.countAll(commands, problem)
	}
	if err != nil || reply.Verdict != store.Applied { // such as a late copy, whose client has the reply already
		return 0
	}
	answered = commands
	for i := range reply.Results {
		code := reply.Results[i].Code
		problem, found := resultProblems[code]
		if code == store.TooLarge && commands > 1 { // it has not fitted into its batch
			problem, found = incomplete, true
		}
		if found {
			t.Problems[problem]++
		}
		if found && !problem.IsFinal() && answered > 0 {
			answered--
		}
	}
	return answered
}

// deniedCommands returns how many commands an answer of the gate denies. The other commands of a batch are sent again.
func deniedCommands(p *message.Response) (commands uint64) {
	switch p.Outcome {
	case message.Denied:
		return 1
	case message.Done:
		reply, _ := store.DecodeReply(p.Body) // this node has encoded it
		for i := range reply.Results {
			if reply.Results[i].Denial().Reason != 0 {
				commands++
			}
		}
	}
	return commands
}

// countAll is [Totals.countProblems] for a problem of a whole request.
func (t *Totals) countAll(commands uint64, problem Problem) (answered uint64) {
	t.Problems[problem] += max(commands, 1)
	if problem.IsFinal() {
		return commands
	}
	return 0
}

func problemOfRefusal(p *message.Response) Problem {
	switch p.Outcome {
	case message.NotLeader:
		return redirected
	case message.Refused:
		return invalid
	case message.Overloaded:
		switch string(p.Body) {
		case message.DiskFull:
			return diskFull
		case message.Blocked, message.HandingOver, message.Premature, message.Disputed:
			return blocked
		}
		return overloaded
	}
	return unknown
}

// isPlainReply reports whether an encoded [store.Reply] surely has no problem, without the allocations of decoding it. The first
// field of a reply is its verdict, and the first field of a result is [store.TooLarge] for all codes of problems.
func isPlainReply(body []byte) bool {
	const resultField = 2
	reply := field.NewReader(body)
	if !reply.Next() || store.Verdict(reply.Byte()) != store.Applied {
		return false
	}
	for reply.Next() && reply.Number == resultField {
		if result := field.NewReader(reply.Bytes()); result.Next() && store.Code(result.Byte()) == store.TooLarge {
			return false
		}
	}
	return true
}
