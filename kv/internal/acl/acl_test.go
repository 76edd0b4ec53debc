package acl

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/redis"
)

// The meaning of rules is compared with Redis in package resp.

func TestDescriptions(t *testing.T) {
	for rules, want := range map[string]string{
		"":                                  "off resetchannels -@all",
		"on nopass allkeys &* +@all":        "on nopass ~* &* +@all",
		"+get -get":                         "off resetchannels -@all",
		"+@all -Client|kill -get -client":   "off resetchannels +@all -get -client",
		"+@read -get +@write +@read":        "off resetchannels -@all +@write +@read",
		"%R~a %W~a %W~b %R~* %W~*":          "off ~* resetchannels -@all",
		"~a) (+get ~b) &c":                  "off ~a) resetchannels &c -@all (~b resetchannels -@all +get)",
		">a (~b)) clearselectors ( ~c)) <a": "off resetchannels -@all (~c) resetchannels -@all)",
	} {
		u, err := New().With(strings.Fields(rules), nil)
		if err != nil || u.Describe() != want {
			t.Errorf("%q: %v, %v; want %q", rules, u, err, want)
		}
	}
}

func TestAFailedChangeLeavesTheUserAlone(t *testing.T) {
	u, _ := New().With(strings.Fields("on >a %R~a +get +set (+ping)"), nil)
	before := u.Encode()
	if _, err := u.With(strings.Fields("<a %W~a -get clearselectors (+echo) nonsense"), nil); err == nil || u.Encode() != before {
		t.Errorf("%v, and the user is %q", err, u.Encode())
	}
}

func TestUsersAreLimitedInSize(t *testing.T) {
	half := strings.Repeat("x", MaxBytes/2)
	u, err := New().With([]string{"~a" + half}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := u.With([]string{"~b" + half}, nil); err == nil {
		t.Error("a user that Decode would refuse is accepted")
	}
}

// A user must mean the same after it was stored, or sent with a script.
func FuzzUser(f *testing.F) {
	f.Add("on,>a,+@all,-get,+get|k,%R~k*,&c,(+set ~k),(~a,+del)", "get,k")
	f.Add("(~*),~),(&(,),%W~*,%R~*,+@write", "copy,a,b")
	f.Fuzz(func(t *testing.T, rules, command string) {
		_, _ = Decode(rules) // must not panic
		u, err := New().With(strings.Split(rules, ","), nil)
		if err != nil {
			return
		}
		again, err := Decode(u.Encode())
		if err != nil || again.Encode() != u.Encode() {
			t.Fatalf("%q became %v, %v", u.Encode(), again, err)
		}
		var args [][]byte
		for arg := range strings.SplitSeq(command, ",") {
			args = append(args, []byte(arg))
		}
		if c := redis.Find(args); c != nil && c.Accepts(len(args)) {
			if denial := u.Rules.Check(c, args); denial != again.Rules.Check(c, args) || denial.Reason != 0 && u.Rules.Unrestricted() {
				t.Errorf("%q under %q: %v, and %v after decoding", command, u.Encode(), denial, again.Rules.Check(c, args))
			}
		}
	})
}
