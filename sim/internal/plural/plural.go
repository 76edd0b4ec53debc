// Package plural formats counts for people.
package plural

import (
	"fmt"
	"regexp"
)

var (
	endsInSibilant   = regexp.MustCompile(`(s|x|sh|ch)$`)
	endsInConsonantY = regexp.MustCompile(`[^aeiou]y$`)
)

// Count returns a number with a regular noun in the singular or plural, as in "1 entry" and "2 client crashes".
func Count(n int, noun string) string {
	switch {
	case n == 1:
	case endsInSibilant.MatchString(noun):
		noun += "es"
	case endsInConsonantY.MatchString(noun):
		noun = noun[:len(noun)-1] + "ies"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
