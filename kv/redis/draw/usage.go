package draw

import (
	"regexp"
	"strings"
)

// A Row is a command of the command table, or a subcommand such as "object|encoding".
type Row struct{ Name, Group, Usage string }

// Words returns the arguments that name the command.
func (r Row) Words() []string { return strings.Split(r.Name, "|") }

// Tokens returns the words, brackets and bars of the usage.
func (r Row) Tokens() []string { return usageToken.FindAllString(r.Usage, -1) }

var usageToken = regexp.MustCompile(`[\[\]<>|]|[^\[\]<>| ]+`)

func isKeyword(word string) bool { return word == strings.ToUpper(word) }

// A usageTerm is a word, or a choice between lists of terms: <a | b c>, [a | b c] or [a b ...].
type usageTerm struct {
	word               string
	choices            [][]usageTerm
	optional, repeated bool
}

func (r Row) grammar() usageTerm {
	term, _ := parseUsage(r.Tokens())
	return term
}

// parseUsage reads a choice up to its closing bracket.
func parseUsage(tokens []string) (term usageTerm, rest []string) {
	term.choices = make([][]usageTerm, 1)
	for len(tokens) > 0 {
		token, last := tokens[0], &term.choices[len(term.choices)-1]
		tokens = tokens[1:]
		switch token {
		case "]", ">":
			term.optional = token == "]"
			return term, tokens
		case "[", "<":
			var inner usageTerm
			inner, tokens = parseUsage(tokens)
			*last = append(*last, inner)
		case "|":
			term.choices = append(term.choices, nil)
		case "...":
			term.repeated = true
		default:
			*last = append(*last, usageTerm{word: token})
		}
	}
	return term, nil
}

// expand picks random alternatives in a term, and returns the resulting keywords and argument names.
func (g *Generator) expand(term usageTerm) (words []string) {
	if term.word == "numkeys" || term.word == "numfields" {
		g.numKeys = 1 + g.IntN(3)
	}
	times := 1
	switch {
	case term.word != "":
		return []string{term.word}
	case term.repeated && g.numKeys > 0 && !g.sloppy:
		times = g.numKeys - 1
	case term.repeated, term.optional && g.sloppy:
		times = g.IntN(3)
	case term.optional:
		times = g.IntN(2)
	}
	for range times {
		for _, inner := range OneOf(g, term.choices...) {
			words = append(words, g.expand(inner)...)
		}
	}
	return words
}
