package router

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/store"
)

// A Code classifies an [Error]. It tells the caller whether the call may have taken effect.
type Code uint8

// The codes of an [Error].
const (
	// Unavailable means that the call had no effect and never will. It is safe to retry.
	Unavailable Code = iota + 1
	// Unknown means that the call may have taken effect, or may still take effect, at most once.
	Unknown
	// Invalid means that the call was rejected and would be rejected again.
	Invalid
	// Overloaded is like Unavailable, but the cause is too much load on the cluster or on this client. The client
	// has already retried for a while, so retry later and with less load.
	Overloaded
)

// The codes as errors, for [errors.Is].
var (
	// ErrUnavailable also matches [Overloaded].
	ErrUnavailable = errors.New("unavailable")
	ErrUnknown     = errors.New("unknown")
	ErrInvalid     = errors.New("invalid")
	ErrOverloaded  = errors.New("overloaded")
)

// Reasons why the directory group does not answer [Client.Admin], for [errors.Is].
var (
	ErrNoDirectory = errors.New("the directory group has not started: " +
		"it waits until every member has run a release that supports it (see understudy upgrade)")
	ErrDirectoryDown = errors.New("the directory group has no leader")
)

// ErrDiskFull reports that a node has no disk space for more data. The code is [Overloaded].
var ErrDiskFull = errors.New("the disk of a node that holds the key is full")

// ErrNotUpgraded reports that a call needs a higher feature level than the cluster has. The call had no effect.
var ErrNotUpgraded = errors.New("the cluster's feature level is too low for this command: " +
	"start or remove the nodes that understudy status reports as down, or " + level.Remedy)

// ErrDisputed reports that a partition refuses data commands until a majority or an operator decides which replica is right.
var ErrDisputed = errors.New("the partition's replicas hold different data: start its missing nodes, " +
	"or run understudy compare and then understudy node trust")

// ErrToken reports that [SessionConfig.After] is not a token of this cluster. The code is [Invalid].
var ErrToken = errors.New("invalid session token")

// ErrOutOfService reports that the router's own node cannot serve: see [Service].
var ErrOutOfService = errors.New("this node is out of service, because it is cut off from most replicas, has poor links or was paused")

// ErrFenced reports that the Sentinel master has changed since [Call.MasterEpoch]. The call had no effect.
var ErrFenced = errors.New("this node is no longer the Sentinel master")

// ErrClosed reports that the client was closed before the call ended.
var ErrClosed = errors.New("the client is closed")

// Causes that callers cannot test for.
var (
	errTimeout           = errors.New("timed out waiting for a reply")
	errNoMap             = errors.New("no node of the cluster responded")
	errNoLeader          = errors.New("the partition has no leader")
	errNoCoordinator     = errors.New("partition 0, which coordinates work across partitions, has no leader")
	errBlocked           = errors.New("a key is locked by work across partitions, or one of the command's partitions has no leader")
	errNoReplica         = errors.New("no reachable replica is up to date for this session, and the partition's leader did not respond")
	errStale             = errors.New("the partition's leader did not confirm the data within MaxStaleness")
	errNotCaughtUp       = errors.New("the partition's leader did not confirm which writes preceded the last message or invalidation")
	errUnverified        = errors.New("the session token could not be verified, because a partition has no leader")
	errAhead             = errors.New("the client has seen a timestamp that no reachable node confirms; check the nodes' clocks")
	errNegativeStaleness = errors.New("the session's MaxStaleness must not be negative")
	errTooMany           = errors.New("too many calls or bytes are pending")
	errTooManyWaiters    = errors.New("too many blocking commands are waiting")
	errTooManyKeys       = fmt.Errorf("a blocking command can wait for at most %d keys", maxWaiterKeys)
	errTooManyPrefixes   = errors.New("the partition's leader has no memory for another mirrored prefix")
	errLongKey           = fmt.Errorf("a key above %d bytes needs feature level %d: %w", level.ShortKeyBytes, store.LimitsLevel, ErrNotUpgraded)
	errLeaderOverloaded  = errors.New("the partition's leader is overloaded")
	errExpired           = errors.New("the client's session expired")
	errForgotten         = errors.New("the command took effect, but its reply was lost")
	errEmpty             = errors.New("a call needs at least one operation")
	errTooLarge          = fmt.Errorf("the request exceeds the limit of %d MiB", store.MaxCommandBytes>>20)
	errInvalid           = errors.New("the partition rejected the command as invalid")
	errResults           = errors.New("the reply does not match the request")
	errCanceled          = errors.New("canceled by the caller")
	errManyPartitions    = errors.New("the keys must share a partition until the upgrade is finished; give them a common hash tag, as in {user1}name")
	errNoPartition       = errors.New("there is no such partition")
)

// An Error reports why a call failed. Its Code says whether the call may have taken effect.
type Error struct {
	Code Code
	Op   string // the operation, such as "put"
	Key  string // the key of the first operation
	Err  error  // the cause
}

// newError returns an error for c.
func (c *Call) newError(code Code, cause error) *Error {
	e := &Error{Code: code, Op: "call", Err: cause}
	if len(c.Ops) > 0 {
		e.Op, e.Key = verb(&c.Ops[0]), string(c.Ops[0].Key)
	}
	return e
}

// NewError returns an error that names the first operation of a call and its key.
func NewError(c *Call, code Code, cause error) *Error { return c.newError(code, cause) }

// Error returns the operation, the cause and, unless the call is invalid, whether it is safe to retry.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Op)
	if e.Key != "" {
		b.WriteString(" " + quote(e.Key))
	}
	fmt.Fprintf(&b, ": %v%s", e.Err, e.Code.advice())
	return b.String()
}

// verb names an operation after the method of a client that does it.
func verb(o *store.Op) string {
	switch {
	case o.Kind == store.Do && len(o.Args) > 0:
		return "do " + quote(string(o.Args[0]))
	case o.Kind == store.Add:
		return "increment"
	case o.Kind == store.Put && o.If != store.Always:
		return "compare-and-set"
	}
	return o.Kind.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target stands for the code of e.
func (e *Error) Is(target error) bool {
	switch target {
	case ErrUnavailable:
		return e.Code == Unavailable || e.Code == Overloaded
	case ErrOverloaded:
		return e.Code == Overloaded
	case ErrUnknown:
		return e.Code == Unknown
	case ErrInvalid:
		return e.Code == Invalid
	}
	return false
}

// String names the code.
func (c Code) String() string {
	switch c {
	case Unavailable:
		return "Unavailable"
	case Unknown:
		return "Unknown"
	case Invalid:
		return "Invalid"
	case Overloaded:
		return "Overloaded"
	}
	return "Code(" + strconv.Itoa(int(c)) + ")"
}

func (c Code) advice() string {
	switch c {
	case Unavailable:
		return "; nothing happened, so it may be tried again"
	case Unknown:
		return "; it may or may not take effect, so check before retrying"
	case Overloaded:
		return "; nothing happened, so it may be tried again later, with less load"
	}
	return ""
}

// quote cuts a key to a length that fits on a line.
func quote(key string) string {
	const longest = 64
	if len(key) <= longest {
		return strconv.Quote(key)
	}
	return strconv.Quote(key[:longest]) + fmt.Sprintf("… (%d bytes)", len(key))
}
