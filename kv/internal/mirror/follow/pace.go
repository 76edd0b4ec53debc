package follow

import (
	"time"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// Each change of a prefix costs a page for each of its mirrors. So that many mirrors leave the nodes' time to the writers, they take turns:
// a page with changes reserves the next free turn, and asks its mirror to pause until then. A few mirrors never have to wait.
const (
	// turnTime is the time between two turns of a prefix that has one partition.
	turnTime = 500 * time.Microsecond
	// maxTurnFactor limits how much longer the turns are if the prefix has several partitions, which share the nodes.
	maxTurnFactor = 8
	// MaxPause limits [Page.Pause].
	MaxPause = time.Second
)

// Pace sets the Pause of a page that has its Layout and Time, and that answers an encoded cursor. A mirror that reads before
// its turn keeps that turn, so it cannot delay the others.
func (l *List) Pace(page *Page, encoded []byte) {
	now := time.Duration(page.Time) * time.Millisecond
	c, _ := decodeCursor(encoded, l.prefix)
	turn := c.turn
	hasTurn := turn >= now+time.Millisecond && turn <= now+MaxPause // the page's time is rounded down
	if !hasTurn {
		if !page.Complete || page.Reset || len(page.Items) == 0 {
			return
		}
		factor := time.Duration(min(page.Layout.Span(), maxTurnFactor))
		if _, isSole := SoleHolder(l.prefix, page.Layout.Count); isSole {
			factor = 1
		}
		turn = min(max(l.nextTurn, now), now+MaxPause)
		l.nextTurn = turn + factor*turnTime
	}
	if page.Pause = turn - now; page.Pause > 0 {
		page.Cursor = field.AppendFixed64(page.Cursor, turnField, uint64(turn))
	}
}

// SoleHolder returns the partition that holds all keys with a prefix, if a count has one. A prefix rule gives no such partition,
// because it does not apply to the keys that have a hash tag after the prefix.
func SoleHolder(prefix string, count int) (partition int, isSole bool) {
	key := []byte(prefix)
	return ring.Partition(ring.Slot(key), count), count == 1 || ring.HasTag(key)
}
