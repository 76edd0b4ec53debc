package lua

import (
	"fmt"
	"strings"
)

// A token is one lexical element of a script.
type token struct {
	kind  tokenKind
	line  int32
	text  string // the source text
	value value  // the value of a name or a literal
}

type tokenKind uint8

const (
	symbolToken tokenKind = iota // a keyword or an operator
	nameToken
	numberToken
	stringToken
	endToken
)

// A syntaxError ends a compilation. It is thrown as a panic.
type syntaxError struct {
	line    int32
	message string
}

func (t token) fail(message string) {
	panic(syntaxError{t.line, fmt.Sprintf("%s near '%s'", message, t.text[:min(len(t.text), 80)])})
}

var keywords = map[string]bool{
	"and": true, "break": true, "do": true, "else": true, "elseif": true, "end": true, "false": true, "for": true,
	"function": true, "if": true, "in": true, "local": true, "nil": true, "not": true, "or": true, "repeat": true,
	"return": true, "then": true, "true": true, "until": true, "while": true,
}

// A scanner splits a text into the tokens of Lua 5.1.
type scanner struct {
	text string
	at   int
	line int32
	pace func(int)
}

const tokenSteps = 20

// scan returns the tokens of a text, the last of which is an endToken.
func scan(text string, pace func(int)) []token {
	s := scanner{text: text, line: 1, pace: pace}
	tokens := make([]token, 0, len(text)/6+4)
	for {
		pace(tokenSteps)
		t := s.token()
		tokens = append(tokens, t)
		if t.kind == endToken {
			return tokens
		}
	}
}

func (s *scanner) peek(ahead int) byte { return byteAt(s.text, s.at+ahead) }

func (s *scanner) end() token { return token{kind: endToken, line: s.line, text: "<eof>"} }

func (s *scanner) since(start int) token { return token{line: s.line, text: s.text[start:s.at]} }

var (
	nameParts  = classOf(func(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' })
	withinLine = classOf(func(c byte) bool { return c != '\n' && c != '\r' })
)

func (s *scanner) token() token {
	s.skipSpace()
	if s.at == len(s.text) {
		return s.end()
	}
	start := s.at
	var kind tokenKind
	var v value
	switch c := s.peek(0); {
	case isDigit(c) || (c == '.' && isDigit(s.peek(1))):
		kind, v = numberToken, s.number()
	case nameParts[c]:
		s.at += span(s.text[s.at:], nameParts, s.pace)
		if word := s.text[start:s.at]; !keywords[word] {
			kind, v = nameToken, constant(word)
		}
	case c == '"' || c == '\'':
		kind, v = stringToken, constant(s.quoted())
	case s.longBracket() >= 0:
		kind, v = stringToken, constant(s.long("string"))
	default:
		s.operator()
	}
	return token{kind, s.line, s.text[start:s.at], v}
}

func (s *scanner) operator() {
	start := s.at
	switch c := s.peek(0); {
	case strings.HasPrefix(s.text[s.at:], "..."):
		s.at += 3
	case c == '.' && s.peek(1) == '.', strings.IndexByte("=~<>", c) >= 0 && s.peek(1) == '=':
		s.at += 2
	case strings.IndexByte("+-*/%^#<>=(){}[];:,.", c) >= 0:
		s.at++
	case c < ' ' || c == 127:
		token{line: s.line, text: fmt.Sprintf("char(%d)", c)}.fail("unexpected symbol")
	default:
		s.at++
		s.since(start).fail("unexpected symbol")
	}
}

func (s *scanner) skipSpace() {
	for {
		switch c := s.peek(0); {
		case s.newline():
		case isSpace(c):
			s.at++
		case c == '-' && s.peek(1) == '-':
			s.at += 2
			if s.longBracket() >= 0 {
				s.long("comment")
			} else {
				s.at += span(s.text[s.at:], withinLine, s.pace)
			}
		default:
			return
		}
	}
}

// newline skips a line break, which is \n, \r or both, and reports whether there was one.
func (s *scanner) newline() bool {
	c := s.peek(0)
	if c != '\n' && c != '\r' {
		return false
	}
	s.at++
	if s.peek(0) == '\n'+'\r'-c {
		s.at++
	}
	s.line++
	return true
}

func (s *scanner) number() value {
	start := s.at
	for isDigit(s.peek(0)) || s.peek(0) == '.' {
		s.at++
	}
	if s.peek(0)|0x20 == 'e' && (s.peek(1) == '+' || s.peek(1) == '-') {
		s.at += 2
	}
	s.at += span(s.text[s.at:], nameParts, s.pace)
	n, ok := parseNumber(s.text[start:s.at], s.pace)
	if !ok {
		s.since(start).fail("malformed number")
	}
	return number(n)
}

func (s *scanner) quoted() string {
	start, quote := s.at, s.peek(0)
	var text []byte
	for s.at++; ; {
		switch c := s.peek(0); {
		case s.at >= len(s.text):
			s.end().fail("unfinished string")
		case c == '\n' || c == '\r':
			s.since(start).fail("unfinished string")
		case c == quote:
			s.at++
			return string(text)
		case c == '\\':
			s.at++
			text = append(text, s.escape(start))
		default:
			s.at++
			text = append(text, c)
		}
	}
}

func (s *scanner) escape(start int) byte {
	if s.newline() {
		return '\n'
	}
	c := s.peek(0)
	if !isDigit(c) {
		s.at++
		if i := strings.IndexByte("abfnrtv", c); i >= 0 {
			return "\a\b\f\n\r\t\v"[i]
		}
		return c
	}
	code := 0
	for i := 0; i < 3 && isDigit(s.peek(0)); i++ {
		code = 10*code + digitValue(s.peek(0))
		s.at++
	}
	if code > 255 {
		s.since(start).fail("escape sequence too large")
	}
	return byte(code)
}

// longBracket returns the number of equal signs in the opening long bracket that comes next, or -1.
func (s *scanner) longBracket() int {
	if s.peek(0) != '[' {
		return -1
	}
	level := 0
	for s.peek(1+level) == '=' {
		level++
	}
	if s.peek(1+level) != '[' {
		return -1
	}
	return level
}

// long reads a string or a comment in long brackets.
func (s *scanner) long(what string) string {
	level := s.longBracket()
	closing := "]" + strings.Repeat("=", level) + "]"
	s.at += len(closing)
	s.newline()
	var text []byte
	for {
		switch c := s.peek(0); {
		case s.at == len(s.text):
			s.end().fail("unfinished long " + what)
		case c == ']' && strings.HasPrefix(s.text[s.at:], closing):
			s.at += len(closing)
			return string(text)
		case s.newline():
			text = append(text, '\n')
		default:
			s.at++
			text = append(text, c)
		}
	}
}
