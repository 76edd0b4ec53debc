package status

import (
	"fmt"
	"time"
)

// maxArchiveAge is the age from which an archive needs attention. UnderstudyArchiveTooOld has the same threshold.
const maxArchiveAge = 5 * time.Minute

// An Archive describes the continuous archive, as its writer last reported it to the cluster.
type Archive struct {
	CompleteUntil time.Time `json:"completeUntil"`
	// Age is the time since CompleteUntil, by the observer's clock.
	Age Seconds `json:"ageSeconds"`
	// TooOld reports that the writer has stopped or does not keep up.
	TooOld bool `json:"tooOld,omitempty"`
}

// archiveStatus returns nil if the cluster has no archive.
func (v View) archiveStatus() *Archive {
	if v.LastArchive == 0 {
		return nil
	}
	until := time.Unix(int64(v.LastArchive), 0).UTC()
	age := max(v.observedAt.Sub(until), 0).Truncate(time.Second)
	return &Archive{CompleteUntil: until, Age: Seconds(age.Seconds()), TooOld: age > maxArchiveAge}
}

func (s Cluster) archiveWarnings() []string {
	if s.Archive == nil || !s.Archive.TooOld {
		return nil
	}
	return []string{fmt.Sprintf("the archive is %v old, so newer writes could not be restored: check 'understudy archive follow', or run "+
		"'understudy archive forget' if you have stopped archiving", s.Archive.Age)}
}
