package slots

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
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
		replies := drivertest.CannedCluster{"CLUSTER": strings.ReplaceAll(test.reply, ";", "\n")}
		if failed := drivertest.AgainstCanned(t, replies, driver.Conditions{}, func(c *driver.Client) { readSlotMap(c, test.subcommand) }); failed != test.want {
			t.Errorf("%s: the failed check is %q, want %q", test.name, failed, test.want)
		}
	}
}

func TestSumsAreChecked(t *testing.T) {
	replies := drivertest.CannedCluster{
		"HELLO": "+OK", "SET": "+OK", "CLUSTER": "*1\n*3\n:0\n:16383\n*2\n+a\n:1", "KEYS": "*0", "SCAN": "*2\n+0\n*0", "DBSIZE": ":0",
		"INFO": "+db0:keys=1,", "SUBSCRIBE": "+OK", "PUBSUB": ":2", "PUBLISH": ":2",
	}
	if failed := drivertest.AgainstCanned(t, replies, driver.Conditions{}, checkSums); failed != ShardsAddUp {
		t.Errorf("both ports count all subscribers, but the failed check is %q", failed)
	}
	for _, test := range []struct{ command, reply, want string }{
		{"DBSIZE", ":0", ""},
		{"DBSIZE", ":1", "DBSIZE adds up to 1"},
		{"DBSIZE", ":2", "INFO reports"},
		{"SCAN", "*2\n+0\n*1\n+k", "lists the keys"},
	} {
		replies := maps.Clone(replies)
		replies[test.command] = test.reply
		drivertest.AgainstCanned(t, replies, driver.Conditions{}, func(c *driver.Client) {
			s := sumInspection{Client: c}
			defer s.disconnect()
			if got := s.problemOfKeys(); !strings.Contains(got, test.want) || (test.want == "" && got != "") {
				t.Errorf("%s returns %q: the problem is %q", test.command, test.reply, got)
			}
		})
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
		failed := drivertest.AgainstCanned(t, drivertest.CannedCluster{"GET": test.reply}, driver.Conditions{}, func(c *driver.Client) {
			one := driver.Read("GET", "foo").MayFail()
			r := c.Do(one)
			c.ConnectedTo = "self:1"
			(&slots{}).redirectIn(c, one, r)
		})
		if failed != test.want {
			t.Errorf("%s: the failed check is %q, want %q", test.reply, failed, test.want)
		}
	}
}

func TestWaitMayMissOnlyNodesThatAreDown(t *testing.T) {
	const listed = "01 a:1@3 master - 0\n02 b:1@3 master,fail - 0\n12 b:2@3 slave,fail 01 0\n"
	down := countDown(listed, []driver.Node{{Address: "b:1", ReplicaAddress: "b:2"}})
	for awaited, isRight := range map[int]bool{2: true, 1: true, 0: false} {
		v := slotView{counts: replicaCounts{reported: []reportedCount{{"INFO", 2}}, awaited: awaited, down: down}}
		if problem := v.problemOfWait(); (problem == "") != isRight {
			t.Errorf("WAIT returns %d: the problem is %q", awaited, problem)
		}
	}
}

func TestSlotViewsAreChecked(t *testing.T) {
	view := func(name string) slotView {
		const info = "cluster_state:ok\r\ncluster_slots_pfail:0\r\n"
		return slotView{
			Node: driver.Node{Address: name + ":1", ReplicaAddress: name + ":2"},
			maps: []slotMap{{{0, 16383, "a:1"}}}, replicas: [][]slotReplica{{{"a:1", "b:2"}}},
			redirects: map[string][]string{"foo": {"a:1"}},
			counts:    replicaCounts{reported: []reportedCount{{"INFO", 1}, {"ROLE", 1}}, awaited: 1},
			ports: []slotPort{
				{"01 " + name + ":1@3 myself,master - 0", info, "01", "01"},
				{"11 " + name + ":2@3 myself,slave 02 0", info, "11", "01"},
			},
		}
	}
	listStandby := func(a, b *slotView) { a.replicas[0][0].replica, b.replicas[0][0].replica = "b:1", "b:1" }
	for _, test := range []struct {
		name   string
		change func(a, b *slotView)
		want   string
	}{
		{"two masters in the default mode", func(a, _ *slotView) {
			a.hasOneMaster, a.maps = true, []slotMap{{{0, 99, "a:1"}, {100, 16383, "b:1"}}}
		}, SlotsConverge},
		{"master without slots in the default mode", func(a, b *slotView) { a.hasOneMaster, b.hasOneMaster = true, true }, SlotsConverge},
		{"settled", func(_, _ *slotView) {}, ""},
		{"dead master", func(a, b *slotView) { *a = *b }, SlotsConverge},
		{"dead replica", func(a, b *slotView) { *b = *a }, SlotsConverge},
		{"different masters", func(_, b *slotView) { b.maps[0][0].master = "b:1" }, SlotsConverge},
		{"different replicas", func(_, b *slotView) { b.replicas[0] = nil }, SlotsConverge},
		{"no redirect", func(_, b *slotView) { b.redirects["foo"][0] = "b:1" }, SlotsConverge},
		{"failing slots", func(_, b *slotView) { b.ports[0].info = "cluster_state:fail" }, SlotsConverge},
		{"standby", func(a, b *slotView) {
			listStandby(a, b)
			b.ports[0].nodes = "01 b:1@3 myself,slave 01 0"
		}, ""},
		{"standby that calls itself a master", listStandby, SlotsConverge},
		{"no address besides the master", func(a, b *slotView) { a.replicas[0], b.replicas[0] = nil, nil }, SlotsConverge},
		{"different counts", func(a, _ *slotView) { a.counts.reported[1].replicas = 0 }, SlotsConverge},
		{"another shard", func(_, b *slotView) { b.ports[1].shard = "11" }, SlotsConverge},
		{"replica port with its node's ID", func(_, b *slotView) { b.ports[1].id = "01" }, SlotsConverge},
	} {
		t.Run(test.name, func(t *testing.T) {
			a, b := view("a"), view("b")
			test.change(&a, &b)
			drivertest.ExpectOnly(t, test.want, checkSlotViews([]slotView{a, b}, []string{"foo"}, 0))
		})
	}
	drivertest.ExpectOnly(t, SlotsConverge, checkSlotViews(nil, nil, 0))
}
