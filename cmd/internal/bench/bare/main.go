//go:build linux

// Command bare is a yardstick for benchmarks: about the least work that a Go server needs to sync each SET on a
// majority of three processes. It has no elections, recovery, checksums, snapshots, key order or limits, so it is not a
// store. It serves only the SET and GET of redis-benchmark. See docs/internals/request-path.md.
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"flag"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"

	"github.com/understudy-kv/understudy/actors/socket"
)

func main() {
	port := flag.String("port", "7000", "loopback port; further arguments are the ports of followers, and make this the leader")
	flag.Parse()
	listener := must(net.Listen("tcp", "127.0.0.1:"+*port))
	r := &replica{journal: openJournal(), values: map[string][]byte{}}
	if flag.NArg() == 0 {
		r.follow(socket.Wrap(must(listener.Accept())))
		return
	}
	writes := make(chan pipeline, 1024)
	go r.lead(flag.Args(), writes)
	for {
		go r.serve(socket.Wrap(must(listener.Accept())), writes)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

// journalBytes is the size of the journal file. It is overwritten as a ring buffer, so that a sync never writes
// metadata.
const journalBytes = 64 << 20

func openJournal() *os.File {
	f := must(os.CreateTemp("", "bare"))
	must(0, os.Remove(f.Name()))
	page := make([]byte, os.Getpagesize()) // longer writes would make the kernel cache and sync in larger units
	for range journalBytes / len(page) {
		must(f.Write(page))
	}
	return must(f, f.Sync())
}

type replica struct {
	journal *os.File
	offset  int64

	mu     sync.RWMutex
	values map[string][]byte
}

// A pipeline is the SET commands that have arrived together on a connection.
type pipeline struct {
	client   net.Conn
	commands []byte
	count    int
}

// parse returns the first three arguments of a command and its length, which is zero if it is incomplete.
func parse(b []byte) (args [3][]byte, length int) {
	number := func() (n int) {
		for length++; length < len(b) && b[length] != '\r'; length++ {
			n = 10*n + int(b[length]-'0')
		}
		length += 2
		return n
	}
	for i := range number() {
		size := number()
		length += size + 2
		if length <= len(b) && i < len(args) {
			args[i] = b[length-size-2 : length-2]
		}
	}
	if length > len(b) {
		return args, 0
	}
	return args, length
}

// serve answers a client's reads, and passes on its writes.
func (r *replica) serve(client net.Conn, writes chan<- pipeline) {
	defer client.Close()
	var rest, out []byte
	in := make([]byte, 64<<10)
	for {
		kept := copy(in, rest)
		n, err := client.Read(in[kept:])
		if err != nil {
			return
		}
		rest, out = in[:kept+n], out[:0]
		sets := 0
		r.mu.RLock()
		for args, length := parse(rest); length > 0; args, length = parse(rest) {
			rest = rest[length:]
			if string(args[0]) == "SET" {
				sets++
				continue
			}
			if string(args[0]) != "GET" {
				out = append(out, "-ERR unknown command\r\n"...)
				continue
			}
			value := r.values[string(args[1])]
			out = strconv.AppendInt(append(out, '$'), int64(len(value)), 10)
			out = append(append(append(out, "\r\n"...), value...), "\r\n"...)
		}
		r.mu.RUnlock()
		if sets > 0 {
			writes <- pipeline{client, bytes.Clone(in[:kept+n-len(rest)]), sets}
		}
		send(client, out)
	}
}

func send(c net.Conn, b []byte) {
	if rest := socket.TryWrite(c, b); len(rest) > 0 {
		c.Write(rest) // the connection's reader notices a failure
	}
}

// lead commits all waiting writes as one batch, again and again.
func (r *replica) lead(ports []string, writes <-chan pipeline) {
	var followers []net.Conn
	synced := make(chan int, 1024) // how many batches some follower has synced
	for _, port := range ports {
		follower := socket.Wrap(must(net.Dial("tcp", "127.0.0.1:"+port)))
		followers = append(followers, follower)
		go func() {
			acks := make([]byte, 64)
			for total := 0; ; synced <- total {
				total += must(follower.Read(acks))
			}
		}()
	}
	const ok = "+OK\r\n"
	frame, replies := make([]byte, 4), bytes.Repeat([]byte(ok), 1<<12)
	for number := 1; ; number++ {
		batch := []pipeline{<-writes}
		for len(writes) > 0 {
			batch = append(batch, <-writes)
		}
		frame = frame[:4]
		for _, p := range batch {
			frame = append(frame, p.commands...)
		}
		binary.LittleEndian.PutUint32(frame, uint32(len(frame)-4))
		for _, follower := range followers {
			send(follower, frame)
		}
		r.sync(frame[4:])
		for <-synced < number {
		}
		r.apply(frame[4:])
		for _, p := range batch {
			send(p.client, replies[:p.count*len(ok)])
		}
	}
}

// follow syncs, acknowledges and applies the leader's batches.
func (r *replica) follow(leader net.Conn) {
	in, header := bufio.NewReader(leader), make([]byte, 4)
	var commands []byte
	for {
		must(io.ReadFull(in, header))
		size := int(binary.LittleEndian.Uint32(header))
		commands = slices.Grow(commands[:0], size)[:size]
		must(io.ReadFull(in, commands))
		r.sync(commands)
		send(leader, header[:1])
		r.apply(commands)
	}
}

func (r *replica) sync(commands []byte) {
	r.offset += int64(must(r.journal.WriteAt(commands, r.offset%journalBytes)))
	must(0, syscall.Fdatasync(int(r.journal.Fd())))
}

func (r *replica) apply(commands []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for args, length := parse(commands); length > 0; args, length = parse(commands) {
		r.values[string(args[1])] = bytes.Clone(args[2])
		commands = commands[length:]
	}
}
