package node

import "slices"

// HasRun reports whether any record of the run log contains the given run ID. A node draws a new run ID at each start.
func HasRun(records [][]byte, one uint64) bool {
	return slices.ContainsFunc(records, func(b []byte) bool {
		record, err := decodeRuns(b)
		return err == nil && slices.ContainsFunc(record, func(of nodeRuns) bool { return slices.Contains(of.Runs, runID(one)) })
	})
}
