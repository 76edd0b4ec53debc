package importer

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"

	"github.com/understudy-kv/understudy/ring"
)

// Each master of a Redis Cluster saves its own RDB file, and nothing in that file names the other masters. Two traces show that
// a file is missing: the configuration beside a file, and a range of slots without any key.

// missingShards returns the evidence that some files are not all those of a Redis Cluster, or an empty string. The slots are
// those of their keys.
func missingShards(files []*File, slots *slotSet) string {
	const advice = "Name the files of all masters in one command."
	for _, f := range files {
		if config, masters := mastersBeside(f.path); masters > len(files) {
			return fmt.Sprintf("%s lists %d masters, but the import has only %s. %s", config, masters, Count(int64(len(files)), "file"), advice)
		}
	}
	// A single server's keys are spread over all slots. Regular names are spread less evenly than random ones, hence the low bound.
	const negligible = 1e-12
	used, first, length := slots.longestGap()
	chance := float64(used) * math.Pow(1-float64(length)/ring.Slots, float64(used-1))
	if used == 0 || chance > negligible {
		return ""
	}
	return fmt.Sprintf("No key lies in the slots from %d to %d, so the file of a Redis Cluster's master seems to be missing. %s",
		first, (first+length-1)%ring.Slots, advice)
}

// longestGap returns the number of slots in the set, and the longest range of other slots. That range may wrap around.
func (s *slotSet) longestGap() (used, first, length int) {
	run := 0
	for i := range 2 * ring.Slots {
		run++
		if s[i%ring.Slots] {
			run = 0
			used += i / ring.Slots
		}
		if run > length {
			first, length = (i-run+1)%ring.Slots, run
		}
	}
	return used, first, length
}

// masterWithSlots matches the line of such a node in a Redis Cluster's configuration file.
var masterWithSlots = regexp.MustCompile(`(?m)^[0-9a-f]{40} \S+ \S*master\S*( \S+){5} \d`)

// mastersBeside counts the masters in the cluster configuration beside a file, if there is any. The path may be empty.
func mastersBeside(path string) (config string, masters int) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil || path == "" {
		return "", 0
	}
	config = filepath.Join(filepath.Dir(resolved), "nodes.conf")
	text, _ := os.ReadFile(config) // without it, only the slots can show a missing file
	return config, len(masterWithSlots.FindAll(text, -1))
}
