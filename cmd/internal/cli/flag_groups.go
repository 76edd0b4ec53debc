package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A FlagGroup is a section of a long list of flags. Its names are separated by spaces.
type FlagGroup struct{ Title, Names string }

const (
	groupsAnnotation = "flag-groups"
	// localFlagsTemplate is the part of cobra's usage template that the groups replace.
	localFlagsTemplate = "Flags:\n{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}"
)

// GroupFlags makes the help of cmd list its flags in the given groups and order.
func GroupFlags(cmd *cobra.Command, groups []FlagGroup) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	for _, g := range groups {
		cmd.Annotations[groupsAnnotation] += g.Title + "\t" + g.Names + "\n"
	}
}

// FlagGroups returns a set for each group of cmd, whose name is the title. The flags that are in no group come last.
func FlagGroups(cmd *cobra.Command) (sets []*pflag.FlagSet) {
	grouped := map[string]bool{"help": true}
	for line := range strings.Lines(cmd.Annotations[groupsAnnotation]) {
		title, names, _ := strings.Cut(line, "\t")
		set := pflag.NewFlagSet(title, pflag.PanicOnError)
		set.SortFlags = false
		for name := range strings.FieldsSeq(names) {
			set.AddFlag(cmd.Flags().Lookup(name))
			grouped[name] = true
		}
		sets = append(sets, set)
	}
	others := pflag.NewFlagSet("Other flags", pflag.PanicOnError)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !grouped[f.Name] && !f.Hidden {
			others.AddFlag(f)
		}
	})
	if others.HasFlags() {
		sets = append(sets, others)
	}
	return sets
}

// groupedUsages keeps the heading "Flags", at which programs that read the help stop looking for subcommands.
func groupedUsages(sets []*pflag.FlagSet, width int) string {
	const shorthandColumn = "    " // it would be empty
	var text strings.Builder
	text.WriteString("Flags:\n")
	for _, set := range sets {
		fmt.Fprintf(&text, "\n%s:\n", set.Name())
		for line := range strings.Lines(set.FlagUsagesWrapped(width + len(shorthandColumn))) {
			text.WriteString(strings.TrimPrefix(line, shorthandColumn))
		}
	}
	return strings.TrimSpace(text.String())
}
