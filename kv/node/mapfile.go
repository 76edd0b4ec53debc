package node

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// mapPrefix begins the name of each file that holds a cluster map. The map's epoch follows.
const mapPrefix = "map-"

// ErrNoMap is the error of [LoadMap] for a disk without a map.
var ErrNoMap = errors.New("the data directory has no cluster map")

// A FileReader reads the sealed files of a node that has not started.
type FileReader interface {
	List() ([]string, error)
	Read(name string, piece int) actors.FileRead
}

// A FileWriter writes the files of a node that has not started.
type FileWriter interface {
	Write(name string, piece []byte) (pieces int, err error)
	Seal(name string) (pieces int, err error)
	Remove(name string) error
}

// LoadMap returns the newest map among the files that can be read. A node may start with a map of any epoch that names
// it, since the groups' initial voters never change. The other nodes then send it a newer map.
func LoadMap(files FileReader) (ring.Map, error) {
	names, err := files.List()
	if err != nil {
		return ring.Map{}, err
	}
	failure := ErrNoMap
	for _, epoch := range slices.Backward(mapEpochs(names)) {
		s, err := readState(files, epoch)
		if err == nil {
			return s.Map, nil
		}
		failure = fmt.Errorf("cannot read the cluster map from file %s: %w", mapName(epoch), err)
	}
	return ring.Map{}, failure
}

// LoadUsers returns the users that were saved with the newest readable map. It reports damage if there may be a newer
// map, which could have other users.
func LoadUsers(files FileReader) (users directory.Users, damaged bool) {
	names, _ := files.List() // LoadMap reports the error
	for _, epoch := range slices.Backward(mapEpochs(names)) {
		s, err := readState(files, epoch)
		if err == nil {
			return s.Users, damaged
		}
		damaged = damaged || epoch > 1 // the first map has no users
	}
	return directory.Users{}, damaged
}

func readFile(files FileReader, name string) ([]byte, error) {
	var b []byte
	for piece, pieces := 0, 1; piece < pieces && len(b) <= ring.MaxMapBytes; piece++ {
		read := files.Read(name, piece)
		if read.Err != nil {
			return nil, read.Err
		}
		b, pieces = append(b, read.Data...), read.Pieces
	}
	return b, nil
}

// SaveMap makes m durable, replacing any file with the same epoch.
func SaveMap(files FileWriter, m ring.Map) error { return SaveState(files, directory.State{Map: m}) }

// SaveState is [SaveMap] for a map with its users.
func SaveState(files FileWriter, s directory.State) error {
	name := mapName(s.Map.Epoch)
	if err := files.Remove(name); err != nil {
		return err
	}
	for piece := range slices.Chunk(s.AppendTo(nil), actors.MaxPieceBytes) {
		if _, err := files.Write(name, piece); err != nil {
			return err
		}
	}
	_, err := files.Seal(name)
	return err
}

func mapName(epoch uint64) string { return mapPrefix + strconv.FormatUint(epoch, 10) }

// mapEpochs returns the epochs of the maps among the files, sorted.
func mapEpochs(files []string) (epochs []uint64) {
	for _, name := range files {
		epoch, _ := strconv.ParseUint(strings.TrimPrefix(name, mapPrefix), 10, 64)
		if name == mapName(epoch) {
			epochs = append(epochs, epoch)
		}
	}
	slices.Sort(epochs)
	return epochs
}

// mapWriterName is the name of the [mapWriter] of a node.
const mapWriterName = "maps"

// mapRetryPause is how long a mapWriter waits after a disk failure.
const mapRetryPause = time.Second

// mapStored notifies the node that a map with these values is durable.
type mapStored struct {
	Level, UsersVersion uint64
	Groups              int // not counting the directory group
}

// retryMap ends the pause after a failure.
type retryMap struct{}

// A mapWriter is the actor that keeps the newest map on disk. It is sent each [directory.State], and skips states that
// are superseded while it writes. When a file is sealed, it removes the older files except its base. A failure halts
// nothing: an old map only makes the next start slower.
type mapWriter struct {
	owner   actors.Ref
	first   uint64 // epoch of the map with which the node started
	newest  directory.State
	writing directory.State // zero while there is nothing to do
	onDisk  []uint64        // the epochs of the map files on disk
	warned  bool

	base     mapBase // the base of the newest file that this process has sealed
	nextBase mapBase // the base of the file that is being written
}

// Receive handles one message.
func (w *mapWriter) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started, retryMap:
		w.begin(ctx)
	case directory.State:
		w.newest = m
		if w.writing.Map.Epoch == 0 {
			w.begin(ctx)
		}
	case actors.FilesListed:
		w.onDisk = mapEpochs(m.Files)
		switch saved := w.writing.Map.Epoch == w.first && slices.Contains(w.onDisk, w.first); {
		case m.Err != nil:
			w.finish(ctx, m.Err)
		case saved && len(w.onDisk) == 1:
			w.finish(ctx, nil)
		case saved:
			ctx.Disk().ReadFile(mapName(w.first), 0) // to learn which older file is its base
		default:
			w.write(ctx)
		}
	case actors.FileRead:
		if m.Err != nil { // an older file may be needed, so all stay until the next one is sealed
			w.onDisk = nil
		}
		w.nextBase = mapBase{epoch: baseEpochOf(m.Data)}
		w.finish(ctx, nil)
	case actors.FileSealed:
		if m.Err != nil {
			ctx.Disk().RemoveFile(m.File)
		}
		w.finish(ctx, m.Err)
	}
}

func (w *mapWriter) begin(ctx actors.Context) {
	w.writing = w.newest
	ctx.Disk().ListFiles()
}

func (w *mapWriter) write(ctx actors.Context) {
	name := mapName(w.writing.Map.Epoch)
	if slices.Contains(w.onDisk, w.writing.Map.Epoch) {
		ctx.Disk().RemoveFile(name) // it could not be read at the start
	}
	var file []byte
	file, w.nextBase = w.base.encode(w.writing)
	for piece := range slices.Chunk(file, actors.MaxPieceBytes) {
		ctx.Disk().WriteFile(name, piece)
	}
	ctx.Disk().SealFile(name)
}

func (w *mapWriter) finish(ctx actors.Context, err error) {
	if err != nil {
		if !w.warned {
			ctx.Log().Warn("cannot write the cluster map to disk; retrying", "error", err)
		}
		w.warned = true
		ctx.After(mapRetryPause, retryMap{})
		return
	}
	stored := w.writing.Map
	w.writing, w.warned, w.base = directory.State{}, false, w.nextBase
	for _, epoch := range w.onDisk {
		if epoch < stored.Epoch && epoch != w.base.epoch {
			ctx.Disk().RemoveFile(mapName(epoch))
		}
	}
	ctx.Send(w.owner, mapStored{stored.Level, stored.UsersVersion, len(stored.Owners)})
	if w.newest.Map.Epoch > stored.Epoch {
		w.begin(ctx)
	}
}
