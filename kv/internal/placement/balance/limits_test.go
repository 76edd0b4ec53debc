package balance

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestCheck(t *testing.T) {
	shape := newCluster(t, 6, 3, 16, 3)
	from := shape.Partitions[0].Owners[0]
	to := (from+2)%6 + 1 // in the same zone
	for want, change := range map[string]func(Cluster){
		"<nil>":                         func(Cluster) {},
		"to 95%, and moves stop at 90%": func(c Cluster) { c.Partitions[0].Bytes = 950 * mebibyte },
		"is not up":                     func(c Cluster) { c.Nodes[to-1].Ready = false },
		"cannot move while":             func(c Cluster) { c.Partitions[0].Healthy = false },
		"to 92%, and moves stop at 90%": func(c Cluster) {
			c.Partitions[0].Bytes = 850 * mebibyte
			c.Nodes[to-1].SecondCopy = 850 * mebibyte
		},
	} {
		c := shape.clone()
		change(c)
		if err := c.Check(ring.Exception{From: from, To: to}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPartitionsThatCannotBeBalanced(t *testing.T) {
	c := newCluster(t, 6, 1, 16, 3)
	for p := range c.Partitions {
		c.Partitions[p].Bytes, c.Partitions[p].Calls = 10*mebibyte, 100
	}
	c.Partitions[3].Bytes = 800 * mebibyte
	c.Partitions[5].Calls = 2000
	if !slices.Equal(c.TooLarge(), []int{3}) || !slices.Equal(c.TooBusy(), []int{5}) {
		t.Errorf("too large: %v; too busy: %v", c.TooLarge(), c.TooBusy())
	}
	for node := range 3 {
		c.Nodes[node].Capacity *= 2
	}
	if list := c.TooLarge(); len(list) > 0 {
		t.Errorf("with three larger nodes, too large: %v", list)
	}
}

func TestManySmallPartitions(t *testing.T) {
	c := newCluster(t, 6, 1, 1024, 3)
	for p := range c.Partitions {
		c.Partitions[p].Bytes = mebibyte
	}
	c.Nodes[0].Capacity /= 2
	c.grow(0.9 / c.fullest())
	c.settle(t, Plan)
	if c.fullest() > 0.751 {
		t.Errorf("the nodes end at %.2f", c.fills())
	}
}
