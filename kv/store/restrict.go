package store

import (
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
)

// This file is the part of package gate that stores and the coordinator also run, because only they see the command inside an
// upload. It is closed by default: a command is rebuilt from the kinds and fields that are named here.

// Restricted returns c as a user with the given rules may run it. If the rules deny an operation, it returns a reply with the
// verdict [Denied] instead. The command must be valid, and its operations are changed in place.
func (c Command) Restricted(rules *acl.Compiled) (restricted Command, denied *Reply) {
	return c.restricted(rules, nil)
}

func (c Command) restricted(rules *acl.Compiled, p pacer) (Command, *Reply) {
	var results []Result
	for i := range c.Ops {
		o := &c.Ops[i]
		name := o.commandName()
		isPermitted := o.keepUserFields()
		denial := acl.Denial{Reason: acl.Command, Object: o.Kind.String()}
		if isPermitted {
			denial = o.check(rules.Rules, name, p)
		}
		if denial.Reason != 0 {
			results = appendDenial(results, i, denial)
		}
		if results != nil && c.Large { // only a batch has several callers
			break
		}
	}
	if results != nil {
		return Command{}, &Reply{Verdict: Denied, Results: results}
	}
	c.attachRules(rules)
	c.requireAllowance()
	if !HasScript(c.Ops) {
		c.Scripts = nil
	}
	return Command{
		Session: c.Session, Ops: c.Ops, Parts: c.Parts, Large: c.Large, Scripts: c.Scripts, After: c.After, Assumes: c.Assumes,
	}, nil
}

// appendDenial extends the results of a denied command up to operation i.
func appendDenial(results []Result, i int, denial acl.Denial) []Result {
	for len(results) < min(i, MaxOps) {
		results = append(results, Result{Code: Aborted})
	}
	result := Result{Code: Failed}
	result.setDeniedCall(denial)
	return append(results, result)
}

// keepUserFields clears the fields that a user must not choose. It reports false if users must not send this kind of operation.
func (o *Op) keepUserFields() bool {
	kept := Op{Kind: o.Kind, DB: o.DB}
	switch o.Kind {
	case Get, Length, Begin:
		kept.Key = o.Key
	case Range:
		kept.Key, kept.Offset, kept.Until = o.Key, o.Offset, o.Until
	case Exists, Require:
		kept.Key, kept.Delta, kept.Version, kept.Since = o.Key, o.Delta, o.Version, o.Since
	case Put, PutExpiring, Delete, Add, Append, Overwrite:
		kept.Key, kept.Value, kept.Delta, kept.Offset, kept.Long = o.Key, o.Value, o.Delta, o.Offset, o.Long
		kept.If, kept.Expected, kept.Version, kept.ReturnOld = o.If, o.Expected, o.Version, o.ReturnOld
		kept.KeepTTL, kept.TTL, kept.ExpiresAt = o.KeepTTL, o.TTL, o.ExpiresAt
	case Do:
		kept.Key, kept.Args, kept.RESP3 = o.firstKey(), o.Args, o.RESP3
	case Eval, EvalReadOnly:
		if o.IsFunction() { // the Go client calls no functions
			return false
		}
		kept.Key, kept.Args, kept.RESP3 = o.firstKey(), o.Args, o.RESP3
		kept.Value, kept.Limit, kept.End = o.ScriptHash(), o.Limit, o.counts()
	case Scan:
		kept.Key, kept.End, kept.Match, kept.Type = o.Key, o.End, o.Match, o.Type
		kept.Limit, kept.Cursor, kept.WithValues = o.Limit, o.Cursor, o.WithValues
	case Follow:
		kept.Key, kept.Value = o.Key, o.Value
	case WriteDraft, DropDraft:
		kept.Key, kept.Value, kept.Version, kept.Offset, kept.Until = o.Key, o.Value, o.Version, o.Offset, o.Until
	case Clear:
		kept.OnlyDB = o.OnlyDB
	case withheld:
		kept = markFor(o.withheldFor())
	case Piece:
		kept.Value, kept.Limit, kept.Offset = o.Value, o.Limit, o.Offset
	case Size, RandomKey, GetNotifications, Join:
	default:
		return false
	}
	*o = kept
	return true
}

// check returns why a user may not run o, which stands for the Redis command with the given name. The name may be empty.
func (o *Op) check(rules acl.Rules, name []byte, p pacer) acl.Denial {
	check := func(row *redis.Command, args ...[]byte) acl.Denial {
		if p != nil {
			p.pace(stepsPerOperation + int(rules.MatchWork(row, args)/16))
		}
		return rules.Check(row, args)
	}
	if o.DB != 0 {
		if denial := check(rowOf("select"), nil, strconv.AppendUint(nil, uint64(o.DB), 10)); denial.Reason != 0 {
			return denial
		}
	}
	switch {
	case o.Kind == Do:
		return check(redis.Lookup(o.Args), o.Args...)
	case o.Kind == Require, o.Kind == Exists && len(name) == 0 && o.Delta != forTouch: // the client's own checks
		p.pace(stepsPerOperation + len(o.Key))
		if !rules.AllowsKey(o.Key) {
			return acl.Denial{Reason: acl.Key, Object: string(o.Key)}
		}
		return acl.Denial{}
	case o.Kind == Follow:
		return rules.CheckPrefix(rowOf("get"), string(o.Key))
	case o.Kind == Begin && len(name) == 0, o.Kind == withheld, o.Kind == GetNotifications, o.Kind == Piece, o.Kind == Join:
		return acl.Denial{}
	}
	row := o.rowFor(name)
	if row == nil {
		return acl.Denial{Reason: acl.Command, Object: o.Kind.String()}
	}
	denial := check(row, o.argsFor(row)...)
	switch {
	case denial.Reason != 0:
	case o.Kind == Begin:
		return check(rowOf("exec"), nil)
	case o.Kind == Scan && o.WithValues:
		return rules.CheckPrefix(rowOf("get"), o.scannedPrefix())
	case o.revealsMoreThan(row):
		return check(rowOf("get"), nil, o.Key)
	}
	return denial
}

// scannedPrefix returns the longest prefix that all keys of a Scan are known to have.
func (o *Op) scannedPrefix() string {
	n := 0
	for n < min(len(o.Key), len(o.End)) && o.Key[n] == o.End[n] {
		n++
	}
	if n < len(o.Key) && len(o.End) == n+1 && int(o.End[n]) == int(o.Key[n])+1 { // as from "a:" to "a;"
		n++
	}
	if matched := redis.MatchPrefix(o.Match); len(matched) > n {
		return matched
	}
	return string(o.Key[:n])
}

// attachRules fills in the fields that depend on the user.
func (c *Command) attachRules(rules *acl.Compiled) {
	for i := range c.Ops {
		switch o := &c.Ops[i]; o.Kind {
		case Eval, EvalReadOnly:
			o.Rules = rules.ForScripts
		case Begin: // a round locks this key
			if len(o.Key) > 0 && !rules.AllowsKey(o.Key) {
				o.Key = nil
				o.Key = c.Ops[min(i+1, len(c.Ops)-1)].Key
			}
		case Piece:
			o.Grows, c.After = c.Session.ID&GrowingUpload != 0, nil
		case Join:
			o.Value = []byte(rules.Text)
		}
	}
}

// requireAllowance makes a command large if its cost does not depend on its length. Only a large command runs as a job, and within
// the node's memory budget. Parts have a small budget of their own.
func (c *Command) requireAllowance() {
	if c.only(Piece) || c.only(Join) {
		c.Parts = nil
	}
	for i := 0; i < len(c.Ops) && len(c.Parts) == 0 && !c.Large; i++ {
		o := &c.Ops[i]
		c.Large = !o.Batchable() && (o.Kind == Join || !o.Keyless())
	}
}

// GrowingUpload is set in the session ID of a user's upload if its command [Command.Grows]. A full node refuses the pieces of
// such an upload. The ID is all that ties a [Join] to its pieces, so a user cannot declare one thing for each.
const GrowingUpload = 1

// isRestrictedJoin reports whether o is the [Join] of a user. Its Value holds the user's rules, which needs [FidelityLevel].
func (o *Op) isRestrictedJoin() bool { return o.Kind == Join && len(o.Value) > 0 }

// Joined decodes the uploaded command for the [Join] c. If that command must not run, it returns the reply instead. The decoded
// command of a user may take maxBytes of memory, unless that is zero.
func (c Command) Joined(uploaded []byte, maxBytes int) (joined Command, refusal *Reply) {
	e := entry{Command: c}
	e.Ops = []Op{c.Ops[0]}
	refusal = e.join(uploaded, maxBytes, nil)
	return e.Command, refusal
}

// join is [Command.Joined] in place.
func (c *entry) join(uploaded []byte, maxBytes int, p pacer) (refusal *Reply) {
	outer, isRestricted, rules := c.Command, c.Ops[0].isRestrictedJoin(), string(c.Ops[0].Value)
	invalid := &Reply{Verdict: Invalid}
	if isRestricted && maxBytes > 0 && decodedBytes(uploaded, p) > maxBytes {
		return invalid
	}
	err := c.decodePaced(uploaded, p)
	c.Session, c.After, c.Assumes, c.MasterEpoch = outer.Session, outer.After, outer.Assumes, outer.MasterEpoch
	c.Quota = 0
	nestedUpload := c.only(Piece) || c.only(Join)
	if err != nil || len(c.Ops) == 0 || nestedUpload || c.validate(p) != nil {
		return invalid
	}
	if !isRestricted {
		return nil
	}
	restricted, denied := c.restricted(acl.Compile(new(decodedRules).decode(rules)), p)
	if denied != nil {
		return denied
	}
	restricted.Quota = outer.Quota
	*c = entry{Command: restricted, args: c.args, busyFor: c.busyFor}
	grows := func(o Op) bool { return o.Kind != withheld && o.grows() } // a client sends markers after its pieces were refused
	if c.validate(p) != nil || (slices.ContainsFunc(c.Ops, grows) && c.Session.ID&GrowingUpload == 0) {
		return invalid
	}
	return nil
}

// DecodedBytes returns the memory that decoding a command takes, without decoding it.
func DecodedBytes(command []byte) int { return decodedBytes(command, nil) }

func decodedBytes(command []byte, p pacer) (total int) {
	for r := field.NewReader(command); r.Next() && total <= MaxAllowance; {
		if r.Number != 2 {
			total += memoryPerArg
			continue
		}
		args := min(countFields(r.Bytes(), 16), MaxLargeArgs)
		p.pace(1 + args)
		total += memoryPerOp + args*memoryPerArg
	}
	return total
}
