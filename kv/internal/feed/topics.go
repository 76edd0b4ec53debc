package feed

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// maxIndexedPrefix limits the literal prefix by which a pattern is indexed, and so the lookups for one message.
const maxIndexedPrefix = 64

// A topicIndex finds the topics that match a message, so that a message costs nothing for the followers of other
// topics. All feeds of a node share the index, because a client selects the same topics in every partition.
type topicIndex struct {
	topics   map[wire.Topic]*topic
	patterns map[string][]*topic       // by literal prefix
	prefixes [maxIndexedPrefix + 1]int // the number of patterns for each length of prefix
	added    uint64                    // the number of topics that were ever added
	steps    int64                     // the work of all searches: see batchSteps
}

type topic struct {
	wire.Topic
	pattern   []byte // the name, if the topic is a pattern
	position  int    // of a pattern in [topicIndex.patterns]
	serial    uint64
	followers []*follower
}

func newTopicIndex() *topicIndex {
	return &topicIndex{topics: map[wire.Topic]*topic{}, patterns: map[string][]*topic{}}
}

func (t *topic) prefix() string {
	return redis.MatchPrefix(t.pattern[:min(len(t.pattern), maxIndexedPrefix)])
}

// add adds a topic to a follower's exact selection.
func (x *topicIndex) add(r *follower, name wire.Topic) {
	t := x.topics[name]
	if t == nil {
		x.added++
		t = &topic{Topic: name, serial: x.added}
		x.topics[name] = t
		if t.Kind == wire.PatternTopic {
			t.pattern = []byte(t.Name)
			prefix := t.prefix()
			t.position = len(x.patterns[prefix])
			x.patterns[prefix] = append(x.patterns[prefix], t)
			x.prefixes[len(prefix)]++
		}
	}
	if !r.exact.has(t) {
		r.exact.topics[t] = len(t.followers)
		t.followers = append(t.followers, r)
		r.account.chargeTopic(t, 1)
	}
}

// remove removes a topic from a follower's exact selection, if it is there.
func (x *topicIndex) remove(r *follower, name wire.Topic) {
	t := x.topics[name]
	i, found := r.exact.topics[t]
	if !found {
		return
	}
	last := len(t.followers) - 1
	t.followers[i] = t.followers[last]
	t.followers[i].exact.topics[t] = i
	t.followers = slices.Delete(t.followers, last, last+1)
	delete(r.exact.topics, t)
	r.account.chargeTopic(t, -1)
	if len(t.followers) > 0 {
		return
	}
	delete(x.topics, name)
	if t.Kind == wire.PatternTopic {
		prefix := t.prefix()
		x.prefixes[len(prefix)]--
		list := x.patterns[prefix]
		moved := list[len(list)-1]
		list[t.position], moved.position = moved, t.position
		x.patterns[prefix] = slices.Delete(list, len(list)-1, len(list))
		if len(x.patterns[prefix]) == 0 {
			delete(x.patterns, prefix)
		}
	}
}

// removeAll removes all topics of a follower.
func (x *topicIndex) removeAll(r *follower) {
	if r.exact == nil {
		return
	}
	for _, t := range r.exact.sortedTopics() {
		x.remove(r, t.Topic)
	}
	for t := range r.exact.denied { // any order: the removals are independent
		r.forgetDenial(t)
	}
}

// sortedTopics returns the topics in an order that is the same in every run.
func (s *exactSelection) sortedTopics() (topics []*topic) {
	for t := range s.topics { // any order: sorted below
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b *topic) int { return cmp.Compare(a.serial, b.serial) })
	return topics
}

// eachMatch calls visit for the topics that match a message. Unless among is nil, it considers only that selection, and
// may visit its topics repeatedly and in any order.
func (x *topicIndex) eachMatch(e *store.Event, among *exactSelection, visit func(*topic)) {
	name := wire.Topic{Kind: wire.ChannelTopic, Name: e.Name}
	if e.Kind == store.ShardPublished {
		name.Kind = wire.ShardTopic
	}
	isGap := notify.IsGapChannel(e.Name)
	if isGap && !e.Notification { // any user may subscribe to this channel, so it carries nothing that a client has published
		return
	}
	considers := func(t *topic) bool { return among == nil || among.has(t) }
	if t := x.topics[name]; t != nil && considers(t) {
		visit(t)
	}
	if e.Kind == store.ShardPublished || isGap || len(x.patterns) == 0 {
		return
	}
	try := func(t *topic) {
		x.steps++
		if t.Kind != wire.PatternTopic || !considers(t) {
			return
		}
		x.steps += int64(len(t.pattern) / maxIndexedPrefix)
		if redis.Match(t.pattern, e.Name) {
			visit(t)
		}
	}
	for length := range min(len(e.Name), maxIndexedPrefix) + 1 {
		if x.prefixes[length] == 0 {
			continue
		}
		candidates := x.patterns[e.Name[:length]]
		if among != nil && len(among.topics) < len(candidates) { // a follower does not pay for the patterns of others
			for t := range among.topics { // any order: the caller only asks whether there is a match
				try(t)
			}
			return
		}
		for _, t := range candidates {
			try(t)
		}
	}
}
