package importer

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/store"
)

// A Report says what an import has found and done. It is also valid after a failure.
type Report struct {
	// Server is the program that the data comes from, such as "Redis 7.0.15", if that is known.
	Server     string `json:"server,omitempty"`
	RDBVersion int    `json:"rdbVersion,omitempty"`
	// EvictionPolicy is the maxmemory-policy of a running server, if it reveals that. An import does not set it.
	EvictionPolicy string `json:"evictionPolicy,omitempty"`
	// Keys counts the keys of the file, snapshot or scan that the cluster can hold and that have not expired.
	Keys      int64      `json:"keys"`
	Databases []Database `json:"databases"`
	// Libraries counts the source's function libraries that the cluster holds at the end.
	Libraries int `json:"libraries"`
	// Expired counts the keys that were dropped because their deadline had passed.
	Expired int64 `json:"expired"`
	// NotSelected counts the keys of a file or snapshot that are outside the [Selection].
	NotSelected int64 `json:"notSelected"`
	// DataBytes estimates what the keys count toward the memory limit of a node that holds all of them. NodeBytes
	// is the smallest memory budget of such a node.
	DataBytes int64 `json:"dataBytes"`
	NodeBytes int64 `json:"nodeBytes"`
	// Written counts the keys that the cluster has confirmed.
	Written int64 `json:"written"`
	// Evictable counts the keys that [Options.MayEvict] has selected.
	Evictable int64 `json:"evictable,omitempty"`
	// Started says that the cluster may have been changed.
	Started  bool       `json:"started"`
	LeftOut  []Omission `json:"leftOut"`
	Warnings []string   `json:"warnings"`
	// Missing describes the data that the source's server seems to hold, but that the import could not read.
	Missing []string `json:"missing,omitempty"`
	// Scanned says that the keys were copied one by one, and not from a snapshot.
	Scanned bool `json:"scanned,omitempty"`
	// Masters has the addresses of the masters whose data the cluster holds. It is set only if the copy of them is exact.
	Masters []string `json:"masters,omitempty"`
	// Followed is set if the import has followed a server's writes.
	Followed *Followed `json:"followed,omitempty"`
	// KeepExisting is set with [Options.KeepExisting].
	KeepExisting *Outcomes `json:"keepExisting,omitempty"`
}

// Outcomes counts what has become of the keys with [Options.KeepExisting]. After a success, the counts add up to
// [Report.Keys].
type Outcomes struct {
	// Restored counts the keys that were absent and have been written, like [Report.Written].
	Restored int64 `json:"restored"`
	// Kept counts the keys that the cluster already had.
	Kept int64 `json:"kept"`
	// TooLarge counts the absent keys that the cluster cannot write atomically. TooLargeNames has them in the form of
	// [Omission.Names].
	TooLarge      int64    `json:"tooLarge"`
	TooLargeNames []string `json:"tooLargeNames"`
	// KeptNames has the kept keys in that form.
	KeptNames []string `json:"keptNames"`
}

// A Database counts the keys of one database.
type Database struct {
	Number int   `json:"number"`
	Keys   int64 `json:"keys"`
	// Types counts the keys by the names that TYPE returns.
	Types     map[string]int64 `json:"types"`
	Deadlines int64            `json:"deadlines"`
	// DataBytes is the database's part of [Report.DataBytes].
	DataBytes int64 `json:"dataBytes"`
}

// An Omission is a kind of data that the cluster cannot hold.
type Omission struct {
	What  string `json:"what"`
	Count int64  `json:"count"`
	// Names has the first 1,000 items, quoted as in Go and followed by their database unless that is 0.
	Names []string `json:"names"`
}

// Followed describes the end of an import that has followed a server.
type Followed struct {
	Commands int64 `json:"commands"`
	// Recopied counts how often a key was copied again because a command could not be applied.
	Recopied int64 `json:"recopied"`
	// CaughtUp says that the cluster has every write that the source's master had made when the import was told to stop.
	CaughtUp bool `json:"caughtUp"`
	// StillWritten says that the source continued to receive writes after that.
	StillWritten bool `json:"stillWritten"`
}

// TypeNames are the keys of [Database.Types], in the order in which to show them.
var TypeNames = [...]string{
	collection.None: "string", collection.ListType: "list", collection.SetType: "set", collection.HashType: "hash",
	collection.SortedSetType: "zset", collection.StreamType: "stream",
}

const maxNames, maxOmissions = 1000, 100

// A tally collects a report. It is safe for concurrent use.
type tally struct {
	mu sync.Mutex
	counts
	// named holds hashes of the omitted items if a source can present them more than once, and is nil otherwise.
	named map[uint64]struct{}
	seed  maphash.Seed
	// firstOmission, unless nil, is called for the first omitted item of each kind.
	firstOmission func(what, name string)
	mayEvict      func(db uint8, key string, hasTTL bool) bool
	// onlyShortKeys is set before the import begins if the cluster is below [store.LimitsLevel].
	onlyShortKeys bool
	// clockError is the cluster's time minus the local time, in milliseconds. It is also set before the import begins.
	clockError int64
}

type counts struct {
	Report
	types     [store.Databases][len(TypeNames)]int64
	deadlines [store.Databases]int64
	bytes     [store.Databases]int64
	omissions map[string]*Omission
}

// reset forgets what an earlier pass has counted. Only the last pass has outcomes.
func (t *tally) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	lasting := Report{Server: t.Server, EvictionPolicy: t.EvictionPolicy, Started: t.Started, KeepExisting: t.KeepExisting}
	t.counts = counts{Report: lasting, omissions: map[string]*Omission{}}
	clear(t.named)
}

// countOnce makes the tally count an omitted item once, however often it occurs.
func (t *tally) countOnce() { t.named, t.seed = map[uint64]struct{}{}, maphash.MakeSeed() }

func (t *tally) update(change func(*Report)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.Report)
}

func (t *tally) keys() (n int64) {
	t.update(func(r *Report) { n = r.Keys })
	return n
}

func (t *tally) addKey(it *rdb.Item) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Keys++
	if t.mayEvict != nil && t.mayEvict(uint8(it.DB), string(it.Key), it.ExpiresAt != 0) {
		t.Evictable++
	}
	t.types[it.DB][it.Type]++
	t.bytes[it.DB] += dataBytes(it)
	if it.ExpiresAt != 0 {
		t.deadlines[it.DB]++
	}
}

func (t *tally) warn(warning string) {
	t.update(func(r *Report) {
		if !slices.Contains(r.Warnings, warning) {
			r.Warnings = append(r.Warnings, warning)
		}
	})
}

// miss adds to [Report.Missing].
func (t *tally) miss(evidence string) {
	t.update(func(r *Report) {
		if !slices.Contains(r.Missing, evidence) {
			r.Missing = append(r.Missing, evidence)
		}
	})
}

// omit records an item that the import leaves out. The name is a key of the database db. For an item that is not a key,
// db is 0.
func (t *tally) omit(what string, db int, name []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.named != nil {
		h := maphash.Comparable(t.seed, [2]dbKey{{db, string(name)}, {name: what}})
		if _, again := t.named[h]; again {
			return
		}
		t.named[h] = struct{}{}
	}
	if what = printable(what); t.omissions[what] == nil && len(t.omissions) >= maxOmissions {
		what = "other data"
	}
	o := t.omissions[what]
	if o == nil {
		o = &Omission{What: what}
		t.omissions[what] = o
	}
	o.Count++
	o.Names = appendName(o.Names, db, name)
	if o.Count == 1 && t.firstOmission != nil {
		t.firstOmission(what, o.Names[0])
	}
}

// appendName extends a list in the form of [Omission.Names], unless the list is full.
func appendName(names []string, db int, name []byte) []string {
	switch {
	case len(names) == maxNames:
		return names
	case db == 0:
		return append(names, quote(name))
	}
	return append(names, fmt.Sprintf("%s in database %d", quote(name), db))
}

func (t *tally) report() Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.Report
	r.Databases, r.LeftOut, r.Warnings = []Database{}, []Omission{}, append([]string{}, r.Warnings...)
	for db := range t.types {
		d := Database{Number: db, Types: map[string]int64{}, Deadlines: t.deadlines[db], DataBytes: t.bytes[db]}
		r.DataBytes += d.DataBytes
		for kind, n := range t.types[db] {
			d.Keys, d.Types[TypeNames[kind]] = d.Keys+n, n
		}
		if d.Keys > 0 {
			r.Databases = append(r.Databases, d)
		}
	}
	r.NodeBytes = budget.For(r.DataBytes)
	for _, what := range slices.Sorted(maps.Keys(t.omissions)) {
		r.LeftOut = append(r.LeftOut, *t.omissions[what])
	}
	slices.SortStableFunc(r.LeftOut, func(a, b Omission) int { return cmp.Compare(b.Count, a.Count) })
	return r
}

// quote makes a name safe to print, and shortens a long one.
func quote(name []byte) string {
	const longest = 128
	if len(name) > longest {
		return fmt.Sprintf("%q... (%d bytes)", name[:longest], len(name))
	}
	return strconv.Quote(string(name))
}

// printable escapes text from a file or server that is shown without quotes.
func printable(text string) string {
	quoted := fmt.Sprintf("%.200q", text)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
}

// Digits formats a number with commas between the thousands.
func Digits(n int64) string {
	text := strconv.FormatInt(n, 10)
	for at := len(text) - 3; at > 0 && n > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// Count returns a number with a noun in the singular or plural.
func Count(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Digits(n) + " " + noun
}
