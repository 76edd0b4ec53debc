package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// serverPackages are the packages whose thresholds a simulation must reach.
var serverPackages = []string{
	"kv/store", "kv/router", "kv/node", "kv/pubsub", "kv/server/resp", "kv/server/resp/internal/parser", "kv/internal/data/table",
	"kv/internal/coordinator", "kv/internal/feed", "kv/internal/published", "kv/internal/space",
	"raft", "raft/field", "raft/journal", "raft/message", "raft/peer", "raft/snapshot", "raft/internal/waitlist",
}

// unscaled lists the thresholds that raft/scale does not reduce, by reason.
var unscaled = map[string]string{
	"commands or connections beyond it are refused": `
		store.MaxCommandBytes store.MaxLargeArgs store.MaxLargeCommandBytes store.MaxLargeOps store.MaxLargeReplyBytes
		store.MaxLargeValueBytes store.MaxOps store.MaxPatternBytes store.MaxSessionWindow store.MaxSessions store.maxAttachedBytes
		store.maxScriptRoundBytes store.maxScriptWriteBytes store.shortScriptBytes coordinator.maxCalls
		coordinator.maxRoundSteps coordinator.minAttempts coordinator.maxUploadBytes node.maxAskers peer.MaxBodyBytes
		parser.MaxInlineBytes resp.MaxNameBytes parser.MaxSkippedBytes parser.loginArguments parser.guestArguments parser.loginBulkBytes
		resp.maxBlockingBytes resp.maxKeysBytes resp.maxPrefixes resp.maxPushBytes resp.maxSubscriptionBytes
		resp.maxSubscriptions resp.maxEventSubscriptions router.maxAdminCalls router.maxCalls router.maxConditionBytes router.maxWaiterKeys
		raft.maxQuestions snapshot.maxUploads snapshot.maxUploadsPerNode coordinator.maxUserUploads store.MaxAllowance
		store.MaxLongBytes store.draftTimeout`,
	"a smaller value would weaken a documented guarantee": `
		store.MaxCensusBytes store.MaxTimeLead store.maxGrownPageBytes pubsub.MaxCensusBytes published.maxPartitions waitlist.maxUnusedSweeps`,
	"it is part of a format or of the protocol": `
		table.readBytes store.receiptBytes store.MaxAudienceBytes store.WholeSteps store.onDisk store.overAllowance
		store.databaseSection store.maxSerial store.minHashBits store.stateSumBytes store.stepIDBytes store.positionBytes
		message.maxListed message.maxNameBytes raft.maxMembers raft.maxMessageEntries parser.MaxCommandName
		parser.MaxHeaderBytes
		snapshot.maxPieces space.noCredit store.maxLoggedScanKeyBytes`,
	"it is small already, or workloads with long values and small volumes reach it": `
		coordinator.shortCallBytes store.MaxShortOps store.attemptsForRefusals table.ChunkBytes table.keysPerStem table.tiesPerStem store.tries
		coordinator.maxHurry coordinator.guessingAttempts router.maxRecounts store.sizeSamples
		coordinator.maxRestarts peer.keptChecksums peer.tinyBytes resp.maxCombinedReads router.leastGathered router.leastRunChanges
		resp.lingerReads router.closestKeys router.silentRequests router.probeReads snapshot.maxRequests snapshot.maxWindow space.idleAfter
		node.roundTripSamples node.unstableLapses space.passSnapshots space.plentyBytes space.longIdleTicks waitlist.maxSilentSweeps
		node.calmMisses node.poorMisses node.transferTimeouts peer.leastHeldPieces waitlist.maxSilentTurnSweeps
		parser.MaxPeekedArgs peer.longReplyBytes resp.maxScanPages router.maxExtensions feed.fewDeniedBytes`,
	"it only decides which memory is kept, or how it is copied": `
		coordinator.keptOps coordinator.maxSlowShapes field.longBytes field.longItems table.fillBatch store.maxPrefetchedBytes store.keptBytes store.keptLocks
		peer.maxReused journal.maxReusedBytes resp.maxPooled router.maxFreeBatches router.maxFreePartOps router.maxFreeParts
		waitlist.keptKeys store.keptReplyBytes store.sharedBytes table.fewSlots table.leastMovedBytes table.sharedChunks
		resp.pushOverhead resp.maxCrowdedReads router.maxSharedReplyBytes peer.maxReaderLoads peer.mostRerunBytes`,
	"it only affects logs and error texts": `
		store.shown node.leastLostKeys resp.maxErrorCodes resp.maxShownBytes resp.maxSlowLogArgs resp.microseconds router.longest`,
	"it only saves a check that the small limits of simulations need": `
		store.ampleLimitBytes`,
	"it concerns the kernel's socket queues, which simulated connections do not have": `
		resp.checkEveryBytes`,
	"it applies only while leaders run an older release": `
		resp.maxCursorBytes resp.maxCursors`,
}

// A threshold is a numeric constant that a condition compares with something. Simulations have small values and few
// clients, so they never cross a large threshold unless it is scaled down.
func TestThresholdsAreScaledOrListed(t *testing.T) {
	numeric, compared, scaled := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, dir := range serverPackages {
		files, _ := filepath.Glob(root + "/" + dir + "/*.go")
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				findThresholds(parseFile(t, file), path.Base(dir), numeric, compared, scaled)
			}
		}
	}
	if !scaled["router.maxBatchOps"] || !compared["store.MaxPatternBytes"] {
		t.Fatal("the search misses known thresholds")
	}
	listed := strings.Fields(strings.Join(slices.Collect(maps.Values(unscaled)), " "))
	for _, name := range slices.Sorted(maps.Keys(compared)) {
		if numeric[name] && !scaled[name] && !slices.Contains(listed, name) {
			t.Errorf("%s is a threshold: pass it through a scale.Percent, or list it with the reason why not", name)
		}
	}
	for _, name := range listed {
		if !numeric[name] || !compared[name] || scaled[name] {
			t.Errorf("%s is listed, but it is scaled or is not a threshold", name)
		}
	}
}

// findThresholds notes the numeric constants that a file declares, and the names that it compares or scales.
func findThresholds(file *ast.File, pkg string, numeric, compared, scaled map[string]bool) {
	nameOf := func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.Ident:
			return pkg + "." + e.Name
		case *ast.SelectorExpr:
			if other, is := e.X.(*ast.Ident); is {
				return other.Name + "." + e.Sel.Name
			}
		}
		return ""
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			for _, name := range numericConstants(n) {
				numeric[nameOf(name)] = true
			}
		case *ast.BinaryExpr:
			_, countsItems := n.X.(*ast.CallExpr) // as in len(list) == limit
			if slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, n.Op) || (n.Op == token.EQL && countsItems) {
				compared[nameOf(n.X)], compared[nameOf(n.Y)] = true, true
			}
		case *ast.CallExpr:
			if method, is := n.Fun.(*ast.SelectorExpr); is && len(n.Args) == 1 && (method.Sel.Name == "Count" || method.Sel.Name == "Bytes") {
				scaled[nameOf(n.Args[0])] = true
			}
		}
		return true
	})
}

// numericConstants returns the untyped constants of a declaration that are computed from integer literals alone.
func numericConstants(d *ast.GenDecl) (names []*ast.Ident) {
	for _, spec := range d.Specs {
		s, is := spec.(*ast.ValueSpec)
		if !is || d.Tok != token.CONST || s.Type != nil {
			continue
		}
		for i, value := range s.Values {
			if isInteger(value) {
				names = append(names, s.Names[i])
			}
		}
	}
	return names
}

func isInteger(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.INT
	case *ast.BinaryExpr:
		return isInteger(e.X) && isInteger(e.Y)
	}
	return false
}
