package eviction

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func FuzzDecode(f *testing.F) {
	longest := Setting{AllKeysLRM, 1<<MaxDatabases - 1, slices.Repeat([]string{strings.Repeat("\xff", MaxPrefixBytes)}, MaxPrefixes)}
	for _, s := range []Setting{{}, longest, {Policy: AllKeysLRM + 1}, {Prefixes: []string{""}}} {
		f.Add(s.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b)
		if err != nil {
			return
		}
		encoded := s.AppendTo(nil)
		again, err := Decode(encoded)
		if err != nil || !reflect.DeepEqual(s, again) || len(encoded) > MaxEncodedBytes {
			t.Errorf("%v for %s takes %d bytes, and is decoded as %v, %v", s.Policy, s.Scope(), len(encoded), again, err)
		}
	})
}
