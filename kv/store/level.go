package store

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
)

// A store's feature level determines which operations it runs and how its snapshots are written. The level is part of
// the state, and is raised by a command in the log ([RaiseCommand]), so replicas agree on what an entry means even if
// they run different releases. A new operation, or one whose result changes, must be a new kind at a new level.
const (
	// FirstLevel is the level of an empty store.
	FirstLevel = level.First
	// TypesLevel has collections, expiry and transactions. Level 2 has the operations of level 1: it is the first level
	// that releases without feature levels refuse.
	TypesLevel = level.Types
	// LargeLevel has large commands. Its hash and its random choices do not depend on the bytes of replies.
	LargeLevel = level.Large
	// SessionLevel has no new operations. Leaders close stamps, and every replica answers session reads.
	SessionLevel = level.Session
	// ApplicationLevel has scripts, pub/sub, streams, numbered databases, users and the expiry of hash fields.
	ApplicationLevel = level.Application
	// KeyspaceLevel has rounds, which run commands, transactions and scripts across partitions.
	KeyspaceLevel = level.Keyspace
	// MigrationLevel has DUMP and RESTORE. The directory group records the time of the last backup.
	MigrationLevel = level.Migration
	// CorrectionLevel corrects results of scripts and rounds. Entries of lower levels replay with their old results.
	CorrectionLevel = level.Correction
	// LayoutLevel lets the partition count change. Stores answer only for the keys that their [ring.Layout] gives them.
	LayoutLevel = level.Layout
	// StandaloneLevel closes gaps to a standalone Redis. It has keyspace notifications, the order of small hashes and
	// integer sets, and more commands. The directory group records standalone ports.
	StandaloneLevel = level.Standalone
	// AvailabilityLevel has eviction, and PUBLISH counts its receivers in scripts.
	// The directory group records which members should not lead.
	AvailabilityLevel = level.Availability
	// FencingLevel lets stores refuse the commands of a former Sentinel master.
	FencingLevel = level.Fencing
	// MemoryLevel changes the rules for the memory of commands, uploads and eviction.
	MemoryLevel = level.Memory
	// RulesLevel lets a [ring.Layout] have rules.
	RulesLevel = level.Rules
	// RedeliveryLevel has [Redelivery].
	RedeliveryLevel = level.Redelivery
	// PacingLevel removes expired keys in shorter entries, and charges fewer steps for some commands.
	PacingLevel = level.Pacing
	// FidelityLevel has functions, remembers recent removals exactly for WATCH, and removes other differences from Redis.
	FidelityLevel = level.Fidelity
	// LimitsLevel raises the limits that stop programs written for Redis.
	LimitsLevel = level.Limits
	// SafetyLevel stages uploads invisibly, and shows cluster clients one master unless the cluster is in strict mode.
	SafetyLevel = level.Safety
	// Level is the highest level that this release supports.
	Level = level.Highest
)

// lastType returns the last type of collections that a level has.
func lastType(level uint64) collection.Type {
	if level < ApplicationLevel {
		return collection.SortedSetType
	}
	return collection.ExpiringHashType
}

// Level returns the level of the store.
func (s *Store) Level() uint64 { return s.level }

// raiseField holds the level in an encoded command without operations.
const raiseField = 3

// RaiseCommand returns the encoded command after which a store has at least the given level. The cluster sends it when
// all nodes support that level. It is not an operation, because clients cannot know when that is the case.
func RaiseCommand(level uint64) []byte { return field.AppendNumber(nil, raiseField, level) }

// raise applies command if it is a [RaiseCommand]. It reports false for an unknown level.
func (s *Store) raise(command []byte) bool {
	r := field.NewReader(command)
	if r.Next() && r.Number == raiseField {
		level := uint64(r.Int(Level))
		if s.level < level && level >= StandaloneLevel {
			s.participant.keepLevel(s.level)
		}
		s.resumeDeadlines() // the level limits how many may be suspended
		s.level = max(s.level, level)
	}
	if !r.Failed() && s.level >= ApplicationLevel && r.Next() && r.Number == placementField {
		if place, valid := placementOf(r.Uint(), s.level); valid {
			s.place.partition, s.place.partitions = place.partition, place.partitions
		}
	}
	return !r.Failed()
}

// Level returns the level that a store needs for c, if it is valid.
func (c Command) Level() uint64 {
	level := uint64(FirstLevel)
	if len(c.Parts) > 0 {
		level = TypesLevel
	}
	if len(c.Scripts) > 0 {
		level = ApplicationLevel
	}
	for i := range c.Ops {
		level = max(level, c.Ops[i].Kind.level())
		if c.Ops[i].DB != 0 {
			level = max(level, ApplicationLevel)
		}
		if c.Ops[i].Writer != 0 || c.Ops[i].ListCalls {
			level = max(level, StandaloneLevel)
		}
		if c.Ops[i].ListReads {
			level = max(level, CorrectionLevel)
		}
		if c.Ops[i].hasPrefixRules() {
			level = max(level, RulesLevel)
		}
		if c.Ops[i].needsRedeliveryLevel() {
			level = max(level, RedeliveryLevel)
		}
		if c.Ops[i].Kind.is(control) && c.Ops[i].refinesRedelivery() {
			level = max(level, FidelityLevel)
		}
		if c.Ops[i].isRestrictedJoin() || c.Ops[i].IsFunction() {
			level = max(level, FidelityLevel)
		}
		if c.Ops[i].HasLongKey() || c.Ops[i].importsLongKey() {
			level = max(level, LimitsLevel)
		}
		if c.Ops[i].Kind == Piece {
			level = max(level, c.Ops[i].pieceLevel())
		}
		if c.Ops[i].Kind != Do {
			continue
		}
		if row := redis.Lookup(c.Ops[i].Args); row != nil {
			level = max(level, row.DoLevelFor(len(c.Ops[i].Args)))
		}
	}
	if level >= ApplicationLevel && c.hasLongScript() {
		level = max(level, CorrectionLevel)
	}
	if level < LargeLevel && c.checkSize(&usualLimits) != nil {
		level = LargeLevel
	}
	return level
}

// shortScriptBytes is the longest text of a script below [CorrectionLevel].
const shortScriptBytes = 128 << 10

// hasLongScript reports whether c runs, loads or carries a script that exceeds shortScriptBytes.
func (c *Command) hasLongScript() bool {
	isLong := func(text []byte) bool { return len(text) > shortScriptBytes }
	for i := range c.Ops {
		o := &c.Ops[i]
		if (o.Script != nil && isLong(o.Script.text)) || (o.Kind == LoadScript && isLong(o.Value)) {
			return true
		}
	}
	return slices.ContainsFunc(c.Scripts, isLong)
}

// Premature reports whether an encoded command needs a level that the store has yet to reach. A leader keeps it out of
// the log: it would be rejected as [Invalid], and another copy of it could still run later.
func (s *Store) Premature(command []byte) bool {
	if s.level == Level {
		return false
	}
	defer s.inspected.release()
	return s.inspected.decode(command) == nil && s.inspected.Level() > s.level
}
