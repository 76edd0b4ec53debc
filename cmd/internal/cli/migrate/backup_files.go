package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/backup"
)

// A backupTarget is where a backup goes. The backup is first written to a temporary file, so that a failure leaves the
// target as it was. If the path is a symbolic link, the backup replaces or creates the file that it points to. A pipe, a device or
// a name such as /dev/stdout is treated like "-".
type backupTarget struct {
	file   *os.File
	dir    string    // the directory of the temporary file
	path   string    // the target from the command line; empty for a dated name in dir
	real   string    // path without symbolic links, if the file is renamed to it
	stream io.Writer // receives a copy of the temporary file; nil if that file is renamed instead
	device *os.File  // the stream, unless that is standard output
}

func newBackupTarget(name string, stdout, stderr io.Writer, f *backupFlags) (*backupTarget, error) {
	t := &backupTarget{dir: f.spool, path: name}
	info, err := os.Stat(name)
	isDir := name != "-" && err == nil && info.IsDir()
	switch {
	case name == "":
		return nil, errors.New("the file name is empty")
	case f.keep > 0 && !isDir:
		return nil, fmt.Errorf("--keep needs a directory, and %s is none", name)
	case name == "-":
		t.stream = stdout
	case isDir:
		t.dir, t.path = name, ""
	default:
		if err := t.locate(info, stdout); err != nil {
			return nil, err
		}
	}
	if err := t.createFile(stderr); err != nil {
		t.device.Close()
		return nil, err
	}
	return t, nil
}

// locate finds out whether the path is a file to replace, or a stream. The path's info is nil if it does not exist.
func (t *backupTarget) locate(info fs.FileInfo, stdout io.Writer) error {
	real, isDescriptor, err := followLinks(t.path)
	if err != nil {
		return err
	}
	isStream := isDescriptor || (info != nil && !info.Mode().IsRegular()) // a pipe or a device must not be replaced
	switch {
	case !isStream:
		t.real, t.dir = real, filepath.Dir(real)
	case writesTo(stdout, info):
		t.stream = stdout
	default:
		flags := os.O_WRONLY
		if info != nil && info.Mode().IsRegular() {
			flags |= os.O_APPEND // with >, the shell has truncated it; with >>, its content must stay
		}
		t.device, err = os.OpenFile(t.path, flags, 0)
		t.stream = t.device
	}
	return err
}

// createFile creates the temporary file, unless the stream is unfit for a backup.
func (t *backupTarget) createFile(stderr io.Writer) (err error) {
	switch {
	case t.stream == nil:
		t.file, err = createPartial(t.dir)
	case terminal.File(t.stream) != nil:
		return fmt.Errorf("%s is a terminal; redirect it, or give a file name", describeTarget(t.path))
	case writesTo(stderr, infoOf(t.stream)):
		return fmt.Errorf("%s also receives standard error, whose messages would damage the backup; send them elsewhere", describeTarget(t.path))
	default:
		var scratch backup.Scratch
		scratch, err = backup.NewScratch(t.dir)
		t.file = scratch.File
	}
	if pathErr, is := errors.AsType[*fs.PathError](err); is {
		return fmt.Errorf("cannot create a file in %s: %w", cmp.Or(t.dir, os.TempDir()), pathErr.Err)
	}
	return err
}

func describeTarget(name string) string {
	if name == "-" {
		return "standard output"
	}
	return name
}

// infoOf describes the file behind w, or returns nil if there is none.
func infoOf(w io.Writer) fs.FileInfo {
	file, _ := w.(*os.File)
	info, _ := file.Stat() // a nil file returns an error
	return info
}

// writesTo reports whether the output of w ends up in a file, pipe or socket. Nothing ends up in /dev/null.
func writesTo(w io.Writer, target fs.FileInfo) bool {
	return os.SameFile(infoOf(w), target) && target.Mode()&fs.ModeCharDevice == 0
}

// descriptorDirectory matches the directories in which the system lists the open files of a process.
var descriptorDirectory = regexp.MustCompile(`^(/dev|/proc/\d+(/task/\d+)?)/fd$`)

// maxLinks is the longest chain of symbolic links that Linux follows.
const maxLinks = 40

// followLinks returns the file behind a path, even if it does not exist yet, so that the file is replaced and not a
// link to it. It stops at the name of an open descriptor, such as /dev/fd/1.
func followLinks(name string) (path string, isDescriptor bool, err error) {
	path = name
	for range maxLinks {
		written, base := filepath.Split(path)
		dir, err := filepath.EvalSymlinks(cmp.Or(written, "."))
		if pathErr, is := errors.AsType[*fs.PathError](err); is {
			err = pathErr.Err
		}
		if err != nil {
			return "", false, fmt.Errorf("cannot create a file in %s: %w", filepath.Clean(written), err)
		}
		path = filepath.Join(dir, base)
		if descriptorDirectory.MatchString(dir) {
			return path, true, nil
		}
		next, err := os.Readlink(path)
		if err != nil {
			return path, false, nil
		}
		if !filepath.IsAbs(next) {
			next = dir + "/" + next // Join would resolve ".." without regard to links
		}
		path = next
	}
	return "", false, fmt.Errorf("%s: %w", name, syscall.ELOOP)
}

// isStandardOutput reports whether the backup goes where the report would otherwise go.
func (t *backupTarget) isStandardOutput() bool { return t.stream != nil && t.device == nil }

// name returns the name of a backup that began at some time.
func (t *backupTarget) name(began time.Time) string {
	return cmp.Or(t.path, datedPath(t.dir, began))
}

// metadata returns the default of --metadata, which is empty for a stream.
func (t *backupTarget) metadata(name string) string {
	if t.stream != nil {
		return ""
	}
	return name
}

// commit renames the complete file to the target, or copies it to the stream.
func (t *backupTarget) commit(ctx context.Context, name string) error {
	if t.stream == nil {
		path := cmp.Or(t.real, name)
		return backup.Retire(path, func() error { return replaceWith(t.file, path) })
	}
	defer context.AfterFunc(ctx, func() { t.file.Close() })()
	_, err := io.Copy(t.stream, io.NewSectionReader(t.file, 0, 1<<62))
	return err
}

// discard removes the temporary file, unless it has been renamed.
func (t *backupTarget) discard() {
	if t.stream != nil {
		t.device.Close()
		backup.Scratch{File: t.file}.Close()
		return
	}
	t.file.Close()
	os.Remove(t.file.Name())
}

// saveMetadata writes the settings and the users. If the users could not be read, it keeps an earlier backup's users
// file.
func saveMetadata(prefix string, report *backupReport, users []byte, known bool) error {
	settings, err := json.MarshalIndent(report, "", "  ")
	if err == nil {
		err = replaceFile(prefix+".json", append(settings, '\n'))
	}
	switch {
	case err != nil || !known:
		return err
	case len(users) > 0:
		return replaceFile(prefix+".acl", users)
	}
	return removeIfPresent(prefix + ".acl")
}

func removeIfPresent(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
