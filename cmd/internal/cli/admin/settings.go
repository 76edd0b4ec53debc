package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

var masterNames = regexp.MustCompile(`^[\w.:-]+(,[\w.:-]+)*$`)

// ValidSentinelNames reports whether a list with commas is a valid [ring.Settings.SentinelNames].
func ValidSentinelNames(list string) bool {
	return masterNames.MatchString(list) && len(list) <= ring.MaxTextBytes
}

func newSettings() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "settings",
		Short: "Show or change the cluster-wide settings",
		Long: `Show the cluster-wide settings, or change them with flags. After a change of the
replication factor, the cluster adds or drops replicas in the background. It is safe to
interrupt or repeat the command. Raise the factor before you add the nodes for it, so that
the cluster does not spread its data over more partitions first.

All Sentinel names lead to the same keys, so FLUSHDB under one name erases the keys of the
others. Give applications that had separate masters different database numbers.

With the directory placement "matched", the directory group tolerates as many failed nodes
as the partitions, and the loss of the same zones. New clusters have it. Upgraded clusters
stay "fixed", because --wait in earlier releases expects that placement and may never end.

An eviction policy removes keys when a node's memory is nearly full. Confine it to the
databases or key prefixes of your cache, so that locks and queues are safe. With both, a
key must be in one of the databases and have one of the prefixes. The flags of one command
take effect together, and the other parts of the setting stay as they are.

With redelivery, a job that was popped from a list returns to it if the reply may not have
reached the worker, for example because a node failed. The job can then run twice. Turn it
on for libraries that take jobs with BRPOP or a similar command, such as Sidekiq and Celery.
Confine it to your queues, because it can also double a token that serves as a lock. With
except-resets, a reply counts as delivered if the client resets its connection right after
it, as Jedis does. A job is then lost if a rebooted host or a NAT sends that reset.

Only command-line flags change settings. Their environment variables are ignored here.`,
		Example: `  understudy settings
  understudy settings --replication-factor 5 --wait
  understudy settings --grace 2h   # before long maintenance on a machine
  understudy settings --sentinel-names mymaster,gitlab-redis
  understudy settings --eviction-policy allkeys-lru --eviction-prefix cache:
  understudy settings --redeliver on --redeliver-prefix queue:`,
	}
	var s ring.Settings
	flags := cmd.Flags()
	flags.IntVar(&s.Replicas, "replication-factor", 0, "number of replicas of each partition; 3 tolerate one node failure, and 5 tolerate two")
	flags.DurationVar(&s.Grace, "grace", 0, "time that a node may be down before its replicas are rebuilt on other nodes")
	flags.StringVar(&s.SentinelNames, "sentinel-names", "", "master `names` under which Sentinel clients find the cluster, separated by commas")
	placement := flags.String("directory-placement", "", "`rule` that places the directory group: matched or fixed")
	cli.NotFromEnvironment(flags, "replication-factor", "grace", "sentinel-names", "directory-placement")
	var evictionFlags evictionFlags
	var change evictionChange
	evictionFlags.add(flags)
	var redeliveryFlags redeliveryFlags
	var redelivery redeliveryChange
	redeliveryFlags.add(flags)
	return adminCommand{
		until: "all replicas are on their assigned nodes",
		validate: func() (err error) {
			switch {
			case flags.Changed("replication-factor") && (s.Replicas < 1 || s.Replicas > ring.MaxVoters):
				return fmt.Errorf("--replication-factor %d: choose 1 to %d", s.Replicas, ring.MaxVoters)
			case flags.Changed("grace") && s.Grace < directory.MinGrace:
				return fmt.Errorf("--grace %v: choose %v or more", s.Grace, directory.MinGrace)
			case flags.Changed("sentinel-names") && !ValidSentinelNames(s.SentinelNames):
				return fmt.Errorf("--sentinel-names %q: use letters, digits and the characters ._:- with commas between names, up to %d bytes",
					s.SentinelNames, ring.MaxTextBytes)
			}
			if flags.Changed("directory-placement") {
				if s.Directory, err = parseDirectoryPlacement(*placement); err != nil {
					return err
				}
			}
			if change, err = evictionFlags.parse(flags); err != nil {
				return err
			}
			if redelivery, err = redeliveryFlags.parse(flags); err != nil {
				return err
			}
			const separately = "change %s and the other settings in separate commands, because one change may fail without the other"
			switch changesMap := s != (ring.Settings{}); {
			case change.parts != 0 && changesMap:
				return fmt.Errorf(separately, "eviction")
			case redelivery.parts != 0 && (changesMap || change.parts != 0):
				return fmt.Errorf(separately, "redelivery")
			}
			return nil
		},
		do: func(ctx context.Context, r adminRun, _ []string) error {
			warnOfLookalikes(r.errs, evictionFlags.scope.prefixes, "repeat --eviction-prefix")
			warnOfLookalikes(r.errs, redeliveryFlags.scope.prefixes, "repeat --redeliver-prefix")
			if change.parts != 0 {
				return r.setEviction(ctx, change)
			}
			if redelivery.parts != 0 {
				return r.setRedelivery(ctx, redelivery)
			}
			if s == (ring.Settings{}) {
				return r.showSettings(ctx)
			}
			if s.SentinelNames != "" {
				if refusal := directory.SwitchMaster.CheckLevel(r.cluster.Map().Level); refusal != nil {
					return refusal
				}
			}
			if len(s.MasterNames()) > 1 {
				fmt.Fprintln(r.errs, "understudy: warning: all Sentinel names lead to the same keys, so FLUSHDB under one name erases "+
					"the keys of the others. Give applications that had separate masters different database numbers")
			}
			if s.Directory != 0 {
				if _, err := r.requireLevel(ctx, "--directory-placement", store.FidelityLevel); err != nil {
					return err
				}
			}
			if s.Replicas > len(r.cluster.Map().Members) { // a new cluster accepts this only once it has reached the feature level
				if _, _, err := r.awaitLevel(ctx, directory.AvailabilityLevel); err != nil {
					return err
				}
			}
			return r.change(ctx, directory.Command{Kind: directory.Configure, Settings: s}, nil)
		},
	}.command(cmd)
}

func parseDirectoryPlacement(name string) (ring.DirectoryPlacement, error) {
	for _, p := range []ring.DirectoryPlacement{ring.MatchedDirectory, ring.FixedDirectory} {
		if name == p.String() {
			return p, nil
		}
	}
	return 0, fmt.Errorf("--directory-placement %q: choose matched or fixed", name)
}

func (r adminRun) showSettings(ctx context.Context) error { return r.printSettings(ctx, nil) }

// changeInPartitions changes a setting that the partitions hold, in all of them at once, and then reads it. With --dry-run it only
// reads it.
func (r adminRun) changeInPartitions(ctx context.Context, name string, change store.Op, read store.Kind) (store.Result, error) {
	level := store.Command{Ops: []store.Op{change}}.Level()
	if _, err := r.requireLevel(ctx, name, level); err != nil {
		return store.Result{}, err
	}
	if !r.dryRun {
		if _, err := r.call(ctx, change, router.Everywhere); err != nil {
			return store.Result{}, err
		}
	}
	return r.call(ctx, store.Op{Kind: read}, 0)
}

// call runs an operation without keys.
func (r adminRun) call(ctx context.Context, op store.Op, partition int) (store.Result, error) {
	done := make(chan struct{})
	c := &client.Call{Ops: []store.Op{op}, Partition: partition, Linearizable: true, Timeout: r.Timeout, Done: func(*client.Call) { close(done) }}
	r.cluster.Submit([]*client.Call{c})
	select {
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	case <-done:
	}
	switch {
	case c.Err != nil:
		return store.Result{}, fmt.Errorf("%w. It is safe to repeat the command; see 'understudy status'", c.Err)
	case c.Results[0].Code != store.OK:
		return store.Result{}, errors.New(store.ErrorText(c.Results[0].Code))
	}
	return c.Results[0], nil
}

// printSettings prints the settings. Unless override is nil, it adds a change that the nodes may not report yet.
func (r adminRun) printSettings(ctx context.Context, override func(*SettingsStatus)) error {
	v, err := r.await(ctx, clusterView.untilComplete)
	if err == nil && !v.Elastic() {
		return client.ErrNoDirectory
	}
	result := newMembership(v, v.untilComplete())
	if setting, known := v.EvictionSetting(); known {
		result.Settings.Eviction = NewEvictionStatus(setting)
	}
	if setting, known := v.Redelivery(); known {
		result.Settings.Redelivery = NewRedeliveryStatus(setting)
	}
	if override != nil {
		override(&result.Settings)
		result.DryRun = r.dryRun
	}
	return r.report(ctx, err, result, func(out io.Writer) error {
		if result.DryRun {
			fmt.Fprintln(out, "dry run: nothing was changed")
		}
		_, err := fmt.Fprint(out, result.Settings)
		return err
	})
}

// A SettingsStatus holds the cluster-wide settings, as subcommands print them.
type SettingsStatus struct {
	Name              string `json:"name"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`
	// InForce is the effective replication factor. It is below ReplicationFactor until enough nodes have joined.
	InForce int            `json:"replicationFactorInForce"`
	Grace   status.Seconds `json:"graceSeconds"`

	DirectoryPlacement string   `json:"directoryPlacement,omitempty"`
	SentinelNames      []string `json:"sentinelNames,omitempty"`
	// Eviction is nil unless the partitions were asked for it, because the cluster map does not hold it.
	Eviction *EvictionStatus `json:"eviction,omitempty"`
	// Redelivery is nil in the same cases.
	Redelivery *RedeliveryStatus `json:"redelivery,omitempty"`
	// Notifications is the value of notify-keyspace-events. Only a backup sets it.
	Notifications *string `json:"notifyKeyspaceEvents,omitempty"`
	// Rules is nil below the feature level of prefix rules.
	Rules *RuleSettings `json:"prefixRules,omitempty"`
}

// NewSettingsStatus returns the settings in a cluster map, or the zero value if the cluster has a fixed map.
func NewSettingsStatus(m ring.Map) SettingsStatus {
	if !m.Elastic() {
		return SettingsStatus{}
	}
	return SettingsStatus{
		Name: m.Name, Partitions: m.Partitions(), ReplicationFactor: m.Settings.Replicas, InForce: m.Replicas,
		Grace: status.Seconds(m.Settings.Grace.Seconds()), SentinelNames: m.Settings.MasterNames(), Rules: newRuleSettings(m),
		DirectoryPlacement: m.Settings.Directory.String(),
	}
}

// String formats each setting on its own line.
func (s SettingsStatus) String() string {
	factor := fmt.Sprint(s.ReplicationFactor)
	if s.InForce < s.ReplicationFactor {
		factor += fmt.Sprintf(", but %d until more nodes join", s.InForce)
	}
	switch {
	case s.InForce == 1:
		factor += " (a single disk failure loses data)"
	case s.InForce%2 == 0:
		factor += fmt.Sprintf(" (tolerates no more failures than %d)", s.InForce-1)
	}
	text := fmt.Sprintf("cluster             %s\npartitions          %d\nreplication factor  %s\ngrace period        %v\nSentinel names      %s\n",
		textCell(s.Name), s.Partitions, factor, s.Grace, textCell(strings.Join(s.SentinelNames, ",")))
	text += fmt.Sprintf("directory group     %s placement\n", s.DirectoryPlacement)
	if s.Eviction != nil {
		text += s.Eviction.String()
	}
	if s.Redelivery != nil {
		text += s.Redelivery.String()
	}
	return text
}
