package terminal

import (
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

// Width returns the number of columns of the terminal behind w, or zero if there is none.
func Width(w io.Writer) int {
	file := File(w)
	if file == nil {
		return 0
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// Wrap returns a label followed by text, in lines that fit into width and are indented by the label. It breaks no word. With
// a width of zero, the result is one line, which scripts can parse.
func Wrap(label, text string, width int) string {
	if width == 0 {
		return label + text
	}
	indent := utf8.RuneCountInString(label)
	var lines []string
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && indent+utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return label + strings.Join(lines, "\n"+strings.Repeat(" ", indent))
}
