package server

import "runtime/metrics"

// heapRoom returns the runtime's memory limit, and what the live heap left of that limit at the last garbage collection.
func heapRoom() (limit, room uint64) {
	samples := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	limit = samples[0].Value.Uint64()
	return limit, limit - min(limit, samples[1].Value.Uint64())
}

// isHeapNearlyFull reports whether the garbage collector is running out of headroom.
func isHeapNearlyFull() bool {
	const leastShare = 16
	limit, room := heapRoom()
	return room < limit/leastShare
}
