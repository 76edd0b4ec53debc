package main

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// everyCommand calls f for cmd and, recursively, for all its subcommands.
func everyCommand(cmd *cobra.Command, f func(*cobra.Command)) {
	f(cmd)
	for _, verb := range cmd.Commands() {
		everyCommand(verb, f)
	}
}

func TestHelpWidth(t *testing.T) {
	everyCommand(newRoot(), func(cmd *cobra.Command) {
		_, out, _ := understudy(t, append(strings.Fields(cmd.CommandPath())[1:], "--help")...)
		_, out, hasFlags := strings.Cut(out, "\nFlags:\n")
		if !hasFlags && !cmd.IsAdditionalHelpTopicCommand() {
			t.Errorf("%s: the help has no heading for its flags", cmd.CommandPath())
		}
		for line := range strings.Lines(out) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > cli.HelpWidth {
				t.Errorf("%s: a line of %d characters: %s", cmd.CommandPath(), n, line)
			}
			if strings.Contains(line, "[=true|false]") {
				t.Errorf("%s: a Boolean flag lists its values: %s", cmd.CommandPath(), line)
			}
		}
	})
}

var shellWord = regexp.MustCompile(`'[^']*'|\S+`)

func TestHelpExamples(t *testing.T) {
	examples := 0
	everyCommand(newRoot(), func(cmd *cobra.Command) {
		for line := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
			line, _, _ = strings.Cut(line, "#")
			line, _, _ = strings.Cut(line, "|")
			line, _, _ = strings.Cut(line, " > ")
			words := shellWord.FindAllString(line, -1)
			if len(words) == 0 {
				continue
			}
			if strings.Contains(words[0], "=") {
				continue // sets a variable for the next line
			}
			examples++
			if err := clitest.Parse(newRoot(), words); err != nil {
				t.Errorf("%s: %q: %v", cmd.CommandPath(), line, err)
			}
		}
	})
	if examples < 20 {
		t.Errorf("there are only %d examples", examples)
	}
	if clitest.Parse(newRoot(), strings.Fields("understudy sim run 100 seeds --sedes")) == nil || clitest.Parse(newRoot(), strings.Fields("understudy sim replay a b")) == nil {
		t.Error("anything is understood")
	}
}
