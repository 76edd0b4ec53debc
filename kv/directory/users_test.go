package directory

import (
	"reflect"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func stateWithUsers(t testing.TB) State {
	m, err := FirstMap(1, "c", []ring.Member{{ID: 1}}, 1, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	m.Level = UsersLevel
	m, users, _ := ApplyUserChange(m, Users{}, UserChange{ID: 7, Set: []User{{Name: "b", Rules: "on"}, {Name: "a", Rules: "off"}}})
	return State{m, users}
}

func TestUserChanges(t *testing.T) {
	s := stateWithUsers(t)
	for name, c := range map[string]struct {
		change UserChange
		code   Code
		want   []User
	}{
		"replace and add": {UserChange{ID: 8, Base: 1, Set: []User{{Name: "b", Rules: "off"}, {Name: "c", Rules: "on"}}, Delete: []string{"a"}},
			0, []User{{"b", "off", 1}, {"c", "on", 2}}},
		"repeated":  {UserChange{ID: 7, Delete: []string{"a"}}, 0, s.Users.List},
		"outdated":  {UserChange{ID: 8, Delete: []string{"a"}}, TryAgain, s.Users.List},
		"too large": {UserChange{ID: 8, Base: 1, Set: []User{{Name: "c", Rules: strings.Repeat("x", MaxUsersBytes)}}}, Rejected, s.Users.List},
	} {
		m, users, refusal := ApplyUserChange(s.Map, s.Users, c.change)
		if (refusal == nil) != (c.code == 0) || (refusal != nil && refusal.Code != c.code) || !reflect.DeepEqual(users.List, c.want) {
			t.Errorf("%s: %v, %#v", name, refusal, users.List)
		}
		if m.UsersVersion != users.Version || m.Epoch-s.Map.Epoch != users.Version-s.Users.Version {
			t.Errorf("%s: epoch %d with version %d, and users of version %d", name, m.Epoch, m.UsersVersion, users.Version)
		}
	}
}

// TryAgain guarantees that a change had no effect. Once the change's ID has been dropped from the recent history, the
// directory cannot know that, so it must answer Forgotten.
func TestALateCopyOfAUserChange(t *testing.T) {
	s := stateWithUsers(t)
	for id := range uint64(2 * recentChanges) {
		s.Map, s.Users, _ = ApplyUserChange(s.Map, s.Users, UserChange{ID: 100 + id, Base: s.Users.Version})
		_, _, refusal := ApplyUserChange(s.Map, s.Users, UserChange{ID: 7})
		if forgotten := s.Users.Version > recentChanges; (refusal != nil) != forgotten || (forgotten && refusal.Code != Forgotten) {
			t.Fatalf("at version %d: %+v", s.Users.Version, refusal)
		}
	}
}

func FuzzDecodeState(f *testing.F) {
	s := stateWithUsers(f)
	if got, err := DecodeState(s.AppendTo(nil)); err != nil || !reflect.DeepEqual(got.Users, s.Users) {
		f.Fatalf("%+v, %v", got, err)
	}
	f.Add(s.AppendTo(nil))
	f.Add(Command{Kind: ChangeUsers, Users: UserChange{ID: 1, Base: 1, Set: s.Users.List, Delete: []string{""}}}.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeState(b)
		if c, notCommand := DecodeCommand(b); notCommand == nil {
			s, err = stateWithUsers(t), nil
			s.Map, s.Users, _ = ApplyUserChange(s.Map, s.Users, c.Users)
		}
		if again, failure := DecodeState(s.AppendTo(nil)); err == nil && (failure != nil || !reflect.DeepEqual(again.Users, s.Users)) {
			t.Errorf("%+v became %+v, %v", s, again, failure)
		}
	})
}
