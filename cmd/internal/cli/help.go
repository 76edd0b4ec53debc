package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// HelpWidth is the line length that help texts are written for.
const HelpWidth = 90

// fitHelp makes the help of root and its subcommands fit a terminal that is narrower than [HelpWidth].
func fitHelp(root *cobra.Command) {
	template, help := root.UsageTemplate(), root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		width := helpColumns(cmd.OutOrStdout())
		if width < HelpWidth {
			cmd.Long = reflow(cmd.Long, width)
		}
		cmd.Flags().VisitAll(hideBoolValues)
		usage := template
		if groups := FlagGroups(cmd); len(groups) > 1 {
			usage = strings.Replace(usage, localFlagsTemplate, fmt.Sprintf("{{%q}}", groupedUsages(groups, width)), 1)
		}
		cmd.SetUsageTemplate(strings.ReplaceAll(usage, ".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", width)))
		help(cmd, args)
	})
}

// hideBoolValues keeps pflag from printing "[=true|false]" after a Boolean flag, which would narrow the column of all
// descriptions. pflag recognizes such a flag by a method that the wrapper lacks.
func hideBoolValues(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
}

func helpColumns(out io.Writer) int {
	if file := terminal.File(out); file != nil {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			return min(width, HelpWidth)
		}
	}
	return HelpWidth
}

// reflow wraps the paragraphs of a text at width. It leaves indented lines, which form lists and tables, unchanged.
func reflow(text string, width int) string {
	var lines []string
	open := false // the last line belongs to a paragraph that may continue
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || line[0] == ' ' {
			lines, open = append(lines, line), false
			continue
		}
		for word := range strings.FieldsSeq(line) {
			if last := len(lines) - 1; open && len(lines[last])+1+len(word) <= width {
				lines[last] += " " + word
			} else {
				lines, open = append(lines, word), true
			}
		}
	}
	return strings.Join(lines, "\n")
}
