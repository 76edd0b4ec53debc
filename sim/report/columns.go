package report

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"strconv"
)

// A column is a list of numbers with the same meaning. They are encoded as varints, so small numbers take one byte.
type column struct {
	Name   string `json:"name"`
	Count  int    `json:"count"`
	Signed bool   `json:"signed"`          // the numbers are zigzag encoded
	Delta  bool   `json:"delta,omitempty"` // each number is the difference from the previous number
	bytes  []byte
	last   int64
}

// add appends a number that is not negative.
func (c *column) add(v uint64) {
	c.Count++
	c.bytes = binary.AppendUvarint(c.bytes, v)
}

// addDelta appends a number as its difference from the previous number.
func (c *column) addDelta(v int64) {
	c.Count++
	c.Signed, c.Delta = true, true
	c.bytes = binary.AppendVarint(c.bytes, v-c.last)
	c.last = v
}

// A sheet is a list of columns, in the order in which the page reads them.
type sheet struct{ columns []*column }

// column adds an empty column.
func (s *sheet) column(name string) *column {
	c := &column{Name: name}
	s.columns = append(s.columns, c)
	return c
}

// text returns the concatenated columns, compressed and encoded in base64.
func (s *sheet) text() (string, error) {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return "", err
	}
	for _, c := range s.columns {
		if _, err := z.Write(c.bytes); err != nil {
			return "", err
		}
	}
	if err := z.Close(); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(b.Bytes()), nil
}

// compressed returns text, compressed and encoded in base64.
func compressed(text []byte) (string, error) {
	one := sheet{[]*column{{bytes: text}}}
	return one.text()
}

// Many texts of a run differ only in their numbers. Each text is therefore stored as a form, which is a template that
// many texts share, and a list of numbers.

// These bytes are the placeholders for numbers in a form. plain is a number without leading zeros. padded is a number
// with a fixed width, which the next byte gives, starting with 'a' for one digit.
const (
	plain  = '\x01'
	padded = '\x02'
)

// maxDigits is the most digits that one number may have, so that it is exact in JavaScript's 53 bits. A longer run of
// digits is split into several numbers.
const maxDigits = 15

// texts stores texts, and numbers them.
type texts struct {
	forms   names
	form    []int    // the form of each text
	numbers []uint64 // the numbers of all texts, concatenated
	scratch []byte
}

func (t *texts) init() { t.forms.init() }

// add stores a text and returns its number.
func (t *texts) add(text string) int {
	b := t.scratch[:0]
	for i := 0; i < len(text); {
		n := digits(text[i:])
		if n == 0 {
			b = append(b, text[i])
			i++
			continue
		}
		b = t.number(b, text[i:i+n])
		i += n
	}
	t.scratch = b
	t.form = append(t.form, t.forms.number(string(b)))
	return len(t.form) - 1
}

// number stores one number, and appends its placeholder to form.
func (t *texts) number(form []byte, digits string) []byte {
	v, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		panic("picture: " + err.Error()) // at most maxDigits digits always fit
	}
	t.numbers = append(t.numbers, v)
	if digits[0] == '0' && len(digits) > 1 {
		return append(form, padded, byte('a'+len(digits)-1))
	}
	return append(form, plain)
}

// digits returns how many digits text begins with, at most maxDigits.
func digits(text string) int {
	n := 0
	for n < len(text) && n < maxDigits && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}
