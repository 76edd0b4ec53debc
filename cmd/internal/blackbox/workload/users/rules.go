package users

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/users/permission"
)

// userAreas are the prefixes of the workload's keys and channels. A user's rules grant access to each area separately.
var userAreas = []string{"users:x:", "users:y:", "users:z:"}

// userCommands are the commands that rules deny and allow by name. Each entry lists the commands that are denied
// together.
var userCommands = map[string][]string{
	"get": {"get"}, "rpush": {"rpush"}, "mset": {"mset"}, "publish": {"publish"}, "blpop": {"blpop"}, "monitor": {"monitor"},
	"eval": {"eval", "evalsha", "eval_ro", "evalsha_ro"},
}

// The rights that rules grant and commands need.
func maySee(area string) string      { return "see " + area }
func mayRead(area string) string     { return "read " + area }
func mayWrite(area string) string    { return "write " + area }
func mayPublish(area string) string  { return "channel " + area }
func mayRun(command string) string   { return "command " + command }
func mayLogIn(password int) string   { return fmt.Sprint("password ", password) }
func mayStay(incarnation int) string { return fmt.Sprint("incarnation ", incarnation) }

// keyPrefixes are the forms of a rule for keys. The empty one stands for no access.
var keyPrefixes = []string{"", "%R~", "%W~", "~", "~"}

// userRules is a model of one version of a user.
type userRules struct {
	version      int
	incarnation  int // the version that created the user, or zero if it does not exist
	password     int // the version that set it
	disabled     bool
	unrestricted bool              // it has all keys and channels, whatever the next two fields say
	keys         map[string]string // one of keyPrefixes for each area
	channels     map[string]bool
	denied       map[string]bool // by the keys of userCommands
	selector     string          // an area that a second selector lets GET read, or empty
}

// selectors returns the rights of the user.
func (u userRules) selectors() []permission.Rights {
	if u.incarnation == 0 {
		return nil
	}
	first := permission.Rights{mayStay(u.incarnation)}
	if !u.disabled {
		first = append(first, mayLogIn(u.password))
	}
	for _, area := range userAreas {
		prefix := u.keys[area]
		if u.unrestricted {
			prefix = "~"
		}
		first = append(first, map[string]permission.Rights{
			"%R~": {maySee(area), mayRead(area)},
			"%W~": {maySee(area), mayWrite(area)},
			"~":   {maySee(area), mayRead(area), mayWrite(area)},
		}[prefix]...)
		if u.unrestricted || u.channels[area] {
			first = append(first, mayPublish(area))
		}
	}
	first = append(first, mayRun("other"))
	for _, name := range slices.Sorted(maps.Keys(userCommands)) {
		if !u.denied[name] {
			first = append(first, mayRun(name))
		}
	}
	if u.selector == "" {
		return []permission.Rights{first}
	}
	return []permission.Rights{first, {mayRun("get"), maySee(u.selector), mayRead(u.selector)}}
}

// userMarker returns a password hash that names a version, so that ACL GETUSER shows which version a node has.
func userMarker(version int) string { return fmt.Sprintf("%064d", version) }

func userPassword(version int) string { return fmt.Sprint("password", version) }

// next returns the version that results from applying an edit to u, and the command that creates it. The command names
// only the differences, so the node must apply it to the right version.
func (u userRules) next(name string, edit func(*userRules)) (userRules, driver.Command) {
	n := u
	n.keys, n.channels, n.denied = maps.Clone(u.keys), maps.Clone(u.channels), maps.Clone(u.denied)
	n.version++
	edit(&n)
	if n.incarnation == 0 {
		return userRules{version: n.version}, driver.Write("ACL", "DELUSER", name)
	}
	words := []string{"#" + userMarker(n.version)}
	if u.incarnation == 0 {
		words = append(words, "on", "allcommands", ">"+userPassword(n.password))
	} else {
		words = append(words, "!"+userMarker(u.version))
		if n.password != u.password {
			words = append(words, "<"+userPassword(u.password), ">"+userPassword(n.password))
		}
	}
	if n.disabled != u.disabled {
		words = append(words, map[bool]string{false: "on", true: "off"}[n.disabled])
	}
	if n.unrestricted != u.unrestricted || !maps.Equal(n.keys, u.keys) || !maps.Equal(n.channels, u.channels) {
		words = append(words, n.patterns()...)
	}
	if !maps.Equal(n.denied, u.denied) {
		words = append(words, "allcommands")
		for _, denied := range slices.Sorted(maps.Keys(n.denied)) {
			for _, command := range userCommands[denied] {
				words = append(words, "-"+command)
			}
		}
	}
	if n.selector != u.selector {
		words = append(words, "clearselectors")
		if n.selector != "" {
			words = append(words, "(+get %R~"+n.selector+"*)")
		}
	}
	return n, driver.Write("ACL", "SETUSER", name, words)
}

// patterns returns the rules for keys and channels.
func (u userRules) patterns() []string {
	if u.unrestricted {
		return []string{"allkeys", "allchannels"}
	}
	words := []string{"resetkeys", "resetchannels"}
	for _, area := range userAreas {
		if prefix := u.keys[area]; prefix != "" {
			words = append(words, prefix+area+"*")
		}
		if u.channels[area] {
			words = append(words, "&"+area+"*")
		}
	}
	return words
}

// revoke takes away a command, if rules can name it, or else everything in an area.
func (u *userRules) revoke(area, command string) {
	if userCommands[command] != nil {
		u.denied[command] = true
		return
	}
	u.keys[area], u.channels[area], u.unrestricted, u.selector = "", false, false, ""
}

// drawEdit changes something about an area, or about the user as a whole. It creates a missing user.
func (u *userRules) drawEdit(r *rand.Rand, area string) {
	if u.incarnation == 0 {
		u.incarnation, u.password = u.version, u.version
		u.keys, u.channels, u.denied = map[string]string{}, map[string]bool{}, map[string]bool{}
		for _, area := range userAreas {
			u.keys[area], u.channels[area] = driver.Pick(r, keyPrefixes), r.IntN(3) > 0
		}
		return
	}
	switch n := r.IntN(20); {
	case u.disabled || n == 0:
		u.disabled = !u.disabled
	case n == 1:
		u.password = u.version
	case n < 4:
		u.incarnation = 0
	case n < 6 || (u.unrestricted && n < 12):
		u.unrestricted = !u.unrestricted
		clear(u.denied)
	case n < 7:
		u.selector = driver.Pick(r, []string{"", area})
	case n < 9:
		clear(u.denied)
	case n < 12:
		u.keys[area], u.channels[area] = driver.Pick(r, keyPrefixes), r.IntN(2) == 0
	default:
		for _, area := range []string{area, driver.Pick(r, userAreas)} {
			u.keys[area], u.channels[area] = "~", true
		}
	}
}
