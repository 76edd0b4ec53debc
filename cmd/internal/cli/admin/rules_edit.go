package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

func newRulesAdd() *cobra.Command {
	e := &rulesEdit{kind: directory.AddRules}
	cmd := e.command(&cobra.Command{
		Use:   "add PREFIX...",
		Short: "Keep the keys with each prefix in one partition",
		Long: `Add a rule for each PREFIX, in all databases. The command checks that the keys
fit into one partition, and the cluster then moves them in the background. It
is safe to interrupt or repeat.

` + prefixHelp + `

Your rule replaces the automatic rules that it overlaps. The cluster never
removes it, even if its keys fill a node.

With --together, the rules form a group that shares one partition. To extend a
group, name one of its prefixes too. To take a rule out, remove the rule.`,
	})
	cmd.Flags().BoolVar(&e.together, "together", false, "keep all the prefixes in the same partition")
	return cmd
}

func newRulesRemove() *cobra.Command {
	e := &rulesEdit{kind: directory.RemoveRules}
	return e.command(&cobra.Command{
		Use:   "remove PREFIX...",
		Short: "Spread the keys with each prefix over all partitions again",
		Long: `Remove the rule of each PREFIX. No key is deleted. While automatic rules are on,
the cluster chooses a busy prefix again, unless you use 'rules forbid'.

` + prefixHelp,
	})
}

func newRulesForbid() *cobra.Command {
	e := &rulesEdit{kind: directory.ForbidRules}
	cmd := e.command(&cobra.Command{
		Use:   "forbid PREFIX...",
		Short: "Forbid an automatic rule for each prefix",
		Long: `Remove and prevent automatic rules for each PREFIX, and for the shorter prefixes
that contain it. Longer prefixes can still get rules unless you give --nested,
so forbidding myapp: leaves a rule for myapp:bull:mail: in place. Your own
rules are not affected.

` + prefixHelp,
	})
	cmd.Flags().BoolVar(&e.nested, "nested", false, "also forbid all longer prefixes that begin with PREFIX")
	return cmd
}

func newRulesAllow() *cobra.Command {
	e := &rulesEdit{kind: directory.AllowRules}
	return e.command(&cobra.Command{
		Use:   "allow PREFIX...",
		Short: "Allow automatic rules for forbidden prefixes again",
		Long:  "Undo 'rules forbid' for each PREFIX.\n\n" + prefixHelp,
	})
}

// A rulesEdit is a subcommand whose arguments are prefixes.
type rulesEdit struct {
	kind             directory.Kind
	together, nested bool
}

func (e *rulesEdit) command(cmd *cobra.Command) *cobra.Command {
	return adminCommand{until: untilRulesApply, parse: e.parse, do: e.run}.command(cmd)
}

func (e *rulesEdit) parse(args []string) error {
	if e.kind != directory.AddRules && len(args) > 0 {
		return nil // their meaning depends on the existing rules
	}
	rules, err := parseRules(args)
	if err == nil && e.together && rules.Len() < 2 {
		return errors.New("--together needs at least two different prefixes")
	}
	return err
}

func (e *rulesEdit) run(ctx context.Context, r adminRun, args []string) error {
	if e.kind != directory.AddRules {
		args = quoteExisting(args, r.cluster.Map().Map)
	}
	rules, err := parseRules(args)
	if err != nil {
		return cli.Usage(err)
	}
	warnOfLookalikes(r.errs, args, "give several arguments")
	c := directory.Command{Kind: e.kind, Rules: rules, Nested: e.nested}
	if e.together {
		c.Kind = directory.GroupRules
	}
	return r.editRules(ctx, c)
}

// warnOfEdit prints a warning if a command will not do to a prefix what the operator probably expects. The map next is
// the result of the command.
func (r adminRun) warnOfEdit(m, next ring.Map, kind directory.Kind, prefix string) {
	rule, exists := m.Rules.Find(prefix)
	switch {
	case kind == directory.RemoveRules && !exists:
		fmt.Fprintf(r.errs, "understudy: there is no rule for %q\n", prefix)
	case kind == directory.RemoveRules && rule.Automatic:
		fmt.Fprintf(r.errs, "understudy: the automatic rule for %q may return; to prevent that, use 'understudy rules forbid'\n", prefix)
	case kind == directory.ForbidRules && exists && !rule.Automatic:
		fmt.Fprintf(r.errs, "understudy: your own rule for %q stays; to remove it, use 'understudy rules remove'\n", prefix)
	case kind == directory.ForbidRules:
		for longer := range next.Rules.All() {
			if longer.Automatic && strings.HasPrefix(longer.Prefix, prefix) {
				fmt.Fprintf(r.errs, "understudy: the automatic rule for %q stays; to remove it, forbid that prefix or add --nested\n", longer.Prefix)
			}
		}
	case kind == directory.AllowRules && !hasBan(m, prefix):
		fmt.Fprintf(r.errs, "understudy: %q is not in the list of forbidden prefixes\n", prefix)
	}
}

func hasBan(m ring.Map, prefix string) bool {
	return slices.ContainsFunc(m.Bans, func(ban ring.Ban) bool { return ban.Prefix == prefix })
}
