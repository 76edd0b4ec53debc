package ring

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"sort"
)

// A Config is the input of [Place]. Replicas is the number of members that hold each partition, from 1 to all of them.
type Config struct {
	Members    []Member
	Partitions int
	Replicas   int
}

// Validate returns nil if c can be placed, and otherwise an error that says what to
// change.
func (c Config) Validate() error {
	if err := validateMembers(c.Members); err != nil {
		return err
	}
	if err := validatePartitions(c.Partitions); err != nil {
		return err
	}
	switch {
	case c.Replicas < 1:
		return fmt.Errorf("ring: %d replicas: choose at least 1", c.Replicas)
	case c.Replicas > len(c.Members):
		return fmt.Errorf("ring: replication factor %d exceeds the number of members (%d): add members or lower the replication factor", c.Replicas, len(c.Members))
	case c.Replicas*c.Partitions > MaxReplicas:
		return fmt.Errorf("ring: %d partitions with %d replicas each exceed the limit of %d replicas: lower either number", c.Partitions, c.Replicas, MaxReplicas)
	}
	return nil
}

// Place returns the owners of each partition, with the preferred leader first. The result depends only on the members'
// tokens and zones, and not on their order.
//
// This is consistent hashing with bounded loads. Each partition walks the ring clockwise from its own point and picks
// the members that it meets. It picks one member per zone in the first round, a second member per zone in the second
// round, and so on. It skips members that have reached their quota, which is their fair share plus an eighth. Adding or
// removing one member moves about one member's share of the replicas.
func Place(c Config) ([][]NodeID, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	members := byToken(c.Members)
	p := newPlacement(members, c.Partitions, c.Replicas)
	for partition := range c.Partitions {
		p.place(partition)
	}
	p.rebalance()
	p.assignLeaders()
	ids := make([][]NodeID, len(p.owners))
	for partition, owners := range p.owners {
		for _, member := range owners {
			ids[partition] = append(ids[partition], members[member].ID)
		}
	}
	return ids, nil
}

// byToken returns the members sorted by token, with every token filled in. If several members have the same token, the
// oldest keeps it, and the others use their IDs as tokens.
func byToken(members []Member) []Member {
	sorted := slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	taken := make(map[uint64]bool, len(sorted))
	for i := range sorted {
		m := &sorted[i]
		if m.Token == 0 || taken[m.Token] {
			m.Token = m.ID
		}
		taken[m.Token] = true
	}
	slices.SortStableFunc(sorted, func(a, b Member) int { return cmp.Compare(a.Token, b.Token) })
	return sorted
}

// A placement is the working state of [Place]. It identifies members by their index in token order.
type placement struct {
	replicas int
	zones    zones
	ring     hashRing
	quota    []int   // how many replicas each member may hold
	load     []int   // how many replicas each member holds
	owners   [][]int // the owners of each partition
}

func newPlacement(members []Member, partitions, replicas int) *placement {
	z := zonesOf(members, replicas)
	return &placement{
		replicas: replicas,
		zones:    z,
		ring:     newHashRing(members),
		quota:    z.quotas(partitions, replicas),
		load:     make([]int, len(members)),
		owners:   make([][]int, partitions),
	}
}

// place chooses the owners of a partition, round by round.
func (p *placement) place(partition int) {
	for round := 1; len(p.owners[partition]) < p.replicas; round++ {
		want := min(p.replicas, len(p.owners[partition])+p.zones.countOfSize(round))
		for member := range p.ring.from(partition) {
			if len(p.owners[partition]) == want {
				break
			}
			if p.load[member] < p.quota[member] && p.fits(partition, member, round) {
				p.take(partition, member)
			}
		}
		for len(p.owners[partition]) < want {
			p.take(partition, p.leastLoaded(partition, round))
		}
	}
}

// fits reports whether member may become an owner of a partition in the given round. It must not be an owner already,
// and the partition must have fewer than round owners in its zone.
func (p *placement) fits(partition, member, round int) bool {
	return !slices.Contains(p.owners[partition], member) &&
		p.inZone(partition, p.zones.of[member]) < round
}

func (p *placement) inZone(partition, zone int) (count int) {
	for _, member := range p.owners[partition] {
		if p.zones.of[member] == zone {
			count++
		}
	}
	return count
}

func (p *placement) take(partition, member int) {
	p.owners[partition] = append(p.owners[partition], member)
	p.load[member]++
}

// leastLoaded returns the eligible member that exceeds its quota the least. It is used when all eligible members have
// reached their quotas.
func (p *placement) leastLoaded(partition, round int) int {
	best := -1
	for member := range p.ring.from(partition) {
		if p.fits(partition, member, round) &&
			(best < 0 || p.load[member]-p.quota[member] < p.load[best]-p.quota[best]) {
			best = member
		}
	}
	return best
}

// rebalance moves replicas from members that are over quota to members that are below it. If all members are in one zone,
// this always succeeds, because the fuller of two members holds a partition that the other does not.
func (p *placement) rebalance() {
	for partition := range p.owners {
		for i, member := range p.owners[partition] {
			if p.load[member] <= p.quota[member] {
				continue
			}
			if other, found := p.replacement(partition, member); found {
				p.owners[partition][i] = other
				p.load[member]--
				p.load[other]++
			}
		}
	}
}

// replacement returns a member that can take the place of another as an owner of partition.
func (p *placement) replacement(partition, member int) (other int, found bool) {
	from := p.zones.of[member]
	for other := range p.ring.from(partition) {
		to := p.zones.of[other]
		switch {
		case p.load[other] >= p.quota[other] || slices.Contains(p.owners[partition], other):
		case from == to:
			return other, true
		case p.inZone(partition, from) > p.zones.least[from] &&
			p.inZone(partition, to) < p.zones.most[to]:
			return other, true
		}
	}
	return 0, false
}

// assignLeaders moves each partition's preferred leader to the front of its owners. It picks the first owner in ring
// order that is below the leader quota. If all owners have reached the quota, it reassigns other partitions to make
// one of them eligible.
func (p *placement) assignLeaders() {
	l := leaders{
		placement: p,
		quota:     leaderQuota(len(p.owners), len(p.load)),
		count:     make([]int, len(p.load)),
	}
	for partition := range p.owners {
		l.choose(partition)
	}
}

// leaderQuota returns the maximum number of partitions that a member should lead, which is its fair share plus an
// eighth.
func leaderQuota(partitions, members int) int {
	fair := ceil(partitions, members)
	return fair + fair/8
}

type leaders struct {
	*placement
	quota  int
	count  []int // how many partitions each member leads
	chosen int   // the partitions below this number already have a leader
}

func (l *leaders) choose(partition int) {
	l.chosen = partition
	owners := l.owners[partition]
	free := func(member int) bool { return l.count[member] < l.quota }
	i := slices.IndexFunc(owners, free)
	if i < 0 {
		i = slices.IndexFunc(owners, l.shedLeadership)
	}
	l.promote(partition, max(i, 0))
}

// promote swaps owner i to the front of its partition and counts it.
func (l *leaders) promote(partition, i int) {
	owners := l.owners[partition]
	owners[0], owners[i] = owners[i], owners[0]
	l.count[owners[0]]++
}

// A handover makes the owner at index i the preferred leader of a partition.
type handover struct{ partition, i int }

// shedLeadership tries to make member lead one partition fewer, and reports whether it succeeded. It hands a partition to an
// owner that is below the quota, or to an owner that can hand one over in turn. A breadth-first search finds the
// shortest such chain.
func (l *leaders) shedLeadership(member int) bool {
	reached := make(map[int]handover) // keyed by the member that takes over
	queue := []int{member}
	for len(queue) > 0 {
		giver := queue[0]
		queue = queue[1:]
		for partition := range l.chosen {
			if l.owners[partition][0] != giver {
				continue
			}
			for i, taker := range l.owners[partition][1:] {
				if _, seen := reached[taker]; seen || taker == member {
					continue
				}
				reached[taker] = handover{partition, i + 1}
				if l.count[taker] < l.quota {
					l.handOver(reached, taker, member)
					return true
				}
				queue = append(queue, taker)
			}
		}
	}
	return false
}

// handOver applies a chain of handovers, from its last taker back to member.
func (l *leaders) handOver(reached map[int]handover, taker, member int) {
	for taker != member {
		step := reached[taker]
		giver := l.owners[step.partition][0]
		l.count[giver]--
		l.promote(step.partition, step.i)
		taker = giver
	}
}

// virtualNodes is the number of points that each member has on the ring. More points make the members' shares more
// even.
const virtualNodes = 128

// A hashRing holds the points of all members, in sorted order.
type hashRing struct {
	points  []point
	members int
}

type point struct {
	at     uint64
	member int
}

func newHashRing(members []Member) hashRing {
	c := hashRing{members: len(members)}
	for rank, member := range members {
		for i := range uint64(virtualNodes) {
			c.points = append(c.points, point{hash(member.Token, i), rank})
		}
	}
	slices.SortFunc(c.points, func(a, b point) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.member, b.member))
	})
	return c
}

// from yields every member once, in ring order starting at the partition's point.
func (c hashRing) from(partition int) iter.Seq[int] {
	at := hash(0, uint64(partition)) // no member has token 0
	start := sort.Search(len(c.points), func(i int) bool { return c.points[i].at >= at })
	return func(yield func(int) bool) {
		seen := make([]bool, c.members)
		for i := range c.points {
			member := c.points[(start+i)%len(c.points)].member
			if seen[member] {
				continue
			}
			seen[member] = true
			if !yield(member) {
				return
			}
		}
	}
}

// hash maps two numbers to a point on the ring, by applying the splitmix64 finalizer twice. It is part of the format,
// because changing it would move every partition.
func hash(a, b uint64) uint64 { return mix(mix(a+0x9e3779b97f4a7c15) + b) }

func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// zones describes the members' zones, and how many replicas of a partition each zone gets. Replicas are spread across
// zones as evenly as the zones' sizes allow.
type zones struct {
	of    []int // the zone of each member
	size  []int // how many members each zone has
	least []int // the minimum replicas of one partition in each zone
	most  []int // the maximum, which is at most one more than least
}

func zonesOf(members []Member, replicas int) (z zones) {
	number := make(map[string]int)
	for _, member := range members {
		zone, known := number[member.Zone]
		if !known {
			zone = len(z.size)
			number[member.Zone] = zone
			z.size = append(z.size, 0)
		}
		z.of = append(z.of, zone)
		z.size[zone]++
	}
	z.setBounds(replicas)
	return z
}

// setBounds sets least from the number of complete rounds of placement that the replication factor allows, and most
// from one round more.
func (z *zones) setBounds(replicas int) {
	rounds := 0
	for left := replicas; left >= z.countOfSize(rounds+1) && left > 0; rounds++ {
		left -= z.countOfSize(rounds + 1)
	}
	for _, size := range z.size {
		z.least = append(z.least, min(size, rounds))
		z.most = append(z.most, min(size, rounds+1))
	}
}

// countOfSize returns how many zones have at least size members.
func (z *zones) countOfSize(size int) (count int) {
	for _, members := range z.size {
		if members >= size {
			count++
		}
	}
	return count
}

// quotas returns how many replicas each member may hold, which is its fair share plus an eighth. Some combinations of
// zone sizes force a member to hold one more. A tighter quota would balance better, but move more replicas when members
// join or leave.
func (z *zones) quotas(partitions, replicas int) []int {
	level := z.level(partitions, replicas)
	quotas := make([]int, len(z.of))
	for member, zone := range z.of {
		fair := ceil(z.share(zone, level, partitions), z.size[zone])
		quotas[member] = min(partitions, fair+fair/8)
	}
	return quotas
}

// level returns the fair number of replicas per member, for the members whose zone does not force them to hold more or
// fewer.
func (z *zones) level(partitions, replicas int) int {
	for level := 0; ; level++ {
		total := 0
		for zone := range z.size {
			total += z.share(zone, level, partitions)
		}
		if total >= partitions*replicas {
			return level
		}
	}
}

// share returns how many replicas a zone holds if the fair number per member is level.
func (z *zones) share(zone, level, partitions int) int {
	return min(max(level*z.size[zone], partitions*z.least[zone]), partitions*z.most[zone])
}

func ceil(a, b int) int { return (a + b - 1) / b }
