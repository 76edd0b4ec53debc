package ring

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// Parameters of the clusters on which the placement schemes are compared.
const (
	comparedPartitions     = 64
	comparedReplicas       = 3
	fewestNodes, mostNodes = 4, 16
)

// A scheme is a placement algorithm. It returns the owners of each partition. All schemes identify a member by its
// token, so that replacing a member is equally cheap in all of them.
type scheme func(members []Member) [][]NodeID

// firstOwners assigns each partition to the first members in the list that order returns for it.
func firstOwners(members []Member, order func(partition int) []int) [][]NodeID {
	owners := make([][]NodeID, comparedPartitions)
	for p := range owners {
		for _, i := range order(p)[:comparedReplicas] {
			owners[p] = append(owners[p], members[i].ID)
		}
	}
	return owners
}

// plainRing is the ring of [Place] without its bound on load.
func plainRing(members []Member) [][]NodeID {
	r := newHashRing(byToken(members)) // byToken preserves the order of these members
	return firstOwners(members, func(p int) []int { return slices.Collect(r.from(p)) })
}

// rendezvous orders the members by a hash of member and partition.
func rendezvous(members []Member) [][]NodeID {
	return firstOwners(members, func(p int) (order []int) {
		for i := range members {
			order = append(order, i)
		}
		weight := func(i int) uint64 { return hash(cmp.Or(members[i].Token, members[i].ID), uint64(p)) }
		slices.SortFunc(order, func(a, b int) int { return cmp.Compare(weight(b), weight(a)) })
		return order
	})
}

// jump uses jump consistent hashing, repeated until it has enough distinct buckets. This is the linear-time form, in
// which a key jumps to bucket b with probability 1/(b+1).
func jump(members []Member) [][]NodeID {
	return firstOwners(members, func(p int) (order []int) {
		for draw := uint64(0); len(order) < comparedReplicas; draw++ {
			key, bucket := hash(uint64(p), draw), 0
			for b := range members {
				if hash(key, uint64(b))%uint64(b+1) == 0 {
					bucket = b
				}
			}
			if !slices.Contains(order, bucket) {
				order = append(order, bucket)
			}
		}
		return order
	})
}

// A score holds the ratio of the measured value to the ideal, for each cluster or change that was tried.
type score []float64

func (s score) mean() (mean float64) {
	for _, ratio := range s {
		mean += ratio / float64(len(s))
	}
	return mean
}

func (s score) String() string { return fmt.Sprintf("%.2f (%.2f)", s.mean(), slices.Max(s)) }

// measure scores a scheme for each cluster size: the load of the fullest member, and the replicas that move when a
// member is added, removed or replaced.
func measure(place scheme) (fullest, add, remove, replace score) {
	for n := fewestNodes; n <= mostNodes; n++ {
		before := place(cluster(n, 1))
		all := float64(len(before) * comparedReplicas)
		load, _ := tally(before)
		fullest = append(fullest, float64(n*slices.Max(slices.Collect(maps.Values(load))))/all)
		add = append(add, float64((n+1)*moved(before, place(cluster(n+1, 1))))/all)
		for i, old := range cluster(n, 1) {
			fewer, replaced := slices.Delete(cluster(n, 1), i, i+1), cluster(n, 1)
			replaced[i].ID, replaced[i].Token = NodeID(n+1), old.ID
			remove = append(remove, float64(n*moved(before, place(fewer)))/all)
			replace = append(replace, float64(moved(before, place(replaced)))/float64(load[old.ID]))
		}
	}
	return fullest, add, remove, replace
}

func TestComparePlacements(t *testing.T) {
	if testing.Short() {
		t.Skip("computes about a thousand placements")
	}
	ours := func(partitions int) scheme {
		return func(members []Member) [][]NodeID {
			return mustPlace(t, Config{Members: members, Partitions: partitions, Replicas: comparedReplicas})
		}
	}
	_, add, _, replace := measure(ours(comparedPartitions))
	if add.mean() < 0.75 || add.mean() > 1.25 {
		t.Errorf("one node more moves %v times 1/(n+1) of the replicas, want about 1", add)
	}
	if slices.Max(replace) != 1 {
		t.Errorf("a replacement moves %v times what the old node held, want only that", replace)
	}

	var table strings.Builder
	for _, row := range []struct {
		name  string
		place scheme
	}{
		{"ring with bounded load (ours)", ours(comparedPartitions)},
		{"plain consistent hashing", plainRing},
		{"rendezvous hashing", rendezvous},
		{"jump hashing", jump},
		{"ours with 16 partitions", ours(16)},
	} {
		fullest, add, remove, replace := measure(row.place)
		fmt.Fprintf(&table, "| %-29s | %12v | %v | %v | %v |\n", row.name, fullest, add, remove, replace)
	}
	t.Logf("mean (and worst) ratio to the ideal:\n| %-29s | %12s | %11s | %11s | %11s |\n%s",
		"scheme", "fullest node", "add one", "remove one", "replace one", &table)
	if page, err := os.ReadFile("../docs/reference/benchmarks.md"); !strings.Contains(string(page), table.String()) {
		t.Errorf("docs/reference/benchmarks.md does not have this table (%v)", err)
	}
}
