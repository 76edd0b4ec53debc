package processes

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// CPU returns the CPU time that all running nodes have used, or zero on a system without /proc.
func (p *Cluster) CPU() (total time.Duration) {
	for i := range p.Commands {
		total += p.CPUOf(i)
	}
	return total
}

// ProcTick is the unit of times in /proc: USER_HZ is 100 on every Linux port of Go.
const ProcTick = 10 * time.Millisecond

// CPUOf returns the CPU time that node i has used, or zero if it is not running.
func (p *Cluster) CPUOf(i int) time.Duration {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
	if err != nil {
		return 0
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	user, _ := strconv.Atoi(string(fields[11]))
	system, _ := strconv.Atoi(string(fields[12]))
	return time.Duration(user+system) * ProcTick
}

// Resident returns the resident memory of node i in bytes, or zero if it is not running or the system has no /proc.
func (p *Cluster) Resident(i int) int64 { return p.ProcStatus(i, "VmRSS:") }

// ProcStatus returns a size from /proc/PID/status for node i, in bytes, or zero if it is not available. The field
// includes its colon, as in "VmHWM:".
func (p *Cluster) ProcStatus(i int, field string) int64 {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	if err != nil {
		return 0
	}
	_, rest, _ := strings.Cut(string(text), field)
	words := strings.Fields(rest)
	if len(words) == 0 {
		return 0
	}
	kib, _ := strconv.ParseInt(words[0], 10, 64) // zero if it is not a number
	return kib << 10
}

// ResetPeak sets the peak resident size of node i, which is VmHWM in [Cluster.ProcStatus], to its current resident size.
// The node must be running.
func (p *Cluster) ResetPeak(i int) error {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.Commands[i].Process.Pid), []byte(resetPeak), 0)
}

// Written returns how many bytes the process of a node has written to disks since it was started, by the kernel's
// count, or zero. The kernel counts whole pages of its cache, so the disk may receive less.
func (p *Cluster) Written(i int) int64 { return p.ProcIO(i, "write_bytes") }

// ProcIO returns one of the I/O counters that Linux keeps for a process, or zero.
func (p *Cluster) ProcIO(i int, counter string) int64 {
	cmd := p.Commands[i]
	if cmd == nil {
		return 0
	}
	return procIO(cmd.Process.Pid, counter)
}

// Written is like [Cluster.Written], for any process on this machine.
func Written(pid int) int64 { return procIO(pid, "write_bytes") }

func procIO(pid int, counter string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	n, _ := strconv.ParseInt(InfoField(string(text), counter), 10, 64)
	return n
}
