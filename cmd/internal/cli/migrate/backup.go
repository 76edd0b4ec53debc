package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

type backupFlags struct {
	client       cli.ClientFlags
	spool        string
	metadata     string
	keep         int
	stallTimeout time.Duration
	asJSON       bool
}

func newBackup() *cobra.Command {
	var f backupFlags
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save a consistent copy of a running cluster as a Redis RDB file",
		Long: `Save all keys and function libraries as they were at one moment, while the cluster serves clients.
The backup holds every write that was acknowledged before the command began, and no half of
a transaction. Redis loads the file, and 'understudy import' restores it into a cluster of
any size.

FILE is replaced only when the new backup is complete. If FILE is a directory, the backup
gets a name with its time. If FILE is -, the backup goes to standard output. The users are
saved as FILE.acl, and the cluster's settings as FILE.json.

--keep removes the oldest backups in a directory. A backup that has more than twice the keys
or bytes of every later one, as after a mistaken FLUSHALL, is never removed or overwritten.
If FILE is such a backup, it stays as FILE.kept-TIME, and the command prints a warning.

The command needs memory for the largest partition, or only for the largest key if the cluster
has one partition. Besides the file, it needs temporary disk space for up to twice the data.`,
		Example: `  understudy backup understudy.rdb
  understudy backup /var/backups/understudy --keep 14 --addr 10.0.0.1:7100
  understudy backup - | gzip > understudy.rdb.gz`,
		Args: cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := f.run(cmd.Context(), args[0], cmd.OutOrStdout(), cmd.ErrOrStderr())
			if err != nil && cmd.Context().Err() != nil {
				return &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted; no file was replaced")}
			}
			return err
		},
	}
	flags := cmd.Flags()
	f.client.Add(flags)
	flags.Lookup("timeout").Usage = "time limit for connecting, and for reading the users"
	f.addOutput(flags)
	flags.IntVar(&f.keep, "keep", 0, "`number` of backups to keep if FILE is a directory; 0 keeps all")
	flags.DurationVar(&f.stallTimeout, "stall-timeout", backup.DefaultStallTimeout, "time without progress after which the backup fails")
	return cmd
}

// addOutput declares the flags that every subcommand has that writes a backup.
func (f *backupFlags) addOutput(flags *pflag.FlagSet) {
	flags.StringVar(&f.spool, "spool", "", "`directory` for temporary data (default: FILE's directory, or the temporary directory for -)")
	flags.StringVar(&f.metadata, "metadata", "", "`path` to which .acl and .json are appended, to save the users and settings (default: FILE)")
	flags.BoolVar(&f.asJSON, "json", false, "print the result as JSON")
}

// A backupReport is the JSON output, and the content of FILE.json.
type backupReport struct {
	File       string               `json:"file"`
	Time       time.Time            `json:"time"`
	Keys       int64                `json:"keys"`
	Expiring   int64                `json:"expiringKeys"`
	Libraries  int                  `json:"libraries"`
	Bytes      int64                `json:"bytes"`
	RDBVersion int                  `json:"rdbVersion"`
	Seconds    float64              `json:"seconds"`
	Users      int                  `json:"users"`
	Version    string               `json:"version"`
	Level      uint64               `json:"featureLevel"`
	Nodes      int                  `json:"nodes"`
	Settings   admin.SettingsStatus `json:"settings"`
	Warnings   []string             `json:"warnings"`
	Removed    []string             `json:"removed,omitempty"`
	// UsersUnsaved says that the cluster may have users, which could not be read.
	UsersUnsaved bool `json:"usersUnsaved,omitempty"`
	// Position is the cut of a backup that was restored from an archive.
	Position raft.Stamp `json:"position,omitempty,string"`

	usersFile    string // empty if no users were saved
	settingsFile string // empty unless settings were saved that a new cluster lacks
}

func newBackupReport(file string, result backup.Result) *backupReport {
	return &backupReport{
		File: file, Time: result.Time, Keys: result.Keys, Expiring: result.Expiring, Libraries: result.Libraries, Bytes: result.Bytes,
		RDBVersion: result.Version, Version: cli.Version(), Warnings: []string{},
	}
}

// addStoredSettings adds the settings that the partitions hold instead of the cluster map.
func (r *backupReport) addStoredSettings(result backup.Result) {
	setting, _ := eviction.Decode([]byte(result.Eviction)) // a store holds only valid settings
	r.Settings.Eviction, r.Settings.Notifications = admin.NewEvictionStatus(setting), new(result.Notifications.String())
	redelivery, _ := store.DecodeRedelivery([]byte(result.Redelivery))
	r.Settings.Redelivery = admin.NewRedeliveryStatus(redelivery)
}

func (r *backupReport) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (f *backupFlags) run(ctx context.Context, name string, out, errs io.Writer) error {
	began := time.Now()
	switch {
	case f.keep < 0:
		return cli.Usage(fmt.Errorf("--keep %d: choose 0 or more", f.keep))
	case f.stallTimeout <= 0:
		return cli.Usage(errors.New("--stall-timeout must be greater than 0"))
	}
	target, err := newBackupTarget(name, out, errs, f)
	if err != nil {
		return cli.Usage(err)
	}
	defer target.discard()
	if target.path == "" {
		awaitNewName(ctx, target.dir)
	}
	cluster, secret, err := connectForBackup(ctx, &f.client, errs)
	if err != nil {
		return err
	}
	defer cluster.Close()

	line := cli.NewStatusLine(errs)
	result, err := backup.Write(ctx, cluster, target.file, backup.Options{
		SpoolDir: cmp.Or(f.spool, target.dir), StallTimeout: f.stallTimeout, Progress: showBackup(line),
	})
	line.Clear()
	if err != nil {
		return fmt.Errorf("the backup failed, and no file was replaced: %w", explainBackupSpace(err))
	}
	m := cluster.Map().Map
	report := newBackupReport(target.name(result.Time), result)
	report.Level, report.Nodes, report.Settings = m.Level, len(m.Members), admin.NewSettingsStatus(m)
	report.Settings.Partitions = result.Partitions
	report.addStoredSettings(result)
	users, known := readUsers(ctx, cluster, secret, report)
	report.UsersUnsaved = !known && m.UsersVersion > 0
	if err := f.save(ctx, target, report, began, users, known); err != nil {
		return err
	}
	f.record(ctx, cluster, report)
	if f.keep > 0 {
		if err := removeOldBackups(target.dir, f.keep, known, report); err != nil {
			report.warn("cannot remove old backups: %v", err)
		}
	}
	if target.isStandardOutput() {
		out = errs
	}
	return report.print(out, errs, f.asJSON)
}

// save gives the complete file its name, and writes the users and settings beside it.
func (f *backupFlags) save(ctx context.Context, target *backupTarget, report *backupReport, began time.Time, users []byte, known bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	prefix := cmp.Or(f.metadata, target.metadata(report.File))
	if target.real != "" {
		if err := keepIfLarger(target.real, prefix, report); err != nil {
			return fmt.Errorf("cannot keep the earlier backup, which is much larger, so it was not replaced: %w", err)
		}
	}
	if err := target.commit(ctx, report.File); err != nil {
		return fmt.Errorf("cannot save the backup: %w", explainBackupSpace(err))
	}
	if target.real != "" {
		if err := removeKeptBackups(target.real, report); err != nil {
			report.warn("cannot remove old backups: %v", err)
		}
	}
	report.Seconds = time.Since(began).Round(time.Millisecond).Seconds()
	saved, _ := newAppSettings(report.Settings) // they come from a cluster, so they are valid
	special := saved.missingFrom(appSettings{})
	if prefix != "" {
		if err := saveMetadata(prefix, report, users, known); err != nil {
			return &cli.ExitError{Code: cli.ExitFailure, Cause: fmt.Errorf("the data is saved in %s, but not the users and settings: %w", report.File, err)}
		}
		if len(users) > 0 {
			report.usersFile = prefix + ".acl"
		}
		if special != "" {
			report.settingsFile = prefix + ".json"
		}
		return nil
	}
	if special != "" {
		report.warn("these settings are not saved, because the backup is not a file: %s; use --metadata", special)
	}
	if report.Users > 0 {
		report.warn("the users are not saved, because the backup is not a file; use --metadata")
	}
	return nil
}

// explainBackupSpace adds advice to an error that is a lack of disk space.
func explainBackupSpace(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w\nA backup needs free space for up to three times the data. Delete old backups, which --keep does only after "+
			"a success, or put the temporary data on another volume with --spool", err)
	}
	return err
}

// connectForBackup returns a client that can receive snapshots, which the caller must close, and its secret, if any.
func connectForBackup(ctx context.Context, flags *cli.ClientFlags, errs io.Writer) (*router.Client, *router.Secret, error) {
	ctx, cancel := context.WithTimeout(ctx, flags.Timeout)
	defer cancel()
	var secret *router.Secret
	r, err := cli.Connect(ctx, flags, errs, func(ctx context.Context, c client.Config) (*router.Client, error) {
		secret = c.Secret
		return backup.Connect(ctx, router.Config{
			Addresses: c.Addresses, TLS: c.TLS, Secret: c.Secret, SecretOptional: c.SecretOptional, Timeout: c.Timeout, Log: c.Log,
		})
	})
	return r, secret, err
}

// readUsers returns the cluster's users as an ACL file. The data is worth saving even if they cannot be read.
func readUsers(ctx context.Context, cluster *router.Client, secret *router.Secret, report *backupReport) (text []byte, known bool) {
	file, err := backup.ReadUsers(ctx, cluster, secret)
	if err != nil {
		report.warn("the users are not saved: %v", err)
		return nil, false
	}
	report.Users = file.Users
	report.Warnings = append(report.Warnings, file.Warnings...)
	return file.Text, true
}

// record stores the time of the backup in the cluster, for its metric and its status page.
func (f *backupFlags) record(ctx context.Context, cluster *router.Client, report *backupReport) {
	if report.Level < directory.BackupLevel {
		return
	}
	if _, err := cluster.Admin(ctx, directory.Command{Kind: directory.RecordBackup, Time: uint64(report.Time.Unix())}); err != nil {
		report.warn("the cluster has not recorded the time of this backup: %v", err)
	}
}

func (r *backupReport) print(out, errs io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(out).Encode(r)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(errs, "warning:", warning)
	}
	readers := map[int]string{9: "5", 10: "7.0", 12: "7.4"}[r.RDBVersion]
	_, err := fmt.Fprintf(out, "saved %s to %s in %.1f s\ncomplete up to   %s\nformat           RDB %d, for Redis %s and later\nsize             %s\n",
		importer.Count(r.Keys, "key"), describeTarget(r.File), r.Seconds, r.Time.Format("2006-01-02 15:04:05.000 MST"), r.RDBVersion, readers, fileSize(r.Bytes))
	if r.Libraries > 0 {
		fmt.Fprintln(out, "libraries       ", r.Libraries)
	}
	if r.Position != 0 {
		fmt.Fprintln(out, "position        ", uint64(r.Position))
	}
	if r.usersFile != "" {
		fmt.Fprintln(out, "users           ", r.usersFile)
	}
	if r.settingsFile != "" {
		fmt.Fprintln(out, "settings        ", r.settingsFile)
	}
	for _, old := range r.Removed {
		fmt.Fprintln(out, "removed         ", old)
	}
	return err
}

func fileSize(bytes int64) string {
	if bytes < cli.MiB {
		return fmt.Sprint(bytes, " bytes")
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/cli.MiB)
}

// showBackup returns a function that shows a backup's progress. A short backup logs nothing.
func showBackup(line *cli.StatusLine) func(backup.Progress) {
	shown := time.Now()
	return func(state backup.Progress) {
		if time.Since(shown) < line.Every {
			return
		}
		step := "step 1 of 2: copied"
		shown = time.Now()
		if state.Writing {
			step = "step 2 of 2: wrote"
		}
		line.ShowText(fmt.Sprintf("%s %d of %d partitions, %s", step, state.Done, state.Partitions, fileSize(state.Bytes)))
	}
}
