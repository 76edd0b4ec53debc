package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// appSettings are the settings on which applications depend. Unlike the replication factor, they suit a cluster of any size.
type appSettings struct {
	sentinelNames []string
	rules         admin.RuleEdits   // only of a backup
	clusterMap    ring.Map          // only of a cluster
	autoRules     *bool             // nil if the backup has no such setting
	redelivery    *store.Redelivery // likewise
	hadUsers      bool              // only of a backup
	// hasStored is false for the backup of an earlier release, which lacks the other fields.
	hasStored     bool
	eviction      eviction.Setting
	notifications notify.Flags
}

func newAppSettings(saved admin.SettingsStatus) (s appSettings, err error) {
	s.sentinelNames, s.hasStored = saved.SentinelNames, saved.Eviction != nil && saved.Notifications != nil
	if names := strings.Join(s.sentinelNames, ","); len(s.sentinelNames) > 0 && !admin.ValidSentinelNames(names) {
		return s, fmt.Errorf("the Sentinel names %q are invalid", names)
	}
	if saved.Rules != nil {
		s.autoRules = &saved.Rules.Automatic
		if s.rules, err = saved.Rules.Edits(); err != nil {
			return s, fmt.Errorf("prefixRules: %w", err)
		}
	}
	if saved.Redelivery != nil {
		setting, err := saved.Redelivery.Setting()
		if err != nil {
			return s, fmt.Errorf("redelivery: %w", err)
		}
		s.redelivery = &setting
	}
	if !s.hasStored {
		return s, nil
	}
	flags, problem := notify.Parse(*saved.Notifications)
	if problem != "" {
		return s, fmt.Errorf("notifyKeyspaceEvents: %s", problem)
	}
	s.notifications = flags
	s.eviction, err = saved.Eviction.Setting()
	return s, err
}

// readSavedSettings reads the FILE.json of a backup.
func readSavedSettings(path string) (appSettings, error) {
	const mostBytes = 16 << 20
	file, err := os.Open(path)
	if err != nil {
		return appSettings{}, err
	}
	defer file.Close()
	var report struct {
		Settings     *admin.SettingsStatus
		Users        int
		UsersUnsaved bool
	}
	if json.NewDecoder(io.LimitReader(file, mostBytes)).Decode(&report) != nil || report.Settings == nil {
		return appSettings{}, errors.New("this is not the FILE.json of a backup")
	}
	s, err := newAppSettings(*report.Settings)
	s.hadUsers = report.Users > 0 || report.UsersUnsaved
	return s, err
}

// readClusterSettings returns the present settings of a cluster.
func readClusterSettings(ctx context.Context, c *client.Client) (s appSettings, err error) {
	m := c.Map()
	s.sentinelNames, s.hasStored = m.Settings.MasterNames(), true
	s.clusterMap, s.redelivery = m.Map, new(store.Redelivery)
	if m.Level >= store.RedeliveryLevel {
		result, err := runSettingOp(ctx, c, store.Op{Kind: store.GetRedelivery}, 0)
		if err != nil {
			return s, err
		}
		*s.redelivery, _ = result.Redelivery() // a store holds only valid settings
	}
	if m.Level >= store.StandaloneLevel {
		result, err := runSettingOp(ctx, c, store.Op{Kind: store.GetNotifications}, 0)
		if err != nil {
			return s, err
		}
		s.notifications = result.Notifications()
	}
	if m.Level < store.AvailabilityLevel {
		return s, nil
	}
	result, err := runSettingOp(ctx, c, store.Op{Kind: store.GetEviction}, 0)
	if err == nil {
		s.eviction, err = result.Eviction()
	}
	return s, err
}

func runSettingOp(ctx context.Context, c *client.Client, op store.Op, partition int) (store.Result, error) {
	done := make(chan struct{})
	call := &client.Call{Ops: []store.Op{op}, Partition: partition, Linearizable: true, Done: func(*client.Call) { close(done) }}
	c.Submit([]*client.Call{call})
	select {
	case <-ctx.Done():
		return store.Result{}, importer.ErrInterrupted
	case <-done:
	}
	switch {
	case call.Err != nil:
		return store.Result{}, call.Err
	case call.Results[0].Code != store.OK:
		return store.Result{}, errors.New(store.ErrorText(call.Results[0].Code))
	}
	return call.Results[0], nil
}

// missingFrom describes the settings that differ both from their defaults and from a cluster's settings.
func (s appSettings) missingFrom(cluster appSettings) string {
	var list []string
	isDefault := len(s.sentinelNames) == 0 || slices.Equal(s.sentinelNames, ring.Settings{}.MasterNames())
	if !isDefault && !slices.Equal(s.sentinelNames, cluster.sentinelNames) {
		list = append(list, "Sentinel names "+strings.Join(s.sentinelNames, ","))
	}
	if s.eviction.Policy != eviction.None && !reflect.DeepEqual(s.eviction, cluster.eviction) {
		list = append(list, fmt.Sprintf("eviction policy %v for %s", s.eviction.Policy, s.eviction.Scope()))
	}
	if s.redelivery != nil && s.redelivery.On && !reflect.DeepEqual(s.redelivery, cluster.redelivery) {
		list = append(list, "redelivery for "+s.redelivery.Scope.String())
	}
	if s.notifications != 0 && s.notifications != cluster.notifications {
		list = append(list, "notify-keyspace-events "+s.notifications.String())
	}
	names := map[directory.Kind]string{
		directory.AddRules: "prefix rules ", directory.GroupRules: "the group of rules ", directory.ForbidRules: "the forbidden prefix ",
	}
	for _, edit := range s.rules.MissingFrom(cluster.clusterMap) {
		list = append(list, names[edit.Kind]+edit.Rules.String())
	}
	return strings.Join(list, "; ")
}

// withoutChanged returns s without the settings that a cluster has changed from their defaults.
func (s appSettings) withoutChanged(cluster appSettings) appSettings {
	if !slices.Equal(cluster.sentinelNames, ring.Settings{}.MasterNames()) {
		s.sentinelNames = nil
	}
	if !reflect.DeepEqual(cluster.eviction, eviction.Setting{}) {
		s.eviction = cluster.eviction
	}
	if !reflect.DeepEqual(cluster.redelivery, new(store.Redelivery)) {
		s.redelivery = nil
	}
	s.notifications = cmp.Or(cluster.notifications, s.notifications)
	m := cluster.clusterMap
	if len(m.Bans) > 0 || m.Rules.Without(func(r ring.Rule) bool { return r.Automatic }).Len() > 0 {
		s.rules = nil
	}
	if !m.AutoRules {
		s.autoRules = nil
	}
	return s
}

// apply changes the settings of a cluster that differ, and the eviction policy last. It is safe to repeat.
func (s appSettings) apply(ctx context.Context, c *client.Client, current appSettings) error {
	if len(s.sentinelNames) > 0 && !slices.Equal(s.sentinelNames, current.sentinelNames) {
		m, err := c.Admin(ctx, directory.Command{Kind: directory.Configure, Settings: ring.Settings{SentinelNames: strings.Join(s.sentinelNames, ",")}})
		if err != nil {
			return fmt.Errorf("the Sentinel names: %w", err)
		}
		if refusal := directory.SwitchMaster.CheckLevel(m.Level); refusal != nil { // the directory group has ignored the names
			return refusal
		}
	}
	if s.hasStored && s.notifications != current.notifications {
		if _, err := runSettingOp(ctx, c, store.SetNotificationsOp(s.notifications), router.Everywhere); err != nil {
			return fmt.Errorf("notify-keyspace-events: %w", err)
		}
	}
	if s.redelivery != nil && !reflect.DeepEqual(s.redelivery, current.redelivery) {
		if _, err := runSettingOp(ctx, c, store.SetRedeliveryOp(*s.redelivery, scope.AllParts), router.Everywhere); err != nil {
			return fmt.Errorf("redelivery: %w", err)
		}
	}
	for _, edit := range s.rules.MissingFrom(current.clusterMap) {
		if _, err := c.Admin(ctx, edit); err != nil {
			return fmt.Errorf("the prefix rules: %w", err)
		}
	}
	if s.autoRules != nil && *s.autoRules != c.Map().AutoRules {
		if _, err := c.Admin(ctx, directory.Command{Kind: directory.AutomateRules, Automatic: *s.autoRules}); err != nil {
			return fmt.Errorf("automatic rules: %w", err)
		}
	}
	if s.hasStored && !reflect.DeepEqual(s.eviction, current.eviction) {
		if _, err := runSettingOp(ctx, c, store.SetEvictionOp(s.eviction, eviction.AllParts), router.Everywhere); err != nil {
			return fmt.Errorf("the eviction policy: %w", err)
		}
	}
	_, err := readClusterSettings(ctx, c) // waits until partition 0, whose status shows the settings, has applied them
	return err
}

// importSettings applies the settings of a plan, unless the client is nil. It warns of the settings that were saved beside a source
// and that the cluster still lacks.
func (f *importFlags) importSettings(ctx context.Context, c *client.Client, plan importPlan, current appSettings, result *importResult) error {
	if f.settings == "" {
		warnOfSettings(plan.sources, current, result)
		return nil
	}
	if !plan.settings.hasStored {
		result.Warnings = append(result.Warnings, f.settings+" is from an earlier release, which saved neither the eviction policy nor "+
			"notify-keyspace-events. Set them yourself if the cluster had them.")
	}
	if c == nil {
		return nil
	}
	if err := plan.settings.apply(ctx, c, current); err != nil {
		return fmt.Errorf("everything but the settings was imported: %w\nTo import only the settings, give --settings without a source", err)
	}
	result.Settings = true
	if plan.metadata != unsetMetadata {
		return nil
	}
	current, err := readClusterSettings(ctx, c)
	if err == nil {
		warnOfSettings(plan.sources, current, result)
	}
	return err
}

func warnOfSettings(sources []string, current appSettings, result *importResult) {
	for _, source := range sources {
		path := metadataFile(source, ".json")
		if saved, err := readSavedSettings(path); err == nil && saved.missingFrom(current) != "" {
			result.Warnings = append(result.Warnings, fmt.Sprintf("These settings of the backup are not imported: %s. "+
				"To set them, run 'understudy import --settings %s'.", saved.missingFrom(current), path))
		}
	}
}
