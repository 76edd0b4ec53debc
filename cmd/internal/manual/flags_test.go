package manual

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

type flagRow struct{ name, initial, usage string }

func describeFlag(f *pflag.Flag) flagRow {
	_, usage := pflag.UnquoteUsage(f)
	if variables := cli.VariablesOf(f); len(variables) == 0 {
		usage += " (no variable)"
	} else if !slices.Equal(variables, []string{cli.UsualVariable(f)}) {
		usage += " (variable: " + code(variables...) + ")"
	}
	row := flagRow{name: code("--" + f.Name), usage: usage}
	if !slices.Contains([]string{"[]", "0", "0s", "false"}, f.DefValue) {
		row.initial = code(strings.Trim(f.DefValue, "[]"))
	}
	return row
}

func TestFlags(t *testing.T) {
	program := root.New()
	serve, _, err := program.Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	users := map[flagRow][]string{}
	for _, cmd := range program.Commands() {
		if !slices.Contains([]string{"sim", "chaos", "bench", "kubernetes", "completion"}, cmd.Name()) {
			collectFlags(cmd, users)
		}
	}

	var ofServe, ofOthers table
	for _, group := range cli.FlagGroups(serve) {
		ofServe.begin(group.Name(), "Flag", "Default", "Meaning")
		group.VisitAll(func(f *pflag.Flag) {
			row := describeFlag(f)
			ofServe.row(row.name, row.initial, row.usage)
			delete(users, row)
		})
	}
	keepCurrent(t, "reference/configuration.md", "flags of serve", ofServe.String())

	commands := func(row flagRow) string {
		const many = 26
		if len(users[row]) >= many {
			return "Most commands"
		}
		return code(users[row]...)
	}
	byCommands := func(a, b flagRow) int {
		return cmp.Or(cmp.Compare(commands(a), commands(b)), cmp.Compare(a.name, b.name))
	}
	ofOthers.begin("", "Commands", "Flag", "Default", "Meaning")
	for _, row := range slices.SortedFunc(maps.Keys(users), byCommands) {
		ofOthers.row(commands(row), row.name, row.initial, row.usage)
	}
	keepCurrent(t, "reference/configuration.md", "flags of other commands", ofOthers.String())
}

// collectFlags records which commands have each flag.
func collectFlags(cmd *cobra.Command, users map[flagRow][]string) {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			row := describeFlag(f)
			users[row] = append(users[row], name)
		}
	})
	for _, sub := range cmd.Commands() {
		collectFlags(sub, users)
	}
}
