package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// An Error reports why a command failed. It has these fields:
//
//	Code Code   // whether the command may have taken effect
//	Op   string // the command, such as "LPUSH"
//	Key  string // its first key
//	Err  error  // the cause
//
// With [errors.Is] it matches the error for its code, such as [ErrUnknown], and its cause, such as [ErrWrongType].
type Error = router.Error

// A Code classifies an [Error].
type Code = router.Code

// The codes of an [Error].
const (
	Unavailable = router.Unavailable // The command had no effect and is safe to retry.
	Unknown     = router.Unknown     // The command may have taken effect, or may still take effect, at most once.
	Invalid     = router.Invalid     // The command was rejected and would be rejected again.
	Overloaded  = router.Overloaded  // The command had no effect. Retry it later, with less load.
)

// The codes as errors, for [errors.Is]. ErrUnavailable also matches [Overloaded].
var (
	ErrUnavailable = router.ErrUnavailable
	ErrUnknown     = router.ErrUnknown
	ErrInvalid     = router.ErrInvalid
	ErrOverloaded  = router.ErrOverloaded
)

// Causes of an [Error] that concern a value, for [errors.Is].
var (
	ErrWrongType     = replyError(redis.WrongType)    // The key holds another type.
	ErrNotANumber    = replyError(redis.NotAnInteger) // The value is not a 64-bit decimal integer.
	ErrOverflow      = replyError(redis.Overflow)     // The sum does not fit in 64 bits.
	ErrValueTooLarge = replyError("ERR " + tooLarge)  // The string would become too long.

	ErrLong    = errors.New("value exceeds 64 MiB (8 MiB below feature level 4); use Download")
	ErrChanged = errors.New("another client changed the value during the transfer")
)

const tooLarge = "string exceeds maximum allowed size"

// Causes of an [Error] that concern the cluster or the client, for [errors.Is].
var (
	ErrOutOfMemory   = replyError(store.ErrorText(store.OutOfMemory)) // A node has reached its --max-memory, or the write exceeds it.
	ErrDiskFull      = router.ErrDiskFull                             // A node has no disk space for more data.
	ErrNotUpgraded   = router.ErrNotUpgraded                          // The command needs a higher feature level.
	ErrNoDirectory   = router.ErrNoDirectory                          // The directory group has not started.
	ErrDirectoryDown = router.ErrDirectoryDown                        // The directory group has no leader.
	ErrToken         = router.ErrToken                                // SessionConfig.After is not a token of this cluster.
	ErrClosed        = router.ErrClosed                               // The client is closed.
)

// ErrSecret is wrapped by the error of [New] if the client and a node do not have the same secret.
var ErrSecret = router.ErrSecret

// A RedisError is an error reply, as a Redis client would receive it. It is the cause of an [Error], so use
// [errors.As] to get it.
type RedisError struct {
	Code    string // the first word, such as "ERR" or "WRONGTYPE"
	Message string // the rest
}

func redisError(text string) *RedisError {
	code, message, _ := strings.Cut(text, " ")
	return &RedisError{code, message}
}

func replyError(text string) error { return redisError(text) }

// Error returns the text of the reply.
func (e *RedisError) Error() string { return e.Code + " " + e.Message }

// Is reports whether target stands for this reply, as [ErrWrongType] does for WRONGTYPE.
func (e *RedisError) Is(target error) bool {
	switch target {
	case ErrNotANumber:
		return strings.Contains(e.Message, "value is not an integer")
	case ErrValueTooLarge:
		return strings.HasPrefix(e.Message, tooLarge)
	case ErrOutOfMemory:
		return e.Code == "OOM"
	case ErrDiskFull:
		return e.Code == "MISCONF"
	case ErrPermission:
		return e.Code == "NOPERM"
	}
	other, ok := target.(*RedisError)
	return ok && *other == *e
}

// code classifies the reply. Only a script can have an effect before an error.
func (e *RedisError) code() Code {
	if e.Code == "OOM" || e.Code == "MISCONF" || e.Code == "OVERLOADED" {
		return Overloaded
	}
	return Invalid
}

// An outcome combines the results of calls or commands that succeed or fail separately.
type outcome struct {
	first *Error // the first error, or the first that is Unknown
	wrote bool   // a write has succeeded
}

func (o *outcome) add(err error, write bool) {
	switch failure, _ := err.(*Error); {
	case failure == nil:
		o.wrote = o.wrote || write
	case o.first == nil || (failure.Code == Unknown && o.first.Code != Unknown):
		o.first = failure
	}
}

// err returns the combined error. It is retriable only if no part had an effect.
func (o *outcome) err() error {
	switch {
	case o.first == nil:
		return nil
	case o.wrote:
		return afterWrites(o.first)
	}
	return o.first
}

// afterWrites returns the error for work of which one part has failed, while other parts have taken effect.
func afterWrites(failure *Error) *Error {
	if !errors.Is(failure, ErrUnavailable) && !isDenial(failure) {
		return failure
	}
	partial := *failure
	partial.Code, partial.Err = Unknown, fmt.Errorf("%w, after other writes took effect", partial.Err)
	return &partial
}
