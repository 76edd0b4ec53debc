package status

import (
	"fmt"
	"slices"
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
	// Cover estimates for how long the writer may be down without a gap, at the present rate of writes. It is nil if unknown.
	Cover *Seconds `json:"coveredOutageSeconds,omitempty"`
	// Gaps counts the periods that cannot be restored, and LastGap is the period that was reported last.
	Gaps    uint64     `json:"gaps,omitempty"`
	LastGap ArchiveGap `json:"lastGap,omitzero"`
}

// An ArchiveGap is a period that cannot be restored. To is zero until the archive has a new base.
type ArchiveGap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"`
}

// String describes the archive in one line.
func (a Archive) String() string {
	text := fmt.Sprintf("complete up to %s, %v ago", a.CompleteUntil.Format(time.RFC3339), a.Age)
	switch {
	case a.Gaps > 0 && a.LastGap.To.IsZero():
		return fmt.Sprintf("broken since %s, and waiting for a new base", a.LastGap.From.Format(time.RFC3339))
	case a.Gaps > 0:
		text = fmt.Sprintf("continues after a gap, up to %s, %v ago", a.CompleteUntil.Format(time.RFC3339), a.Age)
	}
	if a.Cover != nil {
		text += fmt.Sprintf("; the nodes cover an outage of about %v", *a.Cover)
	}
	return text
}

// archiveStatus returns nil if the cluster has no archive.
func (v View) archiveStatus() *Archive {
	if v.LastArchive == 0 {
		return nil
	}
	until := unixTime(v.LastArchive)
	age := max(v.observedAt.Sub(until), 0).Truncate(time.Second)
	gaps := v.ArchiveGaps
	return &Archive{
		CompleteUntil: until, Age: Seconds(age.Seconds()), TooOld: age > maxArchiveAge, Cover: v.archiveCover(),
		Gaps: gaps.Count, LastGap: ArchiveGap{unixTime(gaps.From), unixTime(gaps.To)},
	}
}

// unixTime converts a time of the map, in which zero stands for none.
func unixTime(seconds uint64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}

// archiveCover returns the lowest estimate of any node, or nil.
func (v View) archiveCover() *Seconds {
	var covers []time.Duration
	for _, m := range v.Members {
		if cover := v.Answers[m.ID].ArchiveCover; cover > 0 && !m.LeftBehind {
			covers = append(covers, cover)
		}
	}
	if len(covers) == 0 {
		return nil
	}
	return new(Seconds(slices.Min(covers) / time.Second))
}

// ArchiveNotes reports the gaps of the archive. They are not warnings, because a gap never heals.
func (s Cluster) ArchiveNotes() []string {
	a := s.Archive
	if a == nil || a.Gaps == 0 {
		return nil
	}
	count, end := "a gap", "its next base"
	if a.Gaps > 1 {
		count = fmt.Sprintf("%d gaps, most recently", a.Gaps)
	}
	if !a.LastGap.To.IsZero() {
		end = a.LastGap.To.Format(time.RFC3339)
	}
	return []string{fmt.Sprintf("the archive has had %s between %s and %s: 'understudy archive list' shows what can be restored",
		count, a.LastGap.From.Format(time.RFC3339), end)}
}

func (s Cluster) archiveFindings() []finding {
	if s.Archive == nil || !s.Archive.TooOld {
		return nil
	}
	return []finding{{
		cause: fmt.Sprintf("the archive is %v old", s.Archive.Age), consequence: "newer writes could not be restored",
		remedy: "check 'understudy archive follow', or run 'understudy archive forget' if you have stopped archiving",
	}}
}
