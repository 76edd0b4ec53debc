package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
)

// The help describes every flag, but not its variable. The manual lists the flags whose variable is not named after them.
func TestFlags(t *testing.T) {
	var rows []variableRow
	for _, cmd := range root.New().Commands() {
		if !slices.Contains([]string{"sim", "chaos", "bench", "kubernetes", "completion"}, cmd.Name()) {
			rows = collectUnusualVariables(cmd, rows)
		}
	}
	var list table
	list.begin("", "Subcommands", "Flags", "Variable")
	for _, row := range rows {
		variables := code(row.variables...)
		if variables == "" {
			variables = "None"
		}
		list.row(code(row.commands...), code(row.flags...), variables)
	}
	keepCurrent(t, "reference/configuration.md", "flags with unusual variables", list.String())
}

type variableRow struct{ commands, flags, variables []string }

// collectUnusualVariables adds the rows of a command and its subcommands. Commands with the same flags and variables share a row.
func collectUnusualVariables(cmd *cobra.Command, rows []variableRow) []variableRow {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	add := func(flags, variables []string) {
		i := slices.IndexFunc(rows, func(r variableRow) bool { return slices.Equal(r.flags, flags) && slices.Equal(r.variables, variables) })
		if i < 0 {
			i, rows = len(rows), append(rows, variableRow{flags: flags, variables: variables})
		}
		rows[i].commands = append(rows[i].commands, name)
	}
	var withoutVariable []string
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		switch variables := cli.VariablesOf(f); {
		case f.Hidden || f.Name == "help":
		case len(variables) == 0:
			withoutVariable = append(withoutVariable, "--"+f.Name)
		case !slices.Equal(variables, []string{cli.UsualVariable(f)}):
			add([]string{"--" + f.Name}, variables)
		}
	})
	if len(withoutVariable) > 0 {
		add(withoutVariable, nil)
	}
	for _, sub := range cmd.Commands() {
		rows = collectUnusualVariables(sub, rows)
	}
	return rows
}
