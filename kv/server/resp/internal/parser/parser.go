// Package parser splits the bytes of a Redis connection into commands, within limits on their memory. It accepts arrays of
// bulk strings, which libraries send, and inline commands, which people type.
package parser

import (
	"bytes"
	"fmt"
	"math"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A Parser splits the bytes of a connection into commands. It copies nothing: the arguments it returns lie in the
// chunks that the socket is read into. Arguments remain valid as long as they are referenced, because a chunk is reused
// only after all its commands were given back.
//
// Its memory is bounded by [MaxRequestBytes] and by about twice what was received, so a length that is only announced
// takes no memory.
type Parser struct {
	sizes       sizes // with the own bytes applied
	scaled      sizes
	chunk       []byte // the bytes received; further bytes are appended, up to its capacity
	pos         int    // in chunk, the first byte that is not parsed
	chunkBytes  int    // capacity of the next chunk
	burstBytes  int    // length of the last read
	provenBytes int    // length of the longest argument that has arrived in full
	lent        int    // commands that end in chunk and have not been given back

	// The current command.
	args           [][]byte
	missingArgs    int
	argBytes       int // length of the next argument, or unknownLength
	skipBytes      int // the remaining bytes of a dropped argument, which is empty in args
	CommandBytes   int // the length of all arguments that are not dropped
	announcedBytes int // see [Parser.AnnouncedBytes]

	// The arguments of a command with one of these three problems are dropped. The caller may set the last two, and then calls Discard.
	TooLarge   string // the error for a fixed limit that the command exceeds
	OverBudget bool   // the command can never have its memory
	NoMemory   bool   // the command cannot have its memory now
	// Reserved says that the caller has memory for the whole command, so its buffer need not grow in steps.
	Reserved bool

	LimitNote       string // is added to the error for a fixed limit
	Unauthenticated bool   // only short commands are accepted
	Guest           bool   // an unauthenticated client may send enough arguments to subscribe to all Sentinel events
}

// unknownLength is the length of an argument whose header has not been read.
const unknownLength = -1

// New returns the parser of a new connection. A simulation passes a scale that reduces the thresholds.
func New(s scale.Percent) *Parser {
	z := scaledSizes(s)
	return &Parser{sizes: z, scaled: z, chunkBytes: z.minChunkBytes, argBytes: unknownLength}
}

// SetOwnBytes sets how much memory a command may take without a reservation, and how much is read at a time.
func (p *Parser) SetOwnBytes(bytes int) {
	if z := &p.sizes; bytes != z.ownBytes {
		z.ownBytes, z.maxChunkBytes, z.minChunkBytes = bytes, min(bytes, p.scaled.maxChunkBytes), min(bytes, p.scaled.minChunkBytes)
		p.chunkBytes = max(min(p.chunkBytes, z.maxChunkBytes), z.minChunkBytes)
	}
}

// Shrink replaces the buffers by one that holds a short command, unless more input is expected at once.
func (p *Parser) Shrink() {
	idleBytes := p.sizes.minChunkBytes / 4
	isFull := len(p.chunk) == cap(p.chunk) && cap(p.chunk) > 0
	if p.InCommand() || p.UnparsedBytes() > 0 || isFull {
		return
	}
	hasCapacity := cap(p.chunk)-len(p.chunk) >= max(idleBytes/2, p.burstBytes+1)
	switch {
	case cap(p.chunk) != idleBytes || (p.lent > 0 && !hasCapacity):
		p.chunk, p.pos, p.lent = make([]byte, 0, idleBytes), 0, 0
	case p.lent == 0:
		p.chunk, p.pos = p.chunk[:0], 0
	}
	p.burstBytes, p.args = 0, nil
}

// InCommand reports whether a command that is sent as an array has begun, but not ended.
func (p *Parser) InCommand() bool { return p.missingArgs > 0 }

// Buffer returns the buffer for the next read. The caller reports the bytes read to Received.
func (p *Parser) Buffer() []byte {
	rest, whole := p.chunk[p.pos:], p.argBytes+len("\r\n")
	switch {
	case p.lent == 0 && len(rest) == 0 && p.missingArgs == 0 && cap(p.chunk) == p.chunkBytes:
		p.chunk, p.pos = p.chunk[:0], 0
	case p.inLongArgument():
		if size := p.longChunkBytes(); size > cap(rest) {
			p.chunk, p.pos, p.lent = field.AppendLong(field.MakeLong(size)[:0:size], rest, nil), 0, 0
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

// inLongArgument reports whether the next read continues an argument that gets a chunk of its own.
func (p *Parser) inLongArgument() bool {
	return p.argBytes >= p.sizes.maxChunkBytes/2 && p.UnparsedBytes() < p.argBytes+len("\r\n")
}

// longChunkBytes returns the capacity that a long argument needs for the next read. Its chunk doubles whenever it is full, until it
// fits exactly. A connection that has sent such arguments before saves these copies, unless the argument is very long.
func (p *Parser) longChunkBytes() int {
	size, capacity := p.argBytes+len("\r\n"), cap(p.chunk)-p.pos
	switch {
	case p.Reserved || p.argBytes <= min(2*p.provenBytes, p.sizes.trustedBytes):
		return size
	case len(p.chunk) < cap(p.chunk):
		return min(capacity, size)
	}
	for size > max(2*capacity, p.sizes.maxChunkBytes) {
		size = (size + 1) / 2
	}
	return size
}

// Received records that the first n bytes of Buffer have been read. Chunks grow until they hold three reads, and
// shrink while reads are short.
func (p *Parser) Received(n int) {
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

// UnparsedBytes returns how much has been received after the last command.
func (p *Parser) UnparsedBytes() int { return len(p.chunk) - p.pos }

// Next returns the arguments of the next command: at least one, or none if the command has
// not arrived in full. The slice, not what it points to, is valid until the next call. After
// an error there is nothing more to parse.
func (p *Parser) Next() (args [][]byte, err error) {
	for {
		if p.missingArgs == 0 {
			if begun, err := p.parseHeader(); !begun {
				return nil, err
			}
		}
		for p.missingArgs > 0 {
			if p.argBytes == unknownLength {
				if known, err := p.parseLength(); !known {
					return nil, err
				}
			}
			if complete, err := p.parseArgument(); !complete {
				return nil, err
			}
		}
		if len(p.args) > 0 {
			p.lent++
			return p.args, nil
		}
	}
}

// GiveBack declares that nothing refers to the arguments that Next has just returned.
func (p *Parser) GiveBack() { p.lent-- }

// AnnouncedBytes returns the memory that the current command will need, as far as its headers have arrived. That includes dropped
// arguments. It is valid only for a command that is unfinished or refused.
func (p *Parser) AnnouncedBytes() int { return p.announcedBytes }

// InLastArgument reports whether all headers of an unfinished command have arrived.
func (p *Parser) InLastArgument() bool { return p.missingArgs == 1 && p.argBytes != unknownLength }

// NeededBytes returns the memory that an unfinished command holds once the next read is parsed, apart from one ordinary chunk.
func (p *Parser) NeededBytes() int {
	if !p.InCommand() || p.IsRefused() {
		return 0
	}
	nextArgs := min(p.missingArgs, p.sizes.maxChunkBytes/len("$0\r\n\r\n"))
	bytes := p.CommandBytes + (len(p.args)+nextArgs)*p.sizes.argumentBytes
	if p.inLongArgument() {
		bytes += p.longChunkBytes() - p.argBytes
	}
	return bytes
}

// IsRefused reports whether the arguments of the current command are dropped.
func (p *Parser) IsRefused() bool { return p.TooLarge != "" || p.OverBudget || p.NoMemory }

// Discard lets go of what has arrived of an unfinished command that the caller has just refused.
func (p *Parser) Discard() {
	p.dropArguments()
	p.skip()
	rest := p.chunk[p.pos:]
	p.chunk, p.pos, p.lent = append(make([]byte, 0, len(rest)+p.sizes.minChunkBytes), rest...), 0, 0
}

// parseHeader reads the header of a command, or a whole command if it is inline or short. It reports
// false if that has not arrived in full.
func (p *Parser) parseHeader() (bool, error) {
	if cap(p.args)*SliceBytes > p.sizes.ownBytes {
		p.args = nil // one long command must not hold memory forever
	}
	if p.CommandBytes > p.sizes.minChunkBytes {
		clear(p.args)
	}
	p.args, p.CommandBytes = p.args[:0], 0
	if p.pos == len(p.chunk) {
		return false, nil
	}
	p.TooLarge, p.OverBudget, p.NoMemory, p.Reserved = "", false, false, false
	if p.chunk[p.pos] != '*' {
		return p.parseInline()
	}
	if args, end := p.Peek(p.args, 0); end > 0 {
		p.args = args
		p.Skip(end)
		for _, arg := range args {
			p.CommandBytes += len(arg)
		}
		return true, nil
	}
	line, err := p.parseLine("too big mbulk count string")
	if line == nil {
		return false, err
	}
	count, ok := redis.ParseInt(line)
	if !ok || count > math.MaxInt32 {
		return false, Error("invalid multibulk length")
	}
	if count > MaxArguments {
		p.TooLarge = fmt.Sprintf("ERR the command has %d arguments; the limit is %d", count, MaxArguments) + p.LimitNote
	}
	if p.Unauthenticated && count > loginArguments && (!p.Guest || count > guestArguments) {
		return false, ErrLoginArguments
	}
	p.missingArgs = int(max(count, 0))
	p.announcedBytes = min(p.missingArgs, MaxArguments) * p.sizes.argumentBytes
	return true, nil
}

// parseLength reads the header of a bulk string. A string that is too long will be dropped.
func (p *Parser) parseLength() (bool, error) {
	if p.pos == len(p.chunk) {
		return false, nil
	}
	if kind := p.chunk[p.pos]; kind != '$' {
		return false, Error(fmt.Sprintf("expected '$', got '%s'", printable(kind)))
	}
	line, err := p.parseLine("too big bulk count string")
	if line == nil {
		return false, err
	}
	n, ok := redis.ParseInt(line)
	if !ok || n < 0 || n > MaxSkippedBytes {
		return false, Error("invalid bulk length")
	}
	if p.Unauthenticated && n > loginBulkBytes {
		return false, ErrLoginBulkBytes
	}
	p.argBytes = int(n)
	p.announcedBytes = min(p.announcedBytes+p.argBytes, math.MaxInt/2)
	switch {
	case p.TooLarge != "":
	case p.argBytes > MaxBulkBytes:
		p.TooLarge = fmt.Sprintf("ERR an argument has %d bytes; the limit is %d (%d MiB). "+
			"Use APPEND or SETRANGE for longer strings", p.argBytes, MaxBulkBytes, MaxBulkBytes>>20) + p.LimitNote
	case p.CommandBytes+p.argBytes > MaxRequestBytes:
		p.TooLarge = fmt.Sprintf("ERR the arguments of the command exceed the limit of %d MiB", MaxRequestBytes>>20)
	}
	if p.IsRefused() {
		p.dropArguments()
	}
	p.CommandBytes += p.argBytes
	return true, nil
}

// dropArguments skips the next argument of a refused command, and lets go of the earlier ones. The name is kept, to recognize an
// EXEC.
func (p *Parser) dropArguments() {
	if p.argBytes != unknownLength && (len(p.args) > 0 || p.argBytes > MaxCommandName) {
		p.skipBytes, p.argBytes = p.argBytes, 0
	}
	if p.CommandBytes > p.sizes.minChunkBytes && len(p.args) > 0 {
		name := p.args[0]
		p.args = [][]byte{bytes.Clone(name[:min(len(name), MaxCommandName)])}
	}
	p.CommandBytes = 0
}

// skip consumes what has arrived of a dropped argument, and reports whether that was all of it.
func (p *Parser) skip() bool {
	skipped := min(p.skipBytes, len(p.chunk)-p.pos)
	p.pos += skipped
	p.skipBytes -= skipped
	return p.skipBytes == 0
}

// parseArgument reads a bulk string after its header.
func (p *Parser) parseArgument() (bool, error) {
	if !p.skip() {
		return false, nil
	}
	end := p.pos + p.argBytes
	if len(p.chunk) < end+len("\r\n") {
		return false, nil
	}
	if p.chunk[end] != '\r' || p.chunk[end+1] != '\n' {
		return false, Error("expected CRLF after a bulk string")
	}
	if !p.IsRefused() || len(p.args) < MaxPeekedArgs {
		p.args = field.Push(p.args, p.chunk[p.pos:end:end], nil)
	}
	p.provenBytes = max(p.provenBytes, p.argBytes)
	p.pos, p.argBytes = end+len("\r\n"), unknownLength
	p.missingArgs--
	return true, nil
}

// parseLine reads a line such as $12 and returns what follows its first byte, or nil if the line has not ended yet.
func (p *Parser) parseLine(tooLong Error) ([]byte, error) {
	rest := p.chunk[p.pos:]
	end := bytes.IndexByte(rest[:min(len(rest), MaxHeaderBytes)], '\n')
	switch {
	case end < 0 && len(rest) >= MaxHeaderBytes:
		return nil, tooLong
	case end < 0:
		return nil, nil
	}
	p.pos += end + 1
	return trimCR(rest[1:end]), nil
}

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
