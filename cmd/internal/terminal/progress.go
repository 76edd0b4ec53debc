package terminal

import (
	"io"

	"github.com/schollz/progressbar/v3"
)

// NewCountBar returns a progress bar that counts items and shows their rate. Like the other bars, it is visible only on
// a terminal.
func NewCountBar(w io.Writer, total int, name string) *progressbar.ProgressBar {
	return NewStepBar(w, total, name, progressbar.OptionShowIts())
}

// NewStepBar returns a progress bar that counts slow steps.
func NewStepBar(w io.Writer, total int, name string, more ...progressbar.Option) *progressbar.ProgressBar {
	return progressbar.NewOptions(total, append(more,
		progressbar.OptionSetWriter(unescaped(w)),
		progressbar.OptionSetDescription(Printable(name)),
		progressbar.OptionShowCount(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionSetVisibility(File(w) != nil),
	)...)
}

// NewBytesBar returns a progress bar that counts bytes. The total is -1 if it is unknown.
func NewBytesBar(w io.Writer, total int64, name string) *progressbar.ProgressBar {
	return progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(unescaped(w)),
		progressbar.OptionSetDescription(Printable(name)),
		progressbar.OptionShowBytes(true),
		progressbar.OptionShowElapsedTimeOnFinish(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionSetVisibility(File(w) != nil),
	)
}
