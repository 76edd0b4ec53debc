package store

import "testing"

func TestRepeatedWritesCopyNoChunk(t *testing.T) {
	c := newPacingClient(t)
	c.do(redisOp("setbit k 1000000 1"), redisOp("setbit k 0 1"))
	chunk := c.store.records.Get([]byte("k")).Value.Chunk(0)
	c.do(redisOp("setbit k 1 1"))
	if chunk[0] != 0b1100_0000 {
		t.Errorf("the chunk begins with %08b, so it was copied", chunk[0])
	}
}
