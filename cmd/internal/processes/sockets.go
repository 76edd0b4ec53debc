package processes

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// SocketQueues returns the bytes in the send and receive queues of a process's TCP sockets. They are not part of its resident
// size, but cgroup v2 counts them against its limit. The result is zero without Linux, or if the process has ended.
func SocketQueues(pid int) int64 {
	dir := fmt.Sprint("/proc/", pid)
	files, _ := os.ReadDir(filepath.Join(dir, "fd"))
	inodes := map[string]bool{}
	for _, f := range files {
		target, _ := os.Readlink(filepath.Join(dir, "fd", f.Name())) // the file may have been closed
		if inode, isSocket := strings.CutPrefix(target, "socket:["); isSocket {
			inodes[strings.TrimSuffix(inode, "]")] = true
		}
	}
	v4, _ := os.ReadFile(filepath.Join(dir, "net/tcp"))
	v6, _ := os.ReadFile(filepath.Join(dir, "net/tcp6"))
	return queuedBytes(string(v4)+string(v6), inodes)
}

// queuedBytes adds up the rows of /proc/net/tcp that belong to the given inodes. It includes the connections to their listening
// ports that have no inode: those that were not accepted yet, and those that were closed with unsent data.
func queuedBytes(table string, inodes map[string]bool) (sum int64) {
	const addressField, stateField, queuesField, inodeField, listening = 1, 3, 4, 9, "0A"
	ports, withoutInode := map[string]bool{}, map[string]int64{}
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) <= inodeField {
			continue
		}
		_, port, _ := strings.Cut(fields[addressField], ":")
		var bytes int64
		for queue := range strings.SplitSeq(fields[queuesField], ":") {
			n, _ := strconv.ParseInt(queue, 16, 64) // zero in the heading
			bytes += n
		}
		switch inode := fields[inodeField]; {
		case inode == "0":
			withoutInode[port] += bytes
		case inodes[inode] && fields[stateField] == listening:
			ports[port] = true
		case inodes[inode]:
			sum += bytes
		}
	}
	for port := range ports {
		sum += withoutInode[port]
	}
	return sum
}
