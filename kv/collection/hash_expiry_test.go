package collection

import "testing"

func TestLoaderRefusesMalformedDeadlines(t *testing.T) {
	type pair = [2]string
	number := func(n int64) string { return string(encodeNumber(n)) }
	var h Hash
	h.Set([]byte("a"), []byte("1"))
	h.Set([]byte("b"), []byte("2"))
	fields := []pair{{"", number(2)}}
	for name, value := range h.Elements(0) {
		fields = append(fields, pair{name, value})
	}
	with := func(deadlines ...pair) []pair { return append(fields[:3:3], deadlines...) }
	for name, elements := range map[string][]pair{
		"valid":              with(pair{"b", number(5)}, pair{"a", number(6)}),
		"no count":           fields[1:],
		"a count of zero":    {{"", number(0)}},
		"a missing field":    fields[:2],
		"no deadline":        with(),
		"a short deadline":   with(pair{"a", "5"}),
		"a deadline of zero": with(pair{"a", number(0)}),
		"an unknown field":   with(pair{"c", number(5)}),
		"two deadlines":      with(pair{"a", number(5)}, pair{"a", number(6)}),
		"the wrong order":    with(pair{"a", number(6)}, pair{"b", number(5)}),
	} {
		var l Loader
		l.Begin(ExpiringHashType)
		ok := true
		for _, e := range elements {
			ok = ok && l.Add([]byte(e[0]), []byte(e[1]))
		}
		if accepted := ok && l.End() != nil; accepted != (name == "valid") {
			t.Errorf("%s: accepted is %v", name, accepted)
		}
	}
}
