package backup

import "github.com/understudy-kv/understudy/actors"

const (
	markRestarted    = "backup/partition-restarted"
	markCutAbandoned = "backup/cut-abandoned"
	markOnlySnapshot = "backup/only-snapshot"
)

// Marks lists the rare branches of this package.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markRestarted, Meaning: "A backup copied a partition again, because its snapshot or its log was gone"},
		{Name: markCutAbandoned, Meaning: "A backup had to choose its cut again"},
		{Name: markOnlySnapshot, Meaning: "A backup of a single partition needed a snapshot and no log"},
	}
}
