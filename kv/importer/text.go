package importer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

// readText returns the lines of a text file as editors and shells save it: in UTF-8 or UTF-16, with or without a byte
// order mark, and with any line ending.
func readText(r io.Reader, limit int) (lines []string, err error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, fmt.Errorf("the file exceeds the limit of %s", Count(int64(limit), "byte"))
	}
	text := string(data)
	if order := utf16Order(data); order != nil {
		if len(data)%2 != 0 {
			return nil, errors.New("the file is truncated UTF-16; save it as UTF-8")
		}
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	if strings.Contains(text, "\x00") {
		return nil, errors.New("the file is not text in UTF-8 or UTF-16; save it as UTF-8")
	}
	lines = strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
	for i := range lines { // concatenated files have a mark each
		lines[i] = strings.TrimLeft(lines[i], byteOrderMark)
	}
	return lines, nil
}

// utf16Order recognizes UTF-16 by its byte order mark or by a first character in ASCII. Otherwise it returns nil.
func utf16Order(data []byte) binary.ByteOrder {
	if len(data) < 2 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if first := order.Uint16(data); first == 0xfeff || first < 0x80 {
			return order
		}
	}
	return nil
}

const maxPasswordFileBytes = 64 << 10

// ReadPassword returns the only line of a text file that is not blank. Errors do not quote it.
func ReadPassword(r io.Reader) (password string, err error) {
	lines, err := readText(r, maxPasswordFileBytes)
	for _, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		if password != "" {
			return "", errors.New("the file has more than one line; it must contain only the password")
		}
		password = line
	}
	return password, err
}
