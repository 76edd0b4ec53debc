// Package connections is the workload for commands about one connection or one node. One client sends such commands in
// pipelines, inline or encoded, in packets that end at any byte. A model of the connection predicts every reply
// (check.go and replies.go). Another client inspects and reconfigures nodes (operator.go).
package connections

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	var history []dialogue
	key := w.Keys(1)[0]
	w.Spawn(driver.Options{Steady: true, Protocol: 2}, func(c *driver.Client) {
		stored := false
		fixed, store := &driver.Deck[expectation]{All: fixedReplies}, &driver.Deck[expectation]{All: storeReplies}
		for c.TakePause() {
			// Each database holds its number, so that a read shows which database the connection uses.
			if !stored {
				c.Connect()
				stored = c.Transact(driver.Write("SET", key, 0), driver.Read("SELECT", 1), driver.Write("SET", key, 1))[0].OK()
				c.Disconnect()
			}
			if c.Connect() {
				history = append(history, converse(c, key, stored, fixed, store))
				c.Disconnect()
			}
		}
	})
	var o operator
	o.start(w)
	w.Join()
	answered := false
	for _, d := range append(history, o.seen) {
		w.Fail(d.check(w.Tally)...)
		answered = answered || len(d.replies) > 0
	}
	w.Require(answered, "no command was answered")
}

// converse sends a few pipelines on a new connection, and returns the expected and the actual replies.
func converse(c *driver.Client, key string, stored bool, fixed, store *driver.Deck[expectation]) (d dialogue) {
	model := connectionModel{protocol: 2}
	for range 1 + c.Rand.IntN(4) {
		var encoded []byte
		for range 1 + c.Rand.IntN(12) {
			var line string
			switch {
			case !model.inMulti && c.Rand.IntN(15) == 0:
				line = store.Deal(c.Rand).line
			case stored && !model.inMulti && c.Rand.IntN(5) == 0:
				line = "GET " + key
			case c.Rand.IntN(3) == 0:
				line = fixed.Deal(c.Rand).line
			default:
				line = drawLine(c)
			}
			if line == "MULTI" && model.silent { // the model could not learn that a queued command was refused
				line = "CLIENT REPLY ON"
			}
			d.expect(line, model.reply(line))
			encoded = append(encoded, encodeLine(c, line)...)
		}
		if !sendInPackets(c, encoded) || !d.listen(c) {
			return d
		}
	}
	// The last command ends the connection, so the command behind it must not run.
	ending := driver.Pick(c.Rand, connectionEndings)
	d.expect("RESET", model.reply("RESET"))
	d.expect(ending.bytes, ending.pattern)
	d.expect("PING", "no reply, because the connection is closed")
	if sendInPackets(c, []byte("RESET\r\n"+ending.bytes+"PING\r\n")) {
		d.listen(c)
	}
	return d
}

// drawLine returns a command whose words have no spaces. The word "" stands for the empty string.
func drawLine(c *driver.Client) string {
	name := driver.Pick(c.Rand, []string{"a", "b", `""`, "\x7f"})
	return driver.Pick(c.Rand, []string{
		"CLIENT INFO", "CLIENT INFO", "CLIENT INFO", "CLIENT GETNAME", "CLIENT SETNAME " + name,
		"CLIENT SETINFO LIB-NAME " + name, "CLIENT SETINFO LIB-VER " + name,
		"HELLO", "HELLO 2", "HELLO 3", "HELLO 3 SETNAME " + name, "HELLO 2 SETNAME " + name,
		"SELECT 0", "SELECT 1", "RESET", "MULTI", "EXEC", "EXEC", "DISCARD",
		"CLIENT REPLY ON", "CLIENT REPLY ON", "CLIENT REPLY OFF", "CLIENT REPLY SKIP",
		"ECHO " + strconv.Itoa(c.Rand.Int()), "ECHO " + strings.Repeat("e", 1+c.Rand.IntN(1<<c.Rand.IntN(15))),
	})
}

// encodeLine encodes a command either as an array, as libraries do, or as an inline command, as people type it.
func encodeLine(c *driver.Client, line string) string {
	words := strings.Fields(line)
	if c.Rand.IntN(2) == 0 {
		words[0] = strings.ToLower(words[0])
	}
	const maxInlineBytes = 64 << 10
	if c.Rand.IntN(3) > 0 || len(line) > maxInlineBytes {
		for i := range words {
			words[i] = strings.Trim(words[i], `"`)
		}
		return string(driver.Encode([]driver.Command{driver.Read(words)}))
	}
	for i, word := range words {
		if strings.Contains(word, "'") {
			words[i] = driver.Pick(c.Rand, []string{`"` + word + `"`, `'` + strings.ReplaceAll(word, `'`, `\'`) + `'`})
		} else if word != `""` {
			words[i] = driver.Pick(c.Rand, []string{word, word, `'` + word + `'`, `"` + word + `"`, fmt.Sprintf(`"\x%02x%s"`, word[0], word[1:])})
		}
	}
	ignored := driver.Pick(c.Rand, []string{"", "", "\r\n", " \n", "*0\r\n", "*-1\r\n"})
	return ignored + strings.Join(words, driver.Pick(c.Rand, []string{" ", " \t "})) + driver.Pick(c.Rand, []string{"\r\n", "\n"})
}

// sendInPackets sends bytes in up to four parts. It reports false if the connection breaks.
func sendInPackets(c *driver.Client, encoded []byte) bool {
	for range c.Rand.IntN(4) {
		n := c.Rand.IntN(len(encoded))
		if !c.Transmit(encoded[:n]) {
			return false
		}
		encoded = encoded[n:]
		c.Sleep(driver.BurstPause)
	}
	return c.Transmit(encoded)
}
