package admin_test

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestPageShowsNoPrefixesOrUsers(t *testing.T) {
	setting := eviction.Setting{Policy: eviction.AllKeysLRU, Prefixes: []string{"private:"}}
	c := newElastic()
	for id, s := range c.nodes {
		s.Process.SecretUser = "private-user"
		for i := range s.Replicas {
			summary := &s.Replicas[i].Summary
			summary.Eviction, summary.Scope, summary.Items = string(setting.AppendTo(nil)), message.ScopeEmpty, 1
		}
		c.nodes[id] = s
	}
	url, _ := serve(t, c)
	if _, page := ask(t, "GET", url+"/page.json"); strings.Contains(page, "private") || !strings.Contains(page, "no key is in the scope") {
		t.Errorf("the page shows %s", page)
	}
}
