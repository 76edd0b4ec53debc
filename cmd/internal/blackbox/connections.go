package blackbox

import (
	"fmt"
	"strconv"
	"strings"
)

// runConnections is the workload for commands about one connection. One client sends them in pipelines, typed or encoded,
// in packets that end anywhere. A model of the connection predicts every reply.
func runConnections(w *workload) {
	var history []dialogue
	key := w.keys(1)[0]
	w.spawn(options{steady: true, protocol: 2}, func(c *client) {
		stored := false
		fixed, store := &deck[expectation]{all: fixedReplies}, &deck[expectation]{all: storeReplies}
		for c.pause() {
			// Each database holds its number, so that a read shows which database the connection uses.
			if !stored {
				c.connect()
				stored = c.transact(write("SET", key, 0), read("SELECT", 1), write("SET", key, 1))[0].ok()
				c.disconnect()
			}
			if c.connect() {
				history = append(history, converse(c, key, stored, fixed, store))
				c.disconnect()
			}
		}
	})
	var o operator
	o.start(w)
	w.join()
	answered := false
	for _, d := range append(history, o.seen) {
		w.fail(d.check()...)
		answered = answered || len(d.replies) > 0
	}
	w.require(answered, "no command was answered")
}

// converse sends a few pipelines on a new connection.
func converse(c *client, key string, stored bool, fixed, store *deck[expectation]) (d dialogue) {
	model := connectionModel{protocol: 2}
	for range 1 + c.rand.IntN(4) {
		var encoded []byte
		for range 1 + c.rand.IntN(12) {
			var line string
			switch {
			case !model.inMulti && c.rand.IntN(15) == 0:
				line = store.deal(c.rand).line
			case stored && !model.inMulti && c.rand.IntN(5) == 0:
				line = "GET " + key
			case c.rand.IntN(3) == 0:
				line = fixed.deal(c.rand).line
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
	ending := pick(c.rand, connectionEndings)
	d.expect("RESET", model.reply("RESET"))
	d.expect(ending.bytes, ending.pattern)
	d.expect("PING", "no reply, because the connection is closed")
	if sendInPackets(c, []byte("RESET\r\n"+ending.bytes+"PING\r\n")) {
		d.listen(c)
	}
	return d
}

// drawLine returns a command whose words have no spaces. The word "" stands for the empty string.
func drawLine(c *client) string {
	name := pick(c.rand, []string{"a", "b", `""`, "\x7f"})
	return pick(c.rand, []string{
		"CLIENT INFO", "CLIENT INFO", "CLIENT INFO", "CLIENT GETNAME", "CLIENT SETNAME " + name,
		"CLIENT SETINFO LIB-NAME " + name, "CLIENT SETINFO LIB-VER " + name,
		"HELLO", "HELLO 2", "HELLO 3", "HELLO 3 SETNAME " + name, "HELLO 2 SETNAME " + name,
		"SELECT 0", "SELECT 1", "RESET", "MULTI", "EXEC", "EXEC", "DISCARD",
		"CLIENT REPLY ON", "CLIENT REPLY ON", "CLIENT REPLY OFF", "CLIENT REPLY SKIP",
		"ECHO " + strconv.Itoa(c.rand.Int()), "ECHO " + strings.Repeat("e", 1+c.rand.IntN(1<<c.rand.IntN(15))),
	})
}

// encodeLine encodes a command as libraries do, or as people type it.
func encodeLine(c *client, line string) string {
	words := strings.Fields(line)
	if c.rand.IntN(2) == 0 {
		words[0] = strings.ToLower(words[0])
	}
	if c.rand.IntN(3) > 0 {
		for i := range words {
			words[i] = strings.Trim(words[i], `"`)
		}
		return string(encode([]command{read(words)}))
	}
	for i, word := range words {
		if strings.Contains(word, "'") {
			words[i] = pick(c.rand, []string{`"` + word + `"`, `'` + strings.ReplaceAll(word, `'`, `\'`) + `'`})
		} else if word != `""` {
			words[i] = pick(c.rand, []string{word, word, `'` + word + `'`, `"` + word + `"`, fmt.Sprintf(`"\x%02x%s"`, word[0], word[1:])})
		}
	}
	ignored := pick(c.rand, []string{"", "", "\r\n", " \n", "*0\r\n", "*-1\r\n"})
	return ignored + strings.Join(words, pick(c.rand, []string{" ", " \t "})) + pick(c.rand, []string{"\r\n", "\n"})
}

// sendInPackets sends bytes in up to four parts. It reports false if the connection breaks.
func sendInPackets(c *client, encoded []byte) bool {
	for range c.rand.IntN(4) {
		n := c.rand.IntN(len(encoded))
		if !c.transmit(encoded[:n]) {
			return false
		}
		encoded = encoded[n:]
		c.sleep(burstPause)
	}
	return c.transmit(encoded)
}
