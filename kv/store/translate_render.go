package store

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// renderEncoded passes on the reply that a store has written.
func renderEncoded(w *reply.Writer, _ *Translation, results []Result) {
	if result := &results[0]; len(result.Value) > 0 {
		w.Raw(result.Value)
	} else {
		w.Error(result.ErrorText())
	}
}

// renderSet writes whether puts were done, or the previous value if that was asked for.
func renderSet(w *reply.Writer, t *Translation, results []Result) {
	switch code := results[0].Code; {
	case code == Overflow:
		w.Error(t.expiryError())
	case t.Ops[0].ReturnOld:
		renderValue(w, t, results)
	case code == OK:
		w.OK()
	case code == Mismatch:
		w.Null()
	default:
		w.Error(results[0].ErrorText())
	}
}

// renderApplied writes whether a write's condition held.
func renderApplied(w *reply.Writer, _ *Translation, results []Result) {
	switch code := results[0].Code; code {
	case OK, Mismatch:
		w.Boolean(code == OK)
	default:
		w.Error(results[0].ErrorText())
	}
}

// renderValue writes the value found, or null.
func renderValue(w *reply.Writer, _ *Translation, results []Result) {
	switch code := results[0].Code; code {
	case OK, Absent, Mismatch:
		w.Value(results[0].Value)
	default:
		w.Error(results[0].ErrorText())
	}
}

// renderPart writes the part of a value that was found, which is empty for an absent key.
func renderPart(w *reply.Writer, _ *Translation, results []Result) {
	if code := results[0].Code; code != OK && code != Absent {
		w.Error(results[0].ErrorText())
		return
	}
	part := results[0].Value
	if len(part) == 0 {
		part = results[len(results)-1].Value // see getRange
	}
	w.Bulk(part)
}

// renderLength writes the length of a value that may become long.
func renderLength(w *reply.Writer, t *Translation, results []Result) {
	switch op := &t.Ops[0]; {
	case results[0].Code != TooLarge:
		renderNumber(w, t, results)
	case results[0].Number == overAllowance:
		w.Error(redis.OverAllowance)
	case results[0].Number > overAllowance:
		w.Error(redis.BudgetError(results[0].Number))
	case op.Kind == Append || op.Offset > int64(MaxLongBytes-len(op.Value)):
		w.Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
	default:
		w.Error("ERR string exceeds maximum allowed size: the padding added by one command or transaction is limited to " +
			limitByLevel(MaxLongBytes, MaxPaddingBytes))
	}
}

// renderValues writes the values of several keys. If one of them failed, it writes only the error.
func renderValues(w *reply.Writer, _ *Translation, results []Result) {
	for i := range results {
		if code := results[i].Code; code != OK && code != Absent && code != WrongType {
			w.Error(results[i].ErrorText())
			return
		}
	}
	w.Array(len(results))
	for i := range results {
		w.Value(results[i].Value)
	}
}

func renderNumber(w *reply.Writer, _ *Translation, results []Result) {
	if code := results[0].Code; code != OK {
		w.Error(results[0].ErrorText())
		return
	}
	w.Integer(results[0].Number)
}

func renderSum(w *reply.Writer, _ *Translation, results []Result) {
	var sum int64
	for i := range results {
		sum += results[i].Number
	}
	w.Integer(sum)
}

func renderType(w *reply.Writer, _ *Translation, results []Result) {
	if results[0].Number == 0 {
		w.Status("none")
	} else {
		w.Status(TypeName(results[0].Type))
	}
}

// ErrorText is like the function [ErrorText], but names the memory budget that a long value needs, and the memory limit that
// a write can never fit under.
func (r *Result) ErrorText() string {
	needsBudget := r.Number > budget.Divide(budget.MinBytes).CommandBytes() && r.Number <= MaxLargeValueBytes
	if r.Code == OnlyRanges && needsBudget {
		return redis.BudgetError(r.Number)
	}
	if r.CanNeverFit() {
		return neverFitsText(r.Number)
	}
	return ErrorText(r.Code)
}

// ErrorText returns the Redis error for the code of an operation that was not done.
func ErrorText(c Code) string {
	switch c {
	case NotANumber:
		return redis.NotAnInteger
	case Overflow:
		return redis.Overflow
	case WrongType:
		return redis.WrongType
	case Internal:
		return redis.InternalError
	case OutOfMemory:
		return "OOM command not allowed when used memory > 'maxmemory'."
	case DiskFull:
		return "MISCONF the disk is full on a node that holds this key; nothing happened: delete keys, or free space on the " +
			"node's volume"
	case TooLarge:
		return "ERR the reply exceeds the limit of " + limitByLevel(MaxLargeReplyBytes, MaxReplyBytes) +
			" or what --memory-budget can hold, and the command had no effect"
	case OnlyRanges:
		return "ERR the value exceeds the limit of " + limitByLevel(MaxLargeValueBytes, MaxValueBytes) +
			" or what --memory-budget can hold for this command, which had no effect; use GET or GETRANGE outside of MULTI"
	}
	return "ERR not done: " + c.String()
}

// limitByLevel names a limit in bytes that is lower until a cluster is upgraded.
func limitByLevel(large, usual int) string {
	return fmt.Sprintf("%d MiB (%d MiB below feature level %d)", large>>20, usual>>20, LargeLevel)
}

// AbortedBy returns the result that caused a store to undo a transaction, or nil.
func AbortedBy(results []Result) *Result {
	for i := 1; i < len(results) && results[0].Code == Aborted; i++ {
		if results[i].Code != Aborted {
			return &results[i]
		}
	}
	return nil
}
