package ring

import (
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
)

// maxBansBytes is the maximum size of the encoded bans of a map, of which there are at most [MaxRules].
const maxBansBytes = MaxRules * (8 + MaxPrefixBytes)

// A Ban forbids the automatic rules that would cover all keys with a prefix.
type Ban struct {
	Prefix string
	// Nested also forbids automatic rules for longer prefixes, which cover some of those keys.
	Nested bool
}

// Forbids reports whether one of the map's bans rules out an automatic rule for the prefix.
func (m Map) Forbids(prefix string) bool {
	for _, ban := range m.Bans {
		if strings.HasPrefix(ban.Prefix, prefix) || (ban.Nested && strings.HasPrefix(prefix, ban.Prefix)) {
			return true
		}
	}
	return false
}

func (ban Ban) appendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(ban.Prefix))
	return field.AppendBool(b, 2, ban.Nested)
}

func readBan(outer *field.Reader) (ban Ban) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			ban.Prefix = r.Text(MaxPrefixBytes)
		case 2:
			ban.Nested = r.Bool()
		}
	}
	outer.Check(!r.Failed() && CheckPrefix(ban.Prefix) == nil)
	return ban
}
