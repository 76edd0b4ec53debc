package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"reflect"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/admin"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
)

type followFlags struct {
	client    cli.ClientFlags
	log       cli.LogFlags
	keep      period
	baseEvery period
	newBase   bool
}

// keepVariable sets --keep. UNDERSTUDY_KEEP is a number of backups.
const keepVariable = cli.VariablePrefix + "ARCHIVE_KEEP"

// defaultBaseEvery applies unless --keep is shorter.
const defaultBaseEvery = 24 * time.Hour

func newArchiveFollow() *cobra.Command {
	var f followFlags
	cmd := &cobra.Command{
		Use:   "follow DIR",
		Short: "Copy all writes of a running cluster to a directory, until stopped",
		Long: `Copy a base of the cluster's data to DIR, and then every committed write, about a second after
it was made. The command runs until it is stopped, and continues where it left off when it
starts again. It never delays the cluster. The nodes keep the entries that it has not copied
while they have space, and 'understudy status --all' shows for how long. If entries or files are
lost, it records a gap and takes a new base.

Files that end in .seg never change, so you can copy them to object storage at any time.`,
		Example: `  understudy archive follow /var/backups/archive --keep 7d --addr 10.0.0.1:7100,10.0.0.2:7100`,
		Args:    cli.Exactly(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args[0], cmd.ErrOrStderr()) },
	}
	flags := cmd.Flags()
	f.client.Add(flags)
	f.log.Add(flags, "info")
	flags.Lookup("timeout").Usage = "time limit for each attempt to connect"
	flags.Var(&f.keep, "keep", "`period` for which every moment stays restorable, such as 36h, 7d or 1M for 30 days; 0 keeps everything")
	cli.SetVariables(flags, "keep", keepVariable)
	flags.Var(&f.baseEvery, "base-every", "`period` after which a new base is taken (default: 24h, or --keep if that is shorter)")
	flags.BoolVar(&f.newBase, "new-base", false, "take a new base at once, as after 'archive verify' has found damage")
	cli.NotFromEnvironment(flags, "new-base")
	return cmd
}

func (f *followFlags) basePeriod() time.Duration {
	switch {
	case f.baseEvery != 0:
		return time.Duration(f.baseEvery)
	case f.keep != 0:
		return min(time.Duration(f.keep), defaultBaseEvery)
	}
	return defaultBaseEvery
}

// logPeriods logs how the flags were understood, before anything is removed.
func (f *followFlags) logPeriods(log *slog.Logger) {
	keep, baseEvery := f.keep.String(), period(f.basePeriod())
	if f.keep == 0 {
		keep = "everything"
	}
	log.Info("starting the archive", "keep", keep, "base_every", baseEvery.String())
	variable := os.Getenv(keepVariable)
	if d, _ := cli.ParsePeriod(variable); variable != "" && period(d) != f.keep {
		log.Warn("--keep overrides "+keepVariable+"; remove the flag to use the variable", "keep", keep, "ignored", variable)
	}
}

func (f *followFlags) run(ctx context.Context, name string, errs io.Writer) error {
	log, err := f.log.Logger(errs)
	if err = errors.Join(err, f.client.Validate()); err != nil {
		return cli.Usage(err)
	}
	if name == "" {
		return cli.Usage(errors.New("the directory name is empty"))
	}
	f.logPeriods(log)
	dir := archive.Directory(name)
	unlock, err := dir.Lock()
	if err != nil {
		return explainFollow(err, dir)
	}
	defer unlock()
	cluster, secret, err := f.connect(ctx, dir, errs, log)
	if err != nil || cluster == nil {
		return err
	}
	defer cluster.Close()

	progress := progressRecorder{cluster: cluster, log: log}
	users := metadataReader{cluster: cluster, secret: secret, log: log}
	config := archive.Config{
		Files: dir, Keep: time.Duration(f.keep), BaseEvery: f.basePeriod(), NewBase: f.newBase, Metadata: users.readIfChanged(ctx), Log: log,
		Reached: progress.reached, Gap: progress.addGap,
	}
	changes := make(chan archive.Metadata)
	running, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() { users.watch(running, changes) })
	background.Go(func() { progress.run(running) })
	var refusal error
	background.Go(func() {
		refusal = f.awaitRefusal(running, cluster)
		stop()
	})
	err = archive.Follow(running, cluster, config, changes)
	stop()
	background.Wait()
	if err = cmp.Or(err, refusal); err != nil {
		return explainFollow(err, dir)
	}
	log.Info("stopped")
	return nil
}

// connect waits for the cluster if the directory already holds an archive. The address has then worked before, and the
// nodes may be restarting. It returns neither a client nor an error if the context ends.
func (f *followFlags) connect(ctx context.Context, dir archive.Directory, errs io.Writer, log *slog.Logger) (*router.Client, *router.Secret, error) {
	for {
		cluster, secret, err := connectForBackup(ctx, &f.client, errs)
		_, isFinal := errors.AsType[*cli.ExitError](err)
		switch {
		case err == nil:
			return cluster, secret, nil
		case ctx.Err() != nil:
			return nil, nil, nil
		case isFinal || !holdsArchive(dir):
			return nil, nil, err
		}
		log.Warn("waiting for the cluster", "cause", err)
		cli.Sleep(ctx, time.Second)
	}
}

// awaitRefusal returns an error once the nodes refuse this process's secret, or nil when the context ends. The process must then exit,
// so that its service manager starts it with the present settings.
func (f *followFlags) awaitRefusal(ctx context.Context, cluster *router.Client) error {
	const interval = 5 * time.Second
	for cli.Sleep(ctx, interval); ctx.Err() == nil; cli.Sleep(ctx, interval) {
		asking, cancel := context.WithTimeout(ctx, interval)
		_, err := cluster.Admin(asking, directory.Command{})
		cancel()
		if err == nil {
			continue
		}
		probe, _, err := connectForBackup(ctx, &f.client, io.Discard)
		if err == nil {
			probe.Close()
		} else if errors.Is(err, tcp.ErrSecret) {
			return err
		}
	}
	return nil
}

func holdsArchive(dir archive.Directory) bool {
	a, err := archive.Open(dir)
	return err == nil && a.Cluster != 0
}

// explainFollow adds advice to the error that has ended a follower, and what the archive can restore.
func explainFollow(err error, dir archive.Directory) error {
	advice := ""
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		advice = "\nFree some space or shorten --keep, and start the command again"
	case errors.Is(err, archive.ErrOtherCluster):
		advice = "\nCheck --addr. A new or recovered cluster needs a new directory"
	}
	err = fmt.Errorf("cannot write the archive %s: %w%s", dir, err, advice)
	if a, openErr := archive.Open(dir); openErr == nil {
		return withRanges(err, a)
	}
	return err
}

// archivedMetadata is the content of an [archive.Metadata]. It supplies the FILE.acl and FILE.json of a restored backup.
type archivedMetadata struct {
	ACL      []byte               `json:"acl"`
	Users    int                  `json:"users"`
	Warnings []string             `json:"warnings"`
	Level    uint64               `json:"featureLevel"`
	Nodes    int                  `json:"nodes"`
	Settings admin.SettingsStatus `json:"settings"`
}

// A metadataReader follows the users and settings of a cluster.
type metadataReader struct {
	cluster *router.Client
	secret  *router.Secret
	log     *slog.Logger

	last         archivedMetadata
	usersVersion uint64
	hasUsers     bool
}

func (r *metadataReader) watch(ctx context.Context, changes chan<- archive.Metadata) {
	for cli.Sleep(ctx, time.Second); ctx.Err() == nil; cli.Sleep(ctx, time.Second) {
		if changed := r.readIfChanged(ctx); changed != nil {
			select {
			case changes <- changed:
			case <-ctx.Done():
			}
		}
	}
}

// readIfChanged returns nil if nothing has changed, or if the users cannot be read now.
func (r *metadataReader) readIfChanged(ctx context.Context) archive.Metadata {
	m, next := r.cluster.Map().Map, r.last
	if !r.hasUsers || m.UsersVersion != r.usersVersion {
		file, err := backup.ReadUsers(ctx, r.cluster, r.secret)
		if err != nil {
			if ctx.Err() == nil {
				r.log.Warn("cannot read the users", "error", err)
			}
			return nil
		}
		next.ACL, next.Users, next.Warnings = file.Text, file.Users, file.Warnings
		r.hasUsers, r.usersVersion = true, m.UsersVersion
	}
	next.Level, next.Nodes, next.Settings = m.Level, len(m.Members), admin.NewSettingsStatus(m)
	next.Settings.Partitions = m.Partitions()
	if reflect.DeepEqual(next, r.last) {
		return nil
	}
	r.last = next
	encoded, _ := json.Marshal(next) // it cannot fail for this type
	return encoded
}

func newArchiveForget() *cobra.Command {
	var client cli.ClientFlags
	cmd := &cobra.Command{
		Use:   "forget",
		Short: "Stop the warning about an archive that is no longer written",
		Long: `Make the cluster forget that it had an archive. Its status and its alert then no longer report
that the archive is old or has had gaps, and the nodes keep no entries for it. No file is
changed. Stop 'archive follow' first.`,
		Example: `  understudy archive forget --addr 10.0.0.1:7100`,
		Args:    cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return client.WithObserver(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context, cluster *router.Client) error {
				if cluster.Map().Level >= directory.ArchiveLevel {
					if _, err := cluster.Admin(ctx, directory.Command{Kind: directory.RecordArchive}); err != nil {
						return err
					}
				}
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "the cluster no longer expects an archive")
				return err
			})
		},
	}
	client.Add(cmd.Flags())
	return cmd
}
