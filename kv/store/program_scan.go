package store

import (
	"cmp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

// A script's SCAN visits one partition after the other, as SCAN does outside scripts, and its cursors mean the same.

// programScans is what a [Program] knows about the scans of one round. It only saves work: any partition finds the key
// of a cursor by itself.
type programScans struct {
	// keys holds the key of each cursor that the round has issued or looked up, so that all attempts agree on it.
	keys  map[cursorIn]cursorKey
	ahead readAhead
}

// A cursorIn is a cursor together with the database that it is used in.
type cursorIn struct {
	db     uint8
	cursor uint64
}

// A cursorKey is the key that a cursor stands for, with the [Result.ExtraKeys] of the page that begins there.
type cursorKey struct {
	key       string
	extraKeys int
	restarts  bool // see [ScanMustRestart]
}

// A scanPosition is the key of a partition at which a scan continues.
type scanPosition struct {
	partition int
	key       string
}

// A readAhead holds the keys after the last page of a scan. A script that continues its scan gets them without asking
// the partition, which may be on another node. The pages of one scan therefore count as only a few replies toward the
// coordinator's limit.
type readAhead struct {
	scan  Op // the scan that returned the keys, without its key and limit
	at    scanPosition
	keys  [][]byte // from that position on
	next  []byte   // where the partition continues after them, or nil
	limit int      // the limit of that scan, or zero if there is nothing to continue
}

// noteWrite discards keys that a write may have made wrong.
func (a *readAhead) noteWrite(partition int, o *Op) {
	if a.limit == 0 || partition != a.at.partition {
		return
	}
	overlaps := o.Keyless()
	for key := range o.Keys() {
		beyond := a.next != nil && string(key) >= string(a.next)
		overlaps = overlaps || (string(key) >= a.at.key && !beyond)
	}
	if overlaps {
		*a = readAhead{}
	}
}

// continues reports whether a scan from a position is the one for which the keys were read.
func (a *readAhead) continues(scan *Op, at scanPosition) bool {
	return a.limit > 0 && a.at == at && a.scan.Equal(scan)
}

// partitionsMatching returns the first and the last partition that may hold a key which matches a pattern.
func (p *Program) partitionsMatching(pattern []byte) (first, last int) {
	prefix := []byte(redis.MatchPrefix(pattern))
	if p.layout.Changing() || len(ring.Tag(prefix)) == len(prefix) {
		return 0, p.layout.Span() - 1
	}
	return p.partitionOf(prefix), p.partitionOf(prefix)
}

// allKeys returns the sorted result of KEYS.
func (p *Program) allKeys(r *scriptRun, f keyFilter) []string {
	keys, _ := p.scan(r, f, 0)
	slices.Sort(keys)
	return keys
}

// scan returns a page of a script's SCAN, and the next cursor.
func (p *Program) scan(r *scriptRun, f keyFilter, cursor uint64) (keys []string, next uint64) {
	scan := Op{Kind: Scan, DB: r.db}
	if f.kind != nil {
		scan.Type = cmp.Or(strings.ToLower(string(f.kind[:min(len(f.kind), 16)])), "none")
	}
	if len(f.pattern) <= MaxPatternBytes {
		scan.Match = f.pattern
	}
	first, last := p.partitionsMatching(f.pattern)
	var at scanPosition
	at, f.extraKeys = p.locateCursor(cursorIn{r.db, cursor})
	if at.partition < first && at.partition != AllPartitions {
		at = scanPosition{partition: first}
	}
	size := 0
	keysLeft := func() int { return f.keysLeft(len(keys), size+len(keys)*scriptKeyOverhead) }
	for at.partition <= last && keysLeft() > 0 {
		var some [][]byte
		some, at = p.readKeys(&scan, at, keysLeft())
		for _, key := range some {
			r.chargeMatch(f.pattern, len(key))
			if size += len(key); size > maxScriptReplyBytes {
				panic(scriptAbort{TooLarge, scriptCallTooLarge})
			}
			if redis.Match(f.pattern, string(key)) {
				keys = append(keys, string(key))
			}
		}
	}
	if at.partition > last {
		return keys, 0
	}
	next = scriptCursor(p.layout, at.partition, at.key)
	p.scans.remember(cursorIn{r.db, next}, cursorKey{key: at.key})
	return keys, next
}

func (s *programScans) remember(c cursorIn, key cursorKey) {
	if s.keys == nil {
		s.keys = map[cursorIn]cursorKey{}
	}
	s.keys[c] = key
}

// locateCursor returns the position that a cursor stands for. A step cannot look for its key, because only the leader
// may remember a key that has been deleted. Any key up to the true one is a correct answer.
func (p *Program) locateCursor(c cursorIn) (at scanPosition, extraKeys int) {
	partition, position := ParseLayoutCursor(c.cursor, p.layout)
	found, known := p.scans.keys[c]
	if position != 0 && !known {
		found = p.askForCursor(partition, c.db, position)
		p.scans.remember(c, found)
	}
	if found.restarts {
		partition = AllPartitions
	}
	return scanPosition{partition, found.key}, found.extraKeys
}

// askForCursor looks for the key of an [Op.Cursor] in one partition or in [AllPartitions].
func (p *Program) askForCursor(partition int, db uint8, position uint64) cursorKey {
	firstKey := Op{Kind: Scan, DB: db, Cursor: position, Limit: 1}
	if partition == AllPartitions {
		results := p.scanEverywhere(LocateCursorOp(db, position), Advisory)
		if LocatedKey(results) == nil { // the partitions have to learn that the scan starts again
			results = p.scanEverywhere(firstKey, Advisory)
		}
		return cursorKey{key: string(LocatedKey(results)), extraKeys: MergedExtraKeys(results)}
	}
	found := p.participants.Run(partition, &firstKey, Advisory)
	if found.Code != OK {
		panic(scriptAbort{TooLarge, scriptCallTooLarge})
	}
	if ScanMustRestart(p.layout, partition, position, &found) {
		return cursorKey{restarts: true}
	}
	if len(found.Value) == 0 && len(found.Keys) > 0 { // a store does not report the located key below [LayoutLevel]
		return cursorKey{key: string(found.Keys[0]), extraKeys: found.ExtraKeys()}
	}
	return cursorKey{key: string(found.Value), extraKeys: found.ExtraKeys()}
}

// readKeys returns up to limit keys of one partition, and the position after them. While a script keeps continuing a
// scan, each request to the partition is for twice as many keys.
func (p *Program) readKeys(scan *Op, at scanPosition, limit int) (keys [][]byte, next scanPosition) {
	if at.partition == AllPartitions {
		return p.readMerged(*scan, at.key, limit)
	}
	a := &p.scans.ahead
	if !a.continues(scan, at) {
		*a = readAhead{scan: *scan}
	}
	if len(a.keys) == 0 {
		a.limit = min(max(2*a.limit, limit), MaxScanKeys)
		request := *scan
		request.Key, request.Limit = []byte(at.key), a.limit
		page := p.send(at.partition, &request, Needed)
		if page.Code != OK {
			panic(scriptAbort{TooLarge, scriptCallTooLarge})
		}
		a.keys, a.next = page.Keys, page.Next
	}
	n := min(limit, len(a.keys))
	keys, a.keys = a.keys[:n], a.keys[n:]
	switch {
	case len(a.keys) > 0:
		a.at = scanPosition{at.partition, string(a.keys[0])}
	case a.next != nil:
		a.at = scanPosition{at.partition, string(a.next)}
	default:
		*a = readAhead{at: scanPosition{partition: at.partition + 1}}
	}
	return keys, a.at
}

// readMerged is readKeys for [AllPartitions]. It may return more keys than the limit.
func (p *Program) readMerged(scan Op, from string, limit int) (keys [][]byte, next scanPosition) {
	scan.Key, scan.Limit = []byte(from), min(limit, MaxScanKeys)
	page := MergeScans(p.scanEverywhere(scan, Needed))
	if page.Next == nil {
		return page.Keys, scanPosition{partition: p.layout.Span()}
	}
	return page.Keys, scanPosition{AllPartitions, string(page.Next)}
}

// scanEverywhere returns the result of a [Scan] in each partition.
func (p *Program) scanEverywhere(scan Op, need Need) []Result {
	pages := make([]Result, p.layout.Span())
	for partition := range pages {
		pages[partition] = p.send(partition, &scan, need)
		if pages[partition].Code != OK {
			panic(scriptAbort{TooLarge, scriptCallTooLarge})
		}
	}
	return pages
}
