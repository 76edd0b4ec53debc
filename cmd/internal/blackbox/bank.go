package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/rdbfile"
)

// A bank is the data of the backup workload. Tellers transfer money between accounts, and append each transfer to a ledger
// in the same transaction. They also write notes that depend on each other, move jobs between two lists, and audit the
// totals. The checks are in bank_check.go.
type bank struct {
	bankHistory
	accounts      []string
	journals      []string // lists of unique lines; the first is the ledger
	waiting, done string   // lists of jobs
	busyNodes     []string // have refused a backup because they were sending another
}

const (
	bankAccounts   = 6
	openingBalance = 100
	bankJobs       = 200
	// distantDeadline, in milliseconds of Unix time, is beyond the reach of wrong clocks.
	distantDeadline uint64 = 1 << 45
)

const (
	// openingScript runs once, however often it is sent. It also writes keys of other types, which never change.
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
	// transferScript does not declare the ledger.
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

// openBank creates the accounts and jobs. It returns nil if that fails for as long as the clients work.
func openBank(c *client) *bank {
	b := &bank{waiting: c.workload.name + ":waiting", done: c.workload.name + ":done"}
	for i := range bankAccounts {
		b.accounts = append(b.accounts, fmt.Sprint(c.workload.name, ":account", i))
	}
	for i := range 4 {
		b.journals = append(b.journals, fmt.Sprint(c.workload.name, ":journal", i))
	}
	b.fixtures = map[rdbfile.Key]rdbfile.Value{}
	var commands []string
	for i, fixture := range bankFixtures[:1+c.rand.IntN(len(bankFixtures))] {
		key := fmt.Sprint(c.workload.name, ":fixture", i)
		b.fixtures[rdbfile.Key{DB: 3, Name: key}] = fixture.value
		for _, text := range fixture.commands {
			commands = append(commands, strings.Replace(text, "KEY", key, 1))
		}
	}
	for c.pause() {
		if c.do(write("EVAL", openingScript, 1+bankAccounts, b.waiting, b.accounts, bankJobs, openingBalance, commands)).ok() {
			return b
		}
	}
	return nil
}

// A teller is a client of the bank.
type teller struct {
	*client
	bank *bank
	busy bool
	// known has the lines that the connection has written or read since its last write, and that write.
	known []string
	// sawBank is set once the connection has read the bank's keys. Before that, a session may miss the opening.
	sawBank bool
}

func (b *bank) newTeller(w *workload, replicaPort bool) *teller {
	t := &teller{bank: b}
	forget := func() { t.known, t.sawBank = nil, false }
	t.client = w.newClient(options{replicaPort: replicaPort, onClose: forget})
	return t
}

// operate does one piece of work.
func (t *teller) operate() {
	if !t.connect() {
		return
	}
	pick(t.rand, []func(){
		t.transferWatched, t.transferByScript, t.transferOnCredit, t.writeNotes, t.writeNotes, t.readNote, t.moveJob, t.audit,
	})()
}

// newLine adds a line to the history.
func (t *teller) newLine(journal int) *bankLine {
	line := &bankLine{journal: journal, text: fmt.Sprintf("%s line %d", t.name, len(t.bank.lines)), follows: t.known}
	t.bank.lines = append(t.bank.lines, line)
	return line
}

func (t *teller) finish(line *bankLine, r result) {
	if r.ok() && r.Null { // a script has found too little money
		r.outcome = Rejected
	}
	line.timing = timingOf(r, 0)
	if r.ok() && t.conn != nil {
		t.known = []string{line.text}
	}
}

// drawTransfer returns a new line of the ledger, and the keys of its accounts.
func (t *teller) drawTransfer() (line *bankLine, from, to string) {
	pair := t.rand.Perm(bankAccounts)
	line = t.newLine(0)
	line.from, line.to, line.amount = pair[0], pair[1], 1+t.rand.IntN(openingBalance/2)
	return line, t.bank.accounts[line.from], t.bank.accounts[line.to]
}

func (t *teller) transferWatched() {
	line, from, to := t.drawTransfer()
	line.outcome = Refused
	before := t.exchange(read("WATCH", from, to), read("MGET", from, to))
	if !before[0].ok() || !before[1].ok() || len(before[1].Items) != 2 || number(before[1].Items[0]) < int64(line.amount) {
		t.disconnect()
		return
	}
	left, right := int(number(before[1].Items[0]))-line.amount, int(number(before[1].Items[1]))+line.amount
	t.finish(line, t.transact(write("SET", from, left), write("SET", to, right), write("RPUSH", t.bank.journals[0], line.text))[2])
}

func (t *teller) transferByScript() {
	line, from, to := t.drawTransfer()
	t.finish(line, t.eval(transferScript, write(2, from, to, line.amount, t.bank.journals[0], line.text)))
}

func (t *teller) transferOnCredit() {
	line, from, to := t.drawTransfer()
	line.mayOverdraw = true
	t.finish(line, t.send(t.drawAtomicWay(),
		write("DECRBY", from, line.amount), write("INCRBY", to, line.amount), write("RPUSH", t.bank.journals[0], line.text))[2])
}

// writeNotes appends lines to the other journals. Each depends on the one before, whichever way they are sent.
func (t *teller) writeNotes() {
	var lines []*bankLine
	var commands []command
	for range 1 + t.rand.IntN(3) {
		line := t.newLine(1 + t.rand.IntN(len(t.bank.journals)-1))
		lines, commands = append(lines, line), append(commands, write("RPUSH", t.bank.journals[line.journal], line.text))
	}
	for i, r := range t.send(t.drawWay(), commands...) {
		if i > 0 && lines[i-1].ok() {
			lines[i].follows = []string{lines[i-1].text}
		}
		t.finish(lines[i], r)
	}
}

// readNote reads the newest line of a journal, and writes lines that depend on it.
func (t *teller) readNote() {
	if r := t.exchange(read("LINDEX", pick(t.rand, t.bank.journals), -1))[0]; r.ok() && !r.Null {
		t.known = append(slices.Clip(t.known), string(r.Text))
		t.writeNotes()
	}
}

func (t *teller) moveJob() {
	one := write("LMOVE", t.bank.waiting, t.bank.done, "LEFT", "RIGHT")
	r := t.send(t.drawWay(), one)[0]
	if r.mayHaveRun() && !r.Null {
		t.bank.moves = append(t.bank.moves, bankMove{timingOf(r, 0), int(number(r.Value))})
	}
}

// audit reads all accounts, or the lengths of both lists of jobs, at one moment.
func (t *teller) audit() {
	var r result
	want := bankJobs
	if t.rand.IntN(3) == 0 {
		lengths := t.send(t.drawAtomicWay(), read("LLEN", t.bank.waiting), read("LLEN", t.bank.done))
		r = lengths[0]
		r.Items = append(r.Items, lengths[0].Value, lengths[1].Value)
	} else {
		r, want = t.do(read("MGET", t.bank.accounts)), bankAccounts*openingBalance
	}
	if !r.ok() {
		return
	}
	t.bank.totals = append(t.bank.totals, bankAudit{at: r.ended, parts: numbersIn(texts(r.Value)), want: want, mayBeEarly: t.replicaPort && !t.sawBank})
	t.sawBank = t.sawBank || slices.ContainsFunc(numbersIn(texts(r.Value)), func(n int) bool { return n != 0 })
}

// numbersIn converts words to numbers. Any other word, and so an absent key, becomes zero.
func numbersIn(words []string) (numbers []int) {
	for _, word := range words {
		n, _ := strconv.Atoi(word)
		numbers = append(numbers, n)
	}
	return numbers
}

// books returns the state of the bank, given a function that returns the string or the list of a key.
func (b *bank) books(name string, at timing, content func(key string) []string) bankBooks {
	books := bankBooks{name: name, timing: at, waiting: numbersIn(content(b.waiting)), done: numbersIn(content(b.done))}
	for _, key := range b.accounts {
		books.balances = append(books.balances, numbersIn(content(key))...)
	}
	for _, key := range b.journals {
		books.journals = append(books.journals, content(key))
	}
	return books
}

// readBooks reads the state of the bank from the healed cluster.
func (b *bank) readBooks(c *client) (bankBooks, bool) {
	keys := slices.Concat(b.accounts, b.journals, []string{b.waiting, b.done})
	var reads []command
	for _, key := range keys {
		if slices.Contains(b.accounts, key) {
			reads = append(reads, read("GET", key))
		} else {
			reads = append(reads, read("LRANGE", key, 0, -1))
		}
	}
	results, ok := c.insistAtOnce(reads...)
	if !ok {
		return bankBooks{}, false
	}
	content := func(key string) []string { return leafTexts(results[slices.Index(keys, key)].Value) }
	return b.books("the final state", timingOf(results[0], 0), content), true
}
