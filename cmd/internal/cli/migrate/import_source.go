package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/importer"
)

var urlPrefix = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)

// An importJob runs an import from a source that has been opened.
type importJob func(context.Context, *importer.Importer) (importer.Report, error)

// open prepares the import of the sources. The caller must call closeAll, even after an error.
func (f *importFlags) open(ctx context.Context, cmd *cobra.Command, sources []string) (job importJob, closeAll func(), err error) {
	var opened []*os.File
	closeAll = func() {
		for _, file := range opened {
			file.Close()
		}
	}
	if len(sources) == 0 {
		return importNoKeys, closeAll, nil
	}
	if urlPrefix.MatchString(sources[0]) {
		job, err = f.openServer(sources[0])
		return job, closeAll, err
	}
	files := make([]*importer.File, len(sources))
	for i, name := range sources {
		r := cmd.InOrStdin()
		if name != "-" {
			file, err := os.Open(name)
			if err != nil {
				return nil, closeAll, explainMissingFile(name, err)
			}
			opened = append(opened, file)
			r = file
		}
		if files[i], err = f.openFile(ctx, cmd.ErrOrStderr(), name, r); err != nil {
			return nil, closeAll, err
		}
	}
	job = func(ctx context.Context, im *importer.Importer) (importer.Report, error) {
		return im.Files(ctx, files...)
	}
	return job, closeAll, nil
}

func importNoKeys(context.Context, *importer.Importer) (importer.Report, error) {
	return importer.Report{Databases: []importer.Database{}, LeftOut: []importer.Omission{}, Warnings: []string{}}, nil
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

func (f *importFlags) openFile(ctx context.Context, errs io.Writer, name string, r io.Reader) (*importer.File, error) {
	if name == "-" {
		if in, is := r.(*os.File); is && terminal.File(in) != nil {
			return nil, errors.New("standard input is a terminal; pipe an RDB file into it, or name the file")
		}
		name = "standard input"
	} else if users := metadataFile(name, ".acl"); users != "" && f.users == "" && !f.json && !f.keepExisting {
		fmt.Fprintf(errs, "The users in %[1]s are not imported unless you add --users %[1]s\n", users)
	}
	return importer.OpenFile(ctx, name, r)
}

// sourcePassword returns the password that applies if the URL has none.
func (f *importFlags) sourcePassword() (string, error) {
	if f.passwordFile == "" {
		return os.Getenv("REDISCLI_AUTH"), nil
	}
	file, err := os.Open(f.passwordFile)
	if err != nil {
		return "", fmt.Errorf("--source-password-file: %w", err)
	}
	defer file.Close()
	password, err := importer.ReadPassword(file)
	if err != nil {
		return "", fmt.Errorf("--source-password-file %s: %w", f.passwordFile, err)
	}
	return password, nil
}

func (f *importFlags) openServer(url string) (importJob, error) {
	password, err := f.sourcePassword()
	if err != nil {
		return nil, err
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
		cert, certErr := readPEM(f.cert)
		key, keyErr := readPEM(f.key)
		pair, err := tls.X509KeyPair(cert, key)
		if err = cmp.Or(certErr, keyErr, err); err != nil {
			return fmt.Errorf("--source-tls-cert and --source-tls-key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if f.ca != "" {
		text, err := readPEM(f.ca)
		if err != nil {
			return fmt.Errorf("--source-tls-ca: %w", err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return fmt.Errorf("--source-tls-ca: %s contains no PEM certificate", f.ca)
		}
	}
	return nil
}

// readPEM reads a file without the byte order mark that would hide its first block.
func readPEM(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	return bytes.TrimPrefix(text, []byte("\ufeff")), err
}
