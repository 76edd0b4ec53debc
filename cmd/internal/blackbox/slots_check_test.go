package blackbox

import (
	"fmt"
	"strings"
	"testing"
)

func TestSlotMapsAreChecked(t *testing.T) {
	nodes := func(lines string) string { return fmt.Sprintf("$%d\n%s", len(lines)+strings.Count(lines, "\n"), lines) }
	const first, second = "1 a:1@2 myself,master - 0 0 1 connected ", "\n2 b:1@2 master - 0 0 1 connected "
	for _, test := range []struct{ name, subcommand, reply, want string }{
		{"two masters", "NODES", nodes(first + "0 2-99" + second + "1 100-16383"), ""},
		{"gap", "NODES", nodes(first + "0-99" + second + "101-16383"), SlotsCovered},
		{"overlap", "NODES", nodes(first + "0-100" + second + "100-16383"), SlotsCovered},
		{"failed master", "NODES", nodes("1 a:1@2 master,fail - 0 0 1 disconnected 0-16383"), SlotsCovered},
		{"one range", "SLOTS", "*1;*3;:0;:16383;*2;+a;:1", ""},
		{"no last slot", "SLOTS", "*1;*3;:0;:16382;*2;+a;:1", SlotsCovered},
		{"no host", "SLOTS", "*1;*3;:0;:16383;*2;+;:1", SlotsCovered},
		{"one shard", "SHARDS", "*1;*4;+slots;*2;:0;:16383;+nodes;*1;*6;+endpoint;+a;+port;:1;+role;+master", ""},
		{"only a replica", "SHARDS", "*1;*4;+slots;*2;:0;:16383;+nodes;*1;*6;+endpoint;+a;+port;:1;+role;+replica", SlotsCovered},
	} {
		replies := cannedCluster{"CLUSTER": strings.ReplaceAll(test.reply, ";", "\n")}
		if failed := againstCanned(t, replies, Conditions{}, func(c *client) { readSlotMap(c, test.subcommand) }); failed != test.want {
			t.Errorf("%s: the failed check is %q, want %q", test.name, failed, test.want)
		}
	}
}

func TestRedirectsAreChecked(t *testing.T) {
	for _, test := range []struct{ reply, want string }{
		{"-MOVED 12182 other:1", ""},
		{"-EXECABORT Transaction discarded because of previous errors. The first: MOVED 12182 other:1", ""},
		{"-MOVED 12183 other:1", RedirectsCorrect},
		{"-MOVED 12182 self:1", RedirectsCorrect},
		{"-MOVED 12182 :1", RedirectsCorrect},
		{"-CROSSSLOT Keys in request don't hash to the same slot", RedirectsCorrect},
	} {
		failed := againstCanned(t, cannedCluster{"GET": test.reply}, Conditions{}, func(c *client) {
			one := read("GET", "foo").mayFail()
			r := c.do(one)
			c.connectedTo = "self:1"
			(&slots{}).redirectIn(c, one, r)
		})
		if failed != test.want {
			t.Errorf("%s: the failed check is %q, want %q", test.reply, failed, test.want)
		}
	}
}

func TestSlotViewsAreChecked(t *testing.T) {
	view := func(address, master, redirect string, isHealthy bool) slotView {
		return slotView{address, []slotMap{{{0, 16383, master}}}, map[string][]string{"foo": {redirect}}, isHealthy}
	}
	settled := view("a", "a", "a", true)
	for _, test := range []struct {
		name  string
		views []slotView
		want  string
	}{
		{"settled", []slotView{settled, view("b", "a", "a", true)}, ""},
		{"no map", nil, SlotsConverge},
		{"dead master", []slotView{view("b", "a", "a", true)}, SlotsConverge},
		{"different maps", []slotView{settled, view("b", "b", "a", true)}, SlotsConverge},
		{"no redirect", []slotView{settled, view("b", "a", "b", true)}, SlotsConverge},
		{"failing slots", []slotView{settled, view("b", "a", "a", false)}, SlotsConverge},
	} {
		t.Run(test.name, func(t *testing.T) { expectOnly(t, test.want, checkSlotViews(test.views, []string{"foo"}, 0)) })
	}
}
