package lua

func tableLibrary() []member {
	return []member{
		{"concat", tableConcat},
		{"foreach", tableForEach},
		{"foreachi", tableForEachItem},
		{"getn", func(c call) { c.push(integer(c.length(c.tableArg(1)))) }},
		{"insert", tableInsert},
		{"maxn", tableMaxN},
		{"remove", tableRemove},
		{"setn", func(c call) { c.tableArg(1); c.fail("'setn' is obsolete") }},
		{"sort", tableSort},
	}
}

func tableConcat(c call) {
	separator, t := optional(c, 2, call.stringArg, ""), c.tableArg(1)
	first := int64(optional(c, 3, call.intArg, 1))
	last := int64(optional(c, 4, call.intArg, c.length(t)))
	out := buffer{m: c.Machine}
	for i := first; i <= last; i++ {
		v := c.item(t, int(i))
		s, ok := c.toString(v)
		if !ok {
			c.fail("invalid value (%s) at index %d in table for 'concat'", v.typeName(), i)
		}
		out.add(s)
		if i < last {
			out.add(separator)
		}
	}
	c.push(out.value())
}

func tableForEach(c call) {
	t, visit := c.tableArg(1), c.functionArg(2)
	for key, v := range c.all(t) {
		if result := c.apply(visit, key, v); !result.isNil() {
			c.push(result)
			return
		}
	}
}

func tableForEachItem(c call) {
	t, visit := c.tableArg(1), c.functionArg(2)
	for i := range c.length(t) {
		if result := c.apply(visit, integer(i+1), c.item(t, i+1)); !result.isNil() {
			c.push(result)
			return
		}
	}
}

func tableInsert(c call) {
	t := c.tableArg(1)
	at := c.length(t) + 1
	switch c.args {
	case 2:
	case 3:
		end := at
		for at = c.intArg(2); end > at; end-- {
			c.step(2)
			c.setItem(t, end, c.item(t, end-1))
		}
	default:
		c.fail("wrong number of arguments to 'insert'")
	}
	c.setItem(t, at, c.arg(c.args))
}

func tableRemove(c call) {
	t := c.tableArg(1)
	last := c.length(t)
	at := optional(c, 2, call.intArg, last)
	if at < 1 || at > last {
		return
	}
	for c.push(c.item(t, at)); at < last; at++ {
		c.step(2)
		c.setItem(t, at, c.item(t, at+1))
	}
	c.setItem(t, last, value{})
}

func tableMaxN(c call) {
	greatest := 0.0
	for key := range c.all(c.tableArg(1)) {
		if key.n > greatest {
			greatest = key.n
		}
	}
	c.push(number(greatest))
}

func tableSort(c call) {
	t := c.tableArg(1)
	sorter{c.Machine, t, optional(c, 2, call.functionArg, value{})}.sort(1, c.length(t))
}

// A sorter is a quicksort with the median of three as its pivot. It makes the same comparisons as Lua 5.1, so equal
// elements end in the same order as in Redis.
type sorter struct {
	m     *Machine
	t     *table
	order value
}

func (s sorter) at(i int) value { return s.m.item(s.t, i) }

func (s sorter) less(x, y value) bool {
	s.m.step(3)
	if s.order.isNil() {
		return s.m.compare(opLess, x, y)
	}
	return s.m.apply(s.order, x, y).isTrue()
}

func (s sorter) swap(i, j int) {
	x, y := s.at(i), s.at(j)
	s.m.setItem(s.t, i, y)
	s.m.setItem(s.t, j, x)
}

// arrange swaps two elements if the second is less, and reports whether it did.
func (s sorter) arrange(i, j int) bool {
	if !s.less(s.at(j), s.at(i)) {
		return false
	}
	s.swap(i, j)
	return true
}

// sort recurses only into the smaller part, which bounds its depth.
func (s sorter) sort(low, high int) {
	for low < high {
		s.arrange(low, high)
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if !s.arrange(low, middle) {
			s.arrange(middle, high)
		}
		if high-low == 2 {
			return
		}
		s.swap(middle, high-1)
		if pivot := s.partition(low, high); pivot-low < high-pivot {
			s.sort(low, pivot-1)
			low = pivot + 1
		} else {
			s.sort(pivot+1, high)
			high = pivot - 1
		}
	}
}

// partition partitions a range around the pivot in its second-to-last position, and returns the pivot's final position.
func (s sorter) partition(low, high int) int {
	const invalid = "invalid order function for sorting"
	pivot := s.at(high - 1)
	for i, j := low+1, high-2; ; i, j = i+1, j-1 {
		for ; s.less(s.at(i), pivot); i++ {
			if i > high {
				s.m.fail(invalid)
			}
		}
		for ; s.less(pivot, s.at(j)); j-- {
			if j < low {
				s.m.fail(invalid)
			}
		}
		if j < i {
			s.swap(high-1, i)
			return i
		}
		s.swap(i, j)
	}
}
