package parser

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

// feed passes input to a parser in pieces of the given size. It returns the formatted commands, and the error that
// stopped the parser.
func feed(p *Parser, input []byte, piece int) (commands []string, err error) {
	return feedWith(p, input, piece, func() {})
}

// feedWith is like feed, but calls a function before each read.
func feedWith(p *Parser, input []byte, piece int, beforeRead func()) (commands []string, err error) {
	for len(input) > 0 {
		beforeRead()
		buf := p.Buffer()
		n := copy(buf[:min(len(buf), piece)], input)
		p.Received(n)
		input = input[n:]
		for {
			args, err := p.Next()
			if err != nil {
				return commands, err
			}
			if args == nil {
				break
			}
			commands = append(commands, fmt.Sprintf("%q", args))
		}
	}
	return commands, nil
}

func TestParsingDoesNotDependOnReadSizes(t *testing.T) {
	if testing.Short() {
		t.Skip("short: parses long input byte by byte")
	}
	long := strings.Repeat("x", 3*maxChunkBytes)
	input := "*1\r\n$4\r\nPING\r\n" +
		"PING inline\r\n" +
		"\r\n" + "*0\r\n" + "*-1\r\n" +
		"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$5\r\na\r\nb\n\r\n" +
		"set 'it\\'s' \"\\x41\\n\"\n" +
		fmt.Sprintf("*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(long), long) +
		strings.Repeat("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", 100)
	want := append([]string{
		`["PING"]`, `["PING" "inline"]`, `["SET" "" "a\r\nb\n"]`, `["set" "it's" "A\n"]`,
		fmt.Sprintf("[%q %q]", "GET", long),
	}, slices.Repeat([]string{`["GET" "k"]`}, 100)...)
	for _, piece := range []int{1, 2, 3, 7, 64, 1000, 4096, 1 << 20} {
		got, err := feed(New(0), []byte(input), piece)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("in pieces of %d: %d commands, %v", piece, len(got), err)
		}
	}
}

func TestProtocolErrorsMatchRedis(t *testing.T) {
	for input, want := range map[string]string{
		"*x\r\n":                            "invalid multibulk length",
		"*01\r\n":                           "invalid multibulk length",
		"*99999999999999999999\r\n":         "invalid multibulk length",
		"*1\r\n:1\r\n":                      "expected '$', got ':'",
		"*1\r\n%1\r\n":                      "expected '$', got '%'",
		"*1\r\n\x00":                        "expected '$', got '?'",
		"*1\r\n$-1\r\n":                     "invalid bulk length",
		"*1\r\n$x\r\n":                      "invalid bulk length",
		"*1\r\n$536870913\r\n":              "invalid bulk length",
		"*1\r\n$1\r\nabc":                   "expected CRLF after a bulk string",
		"say \"what\r\n":                    "unbalanced quotes in request",
		"say 'what'ever\r\n":                "unbalanced quotes in request",
		"*" + strings.Repeat("1", 80):       "too big mbulk count string",
		"*1\r\n$" + strings.Repeat("1", 80): "too big bulk count string",
		strings.Repeat("a", MaxInlineBytes): "too big inline request",
	} {
		_, err := feed(New(0), []byte(input), 1<<20)
		if err == nil || err.Error() != "Protocol error: "+want {
			t.Errorf("%.40q: %v, want %s", input, err, want)
		}
	}
}

func TestCommandsBeyondALimitAreDropped(t *testing.T) {
	if testing.Short() {
		t.Skip("short: sends more than 64 MiB")
	}
	long := func(n int) string { return fmt.Sprintf("$%d\r\n%s\r\n", n, strings.Repeat("a", n)) }
	for _, c := range []struct {
		input string
		begun int // bytes that the parser treats as already received for this command
		want  string
	}{
		{"*4\r\n" + long(1) + long(MaxBulkBytes+1) + long(maxChunkBytes) + long(2), 0, "has 67108865 bytes; the limit is 67108864"},
		{"*3\r\n" + long(1) + long(maxChunkBytes) + long(3), MaxRequestBytes - maxChunkBytes + 1, "exceed the limit of 512 MiB"},
		{fmt.Sprintf("*%d\r\n", MaxArguments+1) + strings.Repeat(long(1), MaxArguments+1), 0, "the limit is 4194304"},
	} {
		p := New(0)
		header := strings.Index(c.input, "\n") + 1
		feed(p, []byte(c.input[:header]), 1<<20)
		p.CommandBytes = c.begun
		got, err := feed(p, []byte(c.input[header:]), 1<<20)
		if err != nil || len(got) != 1 || !strings.Contains(p.TooLarge, c.want) {
			t.Errorf("%.60q: %.60q, %q, %v", c.input, got, p.TooLarge, err)
		}
		if cap(p.chunk) > 2*maxChunkBytes || cap(p.args) > 2*ManyArguments {
			t.Errorf("%.60q: holds %d bytes and %d arguments", c.input, cap(p.chunk), cap(p.args))
		}
		if next, err := feed(p, []byte("*1\r\n"+long(1)), 1000); err != nil || next[0] != `["a"]` || p.TooLarge != "" {
			t.Errorf("%.60q: then %q, %q, %v", c.input, next, p.TooLarge, err)
		}
	}
}

// After the parser was refused memory for one argument, the client may still send further arguments of any length.
func TestArgumentsWithoutMemoryAreDropped(t *testing.T) {
	p := New(0)
	argument := func(n int) string { return fmt.Sprintf("$%d\r\n%s\r\n", n, strings.Repeat("a", n)) }
	input := "*6\r\n" + argument(1) + argument(OwnBytes) + argument(OwnBytes+1) + argument(MaxBulkBytes+1) + argument(0) + argument(2)
	got, err := feedWith(p, []byte(input), 1000, func() {
		if p.NeededBytes() > OwnBytes*5/4 {
			p.NoMemory = true
			p.Discard()
		}
	})
	want := fmt.Sprintf("%q", []string{"a", "", "", "", ""}) // the second argument is let go, too
	if err != nil || len(got) != 1 || got[0] != want || p.AnnouncedBytes() != 6*ArgumentBytes+2*OwnBytes+MaxBulkBytes+5 {
		t.Errorf("the commands are %.80q, and %d bytes were announced; %v", got, p.AnnouncedBytes(), err)
	}
	if !p.NoMemory || p.TooLarge == "" {
		t.Errorf("no memory %v, too large %q", p.NoMemory, p.TooLarge)
	}
	if got, err := feed(p, []byte("PING\r\n"), 100); len(got) != 1 || p.NoMemory || err != nil {
		t.Errorf("then %q, %v", got, err)
	}
}

func TestAnnouncedLengthsReserveNothing(t *testing.T) {
	p := New(0)
	if _, err := feed(p, []byte("*60000\r\n$16777216\r\nabc"), 1<<20); err != nil {
		t.Fatal(err)
	}
	if buf := p.Buffer(); cap(p.chunk) > 2*minChunkBytes || cap(p.args) > 16 || len(buf) == 0 {
		t.Errorf("holds %d bytes and %d arguments for a command of 23 bytes", cap(p.chunk), cap(p.args))
	}
}

func TestMemoryOfALongArgumentFollowsWhatHasArrived(t *testing.T) {
	const n, piece = 5_000_000, 70_000
	p := New(0)
	command := fmt.Appendf(nil, "*1\r\n$%d\r\n%s\r\n", n, make([]byte, n))
	for range 2 { // a connection that has sent such an argument gets no advance either
		arrived := 0
		for part := range slices.Chunk(command, piece) {
			_, _ = feedWith(p, part, piece, func() {
				needed := p.NeededBytes()
				p.Buffer()
				if needed > 2*(arrived+piece) || (p.InCommand() && cap(p.chunk) > needed+maxChunkBytes) {
					t.Fatalf("after %d bytes the parser needs %d, and holds %d", arrived, needed, cap(p.chunk))
				}
			})
			arrived += len(part)
		}
	}
}

func TestLongArgumentIsReadIntoItsPlace(t *testing.T) {
	const n = trustedBytes
	p, value := New(0), strings.Repeat("abcd", n/4)
	head := fmt.Sprintf("*1\r\n$%d\r\n", n)
	feed(p, []byte(head+value+"\r\n"+head+value[:3]), 1000)
	if free := len(p.Buffer()); free != n-3+len("\r\n") {
		t.Errorf("capacity for %d bytes of the second argument", free)
	}
	got, err := feed(p, fmt.Appendf(nil, "%s\r\n*1\r\n$%d\r\n", value[3:], 3*n), 1000)
	if err != nil || len(got) != 1 || got[0] != fmt.Sprintf("%q", []string{value}) {
		t.Errorf("%d commands, %v", len(got), err)
	}
	if free := len(p.Buffer()); free > maxChunkBytes {
		t.Errorf("capacity for %d bytes of an argument far longer than any before", free)
	}
}

func TestLaterReadsDoNotOverwriteArguments(t *testing.T) {
	p := New(0)
	var kept [][]byte
	for i := range 10_000 {
		p.Received(copy(p.Buffer(), fmt.Sprintf("*1\r\n$5\r\n%05d\r\n", i)))
		args, err := p.Next()
		if err != nil || len(args) != 1 {
			t.Fatal(args, err)
		}
		kept = append(kept, args[0])
	}
	for i, arg := range kept {
		if string(arg) != fmt.Sprintf("%05d", i) {
			t.Fatalf("argument %d became %q", i, arg)
		}
		if cap(arg) != len(arg) {
			t.Fatalf("appending to argument %d would write into the next", i)
		}
	}
}

func TestSteadyTrafficAllocatesChunksOnly(t *testing.T) {
	p := New(0)
	input := []byte("*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n")
	allocs := testing.AllocsPerRun(10_000, func() {
		p.Received(copy(p.Buffer(), input))
		if args, err := p.Next(); err != nil || len(args) != 3 {
			t.Fatal(args, err)
		}
	})
	if allocs > 0.1 {
		t.Errorf("%v allocations for a command", allocs)
	}
}

func FuzzParser(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"), 3)
	f.Add([]byte("set 'a b' \"\\x41\"\r\n"), 1)
	f.Add([]byte("*1\r\n$-1\r\n"), 100)
	f.Fuzz(func(t *testing.T, input []byte, piece int) {
		if piece < 1 {
			return
		}
		whole, wholeErr := feed(New(0), input, len(input)+1)
		parts, partsErr := feed(New(0), input, piece)
		if !slices.Equal(whole, parts) || fmt.Sprint(wholeErr) != fmt.Sprint(partsErr) {
			t.Errorf("whole %v %v, in pieces of %d %v %v", whole, wholeErr, piece, parts, partsErr)
		}
	})
}

// FuzzCommands checks that a command encoded as an array is parsed into the same arguments.
func FuzzCommands(f *testing.F) {
	f.Add([]byte("GET\x00key"))
	f.Fuzz(func(t *testing.T, joined []byte) {
		args := bytes.Split(joined, []byte{0})
		if len(args) > MaxArguments {
			return
		}
		w := reply.Writer{}
		w.Array(len(args))
		for _, arg := range args {
			w.Bulk(arg)
		}
		got, err := feed(New(0), w.Buf, 13)
		if err != nil || len(got) != 1 || got[0] != fmt.Sprintf("%q", args) {
			t.Errorf("%q came back as %v, %v", args, got, err)
		}
	})
}

func TestInlineCommandsAreSplitAsInRedis(t *testing.T) {
	for line, want := range map[string]string{
		"":                        `[]`,
		"  a\t b ":                `["a" "b"]`,
		`a"b c"`:                  `["ab c"]`,
		`"\x00\xfF\n\r\t\b\a\\q"`: `["\x00\xff\n\r\t\b\a\\q"]`,
		`"\xg0"`:                  `["xg0"]`,
		`'\n\''`:                  `["\\n'"]`,
		`""`:                      `[""]`,
		"a\x00b":                  `["a" "b"]`,
	} {
		words, ok := appendWords(nil, []byte(line))
		if got := fmt.Sprintf("%q", words); got != want || !ok {
			t.Errorf("%q: %s %v, want %s", line, got, ok, want)
		}
	}
	for _, line := range []string{`"`, `'`, `"a\"`, `"a"b`, `a "b`} {
		if words, ok := appendWords(nil, []byte(line)); ok {
			t.Errorf("%q: %q", line, words)
		}
	}
}

func TestParserReusesOnlyReleasedMemory(t *testing.T) {
	p := New(0)
	receive := func(text string) [][]byte {
		p.Received(copy(p.Buffer(), text))
		args, _ := p.Next()
		return args
	}
	const get = "*2\r\n$3\r\nGET\r\n$5\r\nother\r\n"
	read := func() {
		for range minChunkBytes {
			receive(get)
			p.GiveBack()
		}
	}
	receive("*2\r\n$4\r\nINCR\r\n")
	kept := receive("$4\r\nkept\r\n")
	name, key := kept[0], kept[1]
	if n := testing.AllocsPerRun(1, read); n > 0 {
		t.Errorf("commands that were given back caused %v allocations", n)
	}
	if string(name) != "INCR" || string(key) != "kept" {
		t.Errorf("the command that was kept has become %q %q", name, key)
	}
}

func TestRepeatedPipelineIsReadAtOnce(t *testing.T) {
	for _, commands := range []int{3, 16, 100} {
		pipeline := strings.Repeat("ECHO "+strings.Repeat("v", 300)+"\r\n", commands)
		p := New(0)
		for round := range 50 {
			for rest := pipeline; rest != ""; {
				n := copy(p.Buffer(), rest)
				if round > 5 && n < len(pipeline) {
					t.Fatalf("round %d read %d of %d bytes", round, n, len(pipeline))
				}
				p.Received(n)
				rest = rest[n:]
				for args, _ := p.Next(); args != nil; {
					args, _ = p.Next()
				}
			}
		}
	}
}

func BenchmarkParser(b *testing.B) {
	request := []byte(strings.Repeat("*3\r\n$3\r\nSET\r\n$8\r\nkey:0001\r\n$16\r\n0123456789abcdef\r\n", 100))
	p := New(0)
	b.ReportAllocs()
	for n := 0; n < b.N; {
		for rest := request; len(rest) > 0; {
			size := copy(p.Buffer(), rest)
			p.Received(size)
			rest = rest[size:]
			for {
				args, err := p.Next()
				if err != nil {
					b.Fatal(err)
				}
				if args == nil {
					break
				}
				n++
			}
		}
	}
}
