package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

const untilRulesApply = "the keys have moved"

func newRules() *cobra.Command {
	cmd := newRulesList()
	cmd.Use, cmd.Short = "rules", "Show or change the rules that keep related keys together"
	cmd.Long = `A rule keeps all keys with a prefix in one partition, so that the scripts and
transactions of a job queue stay fast when the cluster grows. Keys keep their
names, and move while clients use them. A key with a hash tag follows its tag.

A cluster from 'init' or 'dev' finds such prefixes by itself. Without a
subcommand, this command lists the rules.`
	cmd.Example = `  understudy rules
  understudy rules add bull:mail: --dry-run
  understudy rules add bull:mail: rq: --wait
  understudy rules add --together high celery low unacked
  understudy rules remove rq:
  understudy rules forbid myapp:
  understudy rules auto on`
	cmd.AddCommand(newRulesList(), cli.TakesAnyWord(newRulesAuto()), newRulesAdd(), newRulesRemove(), newRulesForbid(), newRulesAllow())
	return cmd
}

func newRulesList() *cobra.Command {
	return adminCommand{
		until: untilRulesApply, readOnly: true,
		do: func(ctx context.Context, r adminRun, _ []string) error { return r.showRules(ctx) },
	}.command(&cobra.Command{Use: "list", Short: "List the rules with their estimated sizes"})
}

func newRulesAuto() *cobra.Command {
	c := directory.Command{Kind: directory.AutomateRules}
	return adminCommand{
		until: untilRulesApply,
		parse: func(args []string) error {
			word := strings.ToLower(strings.Join(args, " "))
			if word != "on" && word != "off" {
				return fmt.Errorf("rules auto needs the argument on or off, but got %q", word)
			}
			c.Automatic = word == "on"
			return nil
		},
		do: func(ctx context.Context, r adminRun, _ []string) error { return r.editRules(ctx, c) },
	}.command(&cobra.Command{
		Use:   "auto on|off",
		Short: "Let the cluster choose rules by itself, or stop that",
		Long: `With 'on', the cluster adds a rule for each prefix whose keys are often used
together by scripts, transactions or moves. It drops such a rule if it costs
more than it saves, would fill a node, or has had no keys and calls for a day.

'off' removes all automatic rules. To keep one, first add it yourself.`,
	})
}

func parseRules(args []string) (ring.Rules, error) {
	if len(args) == 0 {
		return ring.Rules{}, errors.New("no prefix was given: specify one, such as 'bull:mail:'")
	}
	var list []ring.Rule
	for _, text := range args {
		prefix, err := parseRulePrefix(text)
		if err != nil {
			return ring.Rules{}, fmt.Errorf("prefix %q: %w", text, err)
		}
		if rule := (ring.Rule{Prefix: prefix}); !slices.Contains(list, rule) {
			list = append(list, rule)
		}
	}
	return ring.NewRules(list...)
}

// quoteExisting puts the arguments that name existing rules or bans in quotes. A shell removes the quotes of a prefix that was
// copied from the table of rules.
func quoteExisting(args []string, m ring.Map) []string {
	args = slices.Clone(args)
	for i, text := range args {
		unescaped, _ := strconv.Unquote(`"` + text + `"`)
		for _, prefix := range []string{text, unescaped} {
			if _, exists := m.Rules.Find(prefix); exists || hasBan(m, prefix) {
				args[i] = strconv.Quote(prefix)
				break
			}
		}
	}
	return args
}

func (r adminRun) showRules(ctx context.Context) error {
	v, err := r.await(ctx, clusterView.untilRulesApply)
	result := newRulesStatus(v)
	return r.report(ctx, err, result, result.print)
}

// editRules checks a command, sends it, and waits for its effect if asked to.
func (r adminRun) editRules(ctx context.Context, c directory.Command) error {
	m, err := r.requireLevel(ctx, "a prefix rule", directory.RulesLevel)
	if err != nil {
		return err
	}
	next, refusal := directory.Apply(m, c)
	if refusal != nil {
		return fmt.Errorf("%w. Nothing was changed", refusal)
	}
	var added []string
	for rule := range c.Rules.All() {
		r.warnOfEdit(m, next, c.Kind, rule.Prefix)
		_, exists := m.Rules.Find(rule.Prefix)
		if (c.Kind == directory.AddRules && !exists) || (c.Kind == directory.GroupRules && next.RuleGroups != m.RuleGroups) {
			added = append(added, rule.Prefix)
		}
	}
	preview, err := r.checkRuleCapacity(ctx, next, added)
	if err != nil {
		return err
	}
	if r.dryRun {
		preview.DryRun = true
		return r.report(ctx, nil, preview, preview.print)
	}
	if _, err := r.send(ctx, c); err != nil {
		return err
	}
	return r.showRules(ctx)
}

// checkRuleCapacity describes the rules of the map next, and fails unless the keys of the added prefixes fit. The directory
// group cannot check that, because it knows no sizes.
func (r adminRun) checkRuleCapacity(ctx context.Context, next ring.Map, added []string) (rulesStatus, error) {
	for end := time.Now().Add(r.Timeout); ; {
		preview := newRulesStatus(observe(ctx, measuringNodes{r.cluster, added}).withMap(next))
		isMeasured := true
		for _, rule := range preview.Rules {
			if !slices.Contains(added, rule.Text) {
				continue
			}
			if rule.Shortage != "" {
				return preview, fmt.Errorf("the rule does not fit: %s. Nothing was changed; choose a longer prefix, or delete keys", rule.Shortage)
			}
			isMeasured = isMeasured && rule.Size != nil
		}
		if isMeasured {
			return preview, nil
		}
		if !pollPause(ctx, end) {
			return preview, errors.New("cannot measure the keys, because a partition has no leader. Nothing was changed; see 'understudy status'")
		}
	}
}

// measuringNodes report their status with the sizes of some prefixes.
type measuringNodes struct {
	adminClient
	prefixes []string
}

func (n measuringNodes) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	return n.StatusWithSizes(ctx, id, n.prefixes)
}

// untilRulesApply returns what remains until the layout follows the rules. An automatic rule may wait indefinitely.
func (v clusterView) untilRulesApply() backlog {
	if z := v.ActiveResize(); z != nil {
		return backlog{activity: z.String()}
	}
	rules := v.PrefixRules()
	for _, rule := range rules.Rules {
		if rule.State != status.RuleActive && !rule.Automatic {
			return backlog{activity: fmt.Sprintf("the keys of %q have yet to move", rule.Text)}
		}
	}
	return backlog{}
}

// A rulesStatus is what rules prints as JSON.
type rulesStatus struct {
	DryRun bool `json:"dryRun,omitempty"`
	// Done is true if --wait would return at once. Otherwise Pending describes what it would wait for.
	Done    bool   `json:"done"`
	Pending string `json:"pending,omitempty"`
	status.PrefixRules
	Change *status.Resize `json:"change,omitempty"`
}

func newRulesStatus(v clusterView) rulesStatus {
	b := v.untilRulesApply()
	return rulesStatus{Done: b == backlog{}, Pending: b.activity, PrefixRules: v.PrefixRules(), Change: v.ActiveResize()}
}

func (s rulesStatus) print(out io.Writer) error {
	if s.DryRun {
		fmt.Fprint(out, "dry run: nothing was changed; the result would be:\n\n")
	}
	printRemarks(out, "NOTE", s.Notes)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if s.Automatic {
		fmt.Fprintln(w, "Automatic rules are on.")
	} else {
		fmt.Fprintln(w, "Automatic rules are off.")
	}
	if len(s.Rules) == 0 {
		fmt.Fprintln(w, "There are no rules.")
	}
	printRules(w, s.Rules)
	if len(s.Forbidden) > 0 {
		fmt.Fprintln(w, "\nAutomatic rules are forbidden for:")
	}
	for _, ban := range s.Forbidden {
		if ban.Nested {
			fmt.Fprintf(w, "  %q and all longer prefixes\n", ban.Text)
		} else {
			fmt.Fprintf(w, "  %q\n", ban.Text)
		}
	}
	if !s.Done && !s.DryRun {
		fmt.Fprintf(w, "\n%s\nfollow the change with 'understudy rules --wait'\n", s.Pending)
	}
	return w.Flush()
}

// printRules writes the table of rules. It quotes prefixes, which may hold any bytes.
func printRules(w io.Writer, rules []status.Rule) {
	if len(rules) > 0 {
		fmt.Fprint(w, "\nPREFIX\tSOURCE\tSTATE\tPARTITION\tKEYS\tMiB\tCALLS/S\n")
	}
	for _, r := range rules {
		source, partition, size := "operator", "-", "-\t-"
		if r.Automatic {
			source = "automatic"
		} else if r.State == status.RuleLeaving {
			source = "-"
		} else if r.Group != 0 {
			source = fmt.Sprint("group-", r.Group)
		}
		if r.Partition != nil {
			partition = fmt.Sprint(*r.Partition)
		}
		if r.Size != nil {
			size = fmt.Sprintf("%d\t%.1f", r.Size.Keys, float64(r.Size.Bytes)/(1<<20))
		}
		fmt.Fprintf(w, "%q\t%s\t%s\t%s\t%s\t%d\n", r.Text, source, r.State, partition, size, r.CallsPerSecond)
	}
}
