package backups

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups/rdbfile"
)

// A bank is the data of the workload. Tellers transfer money between accounts, and append each transfer to a ledger in
// the same transaction. They also write notes that depend on each other, move jobs between two lists, and audit the
// totals.
type bank struct {
	bankHistory
	accounts      []string
	journals      []string // lists of unique lines; the first is the ledger
	waiting, done string   // lists of jobs
	busyNodes     []string // the nodes that refused a backup because they were sending another
	begun, ended  int      // the numbers of requests for a backup
}

const (
	bankAccounts   = 6
	openingBalance = 100
	bankJobs       = 200
	// distantDeadline, in milliseconds of Unix time, is so far ahead that even a wrong clock does not reach it.
	distantDeadline uint64 = 1 << 45
)

const (
	// openingScript creates the accounts and jobs. It is idempotent. It also writes keys of other types, which never
	// change.
	openingScript = `
if redis.call('EXISTS', KEYS[2]) == 1 then return end
local jobs = {}
for job = 1, tonumber(ARGV[1]) do jobs[job] = job end
redis.call('RPUSH', KEYS[1], unpack(jobs))
for i = 2, #KEYS do redis.call('SET', KEYS[i], ARGV[2]) end
redis.call('SELECT', 3)
for i = 3, #ARGV do
	local words = {}
	for word in ARGV[i]:gmatch('%S+') do words[#words + 1] = word end
	redis.call(unpack(words))
end`
	// transferScript transfers money unless that would overdraw the account. It does not declare the ledger as a key.
	transferScript = `
local from, to = redis.call('GET', KEYS[1]) - ARGV[1], redis.call('GET', KEYS[2]) + ARGV[1]
if from < 0 then return end
redis.call('SET', KEYS[1], from)
redis.call('SET', KEYS[2], to)
return redis.call('RPUSH', ARGV[2], ARGV[3])`
)

// bankFixtures are keys in database 3, with the commands that create them.
var bankFixtures = []struct {
	commands []string
	value    rdbfile.Value
}{
	{
		[]string{fmt.Sprint("SET KEY text PXAT ", distantDeadline)},
		rdbfile.Value{Type: "string", ExpiresAt: distantDeadline, Words: []string{"text"}},
	},
	{[]string{"SADD KEY member"}, rdbfile.Value{Type: "set", Words: []string{"member"}}},
	{[]string{"ZADD KEY 1.5 member"}, rdbfile.Value{Type: "zset", Words: []string{"member", "1.5"}}},
	{
		[]string{"XADD KEY 1 a b", "XADD KEY 2 a b", "XGROUP CREATE KEY g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS KEY >"},
		rdbfile.Value{Type: "stream", Words: []string{"2", "g", "1", "c", "1"}},
	},
	{
		[]string{"HSET KEY field text", fmt.Sprint("HPEXPIREAT KEY ", distantDeadline, " FIELDS 1 field")},
		rdbfile.Value{Type: "hash", Words: []string{"field", "text", fmt.Sprint(distantDeadline)}},
	},
}

// openBank creates the accounts and jobs. It retries until the clients must stop, and then returns nil.
func openBank(c *driver.Client) *bank {
	b := &bank{waiting: c.Workload.Name + ":waiting", done: c.Workload.Name + ":done"}
	for i := range bankAccounts {
		b.accounts = append(b.accounts, fmt.Sprint(c.Workload.Name, ":account", i))
	}
	for i := range 4 {
		b.journals = append(b.journals, fmt.Sprint(c.Workload.Name, ":journal", i))
	}
	b.fixtures = map[rdbfile.Key]rdbfile.Value{}
	var commands []string
	for i, fixture := range bankFixtures[:1+c.Rand.IntN(len(bankFixtures))] {
		key := fmt.Sprint(c.Workload.Name, ":fixture", i)
		b.fixtures[rdbfile.Key{DB: 3, Name: key}] = fixture.value
		for _, text := range fixture.commands {
			commands = append(commands, strings.Replace(text, "KEY", key, 1))
		}
	}
	for c.TakePause() {
		if c.Do(driver.Write("EVAL", openingScript, 1+bankAccounts, b.waiting, b.accounts, bankJobs, openingBalance, commands)).OK() {
			return b
		}
	}
	return nil
}

// A teller is a client of the bank.
type teller struct {
	*driver.Client
	bank *bank
	busy bool
	// known has the last line that the connection wrote, and the lines that it has read since. Its next write depends
	// on them.
	known []string
	// sawBank is set once the connection has read the bank's keys. Before that, a session may see a state in which they
	// do not exist yet.
	sawBank bool
}

func (b *bank) newTeller(w *driver.Workload, replicaPort bool) *teller {
	t := &teller{bank: b}
	forget := func() { t.known, t.sawBank = nil, false }
	t.Client = w.NewClient(driver.Options{ReplicaPort: replicaPort, OnClose: forget})
	return t
}

// operate does one piece of work.
func (t *teller) operate() {
	if !t.Connect() {
		return
	}
	driver.Pick(t.Rand, []func(){
		t.transferWatched, t.transferByScript, t.transferOnCredit, t.writeNotes, t.writeNotes, t.readNote, t.moveJob, t.audit,
	})()
}

// newLine adds a line to the history.
func (t *teller) newLine(journal int) *bankLine {
	line := &bankLine{journal: journal, text: fmt.Sprintf("%s line %d", t.Name, len(t.bank.lines)), follows: t.known}
	t.bank.lines = append(t.bank.lines, line)
	return line
}

func (t *teller) finish(line *bankLine, r driver.Result) {
	if r.OK() && r.Null { // a script has found too little money
		r.Outcome = driver.Rejected
	}
	line.Timing = driver.TimingOf(r, 0)
	if r.OK() && t.Conn != nil {
		t.known = []string{line.text}
	}
}

// drawTransfer returns a new line of the ledger, and the keys of its accounts.
func (t *teller) drawTransfer() (line *bankLine, from, to string) {
	pair := t.Rand.Perm(bankAccounts)
	line = t.newLine(0)
	line.from, line.to, line.amount = pair[0], pair[1], 1+t.Rand.IntN(openingBalance/2)
	return line, t.bank.accounts[line.from], t.bank.accounts[line.to]
}

func (t *teller) transferWatched() {
	line, from, to := t.drawTransfer()
	line.Outcome = driver.Refused
	before := t.Exchange(driver.Read("WATCH", from, to), driver.Read("MGET", from, to))
	if !before[0].OK() || !before[1].OK() || len(before[1].Items) != 2 || driver.Number(before[1].Items[0]) < int64(line.amount) {
		t.Disconnect()
		return
	}
	left, right := int(driver.Number(before[1].Items[0]))-line.amount, int(driver.Number(before[1].Items[1]))+line.amount
	t.finish(line, t.Transact(driver.Write("SET", from, left), driver.Write("SET", to, right), driver.Write("RPUSH", t.bank.journals[0], line.text))[2])
}

func (t *teller) transferByScript() {
	line, from, to := t.drawTransfer()
	t.finish(line, t.Eval(transferScript, driver.Write(2, from, to, line.amount, t.bank.journals[0], line.text)))
}

func (t *teller) transferOnCredit() {
	line, from, to := t.drawTransfer()
	line.mayOverdraw = true
	t.finish(line, t.Send(t.DrawAtomicWay(),
		driver.Write("DECRBY", from, line.amount), driver.Write("INCRBY", to, line.amount), driver.Write("RPUSH", t.bank.journals[0], line.text))[2])
}

// writeNotes appends lines to the journals other than the ledger. Each line depends on the previous line, whichever way
// they are sent.
func (t *teller) writeNotes() {
	var lines []*bankLine
	var commands []driver.Command
	for range 1 + t.Rand.IntN(3) {
		line := t.newLine(1 + t.Rand.IntN(len(t.bank.journals)-1))
		lines, commands = append(lines, line), append(commands, driver.Write("RPUSH", t.bank.journals[line.journal], line.text))
	}
	for i, r := range t.Send(t.DrawWay(), commands...) {
		if i > 0 && lines[i-1].OK() {
			lines[i].follows = []string{lines[i-1].text}
		}
		t.finish(lines[i], r)
	}
}

// readNote reads the newest line of a journal, and writes lines that depend on it.
func (t *teller) readNote() {
	if r := t.Exchange(driver.Read("LINDEX", driver.Pick(t.Rand, t.bank.journals), -1))[0]; r.OK() && !r.Null {
		t.known = append(slices.Clip(t.known), string(r.Text))
		t.writeNotes()
	}
}

func (t *teller) moveJob() {
	one := driver.Write("LMOVE", t.bank.waiting, t.bank.done, "LEFT", "RIGHT")
	r := t.Send(t.DrawWay(), one)[0]
	if r.MayHaveRun() && !r.Null {
		t.bank.moves = append(t.bank.moves, bankMove{driver.TimingOf(r, 0), int(driver.Number(r.Value))})
	}
}

// audit reads all accounts, or the lengths of both lists of jobs, at one moment.
func (t *teller) audit() {
	var r driver.Result
	want := bankJobs
	if t.Rand.IntN(3) == 0 {
		lengths := t.Send(t.DrawAtomicWay(), driver.Read("LLEN", t.bank.waiting), driver.Read("LLEN", t.bank.done))
		r = lengths[0]
		r.Items = append(r.Items, lengths[0].Value, lengths[1].Value)
	} else {
		r, want = t.Do(driver.Read("MGET", t.bank.accounts)), bankAccounts*openingBalance
	}
	if !r.OK() {
		return
	}
	parts := driver.NumbersIn(driver.Texts(r.Value))
	t.bank.totals = append(t.bank.totals, bankAudit{at: r.Ended, parts: parts, want: want, mayBeEarly: t.ReplicaPort && !t.sawBank})
	t.sawBank = t.sawBank || slices.ContainsFunc(parts, func(n int) bool { return n != 0 })
}

// books returns the state of the bank, given a function that returns the string or the list of a key.
func (b *bank) books(name string, at driver.Timing, content func(key string) []string) bankBooks {
	books := bankBooks{name: name, Timing: at, waiting: driver.NumbersIn(content(b.waiting)), done: driver.NumbersIn(content(b.done))}
	for _, key := range b.accounts {
		books.balances = append(books.balances, driver.NumbersIn(content(key))...)
	}
	for _, key := range b.journals {
		books.journals = append(books.journals, content(key))
	}
	return books
}

// readBooks reads the state of the bank from the healed cluster.
func (b *bank) readBooks(c *driver.Client) (bankBooks, bool) {
	keys := slices.Concat(b.accounts, b.journals, []string{b.waiting, b.done})
	var reads []driver.Command
	for _, key := range keys {
		if slices.Contains(b.accounts, key) {
			reads = append(reads, driver.Read("GET", key))
		} else {
			reads = append(reads, driver.Read("LRANGE", key, 0, -1))
		}
	}
	results, ok := c.InsistAtOnce(reads...)
	if !ok {
		return bankBooks{}, false
	}
	content := func(key string) []string { return driver.LeafTexts(results[slices.Index(keys, key)].Value) }
	return b.books("the final state", driver.TimingOf(results[0], 0), content), true
}
