package backups

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups/rdbfile"
)

// soundBank returns a correct history with two transfers, two notes and two moves. Its backup contains only the first
// of each.
func soundBank() *bankHistory {
	early, late := drivertest.During(1, 2, driver.Succeeded), drivertest.During(15, 16, driver.Succeeded)
	books := func(at driver.Timing, steps int, balances ...int) bankBooks {
		b := bankBooks{Timing: at, balances: balances, journals: [][]string{[]string{"t1", "t2"}[:steps], []string{"n1", "n2"}[:steps]}}
		for job := 1; job <= bankJobs; job++ {
			b.waiting = append(b.waiting, job)
		}
		b.done, b.waiting = b.waiting[:steps], b.waiting[steps:]
		return b
	}
	return &bankHistory{
		lines: []*bankLine{
			{Timing: early, text: "t1", from: 0, to: 1, amount: 60},
			{Timing: late, text: "t2", from: 1, to: 2, amount: 150},
			{Timing: early, text: "n1", journal: 1},
			{Timing: late, text: "n2", journal: 1, follows: []string{"t2"}},
		},
		moves:   []bankMove{{early, 1}, {late, 2}},
		totals:  []bankAudit{{parts: []int{1, 2}, want: 3}, {parts: []int{0, 0}, want: 3, mayBeEarly: true}},
		backups: []bankBooks{books(drivertest.During(10, 20, driver.Succeeded), 1, 40, 160, 100, 100, 100, 100)},
		final:   books(drivertest.During(30, 31, driver.Succeeded), 2, 40, 10, 250, 100, 100, 100),
	}
}

func TestBankHistories(t *testing.T) {
	type books = *bankBooks
	type history = *bankHistory
	for _, test := range []struct {
		name   string
		change func(h history, backup books)
		want   string
	}{
		{"sound", func(history, books) {}, ""},
		{"audit sees half a transfer", func(h history, _ books) { h.totals[0].parts[0]++ }, BankBalances},
		{"audit misses the opening", func(h history, _ books) { h.totals[1].mayBeEarly = false }, BankBalances},
		{"lost update", func(h history, _ books) { h.final.balances[2] = 100 }, BankBalances},
		{"refused transfer", func(h history, _ books) { h.lines[1].Outcome = driver.Refused }, BankBalances},
		{"overdrawn", func(h history, _ books) { h.final.journals[0] = []string{"t2", "t1"} }, BankBalances},
		{"repeated note", func(h history, _ books) { h.final.journals[1] = []string{"n1", "n2", "n2"} }, BankBalances},
		{"one job for two workers", func(h history, _ books) { h.moves[1].job = 1 }, BankBalances},
		{"job moves by itself", func(h history, _ books) { h.moves = h.moves[:1] }, BankBalances},
		{"half a transfer", func(_ history, b books) { b.balances[1] = 10 }, BackupsAreCuts},
		{"acknowledged note is missing", func(_ history, b books) { b.journals[1] = nil }, BackupsAreCuts},
		{"note without its cause", func(_ history, b books) { b.journals[1] = []string{"n1", "n2"} }, BackupsAreCuts},
		{"note from the future", func(h history, _ books) { h.lines[2].Timing = drivertest.During(25, 26, driver.Succeeded) }, BackupsAreCuts},
		{"acknowledged move is missing", func(h history, _ books) { h.moves[1].Timing = drivertest.During(3, 4, driver.Succeeded) }, BackupsAreCuts},
		{"half a move", func(_ history, b books) { b.waiting = b.waiting[1:] }, BackupsAreCuts},
		{"last job is missing", func(_ history, b books) { b.waiting = b.waiting[:len(b.waiting)-1] }, BackupsAreCuts},
		{"another database is missing", func(h history, _ books) { h.fixtures = map[rdbfile.Key]rdbfile.Value{{DB: 3}: {}} }, BackupsAreCuts},
		{"note that is later lost", func(h history, b books) {
			h.lines = append(h.lines, &bankLine{Timing: drivertest.During(11, 12, driver.Unknown), text: "n3", journal: 1})
			b.journals[1] = []string{"n1", "n3"}
		}, BackupsAreCuts},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := soundBank()
			test.change(h, &h.backups[0])
			drivertest.ExpectOnly(t, test.want, h.check())
		})
	}
}

func TestAnswersToSync(t *testing.T) {
	for _, test := range []struct{ name, answer, want string }{
		{"busy node", "-ERR this node is already sending a backup; try again later", ""},
		{"diverged replay", "-ERR the replayed state differs from the cluster's", BackupsSucceed},
		{"early stall", "-ERR the backup has made no progress for 1m0s", BackupsSucceed},
		{"silence", "", BackupsSucceed},
		{"wrong checksum", "$18\nREDIS0009\xff12345678", BackupsAreCuts},
	} {
		t.Run(test.name, func(t *testing.T) {
			replies := drivertest.CannedCluster{"REPLCONF": "+OK", "SYNC": test.answer}
			failed := drivertest.AgainstCanned(t, replies, driver.Conditions{}, func(c *driver.Client) { (&bank{}).takeBackup(c, false) })
			if failed != test.want {
				t.Errorf("the failed check is %q, want %q", failed, test.want)
			}
		})
	}
}
