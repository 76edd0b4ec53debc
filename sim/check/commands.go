package check

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
)

// commandModels has the model of each Redis command, limited to the forms that simulated clients use. Other options and
// the exact shapes of replies are covered by the tests that compare with a real Redis.
var commandModels = map[string]struct {
	kind keyType // the type that the first key must have, if any
	run  func(*evaluation) words
}{
	"hset":    {hashKey, func(e *evaluation) words { return e.put(pairs(e.args, 0, 1)) }},
	"hincrby": {hashKey, func(e *evaluation) words { return e.increment(pairs(e.args, 0, 1)[0]) }},
	"hdel":    {hashKey, (*evaluation).remove},
	"hgetall": {hashKey, (*evaluation).all},

	"hlen":     {hashKey, (*evaluation).count},
	"hpexpire": {hashKey, (*evaluation).expireField},
	"hpersist": {hashKey, func(e *evaluation) words { return e.setFieldExpiry(span{}) }},
	"hpttl":    {hashKey, (*evaluation).fieldTimeToLive},

	"pfadd":   {sketchKey, (*evaluation).addToSketch},
	"pfcount": {sketchKey, (*evaluation).count},
	"pfmerge": {sketchKey, (*evaluation).mergeSketch},

	"geoadd":         {sortedSetKey, (*evaluation).addPlace},
	"geosearch":      {sortedSetKey, (*evaluation).searchPlaces},
	"geosearchstore": {sortedSetKey, (*evaluation).storePlaces},

	"sadd":     {setKey, func(e *evaluation) words { return e.put(named(e.args...)) }},
	"srem":     {setKey, (*evaluation).remove},
	"spop":     {setKey, func(e *evaluation) words { return e.take(e.choice, 1).orNull() }},
	"smove":    {setKey, (*evaluation).moveMember},
	"smembers": {setKey, (*evaluation).all},

	"sunion":      {run: setOperator(union).reply},
	"sinter":      {run: setOperator(intersection).reply},
	"sdiff":       {run: setOperator(difference).reply},
	"sunionstore": {run: setOperator(union).store},
	"sinterstore": {run: setOperator(intersection).store},
	"sdiffstore":  {run: setOperator(difference).store},

	"mset":   {run: (*evaluation).putAll},
	"msetnx": {run: (*evaluation).putAllIfAbsent},

	"lmpop":  {listKey, (*evaluation).popFirstOf},
	"rpush":  {listKey, func(e *evaluation) words { return e.push(e.key, e.args) }},
	"lpop":   {listKey, func(e *evaluation) words { return e.take(0, integer(e.args[0])).orNull() }},
	"lmove":  {listKey, (*evaluation).moveFirst},
	"blmove": {listKey, (*evaluation).moveFirst},
	"blpop":  {listKey, (*evaluation).popAny},
	"lrange": {listKey, (*evaluation).all},

	"zadd":     {sortedSetKey, func(e *evaluation) words { return e.put(pairs(e.args, 1, 0)) }},
	"zincrby":  {sortedSetKey, func(e *evaluation) words { return e.increment(pairs(e.args, 1, 0)[0]) }},
	"zrem":     {sortedSetKey, (*evaluation).remove},
	"zpopmin":  {sortedSetKey, func(e *evaluation) words { return e.take(0, integer(e.args[0])) }},
	"bzpopmin": {sortedSetKey, (*evaluation).popAny},
	"zrange":   {sortedSetKey, (*evaluation).all},

	"rename":   {run: (*evaluation).rename},
	"renamenx": {run: (*evaluation).renameIfAbsent},
	"copy":     {run: (*evaluation).copy},
	"dump":     {run: (*evaluation).dump},
	"restore":  {run: (*evaluation).restore},
	"move":     {run: (*evaluation).moveToDatabase},
	"pexpire":  {run: func(e *evaluation) words { return e.setExpiry(e.call.during.after(int64(integer(e.args[0])))) }},
	"persist":  {run: func(e *evaluation) words { return e.setExpiry(span{}) }},
	"pttl":     {run: (*evaluation).timeToLive},
}

// An evaluation is one execution of a command in the model.
type evaluation struct {
	call   *call
	state  cells
	kind   keyType // the type that the command works on
	db     uint8
	key    string
	args   []string // the arguments after the key
	choice int      // the position that a random command picks
	told   words    // the actual reply, if there was one
}

// applyCommand returns the states in which a Redis command may leave s, given the reply that it got.
func (c *call) applyCommand(s cells, op *store.Op, answer *store.Result) (after states) {
	name := strings.ToLower(string(op.Args[0]))
	m, known := commandModels[name]
	if !known {
		panic(fmt.Sprintf("the model does not support command %v", op))
	}
	e := evaluation{call: c, state: s, kind: m.kind, db: op.DB, key: string(op.Key)}
	for _, arg := range op.Args[2:] {
		e.args = append(e.args, string(arg))
	}
	if answer != nil && name == "dump" {
		e.told = parseDump(string(answer.Value))
	} else if answer != nil {
		e.told = parseReply(string(answer.Value))
	}
	choices := 1
	switch name {
	case "spop":
		choices = max(len(e.get(e.key).elements), 1)
	case "smembers", "sunion", "sinter", "sdiff":
		e.told = e.told.sorted(1)
	case "hgetall":
		e.told = e.told.sorted(2)
	}
	for choice := range choices {
		e.state, e.choice = s, choice
		want := wrongType
		if m.kind == absentKey || e.get(e.key).fits(m.kind) {
			want = m.run(&e)
		}
		if answer == nil || slices.Equal(want, e.told) {
			after.add(e.state)
		}
	}
	return after
}

func (e *evaluation) get(key string) cell { return e.state.at(e.call.cellOf(cellName(e.db, key))) }

// set writes a key. Its new version is unknown until a reply reveals it.
func (e *evaluation) set(key string, c cell) {
	c.version = 0
	e.state = e.state.with(e.call.cellOf(cellName(e.db, key)), c)
}

// elements returns a copy of a key's elements.
func (e *evaluation) elements(key string) []element { return slices.Clone(e.get(key).elements) }

// store replaces a key's elements, and removes the key if there are none. Storing unchanged elements counts as a write
// only for a hash.
func (e *evaluation) store(key string, all []element) {
	sortElements(e.kind, all)
	switch old := e.get(key); {
	case len(all) == 0:
		e.set(key, cell{absentAt: old.absentAt})
	case e.kind == hashKey || !slices.Equal(all, old.elements):
		e.set(key, cell{kind: e.kind, elements: all, expiry: old.expiry})
	}
}

// sortElements puts elements into the order in which the model keeps them.
func sortElements(kind keyType, all []element) {
	if kind != listKey {
		slices.SortFunc(all, func(a, b element) int { return cmp.Compare(a.name, b.name) })
	}
	if kind == sortedSetKey {
		slices.SortStableFunc(all, func(a, b element) int { return cmp.Compare(a.number, b.number) })
	}
}

func (e *evaluation) all() words { return wordsOf(e.kind, e.get(e.key).elements) }

// find returns the position of an element, or -1.
func find(all []element, name string) int {
	return slices.IndexFunc(all, func(one element) bool { return one.name == name })
}

// put adds or replaces elements, and replies with the number of new elements.
func (e *evaluation) put(given []element) words {
	all, added := e.elements(e.key), 0
	for _, one := range given {
		if i := find(all, one.name); i >= 0 {
			all[i] = one
		} else {
			all, added = append(all, one), added+1
		}
	}
	e.store(e.key, all)
	return decimal(added)
}

func (e *evaluation) increment(by element) words {
	all := e.get(e.key).elements
	if i := find(all, by.name); i >= 0 {
		by.number, by.expiry = by.number+all[i].number, all[i].expiry
	}
	e.put([]element{by})
	return decimal(by.number)
}

func (e *evaluation) remove() words {
	all := e.elements(e.key)
	rest := slices.DeleteFunc(all, func(one element) bool { return slices.Contains(e.args, one.name) })
	if len(rest) < len(all) {
		e.store(e.key, rest)
	}
	return decimal(len(all) - len(rest))
}

// take removes up to n elements, starting at position from, and replies with them.
func (e *evaluation) take(from, n int) words {
	all := e.elements(e.key)
	to := min(from+n, len(all))
	taken := wordsOf(e.kind, all[from:to])
	e.store(e.key, slices.Delete(all, from, to))
	return taken
}

func (e *evaluation) push(key string, names []string) words {
	all := append(e.elements(key), named(names...)...)
	e.store(key, all)
	return decimal(len(all))
}

// moveMember moves a member to another set.
func (e *evaluation) moveMember() words {
	source, target, member := e.get(e.key), e.args[0], e.args[1]
	at := find(source.elements, member)
	switch {
	case source.present() && !e.get(target).fits(setKey):
		return wrongType
	case at < 0:
		return decimal(0)
	}
	e.take(at, 1)
	e.key = target
	e.put(named(member))
	return decimal(1)
}

// moveFirst moves the first element of a list to the end of another one.
func (e *evaluation) moveFirst() words {
	switch {
	case !e.get(e.key).present():
		return null
	case !e.get(e.args[0]).fits(listKey):
		return wrongType
	}
	moved := e.take(0, 1)
	e.push(e.args[0], moved)
	return moved
}

// popAny pops the first element of a key that exists. The command's last argument is a timeout.
func (e *evaluation) popAny() words {
	for _, e.key = range append([]string{e.key}, e.args[:len(e.args)-1]...) {
		switch c := e.get(e.key); {
		case !c.fits(e.kind):
			return wrongType
		case c.present():
			return append(words{e.key}, e.take(0, 1)...)
		}
	}
	return null
}

// copy models COPY, which overwrites the destination key.
func (e *evaluation) copy() words {
	if !e.get(e.key).present() {
		return decimal(0)
	}
	source := e.get(e.key)
	if len(e.args) > 2 && e.args[1] == "DB" {
		defer func(db uint8) { e.db = db }(e.db)
		e.db = uint8(integer(e.args[2]))
	}
	e.set(e.args[0], source)
	return decimal(1)
}

func (e *evaluation) rename() words {
	if !e.get(e.key).present() {
		return words{"-ERR"}
	}
	e.copy()
	e.set(e.key, cell{})
	return words{"OK"}
}

func (e *evaluation) setExpiry(expiry span) words {
	c := e.get(e.key)
	if !c.present() || (!c.expires() && expiry == (span{})) {
		return decimal(0)
	}
	c.expiry = expiry
	e.set(e.key, c)
	return decimal(1)
}

// timeToLive accepts any reply that is consistent with the interval in which the key may expire.
func (e *evaluation) timeToLive() words {
	left, err := strconv.ParseInt(strings.Join(e.told, " "), 10, 64)
	switch c := e.get(e.key); {
	case !c.present():
		return decimal(-2)
	case !c.expires():
		return decimal(-1)
	case err == nil && left >= 0 && e.call.during.after(left).overlaps(c.expiry):
		return e.told
	}
	return words{"another time"}
}

func named(names ...string) (all []element) {
	for _, name := range names {
		all = append(all, element{name: name})
	}
	return all
}

// pairs converts pairs of arguments to elements. The parameters name and number are positions within a pair.
func pairs(args []string, name, number int) (all []element) {
	for pair := range slices.Chunk(args, 2) {
		all = append(all, element{name: pair[name], number: integer(pair[number])})
	}
	return all
}

func integer(arg string) int {
	n, err := strconv.Atoi(arg)
	if err != nil {
		panic(fmt.Sprintf("the model supports only integers, not %q", arg))
	}
	return n
}

// words is a reply flattened to its strings and numbers, so that it looks the same in RESP2 and RESP3. An error is
// reduced to its first word.
type words []string

var null, wrongType = words{"(null)"}, words{"-WRONGTYPE"}

func decimal(n int) words { return words{strconv.Itoa(n)} }

func wordsOf(kind keyType, all []element) (w words) {
	for _, one := range all {
		w = append(w, one.name)
		if kind == hashKey || kind == sortedSetKey {
			w = append(w, strconv.Itoa(one.number))
		}
	}
	return w
}

func (w words) orNull() words {
	if len(w) == 0 {
		return null
	}
	return w
}

// sorted sorts the reply as a list of items that consist of each words.
func (w words) sorted(each int) words {
	return slices.Concat(slices.SortedFunc(slices.Chunk(w, each), slices.Compare)...)
}

// parseReply flattens a reply in the Redis protocol. Its strings must not be empty or begin with a type prefix such as
// $ or *.
func parseReply(reply string) (w words) {
	for line := range strings.SplitSeq(reply, "\r\n") {
		switch {
		case line == "_" || line == "$-1" || line == "*-1":
			w = append(w, null...)
		case line == "" || strings.Contains("$*%~", line[:1]): // a length header
		case strings.Contains("+:,", line[:1]):
			w = append(w, line[1:])
		case line[0] == '-':
			w = append(w, strings.Fields(line)[0])
		default:
			w = append(w, line)
		}
	}
	return w
}
