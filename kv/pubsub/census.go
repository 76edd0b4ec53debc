package pubsub

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

const (
	// censusTimeout is how long a question waits for the other nodes.
	censusTimeout = 500 * time.Millisecond
	// MaxCensusBytes limits the names in a question and in one node's answer, so that each fits into a message.
	MaxCensusBytes = 16 << 20
)

// A census collects the answers of all nodes to a question. It first fetches the map, to learn the current members.
type census struct {
	Question
	done func(Answer)
	// In a census for scripts, the answer goes to an actor instead of done: see audiences.go.
	asker   actors.Ref
	askerID uint64

	request  wire.CensusRequest
	answer   Answer
	sent     bool
	awaited  []actors.NodeID
	deadline time.Duration
}

func (c *census) String() string { return fmt.Sprintf("Ask %d %q", c.About, c.Names) }

func (a *Actor) beginCensus(ctx actors.Context, c *census) {
	c.request, c.deadline = wire.CensusRequest{ID: ctx.Rand(), Kind: uint8(c.Kind), Pattern: "*"}, a.now+censusTimeout
	if c.isForScripts() {
		c.request.Kind, c.request.Pattern = wire.NodeAudiences, ""
	}
	if c.About != Names {
		c.request.Names, c.answer.Counts = c.Names, make([]int, len(c.Names))
	} else if c.Pattern != nil {
		c.request.Pattern = *c.Pattern
	}
	if c.About == Counts && len(c.Names) == 0 {
		a.finishCensus(ctx, c)
		return
	}
	if c.About == Receivers {
		for i, name := range c.Names {
			c.answer.Counts[i] = int(a.countReceivers(c.Kind, name, c.Only))
		}
	} else {
		c.add(a.answer(c.request, c.Only))
	}
	a.censuses = append(a.censuses, c)
	if c.Local || c.Only != nil {
		c.sent = true
		a.finishCensuses(ctx)
		return
	}
	ctx.Send(a.config.Maps, wire.MapRequest{})
}

// sendCensuses sends new questions to the other members. Below the feature level of pub/sub, no node has subscribers,
// so none is asked.
func (a *Actor) sendCensuses(ctx actors.Context) {
	for _, c := range a.censuses {
		for _, m := range a.clusterMap.Members {
			if node := actors.NodeID(m.ID); !c.sent && a.enabled() && node != ctx.Self().Node && !m.Down {
				if !c.isForScripts() || !slices.Contains(a.late, node) {
					c.awaited = append(c.awaited, node)
				}
				ctx.Send(actors.Ref{Node: node, Name: Name}, c.request)
			}
		}
		c.sent = true
	}
	a.finishCensuses(ctx)
}

func (a *Actor) answer(q wire.CensusRequest, only func(Receiver) bool) wire.Census {
	if q.Kind == wire.NodeAudiences {
		m := wire.Census{ID: q.ID, Counts: make([]uint64, len(q.Names))}
		for i, name := range q.Names {
			m.Counts[i] = a.sizeOf(store.Audience(name))
		}
		return m
	}
	s, m := &a.subscriptions[q.Kind], wire.Census{ID: q.ID}
	if len(q.Names) > 0 {
		m.Counts = make([]uint64, len(q.Names))
		for i, name := range q.Names {
			m.Counts[i] = s.byName[name].count(only)
		}
		return m
	}
	pattern, bytes := []byte(q.Pattern), 0
	for _, sub := range s.list {
		fits := bytes+len(sub.name) <= MaxCensusBytes && len(m.Names) < wire.MaxCensusNames
		if fits && redis.Match(pattern, sub.name) && (only == nil || sub.count(only) > 0) {
			m.Names, bytes = append(m.Names, sub.name), bytes+len(sub.name)
		}
	}
	return m
}

// count returns the number of subscribers that a [Question.Only] selects. The subscription may be nil.
func (s *subscription) count(only func(Receiver) bool) (count uint64) {
	if s == nil {
		return 0
	}
	if only == nil {
		return uint64(len(s.conns.list))
	}
	for _, c := range s.conns.list {
		if only(c.receiver) {
			count++
		}
	}
	return count
}

func (a *Actor) receiveCensus(ctx actors.Context, from actors.NodeID, m wire.Census) {
	a.late = slices.DeleteFunc(a.late, func(node actors.NodeID) bool { return node == from })
	for _, c := range a.censuses {
		if i := slices.Index(c.awaited, from); i >= 0 && c.request.ID == m.ID {
			c.awaited = slices.Delete(c.awaited, i, i+1)
			c.add(m)
		}
	}
	a.finishCensuses(ctx)
}

func (c *census) add(m wire.Census) {
	c.answer.Names = append(c.answer.Names, m.Names...)
	for i := range min(len(m.Counts), len(c.answer.Counts)) {
		c.answer.Counts[i] += int(m.Counts[i])
	}
}

// finishCensuses answers the questions that are complete or out of time.
func (a *Actor) finishCensuses(ctx actors.Context) {
	a.censuses = slices.DeleteFunc(a.censuses, func(c *census) bool {
		if (!c.sent || len(c.awaited) > 0) && a.now < c.deadline {
			return false
		}
		a.finishCensus(ctx, c)
		return true
	})
}

func (a *Actor) finishCensus(ctx actors.Context, c *census) {
	if c.isForScripts() {
		a.answerAsker(ctx, c)
		return
	}
	slices.Sort(c.answer.Names)
	c.answer.Names = slices.Compact(c.answer.Names)
	c.done(c.answer)
}
