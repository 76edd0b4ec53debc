package store

import "encoding/binary"

// From [ApplicationLevel] on, the records of database 0 are followed by the sections of a snapshot. A section is a
// series of items that each begin with its tag. Tags never descend, and an empty section has no item.
const (
	endOfSections        = 0
	databaseSection      = 1
	scriptSection        = 2
	placementSection     = 3
	publishedSection     = 4
	roundSection         = 5
	layoutSection        = 6
	stagingSection       = 7
	notificationsSection = 8
	evictionSection      = 9
	masterSection        = 10
	scanSection          = 11
	redeliverySection    = 12
	removalSection       = 13
	cutoffSection        = 14
	orderedSection       = 15
	librarySection       = 16
	draftSection         = 17
	lastSection          = draftSection
)

// A section is a part of a [Snapshot]. It holds its state as it was when the snapshot began.
type section interface {
	// appendTo writes until b has limit bytes. If it returns fewer, the section is complete.
	appendTo(b []byte, limit int) []byte
}

// sections captures what follows the records of database 0, in the order of the tags.
func (s *Store) sections() (all []section) {
	if s.level < ApplicationLevel {
		return nil
	}
	all = append(all, s.databaseSections()...)
	all = append(all, s.scriptSections()...)
	all = append(all, s.publishedSections()...)
	all = append(all, new(partsSection(s.roundState())), new(partsSection(s.layoutParts())))
	all = append(all, new(s.notificationSection()), new(s.evictionSection()), new(s.masterSection()))
	all = append(all, new(s.scanSection()), new(s.redeliverySection()))
	all = append(all, new(partsSection(s.removalParts())), new(partsSection(s.cutoffParts())))
	all = append(all, new(s.orderedSection()), s.librarySection(), new(partsSection(s.drafts.snapshotParts())))
	return append(all, &encodedSection{endOfSections})
}

// An encodedSection is short enough to be encoded when the snapshot begins.
type encodedSection []byte

func (e *encodedSection) appendTo(b []byte, _ int) []byte {
	b, *e = append(b, *e...), nil
	return b
}

// appendSections writes sections until b has limit bytes.
func (c *Snapshot) appendSections(b []byte, limit int) []byte {
	for len(c.sections) > 0 && len(b) < limit {
		if b = c.sections[0].appendTo(b, limit); len(b) < limit {
			c.sections = c.sections[1:]
		}
	}
	return b
}

// takeSection reads one item of a section, or the end of the sections.
func (l *Loader) takeSection(r *stateReader) {
	tag := r.uvarint(lastSection)
	switch {
	case !r.whole():
		return
	case tag == endOfSections:
		l.inSections = false
	case tag < l.section:
		l.fail("section %d comes after section %d", tag, l.section)
	case tag == databaseSection:
		l.takeDatabase(r)
	case tag == scriptSection:
		l.takeScript(r)
	case tag == placementSection:
		l.takePlacement(r)
	case tag == publishedSection:
		l.takePublished(r)
	case tag == roundSection:
		l.takeRound(r)
	case tag == layoutSection:
		l.takeLayout(r)
	case tag == stagingSection:
		l.takeStagedPiece(r)
	case tag == notificationsSection:
		l.takeNotifications(r)
	case tag == evictionSection:
		l.takeEviction(r)
	case tag == masterSection:
		l.takeMasterEpoch(r)
	case tag == scanSection:
		l.takeScans(r)
	case tag == redeliverySection:
		l.takeRedelivery(r)
	case tag == removalSection:
		l.takeRemovals(r)
	case tag == cutoffSection:
		l.takeCutoff(r)
	case tag == orderedSection:
		l.takeOrdered(r)
	case tag == librarySection:
		l.takeLibraries(r)
	case tag == draftSection:
		l.takeDraftChunk(r)
	default:
		l.fail("unknown section %d", tag)
	}
	if r.whole() {
		l.section = tag
	}
}

// databaseSections returns an item for each database in use: its number, the stamp of its last swap, and its records.
// Database 0 has an item only for that stamp, since its records precede the sections.
func (s *Store) databaseSections() (items []section) {
	for db := range uint8(Tables) {
		header := encodedSection(binary.LittleEndian.AppendUint64([]byte{databaseSection, db}, s.swapped[db]))
		switch {
		case db == 0 && s.swapped[db] != 0:
			header = append(header, 0)
			items = append(items, &header)
		case db != 0 && s.isUsed(db):
			header = binary.AppendUvarint(header, uint64(s.tables[db].Len()))
			items = append(items, &header, s.freezeTable(db))
		}
	}
	return items
}

// takeDatabase reads the beginning of a database's item, and directs the following records to its table.
func (l *Loader) takeDatabase(r *stateReader) {
	db, swapped, records := uint8(r.uvarint(Tables-1)), r.fixed64(), r.uvarint(1<<32)
	switch {
	case !r.whole():
	case l.section == databaseSection && db <= l.store.db:
		l.fail("database %d comes after database %d", db, l.store.db)
	case isUnconfirmedTable(db) && l.store.level < RedeliveryLevel:
		l.fail("database %d does not exist", db)
	case swapped > l.store.stamp:
		l.fail("database %d was swapped at %d, but the state's timestamp is %d", db, swapped, l.store.stamp)
	case (swapped == 0 && records == 0) || (db == 0 && records != 0):
		l.fail("the section of database %d has %d records", db, records)
	default:
		l.fill.Flush()
		l.store.use(db)
		l.store.swapped[db] = swapped
		l.fill = l.store.records.Filler()
		l.record, l.records = nil, records
	}
}
