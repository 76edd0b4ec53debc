package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

// Replicas run the calls of scripts, so the commands of a released level must not change.
func TestScriptCommandsOfReleasedLevels(t *testing.T) {
	released := []string{
		"time 6 1 fast", "ping 6 -1 fast connection", "echo 6 2 fast connection", "select 6 2 fast connection",
		"keys 6 2 keyspace read slow dangerous", "scan 6 -2 keyspace read slow", "dbsize 6 1 keyspace read fast",
		"flushdb 6 -1 keyspace write slow dangerous", "flushall 6 -1 keyspace write slow dangerous", "info 6 -1 slow dangerous",
		"pubsub 11 -2 slow",
	}
	var got []string
	for _, c := range scriptCommands {
		if c.Level <= level.LastReleased {
			got = append(got, fmt.Sprint(c.Name, " ", c.Level, c.Arity, " ", strings.Join(acl.CategoriesOf(&c.Command).Names(), " ")))
		}
	}
	if !slices.Equal(got, released) {
		t.Errorf("scripts have the commands\n%q\nbut releases have\n%q\nA new command needs a level above %d.", got, released, level.LastReleased)
	}
}
