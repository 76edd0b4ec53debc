package client

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An Option changes what a command does. Each method lists the options that it accepts. Any other option, and options
// that contradict each other, make the command fail with [ErrInvalid] before it is sent.
type Option struct {
	name  string
	words []string // its Redis arguments
	value string
	ttl   time.Duration
	bytes int
	err   error
}

// TTL makes a key expire after d, which must be positive and is rounded up to a millisecond.
func TTL(d time.Duration) Option {
	o := Option{name: "TTL", ttl: d}
	if d <= 0 {
		o.err = fmt.Errorf("the TTL is %v; it must be positive", d)
	}
	o.words = []string{"PX", itoa(roundUp(d))}
	return o
}

// roundUp returns a positive duration in milliseconds.
func roundUp(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }

// ExpiresAt makes a key expire at t, by the clock of its partition's leader.
func ExpiresAt(t time.Time) Option {
	o := Option{name: "ExpiresAt", words: []string{"PXAT", itoa(t.UnixMilli())}}
	if t.UnixMilli() <= 0 {
		o.err = fmt.Errorf("the expiry time is %v; it must be after 1970", t)
	}
	return o
}

// KeepTTL keeps a key's expiry, which [Client.Set] otherwise removes.
func KeepTTL() Option { return Option{name: "KeepTTL", words: []string{"KEEPTTL"}} }

// IfAbsent writes only if the key or member does not exist (NX).
func IfAbsent() Option { return Option{name: "IfAbsent", words: []string{"NX"}} }

// IfPresent writes only if the key or member exists (XX).
func IfPresent() Option { return Option{name: "IfPresent", words: []string{"XX"}} }

// IfValue writes only if the key exists and has the expected value.
func IfValue(expected string) Option { return Option{name: "IfValue", value: expected} }

// IfNoTTL sets an expiry only if the key has none (NX).
func IfNoTTL() Option { return Option{name: "IfNoTTL", words: []string{"NX"}} }

// IfHasTTL sets an expiry only if the key already has one (XX).
func IfHasTTL() Option { return Option{name: "IfHasTTL", words: []string{"XX"}} }

// IfGreater changes a score or an expiry only if the new one is greater (GT).
func IfGreater() Option { return Option{name: "IfGreater", words: []string{"GT"}} }

// IfLess changes a score or an expiry only if the new one is less (LT).
func IfLess() Option { return Option{name: "IfLess", words: []string{"LT"}} }

// Reverse orders a sorted set from the highest score to the lowest, or a stream from the newest entry to the oldest.
func Reverse() Option { return Option{name: "Reverse", words: []string{"REV"}} }

// Limit skips offset members of a range of scores, and returns at most count.
func Limit(offset, count int64) Option {
	o := Option{name: "Limit", words: []string{"LIMIT", itoa(offset), itoa(count)}}
	if offset < 0 || count < 0 {
		o.err = fmt.Errorf("the offset is %d and the count is %d; neither may be negative", offset, count)
	}
	return o
}

// ExcludeMin leaves the lower bound out of a range of scores.
func ExcludeMin() Option { return Option{name: "ExcludeMin"} }

// ExcludeMax leaves the upper bound out of a range of scores.
func ExcludeMax() Option { return Option{name: "ExcludeMax"} }

// MaxMemory limits the memory of a [Mirror]. Each key counts with its name, its value and 128 bytes. The default is 256 MiB. A
// mirror that has missed many changes briefly holds both the old and the new values.
func MaxMemory(bytes int) Option {
	o := Option{name: "MaxMemory", bytes: bytes}
	if bytes <= 0 {
		o.err = fmt.Errorf("the memory limit is %d bytes; it must be positive", bytes)
	}
	return o
}

type options []Option

// check returns an error unless every option is valid and belongs to one of the groups, with at most one option per
// group. A group is a list of names, separated by spaces.
func (given options) check(groups ...string) error {
	chosen := make([]string, len(groups))
	for _, o := range given {
		i := slices.IndexFunc(groups, func(group string) bool { return slices.Contains(strings.Fields(group), o.name) })
		switch {
		case o.name == "":
			return errors.New("the zero Option is not valid")
		case i < 0:
			accepted := strings.Join(strings.Fields(strings.Join(groups, " ")), ", ")
			return fmt.Errorf("the option %s does not apply here; accepted options: %s", o.name, accepted)
		case o.err != nil:
			return o.err
		case chosen[i] == o.name:
			return fmt.Errorf("the option %s is given twice", o.name)
		case chosen[i] != "":
			return fmt.Errorf("the options %s and %s cannot be combined", chosen[i], o.name)
		}
		chosen[i] = o.name
	}
	return nil
}

func (given options) find(name string) (Option, bool) {
	if i := slices.IndexFunc(given, func(o Option) bool { return o.name == name }); i >= 0 {
		return given[i], true
	}
	return Option{}, false
}

func (given options) has(name string) bool {
	_, found := given.find(name)
	return found
}

// after returns the given arguments, followed by the arguments of the options.
func (given options) after(args ...string) []string {
	for _, o := range given {
		args = append(args, o.words...)
	}
	return args
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

func ftoa(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }
