package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A directory may hold the files of several followers, as when they were copied to one bucket. That is harmless if they
// have followed the same logs. This file finds the generations that contradict each other.

// ErrConflict means that two generations hold different writes for the same time.
var ErrConflict = errors.New("hold different writes for the same time, as if a cluster and a copy of it were both archived")

// identify takes the cluster's identity from the generations. If they belong to several clusters, the error lists the
// files of each.
func (a *Archive) identify(found []*generation) error {
	var clusters []header
	for _, g := range found {
		isKnown := slices.ContainsFunc(clusters, func(h header) bool { return h.cluster == g.header.cluster })
		if g.header.cluster != 0 && !isKnown {
			clusters = append(clusters, g.header)
			a.Cluster, a.Name = g.header.cluster, g.header.name
		}
	}
	if len(clusters) <= 1 {
		return nil
	}
	var text strings.Builder
	for _, h := range clusters {
		fmt.Fprintf(&text, "\n  %q with ID %016x, from %s:", h.name, h.cluster, h.created.UTC().Format(time.RFC3339))
		for _, g := range found {
			if g.header.cluster == h.cluster {
				text.WriteString(" " + g.id.pattern())
			}
		}
	}
	return fmt.Errorf("the directory mixes the archives of %d clusters; move the files of each to a directory of their own:%s", len(clusters), &text)
}

// compare returns an [ErrConflict] if two generations differ at their last common moment up to a stamp. Two logs are equal
// up to an entry if it has the same index and stamp in both. Damage is not an error here, and shortens its generation.
func (a *Archive) compare(g, other *generation, upTo raft.Stamp, progress Progress) error {
	at := min(upTo, g.state.last.cut, other.state.last.cut)
	if g == other || at < max(g.began, other.began) || a.isHandover(g, other) || a.isHandover(other, g) {
		return nil
	}
	var moments [2]*Moment
	for i, each := range []*generation{g, other} {
		m, err := each.index(a.files, at, at, progress)
		if isFileError(err) {
			return nil
		}
		if err != nil {
			return err
		}
		moments[i] = m
	}
	for p := range min(len(moments[0].ends), len(moments[1].ends)) {
		x, y := moments[0].ends[p], moments[1].ends[p]
		indexDiffers := x.Index != 0 && y.Index != 0 && x.Index != y.Index
		stampDiffers := x.Stamp != 0 && y.Stamp != 0 && x.Stamp != y.Stamp
		if indexDiffers || stampDiffers {
			return fmt.Errorf("the files %s and %s %w; move one of the two sets elsewhere", g.id.pattern(), other.id.pattern(), ErrConflict)
		}
	}
	return nil
}

// isHandover reports whether next is the only generation that can have replaced g. One follower has then written both.
func (a *Archive) isHandover(g, next *generation) bool {
	isRival := func(other *generation) bool {
		return other != g && other != next && (other.id.number == g.id.number || other.id.number == next.id.number)
	}
	return g.state.ending == replaced && next.id.number == g.id.number+1 && !slices.ContainsFunc(a.generations, isRival)
}
