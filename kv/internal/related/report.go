package related

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A Report is what a partition's leader or the coordinator knows about prefixes.
type Report struct {
	Rates []Rate
	Sizes []Size
}

// A Rate counts the calls whose keys have exactly this common prefix.
type Rate struct {
	Prefix string
	// Last and Before are the calls per minute in the last window, and in the window before it.
	Last, Before uint64
}

// A Size estimates the keys to which a rule with this prefix would apply.
type Size struct {
	Prefix      string
	Keys, Bytes uint64
}

// maxSizes leaves room for the rules of a map, the controller's candidates and an operator's new rules.
const maxSizes = 3 * ring.MaxRules

// Encode returns the encoding of r, as docs/internals/wire.md specifies it.
func (r Report) Encode() string {
	var b []byte
	for _, rate := range r.Rates {
		b = field.AppendElement(b, 1, encodeRow(rate.Prefix, rate.Last, rate.Before))
	}
	for _, size := range r.Sizes {
		b = field.AppendElement(b, 2, encodeRow(size.Prefix, size.Keys, size.Bytes))
	}
	return string(b)
}

func encodeRow(prefix string, first, second uint64) []byte {
	b := field.AppendBytes(nil, 1, []byte(prefix))
	b = field.AppendNumber(b, 2, first)
	return field.AppendNumber(b, 3, second)
}

// DecodeReport is the inverse of [Report.Encode]. A malformed report counts as empty.
func DecodeReport(encoded string) (r Report) {
	d := field.NewReader([]byte(encoded))
	for d.Next() {
		switch d.Number {
		case 1:
			d.Check(len(r.Rates) < ring.MaxRules)
			prefix, last, before := readRow(&d)
			r.Rates = append(r.Rates, Rate{prefix, last, before})
		case 2:
			d.Check(len(r.Sizes) < maxSizes)
			prefix, keys, bytes := readRow(&d)
			r.Sizes = append(r.Sizes, Size{prefix, keys, bytes})
		}
	}
	if d.Failed() {
		return Report{}
	}
	return r
}

func readRow(outer *field.Reader) (prefix string, first, second uint64) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			prefix = d.Text(ring.MaxPrefixBytes)
		case 2:
			first = d.Uint()
		case 3:
			second = d.Uint()
		}
	}
	outer.Check(!d.Failed() && ring.CheckPrefix(prefix) == nil)
	return prefix, first, second
}

// Query returns a request for the sizes of some prefixes, which is a report whose sizes are zero. It leaves out
// repetitions, and the last prefixes if there are too many.
func Query(prefixes []string) string {
	var r Report
	for i, prefix := range prefixes {
		if len(r.Sizes) < maxSizes && !slices.Contains(prefixes[:i], prefix) {
			r.Sizes = append(r.Sizes, Size{Prefix: prefix})
		}
	}
	return r.Encode()
}

// Queried is the inverse of [Query].
func Queried(query string) (prefixes []string) {
	for _, size := range DecodeReport(query).Sizes {
		prefixes = append(prefixes, size.Prefix)
	}
	return prefixes
}
