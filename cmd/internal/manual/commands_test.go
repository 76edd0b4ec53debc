package manual

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/kv/server"
)

func TestCommands(t *testing.T) {
	cluster, err := server.StartLocal(t.Context(), server.LocalConfig{Nodes: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Shutdown(t.Context())
	c := redis.NewClient(&redis.Options{Addr: cluster.Node(1).RedisAddr()})
	defer c.Close()
	docs, err := c.Do(t.Context(), "COMMAND", "DOCS").Result()
	if err != nil {
		t.Fatal(err)
	}
	groups := map[string][]string{}
	collectCommands(docs, groups)
	var list table
	list.begin("", "Group", "Commands")
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		slices.Sort(groups[group])
		list.row(group, code(groups[group]...))
	}
	keepCurrent(t, "use/redis.md", "commands", list.String())
}

// collectCommands adds the names in a reply of COMMAND DOCS to their groups.
func collectCommands(docs any, groups map[string][]string) {
	for name, doc := range docs.(map[any]any) {
		fields := doc.(map[any]any)
		if subcommands, ok := fields["subcommands"]; ok {
			collectCommands(subcommands, groups)
		} else if !strings.HasSuffix(name.(string), "|help") {
			group := fields["group"].(string)
			groups[group] = append(groups[group], strings.ToUpper(strings.ReplaceAll(name.(string), "|", " ")))
		}
	}
}
