package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestUsesOfTheShortFlagAreFollowed(t *testing.T) {
	for _, c := range []struct {
		name, body, helpers string
		want                bool
	}{
		{"no use", "value.IsShort()", "func TestOther() { testing.Short() }", false},
		{"direct", "testing.Short()", "", true},
		{"another package", "servertest.SkipIfShort(t)", "", true},
		{"functions", "t.Run(name, a)", "func a() { b() }; func b() { a(); testing.Short() }", true},
		{"variable", "use(cases)", "var cases = []func() bool{testing.Short}", true},
		{"method", "start().size()", "func (w *world) size() { testing.Short() }", true},
		{"interface", "suite.Run(outer{})", "type outer struct{ *world }; func (w *world) Size() { testing.Short() }", true},
		{"TestMain", "", "func TestMain() { quick = testing.Short() }", true},
		{"init", "", "func init() { isQuick = testing.Short }", true},
	} {
		tests, err := longTests(fstest.MapFS{
			"a_test.go": {Data: []byte("package p; func TestA() {" + c.body + "}")},
			"b_test.go": {Data: []byte("package p;" + c.helpers)},
		})
		if err != nil || slices.Contains(tests, "TestA") != c.want {
			t.Errorf("%s: selected %q with error %v; TestA should be selected: %t", c.name, tests, err, c.want)
		}
	}
}
