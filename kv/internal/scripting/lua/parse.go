package lua

import (
	"bytes"
	"errors"
	"io"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// parseTokens builds the syntax tree.
//
// The parser's own scanner differs from Lua 5.1: it reserves goto, and rejects some comments and spaces. So the
// parser gets a text with one token on each line, in which names and literals are placeholders. A line in the tree
// is the position of a token, counted from 1, and the text of a name or a string is that position after one letter.
func parseTokens(tokens []token, pace func(int)) []ast.Stmt {
	var text []byte
	for i, t := range tokens[:len(tokens)-1] {
		switch t.kind {
		case nameToken:
			text = strconv.AppendInt(append(text, 'n'), int64(i+1), 10)
		case stringToken:
			text = append(strconv.AppendInt(append(text, `"s`...), int64(i+1), 10), '"')
		case numberToken:
			text = strconv.AppendInt(append(text, '1'), int64(i+1), 10)
		default:
			text = append(text, t.text...)
		}
		text = append(text, '\n')
	}
	in := &pacedReader{text: text, pace: pace}
	block, err := parse.Parse(in, "")
	if in.panicked != nil {
		panic(in.panicked)
	}
	if err != nil {
		at := len(tokens)
		if e, ok := errors.AsType[*parse.Error](err); ok && e.Pos.Line > 0 {
			at = min(at, e.Pos.Line)
		}
		tokens[at-1].fail("unexpected symbol")
	}
	return block
}

// A pacedReader lets the host suspend the parser. The parser swallows panics, so the reader saves a panic of the host
// in order to raise it again.
type pacedReader struct {
	text     []byte
	pace     func(int)
	panicked any
}

func (r *pacedReader) Read(p []byte) (n int, err error) {
	if len(r.text) == 0 {
		return 0, io.EOF
	}
	defer func() {
		if r.panicked = recover(); r.panicked != nil {
			r.text, n, err = nil, 0, io.EOF
		}
	}()
	n = copy(p, r.text[:min(len(r.text), 512)])
	r.text = r.text[n:]
	r.pace(2 * tokenSteps * bytes.Count(p[:n], []byte("\n")))
	return n, nil
}

// checkNesting refuses a text that would make the parser's stack deep. Besides blocks and brackets, it counts the
// operators that wait for their right operand.
func checkNesting(tokens []token, edition Edition) {
	type level struct{ outer, concats, tight int } // tight counts ^ and the unary operators
	var levels []level
	var now level
	afterOperand := false
	for _, t := range tokens {
		operand := t.kind != symbolToken
		beginsStatement := (t.kind == nameToken && afterOperand) || (t.text == "repeat" && edition != FirstEdition)
		if beginsStatement {
			now.concats, now.tight = 0, 0
		}
		if !operand {
			switch t.text {
			case "(", "[", "{", "do", "if", "function", "repeat":
				levels = append(levels, now)
				now = level{outer: now.outer + now.concats + now.tight + 1}
			case ")", "]", "}", "end", "until":
				if len(levels) > 0 {
					now, levels = levels[len(levels)-1], levels[:len(levels)-1]
				}
				operand = t.text != "until"
			case "nil", "true", "false", "...":
				operand = true
			case ".", ":":
			case "^", "not", "#":
				now.tight++
			case "-":
				now.tight++
				if afterOperand {
					now.tight = 0
				}
			case "+", "*", "/", "%":
				now.tight = 0
			case "..":
				now.concats, now.tight = now.concats+1, 0
			default:
				now.concats, now.tight = 0, 0
			}
		}
		afterOperand = operand
		if now.outer+now.concats+now.tight > maxNesting {
			panic(syntaxError{t.line, "chunk has too many syntax levels"})
		}
	}
}
