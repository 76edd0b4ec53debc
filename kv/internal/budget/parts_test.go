package budget

import (
	"reflect"
	"testing"
)

// A use says how one part counts against its share.
type use struct {
	part string
	// times is how often the part is counted in the sum, which must fit into the share.
	times int
	// within names a part that holds the same bytes, and is at least as large.
	within string
	// excessMiB is how far the part may exceed the share at the smallest budget, and reason is why that is accepted. All
	// shares are rarely full at once, so the excess comes out of the other shares and the collector's headroom.
	excessMiB float64
	reason    string
	// covered returns how many of the part's bytes the sum has already counted under other names.
	covered func(total int64) int
}

var divisions = []struct {
	share string
	parts func(total int64) any
	uses  []use
}{
	{"Clients", func(total int64) any { return DivideClients(total) }, []use{
		{part: "Pool", times: 1},
		{part: "Window", times: 1},
		{part: "Own", times: 1},
		{part: "Tracking", times: 1},
		{part: "Scripts", times: 1},
		{part: "SlowLog", times: 1},
		{part: "Command", within: "Reply"},
		{part: "Reply", within: "Pool"},
		{part: "Sockets", excessMiB: 12, reason: "they lie outside the runtime's limit, which is lowered for them while garbage can make way"},
		{
			part: "Kept", excessMiB: 25, covered: func(total int64) int { return DivideClients(total).Pool / 82 * 65 },
			reason: "10,000 blocked clients must fit, and they leave a fifth of the pool to commands and replies",
		},
	}},
	{"Work", func(total int64) any { return DivideWork(total) }, []use{
		{part: "Full", times: 2},
		{part: "First", excessMiB: 1.3125, reason: "a request that stays within it is not worth a grant, and each partition runs only one at a time"},
		{part: "Queue", excessMiB: 21, reason: "a queue fills only while its commands do not run, so their working memory is free"},
		{part: "Backup", excessMiB: 42, reason: "a backup on a node is rare, and is refused unless the process has that much free memory"},
		{part: "Backlog", excessMiB: 42, reason: "a catch-up is rare, and its backlog is dropped when the process runs short of memory"},
	}},
	{"Logs", func(total int64) any { return DivideLogs(Divide(total).Logs) }, []use{
		{part: "Cached", times: 1},
		{part: "Replaceable", times: 1},
		{part: "Trailing", times: 1},
		{part: "Capture", times: 1},
		{part: "Pending", times: 2},
		{part: "Waiting", times: 1},
		{part: "Buffer", times: 2},
	}},
	{"Peers", func(total int64) any { return DividePeers(total) }, []use{
		{part: "Entries", times: 1, within: "Queues"},
		{part: "Replies", times: 2, within: "Queues"},
		{part: "Writes", times: 1, within: "Queues"},
		{part: "Feeds", times: 1},
		{
			part: "Queues", excessMiB: 4,
			covered: func(total int64) int { p := DividePeers(total); return p.Entries + 2*p.Replies + p.Writes },
			reason:  "the queues outgrow the windows only while several receivers have stopped reading",
		},
		{part: "Incoming", excessMiB: 4, reason: "only Go clients use it, and their commands leave the share for Redis clients free"},
		{part: "Mirrors", excessMiB: 16, reason: "only Go clients have mirrors, and they leave the share for Redis clients free"},
		{part: "Connections", excessMiB: 16, reason: "only hundreds of Go clients fill it, and they leave the share for Redis clients free"},
	}},
}

func field(of any, name string) int64 { return reflect.ValueOf(of).FieldByName(name).Int() }

func TestPartsFitTheirShare(t *testing.T) {
	for _, d := range divisions {
		for _, totalMiB := range []int64{64, 512, 777, 1024, 4096, 16 << 10} {
			total := totalMiB * mib
			parts, share := d.parts(total), field(Divide(total), d.share)
			var sum int64
			held := map[string]int64{}
			for _, u := range d.uses {
				sum += int64(u.times) * field(parts, u.part)
				if u.within == "" {
					continue
				}
				held[u.within] += int64(max(u.times, 1)) * field(parts, u.part)
				if held[u.within] > field(parts, u.within) {
					t.Errorf("%d MiB: %s.%s cannot hold %s", totalMiB, d.share, u.within, u.part)
				}
			}
			if sum > share || (total == MinBytes && sum != share) {
				t.Errorf("%d MiB: the parts of %s add up to %d of %d bytes", totalMiB, d.share, sum, share)
			}
		}
	}
}

func TestEveryPartIsCountedOrExplained(t *testing.T) {
	for _, d := range divisions {
		parts, uses := d.parts(MinBytes), map[string]use{}
		for _, u := range d.uses {
			uses[u.part] = u
		}
		for _, f := range reflect.VisibleFields(reflect.TypeOf(parts)) {
			u, excess := uses[f.Name], field(parts, f.Name)
			if u.times > 0 || u.within != "" {
				continue
			}
			if u.covered != nil {
				excess -= int64(u.covered(MinBytes))
			}
			if got := float64(excess) / mib; got != u.excessMiB || u.reason == "" {
				t.Errorf("%s.%s exceeds its share by %v MiB, but %v MiB are explained: %q", d.share, f.Name, got, u.excessMiB, u.reason)
			}
		}
	}
}
