package balance

import (
	"slices"
	"testing"
)

func TestPartitionsThatCannotBeBalanced(t *testing.T) {
	c := newCluster(t, 6, 1, 16, 3)
	for p := range c.Partitions {
		c.Partitions[p].Memory, c.Partitions[p].Calls = 10*mebibyte, 100
	}
	c.Partitions[3].Memory = 800 * mebibyte
	c.Partitions[5].Calls = 2000
	if !slices.Equal(c.TooLarge(), []int{3}) || !slices.Equal(c.TooBusy(), []int{5}) {
		t.Errorf("too large: %v; too busy: %v", c.TooLarge(), c.TooBusy())
	}
	for node := range 3 {
		c.Nodes[node].setLimit(2000 * mebibyte)
	}
	if list := c.TooLarge(); len(list) > 0 {
		t.Errorf("with three larger nodes, too large: %v", list)
	}
}

func TestManySmallPartitions(t *testing.T) {
	c := newCluster(t, 6, 1, 1024, 3)
	for p := range c.Partitions {
		c.Partitions[p].Memory = mebibyte
	}
	c.Nodes[0].setLimit(500 * mebibyte)
	c.grow(0.9 / c.fullest())
	c.settle(t, Plan)
	if c.fullest() > 0.851 {
		t.Errorf("the nodes end at %.2f", c.fills())
	}
}
