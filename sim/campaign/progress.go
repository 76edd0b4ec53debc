package campaign

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// A Progress is a snapshot of a running campaign.
type Progress struct {
	Summary  *Summary
	Elapsed  time.Duration
	Limit    time.Duration // as in [Runner]
	Stopping bool          // no new runs start, and the current runs are finishing
}

// String describes the progress in one line, with the most important facts first.
func (p Progress) String() string { return strings.Join(p.words(), "; ") }

func (p Progress) words() []string {
	runs := FormatCount(p.Summary.Runs, "run")
	if total := p.Summary.work.Len(); total < math.MaxInt {
		runs = fmt.Sprintf("%d of %s", p.Summary.Runs, FormatCount(total, "run"))
	}
	speed := p.Summary.Simulated / max(p.Elapsed.Seconds(), 0.001)
	return []string{
		runs, p.failures(), p.left(),
		fmt.Sprintf("%.0f simulated seconds per second", speed),
		FormatCount(p.Summary.Operations(), "operation"),
	}
}

// failures describes the number of failed runs, by verdict.
func (p Progress) failures() string {
	var parts []string
	for _, kind := range Kinds() {
		if n := p.Summary.Verdicts[kind]; n > 0 && kind != check.Pass.String() {
			parts = append(parts, FormatCount(n, kind))
		}
	}
	if len(parts) == 0 {
		return "no failures"
	}
	return strings.Join(parts, ", ")
}

// left estimates the remaining time at the current speed.
func (p Progress) left() string {
	if p.Stopping {
		return "stopping"
	}
	done := p.done()
	if done == 0 {
		return "just started"
	}
	left := time.Duration(p.Elapsed.Seconds() * (1 - done) / done * float64(time.Second))
	return fmt.Sprintf("%v left", left.Round(time.Second))
}

// done returns the completed fraction of the campaign, by runs or by time, whichever is greater.
func (p Progress) done() float64 {
	share := float64(p.Summary.Runs) / float64(p.Summary.work.Len())
	if p.Limit > 0 {
		share = max(share, p.Elapsed.Seconds()/p.Limit.Seconds())
	}
	return min(share, 1)
}

// The width of a bar, in characters.
const (
	minBar = 10
	maxBar = 30
)

// Bar formats the progress as one line of at most width characters: a bar, followed by as many facts as fit.
func (p Progress) Bar(width int) string {
	head := fmt.Sprintf("%3.0f%% ", 100*p.done())
	available := width - len(head) - minBar
	var tail string
	for _, word := range p.words() {
		if len(tail)+len("  ")+len(word) > available {
			break
		}
		tail += "  " + word
	}
	return head + bar(p.done(), min(maxBar, width-len(head)-len(tail))) + tail
}

// bar draws a fraction with a resolution of an eighth of a character.
func bar(share float64, width int) string {
	eighths := int(share * float64(8*width))
	full := strings.Repeat("█", eighths/8)
	if rest := eighths % 8; rest > 0 {
		full += string([]rune("▏▎▍▌▋▊▉")[rest-1])
	}
	return full + strings.Repeat("░", width-len([]rune(full)))
}
