package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A metadataMode says how an import treats the users and settings beside a backup.
type metadataMode uint8

const (
	// namedMetadata: only the files of --users and --settings apply.
	namedMetadata metadataMode = iota
	// allMetadata: the files beside the backup replace the cluster's users and settings.
	allMetadata
	// unsetMetadata: those files apply to a cluster without users, and leave the settings that were changed there.
	unsetMetadata
)

const declineMetadata = "add --with-metadata=false to import only the keys"

// findMetadata chooses the mode, and sets --users and --settings to the files beside a backup if the mode uses them.
func (f *importFlags) findMetadata(cmd *cobra.Command, sources []string) metadataMode {
	isOneFile := len(sources) == 1 && sources[0] != "-" && !urlPrefix.MatchString(sources[0])
	hasChosen := cmd.Flags().Changed("with-metadata") || f.keepExisting || f.isSelective() || f.users+f.settings != ""
	if !f.withMetadata && (hasChosen || !isOneFile) {
		return namedMetadata
	}
	f.users, f.settings = metadataFile(sources[0], ".acl"), metadataFile(sources[0], ".json")
	if !f.withMetadata {
		return unsetMetadata
	}
	if f.settings == "" { // only a cluster with users has the other file
		cli.Warn(cmd, "the backup has no .json file beside it, so no settings are restored")
	}
	return allMetadata
}

// metadataFile returns the path of a file beside a backup that may since have been compressed, or "" if there is none.
func metadataFile(backup, extension string) string {
	for _, name := range []string{backup, strings.TrimSuffix(backup, ".gz")} {
		if _, err := os.Lstat(name + extension); !errors.Is(err, os.ErrNotExist) {
			return name + extension
		}
	}
	return ""
}

// readMetadata adds the files of --users and --settings to a plan.
func (f *importFlags) readMetadata(plan *importPlan) (err error) {
	plan.users, err = f.readUsers()
	if err == nil && f.settings != "" {
		if plan.settings, err = readSavedSettings(f.settings); err != nil {
			err = fmt.Errorf("--settings %s: %w", f.settings, err)
		}
	}
	if err != nil && plan.metadata == unsetMetadata {
		return fmt.Errorf("%w\nThat file lies beside the backup; repair it, or %s", err, declineMetadata)
	}
	return err
}

// fitMetadata reduces the users and settings of a plan to those that its mode applies to the cluster. It refuses a restore that would
// leave the data without its users. The client is nil for a check.
func (f *importFlags) fitMetadata(ctx context.Context, c *client.Client, plan *importPlan, current appSettings, result *importResult) error {
	if plan.metadata == namedMetadata || f.users+f.settings == "" {
		return nil
	}
	present, err := f.clusterUsers(ctx, c)
	if err != nil {
		return fmt.Errorf("cannot read the cluster's users: %w", err)
	}
	if plan.settings.hadUsers && f.users == "" && len(present) == 0 {
		return fmt.Errorf("the cluster of this backup had users, but %s.acl is missing, so clients would need no login; put that file "+
			"back, name the files with --users and --settings, or %s", plan.sources[0], declineMetadata)
	}
	if plan.metadata == allMetadata {
		return nil
	}
	isOther := func(u directory.User) bool {
		return !slices.Contains(plan.users, directory.User{Name: u.Name, Rules: u.Rules})
	}
	isResumed := len(present) == len(plan.users) && !slices.ContainsFunc(present, isOther) // an interrupted restore has set them
	if len(present) == 0 || isResumed {
		plan.settings = plan.settings.withoutChanged(current)
		return nil
	}
	if f.users != "" {
		result.Warnings = append(result.Warnings, fmt.Sprintf("The cluster has its own users, so those of the backup are not imported. "+
			"To add them, run 'understudy import --users %s'.", f.users))
	}
	f.users, f.settings, plan.users, plan.settings = "", "", nil, appSettings{}
	return nil
}

// clusterUsers returns the users of the cluster, or none if the client is nil.
func (f *importFlags) clusterUsers(ctx context.Context, c *client.Client) ([]directory.User, error) {
	if c == nil || c.Map().Level < directory.UsersLevel {
		return nil, nil
	}
	cluster, _, err := connectForBackup(ctx, &f.ClientFlags, io.Discard)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	state, err := cluster.ExportUsers(ctx)
	return state.Users.List, err
}

// awaitUsers waits until every node that answers enforces the newest users.
func awaitUsers(ctx context.Context, c *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	m, err := c.Admin(ctx, directory.Command{})
	isBehind := func(s wire.NodeStatus) bool { return s.UsersVersion < m.UsersVersion }
	for err == nil && slices.ContainsFunc(slices.Collect(maps.Values(status.Observe(ctx, c).Answers)), isBehind) {
		cli.Sleep(ctx, 50*time.Millisecond)
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return fmt.Errorf("not every node has received the users: %w; see 'understudy status'", err)
	}
	return nil
}
