package acl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
)

// The differential tests in kv/server/resp compare the meaning of the rules with Redis.

func anyCommand(string) (exists, container bool) { return true, false }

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
		u, err := New().With(strings.Fields(rules), anyCommand)
		if err != nil || u.Describe() != want {
			t.Errorf("%q: %v, %v; want %q", rules, u, err, want)
		}
	}
}

func TestFailedChangeDoesNotModifyTheUser(t *testing.T) {
	u, _ := New().With(strings.Fields("on >a %R~a +get +set (+ping)"), anyCommand)
	before := u.Encode()
	if _, err := u.With(strings.Fields("<a %W~a -get clearselectors (+echo) nonsense"), anyCommand); err == nil || u.Encode() != before {
		t.Errorf("%v, and the user is %q", err, u.Encode())
	}
}

func TestUsersAreLimitedInSize(t *testing.T) {
	half := strings.Repeat("x", MaxBytes/2)
	u, err := New().With([]string{"~a" + half}, anyCommand)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := u.With([]string{"~b" + half}, anyCommand); err == nil {
		t.Error("a user that Decode would refuse is accepted")
	}
}

// Every replica decodes the rules of a script's user, and estimates the cost of checking each call. It cannot yield
// during either, so both must take linear time.
func TestWorkOnRulesIsLinear(t *testing.T) {
	measure := func(rule string, count, rounds int) time.Duration {
		var text strings.Builder
		args := [][]byte{[]byte("mget")}
		for i := range count {
			fmt.Fprintf(&text, "%s%03x\n", rule, i)
			args = append(args, []byte("k"))
		}
		began := time.Now()
		for range rounds {
			u, err := Decode(text.String())
			if err != nil {
				t.Fatal(err)
			}
			u.Rules.MatchWork(redis.Find(args), args)
		}
		return time.Since(began)
	}
	for _, rule := range []string{"~", "&", "+get|"} {
		for attempts := 10; measure(rule, 4096, 1) > 5*measure(rule, 64, 64); attempts-- {
			if attempts == 0 {
				t.Fatalf("one user with 4096 rules like %sa takes much longer than 64 users with 64", rule)
			}
		}
	}
}

// A user must keep the same permissions after encoding and decoding, as happens when it is stored or sent with a
// script.
func FuzzUser(f *testing.F) {
	f.Add("on,>a,+@all,-get,+get|k,%R~k*,&c,(+set ~k),(~a,+del)", "get,k")
	f.Add("(~*),~),(&(,),%W~*,%R~*,+@write", "copy,a,b")
	f.Fuzz(func(t *testing.T, rules, command string) {
		_, _ = Decode(rules) // must not panic
		u, err := New().With(strings.Split(rules, ","), anyCommand)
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
			if denial := u.Rules.Check(c, args); denial != again.Rules.Check(c, args) || (denial.Reason != 0 && u.Rules.Unrestricted()) {
				t.Errorf("%q under %q: %v, and %v after decoding", command, u.Encode(), denial, again.Rules.Check(c, args))
			}
		}
	})
}
