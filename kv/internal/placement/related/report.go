package related

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A Report is what a partition's leader or the coordinator knows about prefixes.
type Report struct {
	Rates []Rate
	Sizes []Size
	// Unprefixed is the number of calls per minute whose keys have no common prefix.
	Unprefixed uint64
}

// A Rate counts the calls whose keys have exactly this common prefix.
type Rate struct {
	Prefix string
	// Last and Before are the calls per minute in the last window, and in the window before it.
	Last, Before uint64
	// Families has the keys that the calls of the last window have used.
	Families Families
}

// A Size estimates the keys to which a rule with this prefix would apply.
type Size struct {
	Prefix      string
	Keys, Bytes uint64
	// Strays counts the keys that have the prefix by accident. See [IsStray].
	Strays uint64
	// Plain is the number of plain commands per minute on the keys, and PlainFamilies has the keys that they use.
	Plain         uint64
	PlainFamilies Families
	// Parts divides Bytes by family. A report has only the largest parts.
	Parts []Part
}

// A Part is the memory of one family of keys, by the type of their values.
type Part struct {
	Family               Family
	Strings, Collections uint64
}

// Add adds the size of other keys with the same prefix.
func (s *Size) Add(other Size) {
	s.Keys += other.Keys
	s.Bytes += other.Bytes
	s.Strays += other.Strays
	s.Plain += other.Plain
	s.PlainFamilies |= other.PlainFamilies
	for _, part := range other.Parts {
		s.AddPart(part)
	}
}

// AddPart adds memory to one of the Parts.
func (s *Size) AddPart(part Part) {
	i := slices.IndexFunc(s.Parts, func(p Part) bool { return p.Family == part.Family })
	if i < 0 {
		s.Parts = append(s.Parts, part)
		return
	}
	s.Parts[i].Strings += part.Strings
	s.Parts[i].Collections += part.Collections
}

// maxParts keeps the largest report within the limit of a status.
const maxParts = 6

func largestParts(parts []Part) []Part {
	if len(parts) <= maxParts {
		return parts
	}
	return slices.SortedStableFunc(slices.Values(parts), func(a, b Part) int {
		return cmp.Compare(b.Strings+b.Collections, a.Strings+a.Collections)
	})[:maxParts]
}

// maxSizes is enough for the rules of a map, the controller's candidates and an operator's new rules.
const maxSizes = 3 * ring.MaxRules

// Encode returns the encoding of r, as docs/internals/wire.md specifies it.
func (r Report) Encode() string {
	var b []byte
	for _, rate := range r.Rates {
		b = field.AppendElement(b, 1, rate.encode())
	}
	for _, size := range r.Sizes {
		b = field.AppendElement(b, 2, size.encode())
	}
	return string(field.AppendNumber(b, 3, r.Unprefixed))
}

func (r Rate) encode() []byte {
	b := field.AppendBytes(nil, 1, []byte(r.Prefix))
	b = field.AppendNumber(b, 2, r.Last)
	b = field.AppendNumber(b, 3, r.Before)
	return field.AppendNumber(b, 4, uint64(r.Families))
}

func (s Size) encode() []byte {
	b := field.AppendBytes(nil, 1, []byte(s.Prefix))
	b = field.AppendNumber(b, 2, s.Keys)
	b = field.AppendNumber(b, 3, s.Bytes)
	b = field.AppendNumber(b, 4, s.Strays)
	b = field.AppendNumber(b, 5, s.Plain)
	b = field.AppendNumber(b, 6, uint64(s.PlainFamilies))
	for _, part := range largestParts(s.Parts) {
		b = field.AppendElement(b, 7, part.encode())
	}
	return b
}

func (p Part) encode() []byte {
	b := field.AppendNumber(nil, 1, uint64(p.Family))
	b = field.AppendNumber(b, 2, p.Strings)
	return field.AppendNumber(b, 3, p.Collections)
}

// DecodeReport is the inverse of [Report.Encode]. A malformed report counts as empty.
func DecodeReport(encoded string) (r Report) {
	d := field.NewReader([]byte(encoded))
	for d.Next() {
		switch d.Number {
		case 1:
			d.Check(len(r.Rates) < ring.MaxRules)
			r.Rates = append(r.Rates, readRate(&d))
		case 2:
			d.Check(len(r.Sizes) < maxSizes)
			r.Sizes = append(r.Sizes, readSize(&d))
		case 3:
			r.Unprefixed = d.Uint()
		}
	}
	if d.Failed() {
		return Report{}
	}
	return r
}

func readRate(outer *field.Reader) (r Rate) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			r.Prefix = d.Text(ring.MaxPrefixBytes)
		case 2:
			r.Last = d.Uint()
		case 3:
			r.Before = d.Uint()
		case 4:
			r.Families = Families(d.Uint())
		}
	}
	outer.Check(!d.Failed() && ring.CheckPrefix(r.Prefix) == nil)
	return r
}

func readSize(outer *field.Reader) (s Size) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			s.Prefix = d.Text(ring.MaxPrefixBytes)
		case 2:
			s.Keys = d.Uint()
		case 3:
			s.Bytes = d.Uint()
		case 4:
			s.Strays = d.Uint()
		case 5:
			s.Plain = d.Uint()
		case 6:
			s.PlainFamilies = Families(d.Uint())
		case 7:
			d.Check(len(s.Parts) < maxParts)
			s.Parts = append(s.Parts, readPart(&d))
		}
	}
	outer.Check(!d.Failed() && ring.CheckPrefix(s.Prefix) == nil)
	return s
}

func readPart(outer *field.Reader) (p Part) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			p.Family = Family(d.Int(familyCount - 1))
		case 2:
			p.Strings = d.Uint()
		case 3:
			p.Collections = d.Uint()
		}
	}
	outer.Check(!d.Failed())
	return p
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
