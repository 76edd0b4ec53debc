package disk

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/actors"
)

const identityFile = "identity"

// heading is the first line of an identity file.
const (
	headingOfAny = "understudy data directory, format "
	heading      = headingOfAny + "2"
)

// maxIdentityBytes is far more than any identity file has.
const maxIdentityBytes = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrForeign is wrapped by the error of [Open] for a directory that belongs to another
// node or cluster.
var ErrForeign = errors.New("foreign data directory")

// A foreignError matches [ErrForeign] without including that error's text in its message.
type foreignError struct{ text string }

func (e foreignError) Error() string        { return e.text }
func (e foreignError) Is(target error) bool { return target == ErrForeign }

// A label is the content of an identity file.
type label struct {
	Identity
	directory   uint32 // random ID that distinguishes this directory from a replacement
	incarnation uint64
	logs        []listing // sorted by name
}

// A listing records that a log exists, and its salt. It lets recovery detect a missing log, and distinguish the frames
// of a damaged log from unrelated data.
type listing struct {
	name string
	salt uint64
}

// Check returns an error if id, the identity of the directory dir, differs from want.
func (id Identity) Check(dir string, want Identity) error {
	if id.Cluster != want.Cluster {
		return foreignError{fmt.Sprintf("data directory %s belongs to cluster %016x, not to cluster %016x. Choose another directory, or "+
			"start the node with its original cluster flags", dir, id.Cluster, want.Cluster)}
	}
	if id.Node != want.Node {
		return foreignError{fmt.Sprintf("data directory %s belongs to node %d of this cluster, not to node %d. Choose another directory, "+
			"or start the node with its original ID", dir, id.Node, want.Node)}
	}
	return nil
}

// appendTo appends the text of the file.
func (l label) appendTo(b []byte) []byte {
	start := len(b)
	b = append(b, heading+"\n"...)
	b = fmt.Appendf(b, "cluster %016x\n", l.Cluster)
	b = fmt.Appendf(b, "node %d\n", uint64(l.Node))
	b = fmt.Appendf(b, "directory %08x\n", l.directory)
	b = fmt.Appendf(b, "incarnation %d\n", l.incarnation)
	for _, log := range l.logs {
		b = fmt.Appendf(b, "log %s %016x\n", log.name, log.salt)
	}
	return fmt.Appendf(b, "crc32c %08x\n", crc32.Checksum(b[start:], castagnoli))
}

// readLabel reads an identity file.
func readLabel(path string) (label, error) {
	info, err := os.Stat(path)
	if err != nil {
		return label{}, err
	}
	if info.Size() > maxIdentityBytes {
		return label{}, errIdentity(path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return label{}, err
	}
	if l, ok := decodeLabel(b); ok {
		return l, nil
	}
	if first, _, _ := strings.Cut(string(b), "\n"); first != heading && strings.HasPrefix(first, headingOfAny) {
		return label{}, fmt.Errorf("%s begins with %q, but this release expects %q. Start the release that wrote it",
			path, first, heading)
	}
	return label{}, errIdentity(path)
}

func errIdentity(path string) error {
	return fmt.Errorf("identity file %s is damaged, so the node that owns this data is unknown. Restore the file, or leave the node "+
		"stopped. See docs/operate/troubleshooting.md", path)
}

// decodeLabel parses an identity file, and reports whether it is exactly what appendTo writes.
func decodeLabel(b []byte) (l label, ok bool) {
	lines := bytes.Split(b, []byte("\n"))
	if len(lines) < 7 {
		return label{}, false
	}
	var node, directory uint64
	for i, into := range []struct {
		format string
		value  *uint64
	}{{"cluster %x", &l.Cluster}, {"node %d", &node}, {"directory %x", &directory}, {"incarnation %d", &l.incarnation}} {
		if _, err := fmt.Sscanf(string(lines[1+i]), into.format, into.value); err != nil {
			return label{}, false
		}
	}
	l.Node, l.directory = actors.NodeID(node), uint32(directory)
	for _, line := range lines[5 : len(lines)-2] {
		var log listing
		if _, err := fmt.Sscanf(string(line), "log %s %x", &log.name, &log.salt); err != nil {
			return label{}, false
		}
		l.logs = append(l.logs, log)
	}
	return l, slices.IsSortedFunc(l.logs, compareNames) && bytes.Equal(l.appendTo(nil), b)
}

// A registry is the identity file of an open data directory.
type registry struct {
	volume Volume
	path   string

	mu    sync.Mutex
	label label
}

// incarnation returns how often the directory has been opened.
func (r *registry) incarnation() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.label.incarnation
}

// directory returns the random number of the directory.
func (r *registry) directory() uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.label.directory
}

// find returns the salt of a log, and whether the identity file lists the log.
func (r *registry) find(log string) (salt uint64, listed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, listed := r.label.find(log)
	if !listed {
		return 0, false
	}
	return r.label.logs[at].salt, true
}

// find returns the position of a log in l.logs, or the position at which to insert it.
func (l label) find(log string) (at int, listed bool) {
	return slices.BinarySearchFunc(l.logs, listing{name: log}, compareNames)
}

func compareNames(a, b listing) int { return strings.Compare(a.name, b.name) }

// names returns the names of the logs.
func (r *registry) names() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, log := range r.label.logs {
		names = append(names, log.name)
	}
	return names
}

// list durably adds a log to the identity file.
func (r *registry) list(log listing) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, listed := r.label.find(log.name)
	if listed {
		return nil
	}
	next := r.label
	next.logs = slices.Insert(slices.Clone(next.logs), at, log)
	return r.replace(next)
}

// unlist durably removes a log from the identity file.
func (r *registry) unlist(log string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, listed := r.label.find(log)
	if !listed {
		return nil
	}
	next := r.label
	next.logs = slices.Delete(slices.Clone(next.logs), at, at+1)
	return r.replace(next)
}

// replace durably replaces the identity file with next. The caller must hold the lock or have exclusive access to r.
func (r *registry) replace(next label) error {
	err := replaceFile(r.volume, r.path, next.appendTo(nil))
	if err == nil {
		r.label = next
	}
	return err
}
