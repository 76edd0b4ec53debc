package functions

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/reply"
)

// registerWords is a [Registrar] for libraries whose second line lists the names of their functions.
func registerWords(l *Library) (functions []lua.Function, _ error) {
	for name := range strings.FieldsSeq(strings.Split(string(l.Text), "\n")[1]) {
		if err := lua.CheckName(name); err != nil {
			return nil, err
		}
		functions = append(functions, lua.Function{Name: name, Flags: lua.Shebang, HasDescription: name == "described"})
	}
	return functions, nil
}

func text(name, functions string) []byte { return []byte("#!lua name=" + name + "\n" + functions) }

func load(name, functions string, policy Policy) Change {
	return Change{Action: Load, Policy: policy, Argument: text(name, functions)}
}

func restore(policy Policy, texts ...[]byte) Change {
	return Change{Action: Restore, Policy: policy, Argument: rdb.FunctionsPayload(texts)}
}

func remove(name string) Change { return Change{Action: Delete, Argument: []byte(name)} }

func repeatable(c Change) Change {
	c.Repeatable = true
	return c
}

func mustApply(t testing.TB, s Set, changes ...Change) Set {
	t.Helper()
	for _, c := range changes {
		var err error
		if s, err = s.Apply(c, registerWords, new(reply.Writer)); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// summary lists the version, and the libraries with their functions.
func summary(s Set) string {
	words := []string{fmt.Sprint(s.Version())}
	for _, l := range s.Libraries() {
		for _, f := range l.Functions {
			words = append(words, l.Name+"."+f.Name)
		}
	}
	return strings.Join(words, " ")
}

func TestChanges(t *testing.T) {
	base := mustApply(t, Set{}, load("old", "h", Append), remove("old"), load("a", "f", Append))
	damaged := restore(Append, text("b", "g"))
	damaged.Argument[3]++
	for i, row := range []struct {
		change Change
		want   string // the new set, or the beginning of the error
	}{
		{load("b", "g", Append), "4 a.f b.g"},
		{load("a", "g", Replace), "4 a.g"},
		{load("a", "f", Replace), "3 a.f"},
		{load("a", "f", Append), "ERR Library 'a' already exists"},
		{repeatable(load("a", "f", Append)), "3 a.f"},
		{repeatable(load("a", "g", Append)), "ERR Library 'a' already exists"},
		{load("b", "F", Append), "ERR Function F already exists"},
		{load("b", "", Append), "ERR No functions registered"},
		{load("b-c", "g", Append), "ERR Library names can only contain"},
		{load(strings.Repeat("n", lua.MaxNameBytes+1), "g", Append), "ERR a name of 1025 bytes exceeds the limit"},
		{load("b", strings.Repeat(" ", MaxLibraryBytes), Append), "ERR library of 1048589 bytes exceeds the limit"},
		{Change{Action: Load, Argument: []byte("#!LUA  NAME=\"b\"\r\ng\r\n")}, "4 a.f b.g"},
		{Change{Action: Load, Argument: []byte("\uFEFF#!lua name=b\ng")}, "ERR Missing library metadata: remove the byte order mark"},
		{remove("a"), "4"},
		{remove("old"), "ERR Library not found"},
		{repeatable(remove("old")), "3 a.f"},
		{repeatable(remove("other")), "ERR Library not found"},
		{Change{Action: Flush}, "4"},
		{restore(Append, text("c", "h"), text("b", "g")), "4 a.f b.g c.h"},
		{restore(Append, text("b", "g"), text("a", "h")), "ERR Library a already exists"},
		{restore(Replace, text("b", "f"), text("a", "g")), "4 a.g b.f"},
		{restore(Replace, text("b", "g"), text("b", "h")), "ERR Library 'b' already exists"},
		{restore(ReplaceAll, text("b", "f")), "4 b.f"},
		{restore(ReplaceAll, base.Texts()...), "3 a.f"},
		{damaged, "ERR DUMP payload version or checksum are wrong"},
	} {
		next, err := base.Apply(row.change, registerWords, new(reply.Writer))
		if (err == nil && summary(next) != row.want) || (err != nil && !strings.HasPrefix(err.Error(), row.want)) {
			t.Errorf("row %d: got %q, %v; want %q", i, summary(next), err, row.want)
		}
		if got := summary(base); got != "3 a.f" {
			t.Fatalf("row %d has changed its set to %q", i, got)
		}
	}
}

func TestAllLibrariesShareALimit(t *testing.T) {
	long := func(name string) Change {
		return load(name, name+"\n"+strings.Repeat("-", MaxLibraryBytes-100), Replace)
	}
	s := mustApply(t, Set{}, long("a"), long("b"), long("c"))
	if _, err := s.Apply(long("d"), registerWords, new(reply.Writer)); err == nil || !strings.Contains(err.Error(), "exceed the limit") {
		t.Errorf("got %v", err)
	}
}

func TestEncodingOmitsWhatTheReceiverHas(t *testing.T) {
	base := mustApply(t, Set{}, load("a", "f\n"+strings.Repeat("-", 1000), Append), load("b", "g", Append), load("c", "h", Append))
	next := mustApply(t, base, load("b", "described g", Replace), remove("c"))
	difference := next.EncodeFor(&base)
	decoded, err := Decode(difference, &base)
	if err != nil || len(difference) > 200 || !bytes.Equal(decoded.Encode(), next.Encode()) || decoded.Digest() != next.Digest() {
		t.Errorf("%d bytes gave %q, %v", len(difference), summary(decoded), err)
	}
	if _, f := decoded.Find([]byte("Described")); !f.HasDescription {
		t.Error("an empty description was lost")
	}
	other := mustApply(t, Set{}, load("a", "f", Append))
	if _, err := Decode(difference, &other); !errors.Is(err, ErrOtherBase) {
		t.Errorf("a receiver with another text got %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	base := mustApply(f, Set{}, load("a", "f", Append), load("old", "h", Append), remove("old"))
	next := mustApply(f, base, load("b", "described g", Append))
	f.Add(next.Encode())
	f.Add(next.EncodeFor(&base))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b, &base)
		if err != nil {
			return
		}
		again, err := Decode(s.Encode(), &Set{})
		if err != nil || again.Digest() != s.Digest() || !bytes.Equal(again.Encode(), s.Encode()) {
			t.Errorf("%q became %q, %v", summary(s), summary(again), err)
		}
	})
}

// FuzzLoad checks that a library can be dumped, restored and encoded, whatever its first line is.
func FuzzLoad(f *testing.F) {
	f.Add(text("a", "f g"))
	f.Add([]byte("#!LUA name='b'\r\nf"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := new(Set).Apply(Change{Action: Load, Argument: b}, registerWords, new(reply.Writer))
		if err != nil {
			return
		}
		restored := mustApply(t, Set{}, restore(Append, s.Texts()...))
		decoded, err := Decode(restored.Encode(), &Set{})
		if err != nil || decoded.Digest() != s.Digest() {
			t.Errorf("%q became %q, %v", summary(s), summary(decoded), err)
		}
	})
}
