package admin

import (
	"sync"
	"time"
)

// survivalReuse is for how many times its own duration a prediction is reused.
const survivalReuse = 50

// A survivalCache keeps an open status page from occupying a node of a large cluster with predictions.
type survivalCache struct {
	mu      sync.Mutex
	basis   survivalBasis
	expires time.Time
	notes   []string
}

// A survivalBasis holds the figures whose change outdates a prediction at once.
type survivalBasis struct {
	epoch             uint64
	answers, warnings int
}

// notesFor returns the notes about the balance of the observed cluster, and about what it would survive.
func (c *survivalCache) notesFor(o *Observation) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	basis := survivalBasis{o.View.Epoch, len(o.View.Answers), len(o.Summary.Warnings)}
	if began := time.Now(); basis != c.basis || !began.Before(c.expires) {
		c.basis, c.notes = basis, append(o.View.PlanBalance().Notes, o.View.Survival().Notes...)
		c.expires = began.Add(survivalReuse * time.Since(began))
	}
	return c.notes
}
