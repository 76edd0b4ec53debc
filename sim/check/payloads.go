package check

import (
	"encoding/binary"
	"hash/crc64"
	"math"
	"slices"
	"strconv"
	"strings"
)

// This file has the model of DUMP and RESTORE. It has its own code for the plain encodings of the RDB format, so that
// a mistake in the store's code cannot cancel out.

// payloadTypes maps the type numbers in a payload to key types.
var payloadTypes = []keyType{0: stringKey, 1: listKey, 2: setKey, 4: hashKey, 5: sortedSetKey}

var payloadTable = crc64.MakeTable(0x95ac9329ac4bc9b5)

func appendFooter(b []byte) []byte {
	b = append(b, 9, 0) // the RDB version
	return binary.LittleEndian.AppendUint64(b, ^crc64.Update(math.MaxUint64, payloadTable, b))
}

// Payload returns the argument of RESTORE for a type, named as TYPE names it. The argument words holds the value of a
// string, or the elements of a collection. In a hash or a sorted set, each element is followed by an integer.
func Payload(kind string, words []string) string {
	b, width := []byte{byte(slices.Index(payloadTypes, keyType(kind)))}, 1
	appendLength := func(n int) { b = binary.BigEndian.AppendUint32(append(b, 0x80), uint32(n)) }
	if keyType(kind) == hashKey || keyType(kind) == sortedSetKey {
		width = 2
	}
	if keyType(kind) != stringKey {
		appendLength(len(words) / width)
	}
	for i, word := range words {
		if keyType(kind) == sortedSetKey && i%2 == 1 {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(integer(word))))
		} else {
			appendLength(len(word))
			b = append(b, word...)
		}
	}
	return string(appendFooter(b))
}

// parsePayload returns the type and the content of a payload, or an absent cell if its footer is wrong.
func parsePayload(p string) (c cell) {
	const footerBytes = 10
	if len(p) <= footerBytes || string(appendFooter([]byte(p[:len(p)-footerBytes]))) != p {
		return cell{}
	}
	take := func(n int) (s string) {
		s, p = p[:n], p[n:]
		return s
	}
	length := func() int {
		switch first := int(take(1)[0]); first >> 6 {
		case 0:
			return first
		case 1:
			return first&0x3f<<8 | int(take(1)[0])
		}
		return int(binary.BigEndian.Uint32([]byte(take(4))))
	}
	if c.kind = payloadTypes[take(1)[0]]; c.kind == stringKey {
		c.value = take(length())
		return c
	}
	for range length() {
		one := element{name: take(length())}
		switch c.kind {
		case hashKey:
			one.number = integer(take(length()))
		case sortedSetKey:
			one.number = int(math.Float64frombits(binary.LittleEndian.Uint64([]byte(take(8)))))
		}
		c.elements = append(c.elements, one)
	}
	sortElements(c.kind, c.elements)
	return c
}

// content returns the type of c and what it holds.
func (c cell) content() words {
	if !c.present() {
		return null
	}
	return append(words{string(c.kind), strconv.Quote(c.value)}, wordsOf(c.kind, c.elements)...)
}

// parseDump returns the content of the payload in a reply to DUMP.
func parseDump(reply string) words {
	if _, bulk, _ := strings.Cut(reply, "\r\n"); bulk != "" {
		if c := parsePayload(strings.TrimSuffix(bulk, "\r\n")); c.present() {
			return c.content()
		}
	}
	return parseReply(reply)
}

func (e *evaluation) dump() words { return e.get(e.key).content() }

func (e *evaluation) restore() words {
	c := parsePayload(e.args[1])
	switch {
	case e.get(e.key).present() && !slices.Contains(e.args[2:], "REPLACE"):
		return words{"-BUSYKEY"}
	case !c.present():
		return words{"-ERR"}
	}
	if ttl := integer(e.args[0]); ttl > 0 {
		c.expiry = e.call.during.after(int64(ttl))
	}
	e.set(e.key, c)
	return words{"OK"}
}
