package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// A restart without flags must not take away a node's protection. So serve stores the flags that protect a node in the
// data directory, in a file of this name. The file holds only paths, never a secret. It leaves out --secret-optional,
// because omitting that flag is how a node starts to require the secret.
const settingsNote = "settings"

// A rememberedFile is a flag whose path is remembered.
type rememberedFile struct {
	flag string
	path *string
}

func (f *serveFlags) tlsFiles() []rememberedFile {
	return []rememberedFile{{"tls-cert", &f.tls.Cert}, {"tls-key", &f.tls.Key}, {"tls-ca", &f.tls.CA}}
}

func (f *serveFlags) rememberedFiles() []rememberedFile {
	return append([]rememberedFile{
		{"secret-file", (*string)(&f.secret.File)}, {"password-file", (*string)(&f.settings.password)},
	}, f.tlsFiles()...)
}

// recall completes the flags with the settings of the previous start. It returns the function that records the
// settings of this start, once the process owns the data directory.
func (f *serveFlags) recall(log *slog.Logger) (record func(*disk.Store) error, err error) {
	var previous map[string]string
	if _, err := disk.Peek(f.data); err == nil { // package server reports a directory that it cannot use
		if previous, err = readSettings(f.data); err != nil {
			return nil, err
		}
	}
	if err := f.complete(previous); err != nil {
		return nil, cli.Usage(err)
	}
	current, err := f.remembered()
	if err != nil {
		return nil, err
	}
	var recalled []any
	for _, flag := range slices.Sorted(maps.Keys(current)) {
		if !f.given(flag) {
			recalled = append(recalled, flag, current[flag])
		}
	}
	if len(recalled) > 0 {
		log.Info("using settings of the previous start", recalled...)
	}
	return func(store *disk.Store) error {
		stored, err := readSettings(f.data)
		switch {
		case err != nil || maps.Equal(stored, current):
			return err
		case !maps.Equal(stored, previous): // a volume may have been mounted while the process waited for a cluster
			return fmt.Errorf("the settings in data directory %s changed while the node was starting: start it again", f.data)
		}
		return store.WriteNote(settingsNote, current)
	}, nil
}

func readSettings(dir string) (map[string]string, error) {
	note, err := disk.ReadNote(dir, settingsNote)
	if err != nil {
		return nil, fmt.Errorf("cannot read the settings of the previous start, so the node might run unprotected: %w. Delete that "+
			"file, and start the node with its secret, password, TLS and --max-memory flags", err)
	}
	return note.Values, nil
}

// complete sets the flags that were not given to their previous values.
func (f *serveFlags) complete(previous map[string]string) error {
	isOff := func(file rememberedFile) bool { return f.given(file.flag) && *file.path == "" }
	tlsOff := slices.ContainsFunc(f.tlsFiles(), isOff)
	for _, file := range f.rememberedFiles() {
		path, isTLS := previous[file.flag], strings.HasPrefix(file.flag, "tls-")
		if path == "" || f.given(file.flag) || (isTLS && tlsOff) {
			continue
		}
		if err := checkReadableAgain(path); err != nil {
			return fmt.Errorf("the previous start used --%s %q, which %w. Specify the file, or --%[1]s %[4]s to run without this protection",
				file.flag, path, err, cli.NoFile)
		}
		*file.path = path
		// A start that names all three files describes TLS completely, so it gets the default, which is the strictest mode.
		if clients := previous["tls-auth-clients"]; isTLS && clients != "" && !f.given("tls-auth-clients") {
			f.tls.clients = clients
		}
	}
	if !f.given("secret-strict") && f.secret.File != "" && !f.secret.Optional {
		f.secret.Strict = previous["secret-strict"] != ""
	}
	if !f.given("allow-open-ports") {
		f.allowOpen = previous["allow-open-ports"] != "" && !f.protectsAllPorts()
	}
	// A start that names the Sentinel port describes it completely, so it gets the default, which is the stricter mode.
	namesSentinelPort := f.given("advertise-sentinel") || f.given("listen-sentinel")
	if login := previous["sentinel-login"]; login != "" && !f.given("sentinel-login") && !namesSentinelPort {
		f.settings.sentinelLogin = login
	}
	if mode := previous["cluster-mode"]; mode != "" && !f.given("cluster-mode") {
		f.settings.clusterMode = mode
	}
	if size := previous["max-memory"]; size != "" && !f.given("max-memory") {
		return f.settings.memory.limit.Set(size)
	}
	return nil
}

// protectsAllPorts reports whether no port is open, whatever the users are. Such a start ends the permission for open ports,
// so that the permission cannot hide a later loss of the protection.
func (f *serveFlags) protectsAllPorts() bool {
	redisNeedsLogin := f.tls.clients == defaultClientAuth || f.settings.password != ""
	return (f.secret.File != "" && !f.secret.Optional) || (f.tls.Cert != "" && redisNeedsLogin)
}

// checkReadableAgain returns an error if a path no longer leads to the file of the previous start. That is always so
// for a pipe or a file descriptor, because it belongs to one process.
func checkReadableAgain(path string) error {
	const transient = "was a pipe or a file descriptor, and cannot be read again"
	if path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/") {
		return errors.New(transient)
	}
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() {
		return errors.New(transient)
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("cannot be opened: %w", errors.Unwrap(err))
	}
	return file.Close()
}

// remembered returns the settings for the next start. It omits those that have their defaults.
func (f *serveFlags) remembered() (values map[string]string, err error) {
	values = map[string]string{}
	for _, file := range f.rememberedFiles() {
		if *file.path == "" {
			continue
		}
		if values[file.flag], err = absolutePath(*file.path); err != nil {
			return nil, fmt.Errorf("--%s: %w", file.flag, err)
		}
	}
	if f.secret.Strict {
		values["secret-strict"] = "true"
	}
	if (f.allowOpen || f.secret.Optional) && !f.protectsAllPorts() {
		values["allow-open-ports"] = "true"
	}
	if f.tls.clients != defaultClientAuth {
		values["tls-auth-clients"] = f.tls.clients
	}
	if login := f.settings.sentinelLogin; login != "" && login != defaultSentinelLogin {
		values["sentinel-login"] = login
	}
	if mode := f.settings.clusterMode; mode != "" && mode != defaultClusterMode {
		values["cluster-mode"] = mode
	}
	if size := f.settings.memory.limit.bytes; size != 0 {
		values["max-memory"] = strconv.FormatFloat(float64(size)/cli.MiB, 'f', -1, 64) + "MiB"
	}
	return values, nil
}

// absolutePath returns a path that works from any directory. It keeps symbolic links, because they may be how the file
// is rotated. It therefore keeps ".." too, which cannot be resolved without following them.
func absolutePath(path string) (string, error) {
	if !strings.Contains(path, "..") {
		return filepath.Abs(path)
	}
	if filepath.IsAbs(path) {
		return path, nil
	}
	dir, err := os.Getwd()
	return dir + "/" + path, err
}
