package snapshot

// UploadCount returns the number of uploads, including queued ones. RequestCount returns the number of their pending
// requests for pieces.
func (mgr *Manager) UploadCount() int { return len(mgr.uploads.queue) }

func (mgr *Manager) RequestCount() (n int) {
	for _, up := range mgr.uploads.queue {
		n += len(up.requests)
	}
	return n
}

// These are the limits on requests per upload and on uploads per node.
const (
	MaxRequests       = maxRequests
	MaxUploadsPerNode = maxUploadsPerNode
)
