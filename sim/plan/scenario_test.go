package plan

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml/parser"
)

func TestLimitsAreConditions(t *testing.T) {
	if list := (Plan{}).Conditions(); len(list) > 0 {
		t.Errorf("a plan without conditions has %v", list)
	}
	var p Plan
	limits := reflect.ValueOf(&p.Limits).Elem()
	for i := range limits.NumField() {
		limits.Field(i).SetInt(7)
	}
	list := p.Conditions()
	for i := range limits.NumField() {
		name, _, _ := strings.Cut(limits.Type().Field(i).Tag.Get("yaml"), ",")
		want := "sizes." + name + " 7"
		if name == "queue" {
			continue // the queue is listed as part of the bandwidth
		}
		if !strings.Contains(strings.Join(list, "\n")+"\n", want+"\n") {
			t.Errorf("%v lacks %q", list, want)
		}
	}
}

func TestConditions(t *testing.T) {
	p := Plan{
		Network: Network{Latency: time.Millisecond, Loss: 0.02, Late: time.Second}, Disk: Disk{Open: time.Second, Files: RealFiles},
		Clocks: []ClockSkew{{Node: 1, Drift: -3}}, Machines: []Machine{{Node: 2, Cost: time.Second}},
		SlowLinks: []SlowLink{{A: 1, B: 3, Wait: time.Minute}}, Absent: []Absence{{Node: 4, Kind: Down}},
	}
	want := "network.loss 0.02; network.late 1s; disk.open 1s; disk.files real; clock of node 1: drift -3 ppm, offset 0s; " +
		"node 2 takes 1s per actor call; nodes 1 and 3 have 1m0s of extra latency; node 4 stays unavailable: down"
	if got := strings.Join(p.Conditions(), "; "); got != want {
		t.Errorf("the conditions are\n%s\nwant\n%s", got, want)
	}
}

func TestLimitNames(t *testing.T) {
	var z Limits
	place := 0
	for l, n := range z.each {
		field := reflect.TypeOf(z).Field(place)
		name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if l.name != name || n != reflect.ValueOf(&z).Elem().Field(place).Addr().Interface() {
			t.Errorf("size %d is handed out as %s; it is %s in files", place, l.name, name)
		}
		place++
	}
	if fields := reflect.TypeOf(z).NumField(); place != fields {
		t.Errorf("%d sizes are handed out, and there are %d", place, fields)
	}
}

func TestLimitBounds(t *testing.T) {
	for l := range new(Limits).each {
		for _, c := range []struct {
			drawn Range
			in    int
			good  bool
		}{
			{Range{l.min, l.max}, l.max, true},
			{Range{l.min, l.max + 1}, l.max + 1, false},
			{Range{l.min - 1, l.max}, -1, false},
		} {
			var asked Sizes
			var planned Limits
			for a, r := range asked.each {
				if a == l {
					*r = c.drawn
				}
			}
			for a, n := range planned.each {
				if a == l {
					*n = c.in
				}
			}
			if err := validateSizes(asked); (err == nil) != c.good {
				t.Errorf("a scenario with %s %v: %v", l.name, c.drawn, err)
			}
			if err := validateLimits(planned); (err == nil) != c.good {
				t.Errorf("a plan with %s %d: %v", l.name, c.in, err)
			}
		}
	}
}

// Every field must have a type that the reader supports. Otherwise the first file that sets the field would crash the
// program.
func TestFieldsHaveReaders(t *testing.T) {
	file, err := parser.ParseBytes([]byte("word"), 0)
	if err != nil {
		t.Fatal(err)
	}
	word, leaves := file.Docs[0].Body, 0
	var visit func(path string, of reflect.Type)
	visit = func(path string, of reflect.Type) {
		_, own := scalars[of]
		switch {
		case own || (of.Kind() != reflect.Struct && of.Kind() != reflect.Slice):
			leaves++
			_ = reader{lines: map[string]int{}}.read(path, word, reflect.New(of).Elem()) // only a panic matters, because the word may be invalid for this type
		case of.Kind() == reflect.Slice:
			visit(path+"[0]", of.Elem())
		default:
			for i, name := range fieldsOf(of) {
				if name == "" {
					t.Errorf("%s of %v has no name in files", of.Field(i).Name, of)
				}
				visit(join(path, name), of.Field(i).Type)
			}
		}
	}
	visit("", reflect.TypeFor[Plan]())
	visit("", reflect.TypeFor[Scenario]())
	if leaves < 50 {
		t.Errorf("only %d fields were visited", leaves)
	}
}
