package node

import "github.com/understudy-kv/understudy/raft"

// suspectReplicas holds what earlier processes have recorded about replicas whose data may be wrong.
type suspectReplicas = map[raft.GroupID]raft.Index
