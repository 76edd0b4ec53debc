package store

import (
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
)

// The calls of a script are checked against the rules in its operation. A node's own copy of the users must play no
// part, because replicas apply an entry at different times.

// deniedTexts are the errors for the calls that a script's user may not make.
var deniedTexts = [...]string{
	acl.Command: "ERR The user executing the script can't run this command or subcommand",
	acl.Key:     "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
	acl.Channel: "ERR The user executing the script can't publish to the channel mentioned in the command",
}

// maxDeniedBytes limits the key or channel that a result reports.
const maxDeniedBytes = 1 << 10

// decodedRules remembers the last rules that a store has decoded, since most scripts come from the same user.
type decodedRules struct {
	text  string
	rules acl.Rules
}

// decode returns the rules with a text. Malformed rules permit nothing.
func (d *decodedRules) decode(text string) acl.Rules {
	if d.text != text {
		*d = decodedRules{text: text}
		if user, err := acl.Decode(text); err == nil {
			d.rules = user.Rules
		}
	}
	return d.rules
}

// denial returns why the script's user may not run a command, or the zero value if the user may.
func (r *scriptRun) denial(row *redis.Command, args [][]byte) acl.Denial {
	if r.op.Rules == "" {
		return acl.Denial{}
	}
	rules := r.buffers.rules.decode(r.op.Rules)
	r.charge(len(r.op.Rules)/8 + int(rules.MatchWork(row, args)/16))
	return rules.Check(row, args)
}

// denied returns the error if the script's user may not run a command, and records the first such call.
func (r *scriptRun) denied(row *redis.Command, args [][]byte) (problem string) {
	d := r.denial(row, args)
	if r.firstDenial.Reason == 0 {
		r.firstDenial = d
	}
	return deniedTexts[d.Reason]
}

// setDeniedCall records a denial in the result of a script, unless the denial is zero.
func (r *Result) setDeniedCall(d acl.Denial) {
	if d.Reason != 0 {
		r.Next = append([]byte{byte(d.Reason)}, d.Object[:min(len(d.Object), maxDeniedBytes)]...)
	}
}

// DeniedCall returns the first call of a script that its [Op.Rules] denied. The reason is "command", "key" or "channel",
// as in ACL LOG, and the object is the name of that command, key or channel.
func (r *Result) DeniedCall() (reason, object string, denied bool) {
	d := r.Denial()
	if d.Reason == 0 {
		return "", "", false
	}
	return d.Reason.String(), d.Object, true
}

// Denial returns why an operation of a [Denied] command, or the first call of a script, was denied. It is zero if nothing was.
func (r *Result) Denial() acl.Denial {
	if len(r.Next) == 0 || acl.Reason(r.Next[0]) > acl.Channel {
		return acl.Denial{}
	}
	return acl.Denial{Reason: acl.Reason(r.Next[0]), Object: string(r.Next[1:])}
}
