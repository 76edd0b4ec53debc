package driver

import (
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
)

// Number returns the integer in a reply of any type, or zero.
func Number(v reply.Value) int64 {
	n, _ := strconv.ParseInt(string(v.Text), 10, 64)
	return n
}

// Texts returns the elements of an aggregate reply.
func Texts(v reply.Value) []string {
	list := make([]string, len(v.Items))
	for i, item := range v.Items {
		list[i] = string(item.Text)
	}
	return list
}

// NumbersIn converts words to numbers. A word that is not a number, such as the empty text of a missing key, becomes
// zero.
func NumbersIn(words []string) (numbers []int) {
	for _, word := range words {
		n, _ := strconv.Atoi(word)
		numbers = append(numbers, n)
	}
	return numbers
}

// MapLeaves returns a copy of a reply in which f has replaced everything that is not an aggregate.
func MapLeaves(v reply.Value, f func(reply.Value) reply.Value) reply.Value {
	if !v.IsAggregate() {
		return f(v)
	}
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = MapLeaves(item, f)
	}
	return v
}

// LeafTexts returns the strings and numbers at any depth of a reply.
func LeafTexts(v reply.Value) (list []string) {
	MapLeaves(v, func(leaf reply.Value) reply.Value {
		if !leaf.Null {
			list = append(list, string(leaf.Text))
		}
		return leaf
	})
	return list
}

// MapValue returns the value that a map has for a name, or the zero value.
func MapValue(m reply.Value, name string) reply.Value {
	for i := 0; i+1 < len(m.Items); i += 2 {
		if string(m.Items[i].Text) == name {
			return m.Items[i+1]
		}
	}
	return reply.Value{}
}

// Mentions reports whether a text occurs anywhere in a reply.
func Mentions(v reply.Value, text string) bool {
	inItem := func(item reply.Value) bool { return Mentions(item, text) }
	return strings.Contains(string(v.Text), text) || slices.ContainsFunc(v.Items, inItem)
}

// Show returns the start of a reply, for the text of a violation.
func Show(v reply.Value) string {
	const shownItems = 20
	switch {
	case v.Null:
		return "null"
	case !v.IsAggregate():
		return Shorten(string(v.Text))
	}
	var items []string
	for _, item := range v.Items[:min(len(v.Items), shownItems)] {
		items = append(items, Show(item))
	}
	if len(v.Items) > shownItems {
		items = append(items, "…")
	}
	return "[" + strings.Join(items, " ") + "]"
}

// Spell formats a whole reply as text that shows its types, such as *[$a :1 _]. A RESP2 null is $-1 or *-1.
func Spell(v reply.Value) string {
	var b strings.Builder
	spellInto(&b, v)
	return b.String()
}

func spellInto(b *strings.Builder, v reply.Value) {
	b.WriteByte(v.Kind)
	switch {
	case v.Null && v.Kind != '_':
		b.WriteString("-1")
	case v.IsAggregate():
		b.WriteByte('[')
		for i, item := range v.Items {
			if i > 0 {
				b.WriteByte(' ')
			}
			spellInto(b, item)
		}
		b.WriteByte(']')
	default:
		b.Write(v.Text)
	}
}
