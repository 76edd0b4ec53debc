package backup

import "github.com/understudy-kv/understudy/actors"

const (
	markRestarted    = "backup/partition-restarted"
	markCutAbandoned = "backup/cut-abandoned"
	markOnlySnapshot = "backup/only-snapshot"
	markKeysMoved    = "backup/keys-moved"
	markMissed       = "backup/entries-missed"
)

// Marks lists the rare branches of this package.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markRestarted, Meaning: "A backup copied a partition again, because its snapshot or its log was gone"},
		{Name: markCutAbandoned, Meaning: "A backup had to choose its cut again"},
		{Name: markOnlySnapshot, Meaning: "A backup of a single partition needed a snapshot and no log"},
		{Name: markKeysMoved, Meaning: "A backup discarded the snapshot of a single partition, because keys had begun to move"},
		{Name: markMissed, Meaning: "An archive needed entries that the replicas had removed"},
	}
}
