package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/ring"
)

// Numbered formats a noun with a list of ascending numbers, as in "partitions 0-3,5".
func Numbered[N int | uint64](kind string, numbers []N) string {
	if len(numbers) > 1 {
		kind += "s"
	}
	return kind + " " + Ranges(numbers)
}

// Ranges formats ascending numbers as ranges, such as 0-3,5.
func Ranges[N int | uint64](numbers []N) string {
	var parts []string
	for i := 0; i < len(numbers); {
		first := i
		for i++; i < len(numbers) && numbers[i] == numbers[i-1]+1; i++ {
		}
		part := fmt.Sprint(numbers[first])
		if i-first > 1 {
			part += fmt.Sprintf("-%d", numbers[i-1])
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

// GroupNames names groups for people: "the directory and partitions 0-3,5".
func GroupNames(groups []int) string {
	groups = slices.Sorted(slices.Values(groups))
	switch last := len(groups) - 1; {
	case groups[last] != ring.Directory:
		return Numbered("partition", groups)
	case last > 0:
		return ring.GroupName(ring.Directory) + " and " + Numbered("partition", groups[:last])
	}
	return ring.GroupName(ring.Directory)
}

// maxRangesBytes is the length from which a sentence counts partitions instead of listing them.
const maxRangesBytes = 40

// somePartitions names partitions briefly.
func (v View) somePartitions(partitions []int) string {
	switch text := Numbered("partition", partitions); {
	case v.Span() == 1:
		return "partition 0"
	case len(partitions) == v.Span():
		return fmt.Sprintf("all %d partitions", v.Span())
	case len(text) <= maxRangesBytes:
		return text
	}
	return fmt.Sprintf("%d of %d partitions", len(partitions), v.Span())
}

// byCount returns the form of a word that agrees with a count.
func byCount(count int, singular, plural string) string {
	if count == 1 {
		return singular
	}
	return plural
}
