package node

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/ring"
)

// mapPrefix begins the name of each file that holds a cluster map. Its epoch follows.
const mapPrefix = "map-"

// ErrNoMap is the error of [LoadMap] for a disk without a map.
var ErrNoMap = errors.New("the data directory holds no cluster map")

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

// LoadMap returns the newest map among the files that can be read. A node may start with a map of
// any epoch that names it, since founders never change: the others tell it a newer one.
func LoadMap(files FileReader) (ring.Map, error) {
	names, err := files.List()
	if err != nil {
		return ring.Map{}, err
	}
	failure := ErrNoMap
	for _, epoch := range slices.Backward(mapEpochs(names)) {
		m, err := readMap(files, mapName(epoch))
		if err == nil {
			return m, nil
		}
		failure = fmt.Errorf("the cluster map in the file %s cannot be read: %w", mapName(epoch), err)
	}
	return ring.Map{}, failure
}

func readMap(files FileReader, name string) (ring.Map, error) {
	var b []byte
	for piece, pieces := 0, 1; piece < pieces && len(b) <= ring.MaxMapBytes; piece++ {
		read := files.Read(name, piece)
		if read.Err != nil {
			return ring.Map{}, read.Err
		}
		b, pieces = append(b, read.Data...), read.Pieces
	}
	return ring.DecodeMap(b)
}

// SaveMap makes m durable, in the place of a file of the same epoch.
func SaveMap(files FileWriter, m ring.Map) error {
	name := mapName(m.Epoch)
	if err := files.Remove(name); err != nil {
		return err
	}
	for piece := range slices.Chunk(m.AppendTo(nil), actors.MaxPieceBytes) {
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
