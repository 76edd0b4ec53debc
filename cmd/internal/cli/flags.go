package cli

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// A list is the flag value that [List] returns.
type list struct {
	items *[]string
	given bool // Set has replaced the default
}

// List returns a flag value that stores comma-separated items. It ignores the white space around them, which values
// from files and variables often have. A repeated flag appends its items.
func List(items *[]string) pflag.Value { return &list{items: items} }

func (l *list) Type() string   { return "strings" }
func (l *list) String() string { return strings.Join(*l.items, ",") }

func (l *list) Set(text string) error {
	if !l.given {
		l.given, *l.items = true, nil
	}
	for item := range strings.SplitSeq(tcp.HidePasswords(text), ",") { // a comma may be part of a password
		if item = strings.TrimSpace(item); item != "" {
			*l.items = append(*l.items, item)
		}
	}
	return nil
}

// MembersPartitions is the default of --partitions with --members. It is part of the ID of those clusters, so it can
// never change.
const MembersPartitions = 16

// ParseMembers reads the members of a cluster, each ID=ADDRESS/REDIS, and sorts them by ID.
func ParseMembers(texts []string) (members []ring.Member, err error) {
	for _, text := range texts {
		m, err := setup.ParseMember(text)
		if err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	slices.SortStableFunc(members, func(a, b ring.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members, setup.CheckMembers(members)
}

// Given reports whether the command line or a variable has set a flag. The flag may be nil.
func Given(f *pflag.Flag) bool { return f != nil && f.Changed }

// MiB is the unit of most sizes in flags.
const MiB = 1 << 20

// MaxSizeMiB bounds sizes so that their bytes fit in an int, also on 32-bit systems.
const MaxSizeMiB = min(1<<20, math.MaxInt/MiB)

// CheckMiB returns an error unless a flag's size in MiB is between least and [MaxSizeMiB].
func CheckMiB(flag string, mebibytes, least int) error {
	if mebibytes < least || mebibytes > MaxSizeMiB {
		return fmt.Errorf("--%s %d: choose %d to %d MiB", flag, mebibytes, least, MaxSizeMiB)
	}
	return nil
}
