package disk

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// BenchmarkAppendSync appends a record of 256 bytes and waits until it is durable, on the disk under TMPDIR. Each
// appender waits only for its own records. With one appender, ns/op is the latency of a sync. With many, it is the
// amortized cost of a shared sync.
func BenchmarkAppendSync(b *testing.B) {
	for _, appenders := range []int{1, 64} {
		b.Run(fmt.Sprintf("appenders=%d", appenders), func(b *testing.B) {
			s, err := Open(b.TempDir(), us)
			if err != nil {
				b.Fatal(err)
			}
			defer s.Close()
			record := make([]byte, 256)
			synced := make(chan error, appenders)
			disk := s.For(actors.Ref{}, func(m actors.Message) {
				switch m := m.(type) {
				case actors.LogOpened:
					synced <- m.Err
				case actors.LogSynced:
					synced <- m.Err
				}
			})
			disk.OpenLog(logName)
			if err := <-synced; err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(len(record)))
			b.ReportAllocs()
			b.ResetTimer()
			for asked, answered := 0, 0; answered < b.N; {
				for ; asked < b.N && asked < answered+appenders; asked++ {
					disk.AppendLog(logName, record)
					disk.SyncLog(logName, uint64(asked))
				}
				if err := <-synced; err != nil {
					b.Fatal(err)
				}
				answered++
			}
		})
	}
}

// BenchmarkOpen recovers a log of 16 MiB in records of 4 KiB.
func BenchmarkOpen(b *testing.B) {
	dir := b.TempDir()
	c := start(b, dir, segmentBytes)
	c.mustOpen()
	for range 4096 {
		c.disk.AppendLog(logName, make([]byte, 4<<10))
	}
	c.mustSync()
	b.SetBytes(16 << 20)
	b.ReportAllocs()
	for b.Loop() {
		if got := c.mustOpen(); len(got) != 4096 {
			b.Fatalf("the log holds %d records", len(got))
		}
	}
}

// filePieceBytes is the size of a piece of a snapshot.
const filePieceBytes = 256 << 10

// BenchmarkWriteFile writes and seals a file of 64 MiB, with one piece in flight.
func BenchmarkWriteFile(b *testing.B) {
	c := start(b, b.TempDir(), segmentBytes)
	const pieces = 256
	b.SetBytes(pieces * filePieceBytes)
	piece := string(make([]byte, filePieceBytes))
	for b.Loop() {
		c.storeFile(fileName, slices.Repeat([]string{piece}, pieces)...)
		b.StopTimer()
		c.removeFile(fileName)
		b.StartTimer()
	}
}

// BenchmarkReadFile reads the pieces of a file in order, from the page cache.
func BenchmarkReadFile(b *testing.B) {
	c := start(b, b.TempDir(), segmentBytes)
	const pieces = 64
	c.storeFile(fileName, slices.Repeat([]string{string(make([]byte, filePieceBytes))}, pieces)...)
	b.SetBytes(filePieceBytes)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if got := c.read(fileName, i%pieces); got.Err != nil {
			b.Fatal(got.Err)
		}
	}
}

// BenchmarkSyncBesideAFile appends a record and waits until it is durable, both on an idle disk and while a file is
// being written at full speed.
func BenchmarkSyncBesideAFile(b *testing.B) {
	for _, beside := range []bool{false, true} {
		name := "alone"
		if beside {
			name = "beside"
		}
		b.Run(name, func(b *testing.B) {
			c := start(b, b.TempDir(), segmentBytes)
			c.mustOpen()
			if beside {
				defer writeForEver(c.store)()
			}
			var took []time.Duration
			for b.Loop() {
				began := time.Now()
				c.append("record")
				c.mustSync()
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "µs-p99")
			b.ReportMetric(float64(took[len(took)-1].Microseconds()), "µs-max")
		})
	}
}

// writeForEver keeps writing a file until stop is called.
func writeForEver(s *Store) (stop func()) {
	stopped, ended := make(chan struct{}), make(chan struct{})
	answers := make(chan actors.Message, 1)
	disk := s.For(actors.Ref{}, func(m actors.Message) { answers <- m })
	piece := make([]byte, filePieceBytes)
	go func() {
		defer close(ended)
		for i := 1; ; i++ {
			select {
			case <-stopped:
				return
			default:
			}
			disk.WriteFile(fileName, piece)
			<-answers
			if i%2048 == 0 {
				disk.RemoveFile(fileName)
				<-answers
			}
		}
	}()
	return func() { close(stopped); <-ended }
}

// BenchmarkLargeSyncs appends and syncs records of 384 KiB, as the journal does under puts of 64 KiB. It
// also reports CPU time, which depends less on the disk and on other programs.
func BenchmarkLargeSyncs(b *testing.B) {
	s, err := Open(b.TempDir(), us)
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	l := s.directory.Log(logName)
	if opened := l.Open(); opened.Err != nil {
		b.Fatal(opened.Err)
	}
	defer l.release()
	cpu := func() int64 {
		var used syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used)
		return used.Utime.Nano() + used.Stime.Nano()
	}
	record, before := make([]byte, 384<<10), cpu()
	b.SetBytes(int64(len(record)))
	b.ReportAllocs()
	for b.Loop() {
		l.Append(record)
		if err := l.Sync(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpu()-before)/float64(b.N), "cpu-ns/op")
}
