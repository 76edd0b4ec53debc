package redis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

func TestIncompleteRowsAreRefused(t *testing.T) {
	for _, c := range []struct {
		spoil func(*Command)
		want  string
	}{
		{func(*Command) {}, "<nil>"},
		{func(c *Command) { c.Level = 0 }, "needs a Level"},
		{func(c *Command) { c.Level = level.Highest + 1 }, "needs a Level"},
		{func(c *Command) { c.Flags = Fast }, "needs either the flag Write"},
		{func(c *Command) { c.Access = 0 }, "needs an Access"},
		{func(c *Command) { c.Access = Inserts | Deletes }, "needs an Access"},
		{func(c *Command) { c.OtherAccess = Inspects | Reads }, "needs an Access"},
		{func(c *Command) { c.Flags = ReadOnly }, "changes a key"},
		{func(c *Command) { c.run = nil }, "needs a run function"},
		{func(c *Command) { c.Flags |= Blocking }, "needs a wait function"},
		{func(c *Command) { c.Name = "get" }, "two rows"},
	} {
		row := &Command{Name: "new", Level: level.Highest, Flags: Write, Keys: twoKeys, Access: Reads | Deletes, run: rename}
		c.spoil(row)
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, c.want) {
					t.Errorf("%+v: got the panic %q, want %q", row, got, c.want)
				}
			}()
			index(join(typedCommands, []*Command{row}))
		}()
	}
}
