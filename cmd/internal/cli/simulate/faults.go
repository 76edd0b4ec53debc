package simulate

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/sim/campaign"
)

// faultNouns has a noun for each name under which a report counts faults.
var faultNouns = map[string]string{
	"absence": "long node outage", "crash": "crash", "stop": "graceful restart", "pause": "frozen process", "stall": "stalled node",
	"suspend":   "suspended machine",
	"slow-node": "slow node", "crash-client": "client crash", "close-client": "client shutdown", "full mailbox": "mailbox overflow",

	"isolate": "node isolation", "split": "network partition", "swizzle": "rolling disconnection",
	"cut-link": "one-way link cut", "cut-pair": "two-way link cut", "cut-client": "client link cut",
	"clog": "clogged node", "clog-link": "clogged link", "far link": "long-distance message", "narrow link": "congestion drop",
	"loss": "lost message", "duplicate": "duplicated message", "reorder": "reordered message",

	"slow-disk": "slow disk", "stick-disk": "hung disk", "fill-disk": "full disk", "crowd-disk": "crowded volume",
	"fail-sync": "failed sync", "fail-append": "failed log append", "fail-file": "failed file write", "fail-read": "failed file read",
	"exhaust-files": "file descriptor shortage", "torn record": "torn unsynced write", "lost record": "dropped unsynced write",

	"corrupt": "corrupted record", "misdirect": "misdirected write", "lose-log": "lost log", "recovered log": "log recovery",
	"corrupt-snapshot": "corrupted snapshot", "rot-snapshot": "decayed snapshot", "lose-snapshot": "lost snapshot",
	"wipe": "wiped disk", "stale-disk": "outdated disk", "lose-volume": "lost volume", "lose-node": "lost node",

	"jump-clock": "clock jump", "drift-clock": "drifting clock",

	"transfer": "leadership transfer", "lead": "leadership request", "avoid": "leadership ban", "move-leader": "leader move",
	"switch-master": "Sentinel master switch",

	"change-members": "membership change", "join": "joining node", "drain": "node drain", "remove": "node removal",
	"keep": "kept node", "replace": "node replacement", "move-replica": "replica move", "pause-balancing": "balancing pause",

	"change-factor": "replication factor change", "change-directory": "directory group change", "change-rules": "prefix rule change",
	"change-partitions": "partition count change", "change-users": "user change",
	"upgrade": "upgrade", "trial": "trial upgrade", "roll-back": "rollback",
}

// describeFaults lists the most frequent kinds of injected faults in a sentence.
func describeFaults(counts map[string]int) string {
	const mostNamed = 12
	kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(counts)), func(kind string) bool { return counts[kind] == 0 })
	slices.SortStableFunc(kinds, func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
	var parts []string
	for _, kind := range kinds[:min(len(kinds), mostNamed)] {
		parts = append(parts, campaign.FormatCount(counts[kind], cmp.Or(faultNouns[kind], kind+" fault")))
	}
	if others := len(kinds) - mostNamed; others > 0 {
		parts = append(parts, "faults of "+campaign.FormatCount(others, "other kind"))
	}
	if last := len(parts) - 1; last > 0 {
		return strings.Join(parts[:last], ", ") + " and " + parts[last] + "."
	}
	return cmp.Or(strings.Join(parts, ""), "No faults") + "."
}
