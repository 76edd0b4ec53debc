package server

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"strconv"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
)

// takeBackup implements [resp.Backup]. It uses a separate client, so that the node's actors never wait for its file
// I/O. Its files are unlinked temporary files in the data directory.
func (s *Server) takeBackup(ctx context.Context) (io.ReadCloser, int64, error) {
	c := &s.config
	sizes := s.partitionSizes(ctx)
	memory := s.memoryForBackup()
	if len(sizes) == 1 { // its keys are streamed, unless the backup calls BeforeReplay
		memory = math.MaxUint64
	}
	if err := checkCapacityForBackup(sizes, s.monitor.State().Disk, memory); err != nil {
		return nil, 0, err
	}
	config := router.Config{TLS: c.security.peers.TLS, Secret: c.security.peers.Secret, SecretOptional: c.security.peers.SecretOptional, Log: c.log}
	config.Addresses = []string{c.self.Address}
	cluster, err := backup.Connect(ctx, config)
	if err != nil {
		return nil, 0, err
	}
	defer cluster.Close()
	file, err := backup.NewScratch(c.dir)
	if err != nil {
		return nil, 0, err
	}
	result, err := backup.Write(ctx, cluster, file.File, backup.Options{
		SpoolDir: c.dir, BeforeReplay: func() error { return checkCapacityForBackup(sizes, wire.DiskStatus{}, s.memoryForBackup()) },
	})
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		file.Close()
		return nil, 0, err
	}
	return file, result.Bytes, nil
}

// memoryForBackup returns the free memory for [checkCapacityForBackup], which lets a partition take a quarter of it. Within the
// budget, a partition may take [budget.Work.Backup], and what the node's own data leaves of the share for data.
func (s *Server) memoryForBackup() uint64 {
	shares, work := budget.Divide(s.config.memoryBudget), budget.DivideWork(s.config.memoryBudget)
	unused := uint64(shares.Data) - min(s.monitor.State().DataBytes(), uint64(shares.Data))
	return min(freeMemory(), 4*(uint64(work.Backup)+unused))
}

// partitionSizes returns the memory that each partition takes on the nodes that answer.
func (s *Server) partitionSizes(ctx context.Context) []uint64 {
	view := status.Observe(ctx, s.router)
	sizes := make([]uint64, len(view.Owners))
	for _, answer := range view.Answers {
		for p := range sizes {
			replica, _ := answer.Replica(p)
			sizes[p] = max(sizes[p], replica.Summary.MemoryBytes)
		}
	}
	return sizes
}

// checkCapacityForBackup keeps a backup from endangering the node. A backup takes memory for one partition and its garbage,
// and disk space for the snapshots, the logs and the result. It gets at most half of what is free.
func checkCapacityForBackup(sizes []uint64, disk wire.DiskStatus, freeMemory uint64) error {
	var largest, total uint64
	for _, size := range sizes {
		largest, total = max(largest, size), total+size
	}
	const advice = "run 'understudy backup' on another machine"
	switch memory, space := 2*largest, 3*total; {
	case memory > freeMemory/2:
		return fmt.Errorf("a backup needs about %d MiB of memory, but this node can spare only %d MiB; %s", memory>>20+1, freeMemory/2>>20, advice)
	case disk.Capacity > 0 && space > disk.Free/2:
		return fmt.Errorf("a backup needs about %d MiB of disk space, but this node can spare only %d MiB; %s", space>>20+1, disk.Free/2>>20, advice)
	}
	return nil
}

var availableMemory = regexp.MustCompile(`(?m)^MemAvailable: +(\d+) kB$`)

// assumedFreeMemory applies where the system does not report its available memory, and the process has no limit.
const assumedFreeMemory = 1 << 30

// freeMemory returns how much more memory the process can use, given the system's available memory and Go's memory
// limit.
func freeMemory() uint64 {
	free := uint64(math.MaxUint64)
	info, _ := os.ReadFile("/proc/meminfo")
	if match := availableMemory.FindSubmatch(info); match != nil {
		kib, _ := strconv.ParseUint(string(match[1]), 10, 54)
		free = kib << 10
	}
	if limit, headroom := heapHeadroom(); limit < math.MaxInt64 {
		free = min(free, headroom)
	}
	if free == math.MaxUint64 {
		return assumedFreeMemory
	}
	return free
}
