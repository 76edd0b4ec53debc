package store

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/ring"
)

// declaredKinds returns the constants of type Kind. It reads the source, so that it also finds a kind that no list has.
func declaredKinds(t *testing.T) (declared []Kind) {
	file, err := parser.ParseFile(token.NewFileSet(), "command.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		block, ok := decl.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST || fmt.Sprint(block.Specs[0].(*ast.ValueSpec).Type) != "Kind" {
			continue
		}
		for range block.Specs {
			declared = append(declared, Kind(len(declared)+1))
		}
	}
	return declared
}

// exampleOf returns a valid operation of a kind.
func exampleOf(k Kind) Op {
	o := Op{Key: []byte("k")}
	switch k {
	case PutExpiring:
		o.TTL = 1
	case Do:
		o = redisOp("rpush k x")
	case Eval, EvalReadOnly:
		o = NewScript([]byte("return 1")).Op([][]byte{o.Key}, 1, false)
	case Step, Try:
		o = StepHeader{}.Op(k)
	case ExportRange, MeasureRange, ExportRemovals, ImportRemovals:
		o = KeyRange{}.Op(k, 1, 1)
	case ChangeLibraries:
		o = ChangeLibrariesOp(functions.Change{Action: functions.Load, Argument: []byte("#!lua name=empty\n")})
	case SetLayout:
		o = KeyRange{}.SetLayoutOp(ring.Layout{Number: 1, Count: 1})
	}
	o.Kind = k
	return o
}

// describeKind returns the line of testdata/kinds.txt that lists the predicates which hold for a kind.
func describeKind(k Kind) string {
	o := exampleOf(k)
	c := Command{Session: Session{ID: 1, Serial: 1}, Ops: []Op{o}}
	follows := func(first Kind) bool {
		return Command{Session: c.Session, Ops: []Op{exampleOf(first), o}}.Validate() == nil
	}
	meets := func(l locks) bool {
		s := newScratch(0)
		s.locks = l
		return s.meetsLock(&c)
	}
	forced, withoutArgs, spare := o, o, newScratch(0)
	forced.Forced = true
	withoutArgs.Args = nil
	spare.place = placement{partition: 1, partitions: 1}

	line := fmt.Sprintf("%d %v level=%d", k, k, c.Level())
	for _, predicate := range []struct {
		name  string
		holds bool
	}{
		{"valid", o.Validate() == nil},
		{"write", o.IsWrite()},
		{"grows", o.grows()},
		{"deletes", Deletes(c.AppendTo(nil))},
		{"keyless", o.Keyless()},
		{"all-keys", o.isAboutAllKeys()},
		{"meets-full-lock", meets(locks{all: true})},
		{"meets-other-range", meets(locks{keyRange: &KeyRange{From: "z"}})},
		{"placed", spare.hasForeignKey(&c, nil)},
		{"everywhere", o.runsEverywhere()},
		{"spans", MaySpan(c.Ops)},
		{"alone", o.mustBeAlone()},
		{"batchable", o.Batchable()},
		{"quick", o.Quick()},
		{"short", newScratch(0).ReadShort(&ShortRead{Ops: c.Ops, Assumes: 1}, 0)},
		{"logged", spare.mayLog(&c)},
		{"conditional", o.old().Validate() == nil},
		{"string", o.needsString()},
		{"args", o.hasArgs()},
		{"needs-args", withoutArgs.Validate() != nil},
		{"script", o.IsScript()},
		{"relates", relatesKeys(&o)},
		{"control", k.IsControl()},
		{"heads-round", c.isOfRound()},
		{"needs-round", o.needsRound()},
		{"forced-needs-round", forced.needsRound()},
		{"in-step", follows(Step)},
		{"in-try", follows(Try)},
		{"moves", movesKeys(c.Ops)},
		{"unthrottled", isOfCoordinator(c.AppendTo(nil))},
	} {
		if predicate.holds {
			line += " " + predicate.name
		}
	}
	return line
}

// Replicas of different releases must classify an operation alike, so the line of a released kind never changes.
func TestKindsKeepTheirProperties(t *testing.T) {
	file, err := os.ReadFile("testdata/kinds.txt")
	if err != nil {
		t.Fatal(err)
	}
	recorded, declared := strings.Split(strings.TrimSpace(string(file)), "\n"), declaredKinds(t)
	if len(declared) < len(recorded) {
		t.Fatalf("%d kinds are declared, but %d are recorded", len(declared), len(recorded))
	}
	for i, k := range declared {
		o := exampleOf(k)
		if err := o.Validate(); err != nil {
			t.Fatalf("kind %v lacks its row in kind.go, or a case in exampleOf: %v", k, err)
		}
		switch line, needed := describeKind(k), (Command{Ops: []Op{o}}).Level(); {
		case i < len(recorded):
			if line != recorded[i] {
				t.Errorf("a kind has changed:\n got %s\nwant %s", line, recorded[i])
			}
		case needed <= level.LastReleased:
			t.Errorf("the new kind %v has feature level %d, which is released", k, needed)
		default:
			t.Errorf("check the properties of the new kind, and append this line to testdata/kinds.txt:\n%s", line)
		}
	}
}

// A kind that Store.runOne lacks panics here, and so does a read-only kind that writes its key.
func TestEveryKindRuns(t *testing.T) {
	for _, k := range declaredKinds(t) {
		c := newClient(t)
		c.raise(Level)
		c.do(op(Put, "k", "1"))
		command := Command{Ops: []Op{exampleOf(k)}}
		if k.is(roundOnly) && !k.is(headsRound) {
			command.Ops = []Op{StepHeader{ID: stepID(1, 1)}.Op(Step), exampleOf(k)}
		}
		command.Scripts = ScriptTexts(command.Ops, true)
		if command.IsWrite() {
			command.Session = Session{ID: 2, Serial: 1}
			if verdict := c.apply(command).Verdict; verdict != Applied && verdict != PiecesLost {
				t.Errorf("the write %v is %v", k, verdict)
			}
			continue
		}
		before := all(c.store.Snapshot(), 1<<20)
		verdict := c.decode(c.store.Read(command.AppendTo(nil))).Verdict
		if verdict != Applied || !bytes.Equal(before, all(c.store.Snapshot(), 1<<20)) {
			t.Errorf("the read %v is %v, or has changed the store", k, verdict)
		}
	}
}

// These combinations would let an operation bypass locks, or make a router send an invalid command.
func TestKindRowsAreConsistent(t *testing.T) {
	for _, k := range declaredKinds(t) {
		switch {
		case kindRows[k].level == 0:
			t.Errorf("%v has no feature level", k)
		case k.is(batchable) && !(k.is(combinable) && k.uses(namedKeys)):
			t.Errorf("%v is batchable, so it must be combinable and name its keys", k)
		case k.is(everywhere|shortRead) && !k.uses(allKeys):
			t.Errorf("%v is about whole databases, so it must use allKeys", k)
		case k.is(notLogged|shortRead) && !k.is(readOnly):
			t.Errorf("%v runs outside the log, so it must be readOnly", k)
		case k.is(headsRound|stepOnly) && !k.is(roundOnly):
			t.Errorf("%v belongs to rounds, so it must be roundOnly", k)
		}
	}
}
