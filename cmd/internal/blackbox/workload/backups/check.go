package backups

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups/rdbfile"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of the backup workload. The rules are in the section "What a backup holds" of docs/operate/backup.md.
const (
	// BankBalances requires that transfers between accounts preserve the total, and that the recorded transfers explain the final
	// balances.
	BankBalances = "bank-balances"
	// BackupsAreCuts requires that a backup is a valid file of one consistent state, with all earlier acknowledged writes.
	BackupsAreCuts = "backups-are-cuts"
	// BackupsSucceed requires that a backup fails only for a documented reason, and that a healed cluster delivers one.
	BackupsSucceed = "backups-succeed"
)

// A bankHistory is what the clients of a bank have done and seen.
type bankHistory struct {
	lines    []*bankLine
	moves    []bankMove
	totals   []bankAudit
	fixtures map[rdbfile.Key]rdbfile.Value
	backups  []bankBooks
	final    bankBooks
}

// A bankLine is a unique line that was appended to a journal. In journal 0, it is a transfer.
type bankLine struct {
	driver.Timing
	journal int
	text    string
	// follows has lines that the connection had written or read before.
	follows          []string
	from, to, amount int
	mayOverdraw      bool
}

// A bankMove is the move of the next job. Jobs count from 1, and the job is zero if the outcome is unknown.
type bankMove struct {
	driver.Timing
	job int
}

// A bankAudit is an atomic read of numbers with a constant sum.
type bankAudit struct {
	at    time.Duration
	parts []int
	want  int
	// mayBeEarly is set if a session may have read a state from before the bank was created
	// (docs/start/guarantees.md#sessions).
	mayBeEarly bool
}

// bankBooks are the complete state of the bank at some moment within their timing.
type bankBooks struct {
	driver.Timing
	name          string
	balances      []int
	journals      [][]string
	waiting, done []int
	fixtures      map[rdbfile.Key]rdbfile.Value // only in a backup
}

func (h *bankHistory) check() (violations []check.Violation) {
	for _, audit := range h.totals {
		sum, isEmpty := 0, true
		for _, n := range audit.parts {
			sum, isEmpty = sum+n, isEmpty && n == 0
		}
		if sum != audit.want && !(isEmpty && audit.mayBeEarly) {
			violations = append(violations, driver.NewViolation(BankBalances, audit.at,
				"an audit read %v, whose sum is not %d", audit.parts, audit.want))
		}
	}
	if problem := h.problemOf(h.final); problem != "" {
		return append(violations, driver.NewViolation(BankBalances, h.final.Ended, "%s %s", h.final.name, problem))
	}
	for _, backup := range h.backups {
		if problem := h.problemOfBackup(backup); problem != "" {
			violations = append(violations, driver.NewViolation(BackupsAreCuts, backup.Ended, "%s %s", backup.name, problem))
		}
	}
	return violations
}

func (h *bankHistory) problemOfBackup(backup bankBooks) string {
	if !reflect.DeepEqual(backup.fixtures, h.fixtures) {
		return fmt.Sprintf("has the constant keys %v instead of %v", backup.fixtures, h.fixtures)
	}
	if problem := h.problemOf(backup); problem != "" {
		return problem
	}
	for i, journal := range backup.journals {
		if final := h.final.journals[i]; len(journal) > len(final) || !slices.Equal(journal, final[:len(journal)]) {
			return fmt.Sprintf("has a journal %d that is not the start of the final journal", i)
		}
	}
	return ""
}

// problemOf returns what is wrong with some books, as a predicate such as "lacks ...", or the empty string.
func (h *bankHistory) problemOf(books bankBooks) string {
	lineOf, present := map[string]*bankLine{}, map[string]bool{}
	for _, line := range h.lines {
		lineOf[line.text] = line
	}
	for i, journal := range books.journals {
		for _, text := range journal {
			line := lineOf[text]
			if line == nil || line.journal != i || !line.MayHaveRun() || line.Began > books.Ended || present[text] {
				return fmt.Sprintf("has %q in journal %d, although it was not written, or not as often", text, i)
			}
			present[text] = true
		}
	}
	for _, line := range h.lines {
		if !present[line.text] && line.Precedes(books.Timing) {
			return fmt.Sprintf("lacks %q, which was acknowledged before", line.text)
		}
		for _, earlier := range line.follows {
			if present[line.text] && !present[earlier] {
				return fmt.Sprintf("has %q but lacks %q, which its connection had written or read before", line.text, earlier)
			}
		}
	}
	balances := slices.Repeat([]int{openingBalance}, bankAccounts)
	for _, text := range books.journals[0] {
		line := lineOf[text]
		balances[line.from] -= line.amount
		balances[line.to] += line.amount
		if balances[line.from] < 0 && !line.mayOverdraw {
			return fmt.Sprintf("has the transfer %q, which overdraws its account", text)
		}
	}
	if !slices.Equal(books.balances, balances) {
		return fmt.Sprintf("has the balances %v, but its ledger gives %v", books.balances, balances)
	}
	return h.problemOfJobs(books)
}

// problemOfJobs requires all jobs in their order, and one finished job for each move that has taken effect.
func (h *bankHistory) problemOfJobs(books bankBooks) string {
	jobs := slices.Concat(books.done, books.waiting)
	for i, job := range jobs {
		if job != i+1 {
			return fmt.Sprintf("has job %d in position %d", job, i+1)
		}
	}
	if len(jobs) != bankJobs {
		return fmt.Sprintf("has %d of %d jobs", len(jobs), bankJobs)
	}
	given, possible := map[int]bool{}, 0
	for _, move := range h.moves {
		switch {
		case move.OK() && given[move.job]:
			return fmt.Sprintf("cannot explain that two moves returned job %d", move.job)
		case move.Precedes(books.Timing) && (move.job < 1 || move.job > len(books.done)):
			return fmt.Sprintf("lacks the move of job %d, which was acknowledged before", move.job)
		case move.Began < books.Ended:
			possible++
		}
		given[move.job] = true
	}
	if len(books.done) > possible {
		return fmt.Sprintf("has %d finished jobs after at most %d moves", len(books.done), possible)
	}
	return ""
}
