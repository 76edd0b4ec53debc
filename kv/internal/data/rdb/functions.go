package rdb

import (
	"bytes"
	"errors"
	"fmt"
)

// functionsVersion is the version of the format that introduced function libraries.
const functionsVersion = 10

// library writes the text of a function library.
func (e *encoder) library(text []byte) {
	e.version = max(e.version, functionsVersion)
	e.byte(opFunction)
	e.count(len(text))
	write(e, text)
}

// Library writes a function library.
func (w *Writer) Library(text []byte) { w.e.library(text) }

// LibraryName returns the name in the first line of a library, such as "#!lua name=tools". If that line is malformed, it
// returns the whole line.
func LibraryName(text []byte) []byte {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	for word := range bytes.FieldsSeq(line) {
		if option, name, found := bytes.Cut(word, []byte("=")); found && bytes.EqualFold(option, []byte("name")) {
			return bytes.Trim(name, `"'`)
		}
	}
	return line
}

// FunctionsPayload returns what FUNCTION DUMP returns for the texts of some libraries.
func FunctionsPayload(texts [][]byte) []byte {
	e := encoder{version: functionsVersion}
	for _, text := range texts {
		e.library(text)
	}
	return e.finishPayload(0)
}

// ReadFunctionsPayload decodes what FUNCTION DUMP has returned. It fails if the texts together exceed maxBytes.
func ReadFunctionsPayload(payload []byte, maxBytes int) (texts [][]byte, err error) {
	total := 0
	check := func(bytes int) {
		if total+bytes > maxBytes {
			panic(failure{fmt.Errorf("the libraries in the payload exceed the limit of %d bytes", maxBytes)})
		}
	}
	d, err := openPayload(payload, Meter{Expand: check})
	if err != nil {
		return nil, err
	}
	defer catch(&err)
	for d.used < len(d.window) {
		switch d.byte() {
		case opFunction:
		case opFunctionPreGA:
			return nil, errors.New("the Pre-GA function format is not supported")
		default:
			return nil, errors.New("given type is not a function")
		}
		text := d.string()
		check(len(text) + 1)
		total, texts = total+len(text)+1, append(texts, bytes.Clone(text))
	}
	return texts, nil
}
