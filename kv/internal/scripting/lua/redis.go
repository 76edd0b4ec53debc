package lua

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
)

func redisLibrary() []member {
	return []member{
		{"call", func(c call) { redisCall(c, true) }},
		{"pcall", func(c call) { redisCall(c, false) }},
		{"error_reply", redisErrorReply},
		{"status_reply", redisStatusReply},
		{"sha1hex", redisHash},
		{"log", redisLog},
		{"setresp", redisSetProtocol},
		{"acl_check_cmd", redisCheckCommand},
		// Every write is replicated, so these two have nothing to change.
		{"set_repl", redisSetReplication},
		{"replicate_commands", func(c call) { c.push(boolean(true)) }},
		// These behave as they do in Redis outside its debugger.
		{"breakpoint", func(c call) { c.push(boolean(false)) }},
		{"debug", func(call) {}},
		{"LOG_DEBUG", 0.0}, {"LOG_VERBOSE", 1.0}, {"LOG_NOTICE", 2.0}, {"LOG_WARNING", 3.0},
		{"REPL_NONE", 0.0}, {"REPL_AOF", 1.0}, {"REPL_SLAVE", 2.0}, {"REPL_REPLICA", 2.0}, {"REPL_ALL", 3.0},
		// Scripts can store the version, so it must be the same on all replicas.
		{"REDIS_VERSION", "7.4.0"}, {"REDIS_VERSION_NUM", float64(0x070400)},
	}
}

// The fields that name the type of a reply.
var (
	okField, errField                       = constant("ok"), constant("err")
	doubleField, bigNumberField             = constant("double"), constant("big_number")
	mapField, setField                      = constant("map"), constant("set")
	verbatimField, stringField, formatField = constant("verbatim_string"), constant("string"), constant("format")
)

// wrap returns a table with one field, such as {ok="OK"}.
func (m *Machine) wrap(name, v value) value {
	t := m.newTable(0, 1)
	t.entries = append(t.entries, entry{name, v})
	return value{p: t}
}

func (m *Machine) errorTable(text string) value { return m.wrap(errField, m.newString(text)) }

// reject raises an error of the redis library, which is a table.
func (m *Machine) reject(text string) { m.raise(m.errorTable("ERR " + text)) }

// command converts the Lua arguments to command arguments, or describes what is wrong with them.
func (c call) command() (args [][]byte, problem string) {
	if c.args == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	clear(c.commandArgs) // they may refer to buffers that have been outgrown
	bytes, args := c.commandBytes[:0], c.commandArgs[:0]
	freeBytes := c.longestBytes // a command may store each argument, so one string cannot be free many times
	for _, v := range c.stack[c.base : c.base+c.args] {
		start := len(bytes)
		// Although the buffer is used again, the bytes are charged, because the command may copy them.
		switch s, ok := v.asString(); {
		case ok && c.LongStrings.Accepts(len(s)):
			if v.isFromHost() && len(s) <= freeBytes {
				freeBytes -= len(s)
				c.scanned(len(s))
			} else {
				c.allocate(len(s))
			}
			args = append(args, compact.BytesOf(s))
			continue
		case ok:
			c.allocate(len(s))
			bytes = c.appendString(bytes, s)
		case v.isNumber():
			bytes = c.appendArgument(bytes, v.n)
			c.allocate(len(bytes) - start)
		default:
			return nil, "Lua redis lib command arguments must be strings or integers"
		}
		args = append(args, bytes[start:len(bytes):len(bytes)])
	}
	c.commandBytes, c.commandArgs = bytes, args
	return args, ""
}

func redisCall(c call, raises bool) {
	var result value
	args, problem := c.command()
	failed := problem != ""
	if failed {
		result = c.errorTable("ERR " + problem)
	} else {
		c.settle()
		result, failed = c.callHost(args)
	}
	if failed && raises {
		c.raise(result)
	}
	c.push(result)
}

// ResultUnused reports, during [Host.Call], whether the script discards the reply unless that is an error.
func (m *Machine) ResultUnused() bool { return m.frames[m.depth-1].want == 0 }

// ResultReturned reports, during [Host.Call], whether the script ends by returning the reply as its own.
func (m *Machine) ResultReturned() bool {
	outermost := m.frames[0]
	return m.depth == 2 && outermost.closure.prototype.code[outermost.pc-1].op == opTailCall
}

func redisCheckCommand(c call) {
	args, problem := c.command()
	if problem != "" {
		c.reject(problem)
	}
	permitted, known := c.host.Permits(args)
	if !known {
		c.reject("Invalid command passed to redis.acl_check_cmd()")
	}
	c.push(boolean(permitted))
}

// replyText returns the argument of redis.error_reply or redis.status_reply. If it is wrong, replyText returns the
// error to the script.
func (c call) replyText() (string, bool) {
	text, ok := c.arg(1).asString()
	if ok = ok && c.args == 1; !ok {
		c.push(c.errorTable("ERR wrong number or type of arguments"))
	}
	return text, ok
}

func redisStatusReply(c call) {
	if _, ok := c.replyText(); ok {
		c.push(c.wrap(okField, c.arg(1)))
	}
}

func redisErrorReply(c call) {
	text, ok := c.replyText()
	if !ok {
		return
	}
	c.step(len(text) / 4)
	code, message, found := strings.Cut(strings.TrimPrefix(beforeZero(text), "-"), " ")
	if !found {
		code, message = "ERR", code
	}
	c.push(c.errorTable(code + " " + strings.Trim(message, "\r\n")))
}

func redisHash(c call) {
	if c.args != 1 {
		c.reject("wrong number of arguments")
	}
	text, _ := c.toString(c.arg(1))
	hash := sha1.New()
	var piece [1 << 10]byte
	for c.step(40); text != ""; {
		n := copy(piece[:], text)
		c.step(n / 4)
		hash.Write(piece[:n])
		text = text[n:]
	}
	c.push(c.newString(hex.EncodeToString(hash.Sum(nil))))
}

// logSteps is the cost of a message, whether or not the host writes it.
const logSteps = 1000

func redisLog(c call) {
	if c.args < 2 {
		c.reject("redis.log() requires two arguments or more.")
	}
	n, ok := c.toNumber(c.arg(1))
	if !ok {
		c.reject("First argument must be a number (log level).")
	}
	level := toInt64(n)
	if level < 0 || level > 3 {
		c.reject("Invalid debug level.")
	}
	message := buffer{m: c.Machine}
	for i := 2; i <= c.args; i++ {
		c.step(1)
		if s, ok := c.toString(c.arg(i)); ok {
			if i > 2 {
				message.addByte(' ')
			}
			message.add(s)
		}
	}
	c.step(logSteps)
	c.host.Log(int(level), clipped(message.String()))
}

func redisSetProtocol(c call) {
	if c.args != 1 {
		c.reject("redis.setresp() requires one argument.")
	}
	n, _ := c.toNumber(c.arg(1))
	version := toInt64(n)
	if version != 2 && version != 3 {
		c.reject("RESP version must be 2 or 3.")
	}
	c.resp3 = version == 3
}

func redisSetReplication(c call) {
	if c.args != 1 {
		c.reject("redis.set_repl() requires two arguments.")
	}
	if n, _ := c.toNumber(c.arg(1)); toInt64(n)&^3 != 0 {
		c.reject("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
}
