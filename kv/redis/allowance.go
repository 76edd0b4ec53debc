package redis

import (
	"fmt"
	"math"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// elementBytes is about the memory that an element takes in a map or a new collection, besides its bytes.
const elementBytes = 64

// WithMargin returns the allowance that returns or moves a string of the given length. The margin holds the keys and the
// framing, which may be longer than in the command that has stored the string.
func WithMargin(bytes int) int { return bytes + bytes/256 + 1<<10 }

// reserve deducts memory from the allowance, before it is allocated. It ends the command if too little remains.
func (c *call) reserve(bytes int) {
	if c.env.Allowance == 0 {
		return
	}
	if left := c.env.Allowance - c.env.Reserved; bytes > left {
		c.exceedAllowance(c.env.Reserved + min(bytes, math.MaxInt32-c.env.Reserved))
	}
	c.env.Reserved += bytes
}

// reserveEach reserves n times bytes, and guards against an overflow of the product.
func (c *call) reserveEach(n, bytes int) { c.reserve(int(min(int64(n)*int64(bytes), math.MaxInt32))) }

// growAllowance makes the allowance fit a stored element, if it may grow: see [Env.AllowanceGrows].
func (c *call) growAllowance(length int) {
	e := c.env
	growth := WithMargin(length) - e.Allowance
	if !e.AllowanceGrows || !e.ReplyAllowed || growth <= 0 {
		return
	}
	e.Allowance += growth
	e.ReplyBytes += growth
	c.replyEnd += growth
}

// exceedAllowance ends a command that needs at least the given allowance.
func (c *call) exceedAllowance(needed int) {
	c.env.OverAllowance, c.env.NeededAllowance = true, needed
	if c.env.Level < level.Memory {
		panic(abort{outcome: OverBudget, text: OverAllowance})
	}
	panic(abort{outcome: OverBudget, text: needsBudget, detail: strconv.Itoa(needed)})
}

// NeedsAllowance returns the error that a store records for a command that needs at least the given allowance. [Reword] turns
// it into a [BudgetError]. The store cannot do that, because releases may divide a budget differently.
func NeedsAllowance(bytes int) string { return loggedText(needsBudget, strconv.Itoa(bytes)) }

// BudgetError returns the error for a command that needs at least the given allowance.
func BudgetError(allowance int64) string {
	return withDetail(needsBudget, fmt.Sprintf("%dMiB", budget.ForCommand(allowance)>>20))
}
