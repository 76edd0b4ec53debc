package plan

import (
	"fmt"
	"strings"
)

// SuggestOrList returns a suffix for an error about an unknown word. It suggests the known word that was probably
// meant, or lists all known words if none is similar.
func SuggestOrList(word string, known []string) string {
	if hint := Suggest(word, known); hint != "" {
		return hint
	}
	return "; valid names are " + strings.Join(known, ", ")
}

// Suggest returns a suffix for an error about an unknown word. It suggests the known word that was probably meant, and
// is empty if none is similar.
func Suggest(word string, known []string) string {
	best, distance := "", (len([]rune(word))+1)/3 // the limit grows with the length, because all short words are close
	for _, k := range known {
		if d := editDistance(strings.ToLower(word), strings.ToLower(k)); d < distance || (d == distance && best == "") {
			best, distance = k, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", best)
}

// editDistance returns the Damerau-Levenshtein distance: the number of insertions, deletions, substitutions and swaps
// of adjacent letters that turn a into b.
func editDistance(a, b string) int {
	x, y := []rune(a), []rune(b)
	d := make([][]int, len(x)+1)
	for i := range d {
		d[i] = make([]int, len(y)+1)
		d[i][0] = i
	}
	for j := range d[0] {
		d[0][j] = j
	}
	for i := 1; i <= len(x); i++ {
		for j := 1; j <= len(y); j++ {
			replace := d[i-1][j-1]
			if x[i-1] != y[j-1] {
				replace++
			}
			d[i][j] = min(replace, d[i-1][j]+1, d[i][j-1]+1)
			if i > 1 && j > 1 && x[i-1] == y[j-2] && x[i-2] == y[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(x)][len(y)]
}
