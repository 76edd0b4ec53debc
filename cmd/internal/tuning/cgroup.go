package tuning

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// highLimit returns the lowest memory.high of this process's control group and its parents, or zero if there is none.
// Above that limit the kernel slows a process so much that a node loses its elections. Only cgroup v2 has it.
func highLimit(root fs.FS) (lowest int64) {
	mount, group, found := findControlGroup(root)
	for ; found; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join(".", mount, group, "memory.high")) // a group without the controller has no such file
		if bytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			lowest = lowerLimit(lowest, min(bytes, math.MaxInt))
		}
		found = group != "/"
	}
	return lowest
}

// findControlGroup returns where cgroup v2 is mounted, and the absolute path of this process's group within that mount.
func findControlGroup(root fs.FS) (mount, group string, found bool) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have neither file
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	_, own, found := strings.Cut("\n"+string(groups), "\n0::/")
	own, _, _ = strings.Cut(own, "\n")
	if !found || strings.HasPrefix(own, "..") { // the latter lies outside the process's namespace
		return "", "", false
	}
	for line := range strings.Lines(string(mounts)) {
		const rootField, mountField = 3, 4 // see proc_pid_mountinfo(5)
		fields := strings.Fields(line)
		if !strings.Contains(line, " - cgroup2 ") || len(fields) <= mountField {
			continue
		}
		if below, contains := strings.CutPrefix("/"+own+"/", strings.TrimSuffix(fields[rootField], "/")+"/"); contains {
			return fields[mountField], path.Clean("/" + below), true
		}
	}
	return "", "", false
}

// lowerLimit returns the lower of two limits, where zero means none.
func lowerLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
