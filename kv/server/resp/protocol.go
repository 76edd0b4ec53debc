package resp

import (
	"bytes"
	"fmt"
	"math"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
)

// A parser splits the bytes of a connection into commands. It copies nothing: the arguments it returns lie in the
// chunks that the socket is read into. Arguments remain valid as long as they are referenced, because a chunk is reused
// only after all its commands were given back.
//
// Its memory is bounded by [MaxRequestBytes] and by twice what was received, so a length that is only announced takes
// no memory.
type parser struct {
	sizes       *sizes
	chunk       []byte // the bytes received; further bytes are appended, up to its capacity
	pos         int    // in chunk, the first byte that is not parsed
	chunkBytes  int    // capacity of the next chunk
	burstBytes  int    // length of the last read
	provenBytes int    // length of the longest argument that has arrived in full
	lent        int    // commands that end in chunk and have not been given back

	// The current command.
	args          [][]byte
	missingArgs   int
	argBytes      int // length of the next argument, or unknownLength
	skipBytes     int // the remaining bytes of a dropped argument, which is empty in args
	commandBytes  int // the length of all arguments that are not dropped
	reservedBytes int // the part of commandBytes that has reserved memory beyond ownBytes

	tooLarge string // the error for a limit that the command exceeds; its further arguments are dropped
	noMemory bool   // an argument was dropped because there was no memory for it

	unauthenticated bool // only short commands are accepted
}

// unknownLength is the length of an argument whose header has not been read.
const unknownLength = -1

func newParser(z *sizes) *parser {
	return &parser{sizes: z, chunkBytes: z.minChunkBytes, argBytes: unknownLength}
}

// buffer returns the buffer for the next read. The caller reports the bytes read to received.
func (p *parser) buffer() []byte {
	rest, whole := p.chunk[p.pos:], p.argBytes+len("\r\n")
	switch {
	case p.lent == 0 && len(rest) == 0 && p.missingArgs == 0 && cap(p.chunk) == p.chunkBytes:
		p.chunk, p.pos = p.chunk[:0], 0
	case p.argBytes >= p.sizes.maxChunkBytes/2 && p.argBytes <= 2*p.provenBytes && len(rest) < whole:
		// A connection that has sent long arguments before is trusted, and the next argument is read directly into its
		// final buffer.
		if cap(rest) < whole {
			p.chunk, p.pos, p.lent = append(make([]byte, 0, whole), rest...), 0, 0
		}
	case cap(p.chunk)-len(p.chunk) < p.sizes.minChunkBytes/8:
		// For an incomplete argument, expect as many bytes as have already arrived, so that chunks double.
		expected := 0
		if p.argBytes != unknownLength {
			expected = max(0, min(whole-len(rest), len(rest)))
		}
		chunk := make([]byte, 0, max(p.chunkBytes, len(rest)+max(expected, p.sizes.minChunkBytes/2)))
		p.chunk, p.pos, p.lent = field.AppendLong(chunk, rest, nil), 0, 0
	case len(rest) == 0 && p.missingArgs == 0 && cap(p.chunk)-len(p.chunk) <= p.burstBytes:
		// The next pipeline is probably as long as the last. If it were read in two parts, the second part might have to
		// wait for the commit of the first.
		p.chunk, p.pos, p.lent = make([]byte, 0, p.chunkBytes), 0, 0
	}
	return p.chunk[len(p.chunk):cap(p.chunk)]
}

// received records that the first n bytes of buffer have been read. Chunks grow until they hold three reads, and
// shrink while reads are short.
func (p *parser) received(n int) {
	p.chunk, p.burstBytes = p.chunk[:len(p.chunk)+n], n
	switch {
	case p.argBytes >= p.sizes.maxChunkBytes/2:
		p.chunkBytes = p.sizes.minChunkBytes // bytes of another long argument that land in the next chunk have to be copied
	case n > p.chunkBytes/3:
		p.chunkBytes = min(2*p.chunkBytes, p.sizes.maxChunkBytes)
	case n < p.chunkBytes/8:
		p.chunkBytes = max(p.chunkBytes/2, p.sizes.minChunkBytes)
	}
}

// unparsedBytes returns how much has been received after the last command.
func (p *parser) unparsedBytes() int { return len(p.chunk) - p.pos }

// next returns the arguments of the next command: at least one, or none if the command has
// not arrived in full. The slice, not what it points to, is valid until the next call. After
// an error there is nothing more to parse.
//
// If it returns needBytes instead, the next argument makes the command longer than a connection's own allowance. The
// caller must then try to reserve that much memory, and report the outcome to reserve before it calls next again.
func (p *parser) next() (args [][]byte, needBytes int, err error) {
	for {
		if p.missingArgs == 0 {
			if begun, err := p.parseHeader(); !begun {
				return nil, 0, err
			}
		}
		for p.missingArgs > 0 {
			if p.argBytes == unknownLength {
				if known, err := p.parseLength(); !known {
					return nil, 0, err
				}
				if need := p.sharedBytes(); need > 0 && p.tooLarge == "" {
					if !p.noMemory {
						return nil, need, nil
					}
					p.dropArgument()
				}
				p.commandBytes += p.argBytes
			}
			if complete, err := p.parseArgument(); !complete {
				return nil, 0, err
			}
		}
		if len(p.args) > 0 {
			p.lent++
			return p.args, 0, nil
		}
	}
}

// giveBack declares that nothing refers to the arguments that next has just returned.
func (p *parser) giveBack() { p.lent-- }

// sharedBytes returns what the next argument needs beyond the memory that each connection has to itself.
func (p *parser) sharedBytes() int {
	switch {
	case len(p.args) >= p.sizes.manyArguments:
		return p.argBytes + sliceBytes
	case p.commandBytes+p.argBytes > p.sizes.ownBytes:
		return p.argBytes
	}
	return 0
}

// reserve records whether memory was granted for the argument that next asked about. If not, the argument is discarded
// as it arrives, and so are the command's later arguments that do not fit into ownBytes.
func (p *parser) reserve(granted bool) {
	if granted {
		p.reservedBytes += p.sharedBytes()
	} else {
		p.noMemory = true
		p.dropArgument()
	}
	p.commandBytes += p.argBytes
}

// reserved returns the memory that is reserved for a partly received command.
func (p *parser) reserved() int {
	if p.missingArgs == 0 {
		return 0
	}
	return p.reservedBytes
}

// parseHeader reads the header of a command, or a whole command if it is inline or short. It reports
// false if that has not arrived in full.
func (p *parser) parseHeader() (bool, error) {
	if cap(p.args) > p.sizes.minChunkBytes {
		p.args = nil // one long command must not hold memory forever
	}
	p.args, p.commandBytes = p.args[:0], 0
	if p.pos == len(p.chunk) {
		return false, nil
	}
	p.tooLarge, p.reservedBytes, p.noMemory = "", 0, false
	if p.chunk[p.pos] != '*' {
		return p.parseInline()
	}
	if args, end := p.peek(p.args, 0); end > 0 {
		p.args = args
		p.skip(end)
		for _, arg := range args {
			p.commandBytes += len(arg)
		}
		return true, nil
	}
	line, err := p.parseLine("too big mbulk count string")
	if line == nil {
		return false, err
	}
	count, ok := redis.ParseInt(line)
	if !ok || count > math.MaxInt32 {
		return false, protocolError("invalid multibulk length")
	}
	if count > MaxArguments {
		p.tooLarge = fmt.Sprintf("ERR the command has %d arguments; the limit is %d", count, MaxArguments)
	}
	if p.unauthenticated && count > loginArguments {
		return false, errLoginArguments
	}
	p.missingArgs = int(max(count, 0))
	return true, nil
}

// parseLength reads the header of a bulk string. A string that is too long will be dropped.
func (p *parser) parseLength() (bool, error) {
	if p.pos == len(p.chunk) {
		return false, nil
	}
	if kind := p.chunk[p.pos]; kind != '$' {
		return false, protocolError(fmt.Sprintf("expected '$', got '%s'", printable(kind)))
	}
	line, err := p.parseLine("too big bulk count string")
	if line == nil {
		return false, err
	}
	n, ok := redis.ParseInt(line)
	if !ok || n < 0 || n > MaxSkippedBytes {
		return false, protocolError("invalid bulk length")
	}
	if p.unauthenticated && n > loginBulkBytes {
		return false, errLoginBulkBytes
	}
	p.argBytes = int(n)
	switch {
	case p.tooLarge != "":
	case p.argBytes > MaxBulkBytes:
		p.tooLarge = fmt.Sprintf("ERR an argument has %d bytes; the limit is %d (%d MiB). "+
			"Use APPEND or SETRANGE for longer strings", p.argBytes, MaxBulkBytes, MaxBulkBytes>>20)
	case p.commandBytes+p.argBytes > MaxRequestBytes:
		p.tooLarge = fmt.Sprintf("ERR the arguments of the command exceed the limit of %d MiB", MaxRequestBytes>>20)
	}
	if p.tooLarge != "" && (len(p.args) > 0 || p.argBytes > maxCommandName) { // the name is kept, to recognize an EXEC
		p.dropArgument()
	}
	return true, nil
}

func (p *parser) dropArgument() { p.skipBytes, p.argBytes = p.argBytes, 0 }

// parseArgument reads a bulk string after its header.
func (p *parser) parseArgument() (bool, error) {
	skipped := min(p.skipBytes, len(p.chunk)-p.pos)
	p.pos += skipped
	if p.skipBytes -= skipped; p.skipBytes > 0 {
		return false, nil
	}
	end := p.pos + p.argBytes
	if len(p.chunk) < end+len("\r\n") {
		return false, nil
	}
	if p.chunk[end] != '\r' || p.chunk[end+1] != '\n' {
		return false, protocolError("expected CRLF after a bulk string")
	}
	if refused := p.tooLarge != "" || p.noMemory; !refused || len(p.args) < p.sizes.manyArguments {
		p.args = field.Push(p.args, p.chunk[p.pos:end:end], nil)
	}
	p.provenBytes = max(p.provenBytes, p.argBytes)
	p.pos, p.argBytes = end+len("\r\n"), unknownLength
	p.missingArgs--
	return true, nil
}

// parseLine reads a line such as $12 and returns what follows its first byte, or nil if the line has not ended yet.
func (p *parser) parseLine(tooLong protocolError) ([]byte, error) {
	rest := p.chunk[p.pos:]
	end := bytes.IndexByte(rest[:min(len(rest), maxHeaderBytes)], '\n')
	switch {
	case end < 0 && len(rest) >= maxHeaderBytes:
		return nil, tooLong
	case end < 0:
		return nil, nil
	}
	p.pos += end + 1
	return trimCR(rest[1:end]), nil
}

// parseInline reads a line of words, as people type them.
func (p *parser) parseInline() (bool, error) {
	rest := p.chunk[p.pos:]
	if rest[0] == tlsHandshake {
		return false, errTLS
	}
	if bytes.HasPrefix(rest, []byte(peerMagic)) {
		return false, errPeer
	}
	end := bytes.IndexByte(rest[:min(len(rest), MaxInlineBytes)], '\n')
	switch {
	case end < 0 && len(rest) >= MaxInlineBytes:
		return false, protocolError("too big inline request")
	case end < 0:
		return false, nil
	}
	p.pos += end + 1
	args, ok := appendWords(p.args, trimCR(rest[:end]))
	if !ok {
		return false, protocolError("unbalanced quotes in request")
	}
	p.args, p.commandBytes = args, end
	return true, nil
}

// A protocolError ends a connection, because the start of the next command cannot be found after it. Its text is the
// one Redis uses.
type protocolError string

func (e protocolError) Error() string { return "Protocol error: " + string(e) }

// The first bytes that clients send when they have connected to the wrong port. They get an error immediately, because
// their data may contain no line ending, and they would wait forever.
const (
	tlsHandshake = 0x16
	peerMagic    = "USTY" // sent by nodes and Go clients

	errTLS  protocolError = "this port does not use TLS: connect without TLS"
	errPeer protocolError = "this is the Redis port: nodes and Go clients must use the peer port"
)

func trimCR(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\r' {
		return line[:n-1]
	}
	return line
}

// printable shows one byte in an error.
func printable(c byte) string {
	if c < ' ' || c > '~' {
		return "?"
	}
	return string(rune(c))
}

// appendWords appends the words of a line typed by hand. Words may be quoted: "…" supports the escapes \n \r \t \b \a
// \xHH, and a backslash before any other character stands for that character; '…' supports only \'. It reports false if
// a quote is not closed, or not followed by a space.
func appendWords(words [][]byte, line []byte) ([][]byte, bool) {
	for {
		line = trimSpace(line)
		if len(line) == 0 {
			return words, true
		}
		word, rest, ok := cutWord(line)
		if !ok {
			return words, false
		}
		words, line = append(words, word), rest
	}
}

func trimSpace(line []byte) []byte {
	for len(line) > 0 && isSpace(line[0]) {
		line = line[1:]
	}
	return line
}

func isSpace(c byte) bool { return c == ' ' || ('\t' <= c && c <= '\r') || c == 0 }

// cutWord returns the first word of a line that does not begin with a space.
func cutWord(line []byte) (word, rest []byte, ok bool) {
	word = []byte{}
	for len(line) > 0 && !isSpace(line[0]) {
		switch c := line[0]; c {
		case '"', '\'':
			word, rest, ok = appendQuoted(word, line[1:], c)
			if !ok || (len(rest) > 0 && !isSpace(rest[0])) {
				return nil, nil, false
			}
			return word, rest, true
		default:
			word, line = append(word, c), line[1:]
		}
	}
	return word, line, true
}

// appendQuoted appends the text before the closing quote.
func appendQuoted(word, line []byte, quote byte) (_, rest []byte, ok bool) {
	for len(line) > 0 {
		if line[0] == quote {
			return word, line[1:], true
		}
		c, size := unescape(line, quote)
		word, line = append(word, c), line[size:]
	}
	return nil, nil, false
}

// unescape returns the first character between quotes and the length of its encoding.
func unescape(line []byte, quote byte) (c byte, size int) {
	if line[0] != '\\' || len(line) == 1 {
		return line[0], 1
	}
	if quote == '\'' {
		if line[1] == quote {
			return quote, 2
		}
		return line[0], 1
	}
	if len(line) >= 4 && line[1] == 'x' && isHex(line[2]) && isHex(line[3]) {
		return unhex(line[2])<<4 | unhex(line[3]), 4
	}
	switch line[1] {
	case 'n':
		return '\n', 2
	case 'r':
		return '\r', 2
	case 't':
		return '\t', 2
	case 'b':
		return '\b', 2
	case 'a':
		return '\a', 2
	}
	return line[1], 2
}

func isHex(c byte) bool {
	digit := '0' <= c && c <= '9'
	letter := ('a' <= c && c <= 'f') || ('A' <= c && c <= 'F')
	return digit || letter
}

func unhex(c byte) byte {
	switch {
	case c <= '9':
		return c - '0'
	default:
		return c&^0x20 - 'A' + 10
	}
}
