package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/importer"
)

// exitLeftOut is the exit code of an import that has succeeded except for data that the cluster cannot hold.
const exitLeftOut = 3

type importFlags struct {
	clientFlags
	check, replace, once, scan, json bool
	users                            string
	passwordFile, ca, cert, key      string // of the source
}

func newImport() *cobra.Command {
	var f importFlags
	cmd := &cobra.Command{
		Use:     "import FILE | - | redis://HOST[:PORT]",
		Aliases: []string{"restore"},
		Short:   "Load an RDB file or a backup, or copy a running Redis",
		Long: `Load the data of Redis, Valkey or an Understudy backup into the cluster, with all
databases and expiry times. The cluster must be empty, unless you add --replace.

A FILE is an RDB file, which may be compressed with gzip. It is checked completely before
anything is written. With -, the file is read from standard input and checked as it loads.

A URL has the form redis://[user:password@]host[:port], or rediss:// for TLS. The password
can also come from REDISCLI_AUTH or --source-password-file. The import copies the server,
or every master of its Redis Cluster, and then follows its writes. To switch over, stop the
writers, wait until the lag is 0, press Ctrl-C, and start the clients on the new address.
If the server refuses replication, its keys are scanned once instead.

The exit code is 0 if everything was imported, 3 if something that Understudy cannot hold
was left out, 130 if the import was interrupted before it was complete, and 1 on failure.`,
		Example: `  understudy import --check dump.rdb
  understudy import dump.rdb --addr 10.0.0.1:7100
  understudy import backup.rdb --users backup.rdb.acl
  understudy import -                    # from a pipe, such as zstd -dc dump.rdb.zst
  understudy import redis://10.0.0.9:6379`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	flags := cmd.Flags()
	f.add(flags)
	f.timeout = time.Minute
	timeout := flags.Lookup("timeout")
	timeout.DefValue, timeout.Usage = f.timeout.String(), "time for which the cluster or the source may be unavailable"
	flags.BoolVar(&f.check, "check", false, "only read the source and report what it holds; needs no cluster")
	flags.BoolVar(&f.replace, "replace", false, "allow a cluster that holds keys; imported keys overwrite those of the same name, and others stay")
	flags.StringVar(&f.users, "users", "", "ACL file whose users to create or replace after the keys, such as FILE.acl of a backup")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON, and progress as JSON lines on standard error")
	flags.BoolVar(&f.once, "once", false, "with a URL, exit after catching up instead of following until interrupted")
	flags.BoolVar(&f.scan, "scan", false, "with a URL, use SCAN and DUMP instead of replication")
	flags.StringVar(&f.passwordFile, "source-password-file", "", "file with the password of the source")
	flags.StringVar(&f.ca, "source-tls-ca", "", "PEM file of the CA that signed the source's certificate (default: the system's CAs)")
	flags.StringVar(&f.cert, "source-tls-cert", "", "PEM file of the client certificate for the source")
	flags.StringVar(&f.key, "source-tls-key", "", "PEM file of the private key for --source-tls-cert")
	notFromEnvironment(flags, "check", "replace", "users", "once", "scan")
	return cmd
}

var urlPrefix = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)

// An importJob runs an import from a source that has been opened.
type importJob func(context.Context, *importer.Importer) (importer.Report, error)

func (f *importFlags) run(cmd *cobra.Command, source string) error {
	ctx, errs := cmd.Context(), cmd.ErrOrStderr()
	if f.check && f.replace {
		return usage(errors.New("--replace has no effect with --check, which writes nothing"))
	}
	users, err := f.readUsers()
	if err != nil {
		return usage(err)
	}
	var job importJob
	if urlPrefix.MatchString(source) {
		job, err = f.openServer(source)
	} else {
		var file io.Reader = cmd.InOrStdin()
		if source != "-" {
			opened, err := os.Open(source)
			if err != nil {
				return usage(explainMissingFile(source, err))
			}
			defer opened.Close()
			file = opened
		}
		job, err = f.openFile(cmd, source, file)
	}
	if errors.Is(err, importer.ErrInterrupted) {
		return &exitError{code: exitInterrupted, cause: err}
	} else if err != nil {
		return usage(err)
	}
	work := func(cluster importer.Cluster) error {
		progress := newImportProgress(errs, f.json)
		im := importer.New(importer.Options{Cluster: cluster, Replace: f.replace, Timeout: f.timeout, Notify: progress.notify})
		began, stop := time.Now(), progress.watch(ctx, im, f.once)
		report, err := job(ctx, im)
		stop()
		result := importResult{Report: report, Check: f.check, Seconds: time.Since(began).Seconds()}
		if err == nil {
			err = f.judge(report)
		}
		if err == nil && cluster != nil {
			if err := im.SetUsers(context.WithoutCancel(ctx), users); err != nil {
				return f.finish(cmd.OutOrStdout(), result, fmt.Errorf("the keys were imported, but the users were not: %w", err))
			}
		}
		if err == nil {
			result.Users = len(users)
		}
		return f.finish(cmd.OutOrStdout(), result, f.withOutcome(report, err))
	}
	if f.check {
		return work(nil)
	}
	return f.with(ctx, errs, func(_ context.Context, c *client.Client) error { return work(c) })
}

var hostAndPort = regexp.MustCompile(`^[^/]+:\d+$`)

func explainMissingFile(name string, err error) error {
	if errors.Is(err, os.ErrNotExist) && hostAndPort.MatchString(name) {
		return errors.New("there is no such file; to copy a running Redis, put redis:// before its address")
	}
	return err
}

func (f *importFlags) readUsers() ([]directory.User, error) {
	if f.users == "" {
		return nil, nil
	}
	file, err := os.Open(f.users)
	if err != nil {
		return nil, fmt.Errorf("--users: %w", err)
	}
	defer file.Close()
	users, err := importer.ReadUsers(file)
	if err != nil {
		return nil, fmt.Errorf("--users %s: %w", f.users, err)
	}
	return users, nil
}

func (f *importFlags) openFile(cmd *cobra.Command, name string, r io.Reader) (importJob, error) {
	if f.once || f.scan || f.passwordFile+f.ca+f.cert+f.key != "" {
		return nil, errors.New("--once, --scan and the --source flags apply only to a redis:// URL")
	}
	if name == "-" {
		if in, is := r.(*os.File); is && terminal.File(in) != nil {
			return nil, errors.New("standard input is a terminal; pipe an RDB file into it, or name the file")
		}
		name = "standard input"
	} else if _, err := os.Stat(name + ".acl"); err == nil && f.users == "" && !f.json {
		fmt.Fprintf(cmd.ErrOrStderr(), "The users in %[1]s.acl are not imported unless you add --users %[1]s.acl\n", name)
	}
	file, err := importer.OpenFile(cmd.Context(), name, r)
	return func(ctx context.Context, im *importer.Importer) (importer.Report, error) { return im.File(ctx, file) }, err
}

func (f *importFlags) openServer(url string) (importJob, error) {
	password := os.Getenv("REDISCLI_AUTH")
	if f.passwordFile != "" {
		text, err := os.ReadFile(f.passwordFile)
		if err != nil {
			return nil, fmt.Errorf("--source-password-file: %w", err)
		}
		password = strings.TrimRight(string(text), "\r\n")
	}
	source, err := importer.ParseURL(url, password)
	if err != nil {
		return nil, err
	}
	mode := importer.Follow
	if f.scan {
		mode = importer.Scan
	} else if f.once {
		mode = importer.Once
	}
	return func(ctx context.Context, im *importer.Importer) (importer.Report, error) {
		return im.Redis(ctx, source, mode)
	}, f.secureSource(source.TLS)
}

// secureSource adds the certificates of the flags to the TLS configuration of a source, which may be nil.
func (f *importFlags) secureSource(config *tls.Config) error {
	switch {
	case config == nil && f.ca+f.cert+f.key != "":
		return errors.New("--source-tls-ca, --source-tls-cert and --source-tls-key need a rediss:// URL")
	case (f.cert == "") != (f.key == ""):
		return errors.New("--source-tls-cert and --source-tls-key must be given together")
	case f.cert != "":
		pair, err := tls.LoadX509KeyPair(f.cert, f.key)
		if err != nil {
			return fmt.Errorf("--source-tls-cert and --source-tls-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if f.ca != "" {
		text, err := os.ReadFile(f.ca)
		if err != nil {
			return fmt.Errorf("--source-tls-ca: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return fmt.Errorf("--source-tls-ca: %s contains no PEM certificate", f.ca)
		}
	}
	return nil
}

// judge returns an error if an import has stopped following a source too early.
func (f *importFlags) judge(r importer.Report) error {
	switch {
	case r.Followed == nil:
		return nil
	case r.Followed.StillWritten && !f.once:
		return fmt.Errorf("%w while Redis was still receiving writes, so its latest writes are missing", importer.ErrInterrupted)
	case !r.Followed.CaughtUp:
		return errors.New("some keys kept changing while they were copied again, so they may be outdated")
	}
	return nil
}

// withOutcome adds to a failure what has been written, and how to continue.
func (f *importFlags) withOutcome(r importer.Report, err error) error {
	_, refused := errors.AsType[*importer.NotEmptyError](err)
	switch {
	case err == nil || f.check || refused:
		return err
	case !r.Started:
		return fmt.Errorf("%w\nNothing was written", err)
	case r.Followed != nil:
		return fmt.Errorf("%w\nThe cluster holds an earlier state of the source. If Redis still has the data and no client has switched over, "+
			"run FLUSHALL on the cluster and import again", err)
	}
	return fmt.Errorf("%w\nThe cluster holds a part of the data: %s confirmed. To finish, run the import again with --replace, "+
		"which overwrites each key and so doubles nothing. To undo it in a cluster that was empty, run FLUSHALL",
		err, importer.Count(r.Written, "key"))
}

// finish prints the result, and returns the error that sets the exit code.
func (f *importFlags) finish(out io.Writer, result importResult, failure error) error {
	var err error
	if result.Complete = failure == nil && len(result.LeftOut) == 0; failure != nil {
		result.Error = failure.Error()
	}
	if f.json {
		err = json.NewEncoder(out).Encode(result)
	} else if failure == nil || result.Followed != nil {
		err = result.print(out)
	}
	switch {
	case errors.Is(failure, importer.ErrInterrupted):
		return &exitError{code: exitInterrupted, cause: failure}
	case failure == nil && err == nil && !result.Complete:
		return &exitError{code: exitLeftOut}
	}
	return cmp.Or(failure, err)
}
