package store

// FollowOp returns the [Follow] that reads the page after a cursor. An empty cursor begins a load.
func FollowOp(db uint8, prefix string, cursor []byte) Op {
	return Op{Kind: Follow, DB: db, Key: []byte(prefix), Value: cursor}
}
