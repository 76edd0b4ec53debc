package server

import "runtime/metrics"

// heapHeadroom returns the runtime's memory limit, and what the live heap left of that limit at the last garbage collection.
func heapHeadroom() (limit, headroom uint64) {
	samples := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	limit = samples[0].Value.Uint64()
	return limit, limit - min(limit, samples[1].Value.Uint64())
}

// isHeapNearlyFull reports whether the garbage collector is running out of headroom.
func isHeapNearlyFull() bool {
	const leastShare = 16
	limit, headroom := heapHeadroom()
	return headroom < limit/leastShare
}
