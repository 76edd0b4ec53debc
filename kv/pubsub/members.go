package pubsub

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/scale"
)

// members is a set whose operations take constant time, and whose order is the same in every run.
type members[T comparable] struct {
	list  []T
	index map[T]int // the position of each member in list; nil until list has grown beyond fewMembers
}

// fewMembers is the size up to which a search is cheaper than an index.
const fewMembers = 16

// find returns the index of a member, or -1.
func (m *members[T]) find(member T) int {
	if m.index == nil {
		return slices.Index(m.list, member)
	}
	if i, found := m.index[member]; found {
		return i
	}
	return -1
}

func (m *members[T]) has(member T) bool { return m.find(member) >= 0 }

// add appends a member, which must be new.
func (m *members[T]) add(member T, s scale.Percent) {
	m.list = append(m.list, member)
	if m.index != nil {
		m.index[member] = len(m.list) - 1
	} else if len(m.list) > s.Count(fewMembers) {
		m.index = make(map[T]int, len(m.list))
		for i, each := range m.list {
			m.index[each] = i
		}
	}
}

// remove removes a member, which must be present. The last member takes its position.
func (m *members[T]) remove(member T) {
	i, end := m.find(member), len(m.list)-1
	m.list[i] = m.list[end]
	if m.index != nil {
		m.index[m.list[i]] = i
		delete(m.index, member)
	}
	m.list = slices.Delete(m.list, end, end+1)
}
