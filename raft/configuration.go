package raft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Configuration lists the members of a group (§6). Its slices are sorted and immutable.
type Configuration struct {
	// Voters decide by majority.
	Voters []ID
	// Outgoing are the previous voters during joint consensus, when a majority of them must also agree. It is empty at
	// other times.
	Outgoing []ID
	// Learners receive the log and do not vote. The exception is a voter that the current change demotes to a learner:
	// it is already listed here, but votes while it is still in Voters or Outgoing.
	Learners []ID
	// Target is the future set of voters while some of them are still catching up as learners. It is empty at other
	// times.
	Target []ID
	// Epoch is the epoch of the [Change] that produced this configuration.
	Epoch uint64
}

// maxMembers limits the length of each list in a Configuration.
const maxMembers = 64

// Has reports whether id is a member, voting or not.
func (c Configuration) Has(id ID) bool { return c.Votes(id) || slices.Contains(c.Learners, id) }

// Votes reports whether id is a voter.
func (c Configuration) Votes(id ID) bool {
	return slices.Contains(c.Voters, id) || slices.Contains(c.Outgoing, id)
}

// Joint reports whether two sets of voters must agree.
func (c Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// Settled reports whether no change is in progress.
func (c Configuration) Settled() bool { return len(c.Outgoing) == 0 && len(c.Target) == 0 }

// Members returns all members in c, sorted.
func (c Configuration) Members() []ID { return union(slices.Concat(c.Voters, c.Outgoing), c.Learners) }

// Equal reports whether c and d have the same lists and epoch.
func (c Configuration) Equal(d Configuration) bool {
	return slices.Equal(c.Voters, d.Voters) && slices.Equal(c.Outgoing, d.Outgoing) &&
		slices.Equal(c.Learners, d.Learners) && slices.Equal(c.Target, d.Target) && c.Epoch == d.Epoch
}

// Validate returns an error if c is inconsistent. It also rejects a Configuration without voters, which only a replica
// that does not know its group yet may have.
func (c Configuration) Validate() error {
	for _, list := range [][]ID{c.Voters, c.Outgoing, c.Learners, c.Target} {
		if err := validateMembers(list); err != nil {
			return fmt.Errorf("configuration %v: %w", c, err)
		}
	}
	remaining := c.Voters // the current voters that remain voters after the change
	if len(c.Target) > 0 {
		remaining = without(c.Voters, without(c.Voters, c.Target))
	}
	switch {
	case len(c.Voters) == 0:
		return fmt.Errorf("configuration %v: no voters", c)
	case slices.ContainsFunc(c.Learners, func(id ID) bool { return slices.Contains(remaining, id) }):
		return fmt.Errorf("configuration %v: a voter is also a learner", c)
	case c.Joint() && len(c.Target) > 0:
		return fmt.Errorf("configuration %v: two membership changes are in progress", c)
	case slices.ContainsFunc(c.Target, func(id ID) bool { return !c.Has(id) }):
		return fmt.Errorf("configuration %v: its target includes a replica that is not a member", c)
	}
	return nil
}

func validateMembers(list []ID) error {
	switch {
	case len(list) > maxMembers:
		return fmt.Errorf("%d members; the limit is %d", len(list), maxMembers)
	case slices.Contains(list, None), slices.Contains(list, Anyone):
		return errors.New("a member has an invalid ID")
	case !slices.IsSorted(list) || len(slices.Compact(slices.Clone(list))) != len(list):
		return errors.New("a member list is unsorted or has a duplicate")
	}
	return nil
}

// String prints c as {1 2 3}, {1 2 3 | learners 4 | to 2 3 4} or {2 3 4 | from 1 2 3 | epoch 7}.
func (c Configuration) String() string {
	names := func(list []ID) string {
		s := fmt.Sprint(list)
		return s[1 : len(s)-1]
	}
	s := "{" + names(c.Voters)
	for _, part := range []struct {
		name string
		list []ID
	}{{"from", c.Outgoing}, {"learners", c.Learners}, {"to", c.Target}} {
		if len(part.list) > 0 {
			s += " | " + part.name + " " + names(part.list)
		}
	}
	if c.Epoch > 0 {
		s += fmt.Sprintf(" | epoch %d", c.Epoch)
	}
	return s + "}"
}

const epochField = 5

// AppendTo appends the protobuf encoding of c to b. The fields are numbered from 1 in declaration order, and the lists
// are repeated fields. The Data of a [Membership] entry uses this encoding.
func (c Configuration) AppendTo(b []byte) []byte {
	for i, list := range [][]ID{c.Voters, c.Outgoing, c.Learners, c.Target} {
		for _, id := range list {
			b = field.AppendItem(b, protowire.Number(i+1), uint64(id))
		}
	}
	return field.AppendNumber(b, epochField, c.Epoch)
}

// DecodeConfiguration is the inverse of [Configuration.AppendTo]. It also validates the result.
func DecodeConfiguration(b []byte) (Configuration, error) {
	var c Configuration
	lists := [...]*[]ID{1: &c.Voters, 2: &c.Outgoing, 3: &c.Learners, 4: &c.Target}
	d := field.NewReader(b)
	for d.Next() {
		if d.Number == epochField {
			c.Epoch = d.Uint()
		} else if d.Number >= 1 && int(d.Number) < len(lists) {
			list := lists[d.Number]
			d.Check(len(*list) < maxMembers)
			*list = append(*list, ID(d.Uint()))
		}
	}
	if err := d.Err("raft configuration"); err != nil {
		return Configuration{}, err
	}
	if err := c.Validate(); err != nil {
		return Configuration{}, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return c, nil
}

// majority returns the size of a majority of n voters.
func majority(n int) int { return n/2 + 1 }

// hasQuorum reports whether yes is true for a majority of the voters and, in a joint configuration, also for a majority
// of the outgoing voters.
func hasQuorum(c Configuration, yes func(ID) bool) bool {
	return hasMajority(c.Voters, yes) && (!c.Joint() || hasMajority(c.Outgoing, yes))
}

func hasMajority(voters []ID, yes func(ID) bool) bool {
	n := 0
	for _, id := range voters {
		if yes(id) {
			n++
		}
	}
	return n >= majority(len(voters))
}

// quorumValue returns the greatest value that a quorum has reached, such as a match index, a heartbeat round or a time
// of last contact.
func quorumValue[T cmp.Ordered](c Configuration, of func(ID) T) T {
	value := majorityValue(c.Voters, of)
	if c.Joint() {
		value = min(value, majorityValue(c.Outgoing, of))
	}
	return value
}

func majorityValue[T cmp.Ordered](voters []ID, of func(ID) T) T {
	var buffer [7]T      // avoids an allocation for typical group sizes
	values := buffer[:0] // sorted
	for _, id := range voters {
		v, i := of(id), len(values)
		values = append(values, v)
		for ; i > 0 && values[i-1] > v; i-- {
			values[i] = values[i-1]
		}
		values[i] = v
	}
	return values[len(values)-majority(len(values))]
}

// quorumsOverlap reports whether every quorum of a has a member in common with every quorum of b. Consecutive
// configurations must overlap, or they could make conflicting decisions.
func quorumsOverlap(a, b Configuration) bool {
	sets := func(c Configuration) [][]ID {
		if c.Joint() {
			return [][]ID{c.Voters, c.Outgoing}
		}
		return [][]ID{c.Voters}
	}
	return slices.ContainsFunc(sets(a), func(some []ID) bool {
		return slices.ContainsFunc(sets(b), func(others []ID) bool { return majoritiesOverlap(some, others) })
	})
}

// majoritiesOverlap reports whether every majority of a has a member in common with every majority of b. Each majority
// needs some minimum number of the members that are in both sets. The majorities must overlap if these two minimums add
// up to more than the number of shared members.
func majoritiesOverlap(a, b []ID) bool {
	onlyA, onlyB := without(a, b), without(b, a)
	both := len(a) - len(onlyA)
	return max(0, majority(len(a))-len(onlyA))+max(0, majority(len(b))-len(onlyB)) > both
}

// without returns the members of list that are not in others.
func without(list, others []ID) []ID {
	return slices.DeleteFunc(slices.Clone(list), func(id ID) bool { return slices.Contains(others, id) })
}

// union returns the sorted union of a and b.
func union(a, b []ID) []ID {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// A configurationLog is the sequence of configurations in a log. A configuration takes effect as soon as its entry is
// appended, committed or not (§6). It applies until the next one is appended or its entry is overwritten.
type configurationLog struct {
	base    Configuration // the configuration before the first change
	changes []configurationEntry
}

// A configurationEntry is an entry of the log that holds a configuration.
type configurationEntry struct {
	index         Index
	configuration Configuration
}

// configuration returns the current configuration.
func (r *Replica) configuration() Configuration { return r.members.latest() }

// latest returns the current configuration. It has no voters if the replica does not know its group yet.
func (h *configurationLog) latest() Configuration {
	if len(h.changes) == 0 {
		return h.base
	}
	return h.changes[len(h.changes)-1].configuration
}

// lastChange returns the index of the last configuration entry, or zero if the log has none.
func (h *configurationLog) lastChange() Index {
	if len(h.changes) == 0 {
		return 0
	}
	return h.changes[len(h.changes)-1].index
}

// at returns the configuration that was in effect at index i.
func (h *configurationLog) at(i Index) Configuration { return h.from(i)[0] }

// from returns the configuration in effect at index i, followed by all later ones.
func (h *configurationLog) from(i Index) []Configuration {
	list := []Configuration{h.base}
	for _, s := range h.changes {
		if s.index <= i {
			list[0] = s.configuration
		} else {
			list = append(list, s.configuration)
		}
	}
	return list
}

// append records that entry i holds the configuration c.
func (h *configurationLog) append(i Index, c Configuration) {
	assert(i > h.lastChange() && canFollow(h.latest(), c), "the configuration was %v; it becomes %v", h.latest(), c)
	h.changes = append(h.changes, configurationEntry{i, c})
}

// canFollow reports whether c may be the next configuration. A replica that does not know its group yet
// accepts any.
func canFollow(before, c Configuration) bool {
	return len(before.Voters) == 0 || quorumsOverlap(before, c)
}

// truncate removes the configurations at index from and later, so that the preceding one applies again.
func (h *configurationLog) truncate(from Index) {
	h.changes = slices.DeleteFunc(h.changes, func(s configurationEntry) bool { return s.index >= from })
}

// compact removes the configurations up to index i, the index of a snapshot whose configuration is c.
func (h *configurationLog) compact(i Index, c Configuration) {
	h.base = c
	h.changes = slices.DeleteFunc(h.changes, func(s configurationEntry) bool { return s.index <= i })
}
