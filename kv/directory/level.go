package directory

import "github.com/understudy-kv/understudy/kv/internal/level"

// The feature levels at which the cluster map and its commands change.
const (
	// displacedLevel is the feature level from which the map records that a replacement was inferred.
	displacedLevel = level.Large
	// ReplicaPortLevel is the feature level from which the map records [ring.Member.Replica].
	ReplicaPortLevel = level.Session
	// UsersLevel is the feature level from which the directory group stores users.
	UsersLevel = level.Application
	// reinstatedLevel is the feature level from which a member that becomes active again has its replacement canceled.
	reinstatedLevel = level.Migration
	// BackupLevel is the feature level from which the map records [ring.Map.LastBackup].
	BackupLevel = level.Migration
	// UsersDeltaLevel is the feature level from which nodes send and save only the users that have changed.
	UsersDeltaLevel = level.Correction
	// ResizeLevel is the feature level from which the partition count can change.
	ResizeLevel = level.Layout
	// StandaloneLevel is the feature level from which the map records standalone ports and the Sentinel settings.
	StandaloneLevel = level.Standalone
	// SentinelPortLevel is the feature level from which the map records [ring.Member.Sentinel].
	SentinelPortLevel = level.Availability
	// ArchiveLevel is the feature level from which the map records [ring.Map.LastArchive].
	ArchiveLevel = level.Availability
	// AvailabilityLevel is the feature level from which the map records which members should not lead.
	AvailabilityLevel = level.Availability
	// ArchiveGapsLevel is the feature level from which the map records [ring.Map.ArchiveGaps].
	ArchiveGapsLevel = level.Fencing
	// FencingLevel is the feature level from which the map records the fencing token of the Sentinel master.
	FencingLevel = level.Fencing
	// RulesLevel is the feature level from which the map records [ring.Map.Rules].
	RulesLevel = level.Rules
	// BalanceLevel is the feature level from which the map records [ring.Map.Balance].
	BalanceLevel = level.Fidelity
	// ruleGroupsLevel is the feature level from which the map records [ring.Map.RuleGroups] and [ring.Map.Bans].
	ruleGroupsLevel = level.Fidelity
	// matchedLevel is the feature level from which the map records [ring.Settings.Directory].
	matchedLevel = level.Fidelity
	// healLevel is the feature level from which the map records [ring.Member.ForceHeal] and [ring.Member.LeftBehind].
	healLevel = level.Fidelity
)
