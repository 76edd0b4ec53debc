package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

func pair(t *testing.T) (a, b net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return Wrap(a), Wrap(b)
}

func TestTryWriteLeavesWhatDoesNotFit(t *testing.T) {
	a, b := pair(t)
	a.SetWriteDeadline(time.Unix(1, 0))
	var sent []byte
	for piece, full := make([]byte, 100_000), false; !full; {
		rand.NewChaCha8([32]byte{byte(len(sent) / len(piece))}).Read(piece)
		rest := TryWrite(a, piece)
		sent, full = append(sent, piece[:len(piece)-len(rest)]...), len(rest) == len(piece)
	}
	a.Close()
	if got, err := io.ReadAll(b); err != nil || len(sent) == 0 || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes were taken, and %d arrived: %v", len(sent), len(got), err)
	}
	if rest := TryWrite(a, []byte("x")); len(rest) != 1 {
		t.Error("a closed connection took a byte")
	}
}

func TestReadErrors(t *testing.T) {
	for want, cause := range map[error]func(a, b net.Conn){
		io.EOF:                 func(_, b net.Conn) { b.Close() },
		net.ErrClosed:          func(a, _ net.Conn) { a.Close() },
		os.ErrDeadlineExceeded: func(a, _ net.Conn) { a.SetReadDeadline(time.Now()) },
	} {
		a, b := pair(t)
		go cause(a, b)
		if n, err := a.Read(make([]byte, 1)); n != 0 || !errors.Is(err, want) {
			t.Errorf("read %d bytes and %v, want %v", n, err, want)
		}
	}
}

func TestNothingIsAllocated(t *testing.T) {
	a, b := pair(t)
	buffer := make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { TryWrite(a, buffer); b.Read(buffer) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
