package directory

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/raft/field"
)

func decodeDelta(b []byte) (UsersDelta, bool) {
	r := field.NewReader(field.AppendElement(nil, 1, b))
	r.Next()
	d := ReadUsersDelta(&r)
	return d, !r.Failed()
}

// This test applies random changes, which may repeat a name or both delete and set a user. The result must match a
// model that applies one user at a time.
func TestUserChangesAndTheirDeltas(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	name := func() string { return strings.Repeat("a", random.IntN(20)) }
	s := stateWithUsers(t)
	model := map[string]User{"a": s.Users.List[0], "b": s.Users.List[1]}
	history := []Users{{}}
	for id := range uint64(500) {
		c := UserChange{ID: 100 + id, Base: s.Users.Version}
		for range random.IntN(4) {
			c.Delete = append(c.Delete, name())
			delete(model, c.Delete[len(c.Delete)-1])
		}
		for range random.IntN(5) {
			user := User{Name: name(), Rules: strings.Repeat("r", 70*random.IntN(3))}
			c.Set = append(c.Set, user)
			user.Created = s.Users.Version + 1
			if old, exists := model[user.Name]; exists {
				user.Created = old.Created
			}
			model[user.Name] = user
		}
		s.Map, s.Users, _ = ApplyUserChange(s.Map, s.Users, c)
		want := slices.SortedFunc(maps.Values(model), compareNames)
		encoded := s.Users.AppendTo(nil)
		if !slices.Equal(s.Users.List, want) || s.Users.Size() != len(encoded) {
			t.Fatalf("change %d: %#v, want %#v; size %d, want %d", id, s.Users.List, want, s.Users.Size(), len(encoded))
		}
		old := history[random.IntN(len(history))]
		delta, valid := decodeDelta(s.Users.Since(old).AppendTo(nil))
		if got, applies := delta.ApplyTo(old); !valid || !applies || !bytes.Equal(got.AppendTo(nil), encoded) {
			t.Fatalf("change %d: the delta from version %d gives %#v", id, old.Version, got)
		}
		if _, applies := delta.ApplyTo(s.Users); applies {
			t.Fatalf("change %d: the delta applies to another version", id)
		}
		history = append(history, s.Users)
	}
}

func FuzzUsersDelta(f *testing.F) {
	base := stateWithUsers(f).Users
	f.Add(Users{Version: 2, List: []User{{Name: "b"}, {Name: "c"}}}.Since(base).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		delta, valid := decodeDelta(b)
		if !valid {
			return
		}
		users, _ := delta.ApplyTo(base)
		r := field.NewReader(field.AppendElement(nil, 1, users.AppendTo(nil)))
		r.Next()
		ReadUsers(&r)
		if r.Failed() {
			t.Errorf("invalid users %#v", users)
		}
	})
}
