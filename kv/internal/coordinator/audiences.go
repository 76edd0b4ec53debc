package coordinator

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A round asks its node for the numbers of subscribers that its scripts need, and keeps them for all its attempts. The
// names of the channels settle as the results do, because time and random numbers are the same in every attempt.

const (
	// guessingAttempts is the number of attempts that guess unknown counts, so that one question can ask for all of them.
	// Later attempts wait for each count.
	guessingAttempts = 2
	// maxQuestionBytes is the size from which a question is asked at once.
	maxQuestionBytes = 1 << 20
	// maxAudiencesBytes limits the memory for the counts of a round.
	maxAudiencesBytes = 64 << 20
	// audienceBytes is the memory of one count, without its name.
	audienceBytes = 64
)

// audiences holds the counts of a round.
type audiences struct {
	sizes map[store.Audience]int // notCounted for the names in unasked
	bytes int

	unasked      []string
	unaskedBytes int
	question     wire.CensusRequest // its ID is zero unless it is under way
}

const notCounted = -1

// countAudience is the counter of the program.
func (a *Actor) countAudience(audience store.Audience) int {
	r := a.round
	k := &r.audiences
	size, seen := k.sizes[audience]
	if seen && size != notCounted {
		return size
	}
	if !seen {
		if k.bytes >= r.limit(r.scale.Bytes(maxAudiencesBytes)) {
			r.overworked = true
			return 0
		}
		if k.sizes == nil {
			k.sizes = map[store.Audience]int{}
		}
		k.sizes[audience], k.unasked = notCounted, append(k.unasked, string(audience))
		k.bytes += audienceBytes + len(audience)
		k.unaskedBytes += audienceBytes + len(audience)
	}
	mayGuess := r.id.Attempt <= guessingAttempts && k.unaskedBytes < r.scale.Bytes(maxQuestionBytes)
	if mayGuess || !r.mayTry(true) {
		r.guessed = true
		return 0
	}
	r.askForCounts()
	r.awaitCounts()
	return k.sizes[audience]
}

// askForCounts sends a question about the audiences that are not counted yet, if there are any.
func (r *round) askForCounts() {
	if k := &r.audiences; len(k.unasked) > 0 {
		k.question = wire.CensusRequest{ID: r.ctx.Rand() | 1, Kind: wire.ClusterAudiences, Names: k.unasked}
		k.unasked, k.unaskedBytes = nil, 0
		r.ctx.Send(actors.Ref{Node: r.ctx.Self().Node, Name: pubsub.Name}, k.question)
	}
}

// awaitCounts waits for the answer. The node always gives one, even if other nodes do not respond.
func (r *round) awaitCounts() {
	if k := &r.audiences; k.question.ID != 0 {
		r.await(func() bool { return k.question.ID == 0 })
		r.noteProgress()
	}
}

func (k *audiences) receive(m wire.Census) {
	if m.ID != k.question.ID || len(m.Counts) != len(k.question.Names) {
		return
	}
	for i, name := range k.question.Names {
		k.sizes[store.Audience(name)] = int(m.Counts[i])
	}
	k.question = wire.CensusRequest{}
}
