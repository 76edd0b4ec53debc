package setup

import "github.com/understudy-kv/understudy/kv/internal/budget"

// MemoryShares returns the parts into which a node divides its memory budget.
func MemoryShares(bytes int64) budget.Shares { return budget.Divide(bytes) }
