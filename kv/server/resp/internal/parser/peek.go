package parser

// MaxPeekedArgs limits the commands that Peek returns.
const MaxPeekedArgs = 16

// Peek appends the arguments of the command that begins offset bytes into the unparsed input, and returns where it
// ends. It returns zero unless the command is complete, well formed, and so short that no limit applies. The parser
// must be between two commands, and does not change.
func (p *Parser) Peek(args [][]byte, offset int) (_ [][]byte, end int) {
	b := p.chunk[p.pos:min(len(p.chunk), p.pos+offset+p.sizes.ownBytes)]
	count, end := shortHeader(b, offset, '*')
	if end == 0 || count > min(MaxPeekedArgs, p.sizes.manyArguments) || p.Unauthenticated {
		return args, 0
	}
	all := args
	for range count {
		size, from := shortHeader(b, end, '$')
		to := from + size
		end = to + len("\r\n")
		if from == 0 || end > len(b) || b[to] != '\r' || b[to+1] != '\n' {
			return args, 0
		}
		all = append(all, b[from:to:to])
	}
	return all, end
}

// shortHeader reads a line such as $12 with a number from 1 to 9999. It returns where the line ends, or zero.
func shortHeader(b []byte, at int, kind byte) (n, end int) {
	if at+1 >= len(b) || b[at] != kind || b[at+1] == '0' {
		return 0, 0
	}
	for end = at + 1; end < min(len(b), at+5) && b[end]-'0' <= 9; end++ {
		n = 10*n + int(b[end]-'0')
	}
	if n == 0 || end+1 >= len(b) || b[end] != '\r' || b[end+1] != '\n' {
		return 0, 0
	}
	return n, end + len("\r\n")
}

// Skip consumes the commands that Peek has returned, up to the end of one of them.
func (p *Parser) Skip(end int) { p.pos += end }
