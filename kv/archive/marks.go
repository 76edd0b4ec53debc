package archive

import "github.com/understudy-kv/understudy/actors"

const (
	markBase    = "backup/archive-base"
	markExpired = "backup/archive-expired"
)

// Marks lists the rare branches of this package.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markBase, Meaning: "An archive completed a base"},
		{Name: markExpired, Meaning: "An archive gave up a base and its logs, because they were older than it keeps"},
	}
}
