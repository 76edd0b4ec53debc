package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/server/status"
)

// exitLeftOut is the exit code of an import that has succeeded except for data that is missing from its source, or that the cluster
// cannot hold, has evicted, or cannot write atomically with --keep-existing.
const exitLeftOut = 3

type importFlags struct {
	cli.ClientFlags
	check, replace, once, scan, json bool
	keepExisting, withMetadata       bool
	allowIncomplete                  bool
	users, settings                  string
	databases, patterns              []string
	passwordFile, ca, cert, key      string // the credentials for the source
}

func newImport() *cobra.Command {
	var f importFlags
	cmd := &cobra.Command{
		Use:     "import [FILE... | - | redis://HOST[:PORT]]",
		Aliases: []string{"restore"},
		Short:   "Load RDB files, a backup or users, or copy a running Redis",
		Long: `Load the data of Redis, Valkey or an Understudy backup into the cluster, with all
databases, expiry times and function libraries. The cluster must have no keys, unless you
add --replace or --keep-existing.

A FILE is an RDB file, which may be compressed with gzip. Name one file for each shard. All
files are checked completely before anything is written. With -, the file is read from
standard input and checked as it loads.

A URL has the form redis://[user:password@]host[:port], or rediss:// for TLS. The password
can also come from REDISCLI_AUTH or --source-password-file. The import copies the server,
or every master of its Redis Cluster, and then follows its writes. To switch over, stop the
writers, wait until the lag is 0, press Ctrl-C, and start the clients on the new address.
If the server refuses replication, its keys are scanned once instead.

The users and settings beside a backup, in FILE.acl and FILE.json, are restored too if the
cluster has no users. Settings that were changed in the cluster stay. --with-metadata=false
imports only the keys, and so do --keep-existing, --db and --match.

--db and --match import only some keys, and no libraries. The cluster may then hold other
keys, which stay unchanged. --users and --settings also work without a FILE or URL.

--keep-existing returns lost keys from files to a cluster that is in use. Each key appears
atomically with its expiry time, and only if it is absent. A key that is too large for one
transaction is skipped and named.

The exit code is 0 only if the cluster holds what the files or the source's current master
hold, apart from keys that were kept. It is 3 if something was left out because it is
unsupported or too large, if the source seems to lack data, or if imported keys may have been
evicted. --allow-incomplete accepts that. It is 130 if the import was interrupted before it
was complete, and 1 if it failed or writes may be missing.`,
		Example: `  understudy import --check dump.rdb     # count the keys and estimate their memory
  understudy import dump.rdb --addr 10.0.0.1:7100
  understudy import shard1.rdb shard2.rdb shard3.rdb
  understudy import backup.rdb                   # with its users and settings
  understudy import backup.rdb --db 2 --match 'cart:*' --replace
  understudy import backup.rdb --keep-existing
  understudy import --users users.acl
  understudy import -                    # from a pipe, such as zstd -dc dump.rdb.zst
  understudy import redis://10.0.0.9:6379`,
		Args: cobra.ArbitraryArgs,
		RunE: f.run,
	}
	flags := cmd.Flags()
	f.Add(flags)
	f.Timeout = time.Minute
	timeout := flags.Lookup("timeout")
	timeout.DefValue, timeout.Usage = f.Timeout.String(), "time for which the cluster or the source may be unavailable"
	flags.BoolVar(&f.check, "check", false, "only read the source, and report what it holds and the memory that it needs; needs no cluster")
	flags.BoolVar(&f.replace, "replace", false, "allow a cluster that holds keys; imported keys overwrite those of the same name, and others stay")
	flags.BoolVar(&f.keepExisting, "keep-existing", false, "allow a cluster that is in use; write only the keys that it lacks, each atomically")
	flags.Var(cli.List(&f.databases), "db", "comma-separated `numbers` of the databases to import (default: all)")
	flags.StringArrayVar(&f.patterns, "match", nil, "glob-style `pattern` of the keys to import, as for SCAN; may be repeated (default: all keys)")
	flags.StringVar(&f.users, "users", "", "ACL file whose users to create or replace before the keys, such as FILE.acl of a backup")
	flags.StringVar(&f.settings, "settings", "", "FILE.json of a backup, whose settings and prefix rules to restore after the keys")
	flags.BoolVar(&f.withMetadata, "with-metadata", false, "replace the cluster's users and settings by a backup's FILE.acl and FILE.json; "+
		"=false ignores those files (default: restore them into a cluster without users, and keep its changed settings)")
	flags.BoolVar(&f.allowIncomplete, "allow-incomplete", false, "exit with code 0 instead of 3 if data was left out or seems to be missing")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON, and progress as JSON lines on standard error")
	flags.BoolVar(&f.once, "once", false, "with a URL, exit after catching up instead of following until interrupted")
	flags.BoolVar(&f.scan, "scan", false, "with a URL, use SCAN and DUMP instead of replication")
	flags.StringVar(&f.passwordFile, "source-password-file", "", "file with the password of the source")
	flags.StringVar(&f.ca, "source-tls-ca", "", "PEM file of the CA that signed the source's certificate (default: the system's CAs)")
	flags.StringVar(&f.cert, "source-tls-cert", "", "PEM file of the client certificate for the source")
	flags.StringVar(&f.key, "source-tls-key", "", "PEM file of the private key for --source-tls-cert")
	cli.NotFromEnvironment(flags, "check", "replace", "keep-existing", "users", "settings", "with-metadata", "once", "scan", "db", "match")
	return cmd
}

func (f *importFlags) run(cmd *cobra.Command, sources []string) error {
	defer cli.IgnoreBrokenPipes()() // the result is in the exit code, even if nobody reads the output any more
	ctx, stop := cli.UntilHangup(cmd.Context())
	defer stop()
	if err := f.checkCombination(sources); err != nil {
		return cli.UsageWithHelp(cmd, err)
	}
	selection, err := f.selection(cmd)
	if err != nil {
		return cli.Usage(err)
	}
	plan := importPlan{selection: selection, sources: sources, metadata: f.findMetadata(cmd, sources)}
	if err := f.readMetadata(&plan); err != nil {
		return cli.Usage(err)
	}
	job, closeSources, err := f.open(ctx, cmd, sources)
	defer closeSources()
	if errors.Is(err, importer.ErrInterrupted) {
		return &cli.ExitError{Code: cli.ExitInterrupted, Cause: err}
	} else if err != nil {
		return cli.Usage(err)
	}
	plan.job = job
	if f.check {
		return f.work(ctx, cmd, nil, plan)
	}
	return f.With(ctx, cmd.ErrOrStderr(), func(_ context.Context, c *client.Client) error { return f.work(ctx, cmd, c, plan) })
}

// An importPlan is what the command line asks to import.
type importPlan struct {
	job       importJob
	selection importer.Selection
	users     []directory.User
	settings  appSettings
	sources   []string
	metadata  metadataMode
}

// work imports the users, the keys and the settings, and prints the result. In that order, no key is ever unprotected, and none is
// evicted early. The client is nil for a check.
func (f *importFlags) work(ctx context.Context, cmd *cobra.Command, c *client.Client, plan importPlan) error {
	progress := newImportProgress(cmd.ErrOrStderr(), f.json)
	options := importer.Options{
		Replace: f.replace, KeepExisting: f.keepExisting, Selection: plan.selection, Timeout: f.Timeout, Notify: progress.notify,
	}
	var current appSettings
	var before status.View
	if c != nil {
		options.Cluster = c
	}
	result := importResult{Check: f.check, usersOnly: len(plan.sources) == 0, selective: f.isSelective()}
	var err error
	if c != nil && (len(plan.sources) > 0 || f.settings != "") {
		if current, err = readClusterSettings(ctx, c); err != nil {
			err = fmt.Errorf("cannot read the cluster's settings: %w", err)
		}
	}
	if err == nil {
		err = f.fitMetadata(ctx, c, &plan, current, &result)
	}
	if err != nil {
		result.Report, _ = importNoKeys(ctx, nil)
		return f.finish(cmd.OutOrStdout(), result, f.withOutcome(result, err))
	}
	if c != nil && (current.eviction.Policy != eviction.None || plan.settings.eviction.Policy != eviction.None) {
		before = status.Observe(ctx, c)
		options.MayEvict = func(db uint8, key string, hasTTL bool) bool {
			return current.eviction.Covers(db, key, hasTTL) || plan.settings.eviction.Covers(db, key, hasTTL)
		}
	}
	var im *importer.Importer
	options.BeforeKeys = func() error { return f.importUsers(context.WithoutCancel(ctx), im, c, plan.users, &result) }
	im = importer.New(options)
	began := time.Now()
	stop := progress.watch(ctx, cmd.Context(), im, f.once)
	report, err := plan.job(ctx, im)
	stop()
	if err == nil && (c == nil || result.usersOnly) { // no key was to be written
		err = options.BeforeKeys()
	}
	report.Warnings = append(report.Warnings, result.Warnings...)
	result.Report = report
	hungUp := ctx.Err() != nil && cmd.Context().Err() == nil
	err = f.withOutcome(result, cmp.Or(err, f.checkFollowed(report, hungUp)))
	if err == nil {
		err = f.importSettings(context.WithoutCancel(ctx), c, plan, current, &result)
	} else if f.settings != "" && report.Started {
		err = fmt.Errorf("%w\nThe settings were not imported", err)
	}
	if options.MayEvict != nil && (report.Evictable > 0 || report.Followed != nil) {
		result.Evicted = countEvictions(context.WithoutCancel(ctx), c, before)
	}
	result.Seconds = time.Since(began).Seconds()
	return f.finish(cmd.OutOrStdout(), result, err)
}

// importUsers writes users, unless the client is nil, and notes them in the result.
func (f *importFlags) importUsers(ctx context.Context, im *importer.Importer, c *client.Client, users []directory.User, result *importResult) error {
	if f.users == "" {
		return nil
	}
	if len(users) == 0 {
		result.Warnings = append(result.Warnings, f.users+" contains no users.")
		return nil
	}
	if c != nil {
		if err := im.SetUsers(ctx, users); err != nil {
			return fmt.Errorf("the users were not imported: %w", err)
		}
		if importer.LacksDefaultPassword(users) && !hasOwnPassword(ctx, c) {
			result.Warnings = append(result.Warnings, "No client can log in as the user default, because neither the users file nor this "+
				"cluster's --password-file or --secret-file gives it a password. Add >PASSWORD or nopass to its line, "+
				"and run 'understudy import --users "+f.users+"'.")
		}
	}
	result.Users = len(users)
	if c == nil {
		return nil
	}
	return awaitUsers(ctx, c, f.Timeout)
}

// hasOwnPassword reports whether the client's first node has a password for the default user. It returns true if the
// node does not answer.
func hasOwnPassword(ctx context.Context, c *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	node, err := c.Status(ctx, c.First())
	return err != nil || !node.Process.NoPasswordFile
}

// checkCombination rejects flags that have no effect with the given sources.
func (f *importFlags) checkCombination(sources []string) error {
	isURL := slices.ContainsFunc(sources, urlPrefix.MatchString)
	switch {
	case f.withMetadata && (len(sources) != 1 || isURL || sources[0] == "-"):
		return errors.New("--with-metadata needs the name of one backup file; with other sources, use --users and --settings")
	case f.withMetadata && (f.keepExisting || f.users+f.settings != ""):
		return errors.New("--with-metadata cannot be combined with --users, --settings or --keep-existing")
	case len(sources) == 0 && f.users == "" && f.settings == "":
		return errors.New("nothing to import: name RDB files or a redis:// URL, or give --users or --settings")
	case f.keepExisting && f.replace:
		return errors.New("--keep-existing and --replace exclude each other; choose whether the cluster's keys or the file's keys win")
	case f.keepExisting && f.check:
		return errors.New("--keep-existing has no effect with --check, which does not look at the cluster")
	case f.keepExisting && f.users != "":
		return errors.New("--keep-existing cannot be combined with --users, which replaces existing users; " +
			"to restore lost users, import a file with only their lines separately")
	case f.keepExisting && isURL:
		return errors.New("--keep-existing applies only to RDB files, because the writes of a running Redis would change existing keys; " +
			"save a file with 'redis-cli --rdb FILE' and import that")
	case len(sources) == 0 && (f.replace || f.isSelective()):
		return errors.New("--replace, --db and --match apply only to keys; name an RDB file or a redis:// URL")
	case f.check && f.replace:
		return errors.New("--replace has no effect with --check, which writes nothing")
	case isURL && len(sources) > 1:
		return errors.New("a URL must be the only source; for a Redis Cluster, name any one of its nodes")
	case !isURL && (f.once || f.scan || f.passwordFile+f.ca+f.cert+f.key != ""):
		return errors.New("--once, --scan and the --source flags apply only to a redis:// URL")
	}
	for i, name := range sources {
		if slices.Contains(sources[:i], name) {
			return fmt.Errorf("%s is named twice", name)
		}
	}
	return nil
}

func (f *importFlags) isSelective() bool { return len(f.databases) > 0 || len(f.patterns) > 0 }

// selection returns the keys that --db and --match select. It rejects empty values, which an unset shell variable
// produces.
func (f *importFlags) selection(cmd *cobra.Command) (s importer.Selection, err error) {
	if cmd.Flags().Changed("db") && len(f.databases) == 0 {
		return s, errors.New("--db is empty; give the number of a database, such as --db 2")
	}
	if slices.Contains(f.patterns, "") || (cmd.Flags().Changed("match") && len(f.patterns) == 0) {
		return s, errors.New("--match is empty; give a pattern, such as --match 'cart:*'")
	}
	s.Patterns = f.patterns
	for _, text := range f.databases {
		db, err := strconv.Atoi(text)
		if err != nil {
			return s, fmt.Errorf("--db: %q is not a number; list the databases, such as --db 0,2", text)
		}
		s.Databases = append(s.Databases, db)
	}
	if err := s.Validate(); err != nil {
		return s, fmt.Errorf("--db: %w", err)
	}
	return s, nil
}

// checkFollowed returns an error if an import has stopped following a source too early.
func (f *importFlags) checkFollowed(r importer.Report, hungUp bool) error {
	switch {
	case r.Followed == nil:
		return nil
	case r.Followed.StillWritten && f.once:
		return errors.New("the source was still receiving writes, so its latest writes are missing; stop the writers before an import with --once")
	case r.Followed.StillWritten:
		return fmt.Errorf("%w while Redis was still receiving writes, so its latest writes are missing", importer.ErrInterrupted)
	case hungUp && !f.once: // a hangup is not a switch-over, so the writers are probably still running
		return fmt.Errorf("%w by SIGHUP, so the writes that Redis has received since then are missing", importer.ErrInterrupted)
	case !r.Followed.CaughtUp:
		return errors.New("some keys kept changing while they were copied again, so they may be outdated")
	}
	return nil
}

// withOutcome extends an error with what was written before it, and with advice on how to continue.
func (f *importFlags) withOutcome(r importResult, err error) error {
	_, refused := errors.AsType[*importer.NotEmptyError](err)
	undo := "run FLUSHALL on the cluster"
	if f.isSelective() {
		undo = "delete the selected keys from the cluster"
	}
	switch {
	case err == nil || f.check || refused:
		return err
	case !r.Started && r.Users > 0:
		return fmt.Errorf("%w\nThe users were imported, but no key was written", err)
	case !r.Started:
		return fmt.Errorf("%w\nNothing was written", err)
	case r.KeepExisting != nil:
		return withKeepOutcome(*r.KeepExisting, err)
	case errors.Is(err, importer.ErrUnconfirmedMaster):
		return fmt.Errorf("%w\nCheck which server your clients wrote to, for example with ROLE on each server named above. If they wrote "+
			"only to %s, no write is missing and they can switch over. Otherwise, %s and import again from the current master",
			err, strings.Join(r.Masters, ", "), undo)
	case errors.Is(err, importer.ErrInexactScan):
		return fmt.Errorf("%w\nThe cluster holds the %s that the scan copied. For an exact copy, stop the writers, %s, and import again",
			err, importer.Count(r.Written, "key"), undo)
	case r.Followed != nil:
		return fmt.Errorf("%w\nThe cluster may hold an earlier state of the source. If Redis still has the data and no client has switched "+
			"over, %s and import again from the current master", err, undo)
	}
	return fmt.Errorf("%w\nThe cluster holds a part of the data: %s confirmed. To finish, run the import again with --replace, "+
		"which overwrites each key and so doubles nothing. To undo it in a cluster that was empty, %s",
		err, importer.Count(r.Written, "key"), undo)
}

// withKeepOutcome is withOutcome for --keep-existing. It never advises --replace or FLUSHALL, which would destroy newer keys.
func withKeepOutcome(o importer.Outcomes, err error) error {
	advice := "To finish, run the same command again"
	if errors.Is(err, importer.ErrBadFile) {
		advice = "Check those keys, because their data could not be verified, and another import with --keep-existing would keep them"
	}
	return fmt.Errorf("%w\nThe import has restored at least %s, and changed no existing key. %s", err, importer.Count(o.Restored, "key"), advice)
}

// finish prints the result, and returns the error that sets the exit code.
func (f *importFlags) finish(out io.Writer, result importResult, failure error) error {
	var err error
	result.Complete = failure == nil && len(result.LeftOut)+len(result.Missing) == 0 && result.tooLarge() == 0 && result.Evicted == 0
	if failure != nil {
		result.Error = failure.Error()
	}
	if result.tooLarge() > 0 {
		result.Advice = tooLargeAdvice
	}
	if f.json {
		err = json.NewEncoder(out).Encode(result)
	} else if failure == nil || result.Followed != nil || result.Masters != nil {
		err = result.print(out)
	}
	switch {
	case errors.Is(failure, importer.ErrInterrupted):
		return &cli.ExitError{Code: cli.ExitInterrupted, Cause: failure}
	case failure == nil && err == nil && !result.Complete && !f.allowIncomplete:
		return &cli.ExitError{Code: exitLeftOut, Cause: errors.New("the import is incomplete; to accept that, add --allow-incomplete")}
	}
	return cmp.Or(failure, err)
}
