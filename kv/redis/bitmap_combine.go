package redis

import (
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"slices"
)

// A chunkKeyspace is a [Keyspace] that can store a string without copying it.
type chunkKeyspace interface {
	// SetChunks is like SetString. All chunks but the last have chunkBytes.
	SetChunks(key []byte, chunks [][]byte)
}

func bitop(c *call) {
	operator := c.oneOf(c.args[1], SyntaxError, "and", "or", "xor", "not")
	destination, sources := c.args[2], c.args[3:]
	c.require(operator != "not" || len(sources) == 1, notWithSeveralKeys)
	longest := 0
	for _, key := range sources {
		longest = max(longest, c.findString(key).Length)
	}
	// This charge refuses long strings before any work is done. Reading and storing them is charged again, so it is returned.
	const combinedBytesPerStep = 16
	c.chargeEach(len(sources)+1, lookupSteps+longest/combinedBytesPerStep)
	c.env.Steps += c.revised(0, (len(sources)+1)*(longest/combinedBytesPerStep))
	c.reserve(longest)
	result := c.combineStrings(operator, sources, longest)
	if longest == 0 {
		c.remove(destination)
	} else {
		c.replaceChunks(destination, result, longest)
	}
	c.out.Count(longest)
}

// combineStrings returns the chunks of the result of BITOP. Shorter strings count as padded with zeros.
func (c *call) combineStrings(operator string, sources [][]byte, length int) [][]byte {
	result := make([][]byte, (length+chunkBytes-1)/chunkBytes)
	shortest := length
	for _, key := range sources {
		own := c.findString(key).Length
		shortest = min(shortest, own)
		for at, chunk := range c.chunks(key, 0, own) {
			switch part, partBytes := &result[at/chunkBytes], min(length-at, chunkBytes); {
			case *part != nil:
				combineBytes(operator, *part, chunk)
			case operator == "not":
				*part = bytes.Repeat([]byte{0xff}, partBytes)
				combineBytes("xor", *part, chunk)
			case len(chunk) == partBytes:
				*part = bytes.Clone(chunk) // unlike make, this does not clear the memory first
			default:
				*part = make([]byte, partBytes)
				copy(*part, chunk)
			}
		}
	}
	for at := shortest; operator == "and" && at < length; at += chunkBytes - at%chunkBytes {
		c.env.copied(chunkBytes)
		clear(result[at/chunkBytes][at%chunkBytes:])
	}
	return result
}

// combineBytes applies an operator to the first bytes of result.
func combineBytes(operator string, result, operand []byte) {
	if operator == "xor" {
		subtle.XORBytes(result, result, operand)
		return
	}
	isAnd := operator == "and"
	combineWord := func(r, o []byte) {
		a, b := binary.NativeEndian.Uint64(r), binary.NativeEndian.Uint64(o)
		if isAnd {
			binary.NativeEndian.PutUint64(r, a&b)
		} else {
			binary.NativeEndian.PutUint64(r, a|b)
		}
	}
	i := 0
	for ; i+32 <= len(operand); i += 32 {
		r, o := (*[32]byte)(result[i:i+32]), (*[32]byte)(operand[i:i+32])
		combineWord(r[0:], o[0:])
		combineWord(r[8:], o[8:])
		combineWord(r[16:], o[16:])
		combineWord(r[24:], o[24:])
	}
	for ; i < len(operand); i++ {
		if isAnd {
			result[i] &= operand[i]
		} else {
			result[i] |= operand[i]
		}
	}
}

// replaceChunks is [call.replaceString] for a string in chunks.
func (c *call) replaceChunks(key []byte, chunks [][]byte, length int) {
	c.charge(updateSteps)
	c.keys.Delete(key)
	c.chargeUpdate(len(key) + length)
	if keys, takesChunks := c.keys.(chunkKeyspace); takesChunks {
		keys.SetChunks(key, chunks)
	} else {
		c.keys.SetString(key, slices.Concat(chunks...))
	}
	c.notify("set", key)
}
