package kv

import (
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A placement says which keys belong to a store. Scripts need it, because only the store sees their undeclared keys. A
// store without a placement treats every key as its own.
type placement struct{ partition, partitions int }

// placementField holds a placement in a [RaiseCommand].
const placementField = 9

// RaisePartition is [RaiseCommand] for one partition of a cluster. From [ApplicationLevel] on, the store records which
// partition it is. The count is the cluster's initial one. From [LayoutLevel] on, a partition may lie beyond that count,
// and then owns no key until it is given a layout.
func RaisePartition(level uint64, partition, partitions int) []byte {
	if level < ApplicationLevel {
		return RaiseCommand(level)
	}
	return field.AppendNumber(RaiseCommand(level), placementField, placement{partition, partitions}.number())
}

// maxPlacement is the highest number of a placement.
const maxPlacement = ring.Slots*ring.Slots + ring.Slots - 1

func (p placement) number() uint64 { return uint64(p.partitions*ring.Slots + p.partition) }

// placementOf is the inverse of [placement.number].
func placementOf(number, level uint64) (p placement, valid bool) {
	p = placement{int(number % ring.Slots), int(number / ring.Slots)}
	return p, number <= maxPlacement && p.partitions > 0 && (p.partition < p.partitions || level >= LayoutLevel)
}

func (p placement) owns(key []byte) bool {
	return p.partitions <= 1 || ring.Partition(ring.Slot(key), p.partitions) == p.partition
}
