package simtest

import "testing"

func TestGoroutineHeaders(t *testing.T) {
	for name, line := range map[string]string{
		"without labels": `goroutine 7 [select (durable), 2 minutes, synctest bubble 3]:`,
		"with labels":    `goroutine 7 [select (durable), 2 minutes, synctest bubble 3] {a: b, c: ", synctest bubble 4]"}:`,
	} {
		if g := parseGoroutine(line); g == nil || g.number != "7" || g.state != "select" || !g.durable || g.bubble != "3" {
			t.Errorf("%s: %+v", name, g)
		}
	}
}
