package users

import (
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// An aclQuestion is a command that changes no user. Its reply must contain some text.
type aclQuestion struct {
	command, want string // NAME stands for the name of a user that exists
}

var aclQuestions = []aclQuestion{
	{"ACL USERS", "NAME"},
	{"ACL LIST", "user NAME o"},
	{"ACL WHOAMI", "default"},
	{"ACL CAT", "dangerous"},
	{"ACL CAT dangerous", "flushall"},
	{"ACL CAT nothing", "Unknown category"},
	{"ACL GENPASS", ""},
	{"ACL GENPASS 0", "number of bits"},
	{"ACL GENPASS many", "not an integer"},
	{"ACL SAVE", "needs none"},
	{"ACL LOAD", "needs none"},
	{"ACL LOG many", "not an integer"},
	{"ACL DRYRUN nobody GET key", "not found"},
	{"ACL DRYRUN NAME NOTHING", "not found"},
	{"ACL DRYRUN NAME GET", "wrong number of arguments"},
	{"ACL DELUSER default", "cannot be removed"},
	{"ACL SETUSER NAME allkeys allchannels +nothing", "Error in ACL SETUSER modifier"},
	{"ACL SETUSER NAME nocommands (+get", "Unmatched parenthesis"},
	{"AUTH password", "without any password configured"},
	{"HELLO 4", "NOPROTO"},
}

// ask sends a question to a node that has the administrator's user.
func (a *administrator) ask() {
	question, name := driver.Pick(a.Rand, aclQuestions), a.account.name
	one := driver.Write(strings.Fields(strings.ReplaceAll(question.command, "NAME", name))).MayFail()
	r := a.Exchange(one)[0]
	want := strings.ReplaceAll(question.want, "NAME", name)
	if (r.OK() || r.Outcome == driver.Rejected) && !driver.Mentions(r.Value, want) {
		a.Failf(driver.RepliesAsDocumented, "%s returned %s, which lacks %q", one, driver.Show(r.Value), want)
	}
}

// findInLog fails a login, which the node must then list among its recent denials.
func (a *administrator) findInLog() {
	stranger := a.token()
	results := a.Exchange(driver.Read("AUTH", stranger, "password").MayFail(), driver.Read("ACL", "LOG", 128))
	if log := results[1]; log.OK() && isDenial(results[0].Value) && !driver.Mentions(log.Value, stranger) {
		a.Failf(driver.RepliesAsDocumented, "ACL LOG lacks the failed login of %s: %s", stranger, driver.Show(log.Value))
	}
}
