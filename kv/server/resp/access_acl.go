package resp

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// aclCommands returns the rows of ACL. The subcommands that change users are in access_acl_change.go.
func aclCommands() []*command {
	const flags = loading | stale | redis.NoScript
	var noKeys redis.KeySpec
	return inGroup("server",
		define("acl|cat [category]", -2, flags, noKeys, aclCat,
			"Lists the command categories, or the commands in one category."),
		define("acl|deluser username [username ...]", -3, flags|barrier, noKeys, aclDelUser,
			"Deletes users on all nodes, and closes their connections.").withCategories(administrative),
		define("acl|dryrun username command [arg ...]", -4, flags, noKeys, aclDryRun,
			"Checks whether a user may run a command.").withCategories(administrative),
		define("acl|genpass [bits]", -2, flags, noKeys, aclGenPass,
			"Returns a random password."),
		define("acl|getuser username", 3, flags, noKeys, aclGetUser,
			"Describes a user.").withCategories(administrative),
		define("acl|list", 2, flags, noKeys, aclList,
			"Lists the users with their rules.").withCategories(administrative),
		define("acl|load", 2, flags, noKeys, aclFile,
			"Is unnecessary and returns an error, because nodes load the users themselves.").withCategories(administrative),
		define("acl|log [count | RESET]", -2, flags|barrier, noKeys, aclLog,
			"Lists the commands and logins that this node has denied recently.").withCategories(administrative),
		define("acl|save", 2, flags, noKeys, aclFile,
			"Is unnecessary and returns an error, because every change is saved at once.").withCategories(administrative),
		define("acl|setuser username [rule [rule ...]]", -3, flags|barrier, noKeys, aclSetUser,
			"Creates or changes a user on all nodes.").withCategories(administrative),
		define("acl|users", 2, flags, noKeys, aclUsers,
			"Lists the names of the users.").withCategories(administrative),
		define("acl|whoami", 2, flags, noKeys, func(r *request) { r.out.Text(r.conn.userName()) },
			"Returns the user of the connection."),
	)
}

const noACLFile = "ACL SETUSER and ACL DELUSER save each change on every node before they reply, and nodes load the users when they start"

// ACL SAVE, ACL LOAD
func aclFile(r *request) {
	r.fail("ERR This Redis instance is not configured to use an ACL file. It needs none: " + noACLFile)
}

// ACL CAT [category]
func aclCat(r *request) {
	name := truncate(r.args[len(r.args)-1])
	switch wanted := category.Named(strings.ToLower(name)); {
	case len(r.args) == 2:
		writeTexts(&r.out, category.All.Names()...)
	case len(r.args) > 3:
		r.fail(r.subcommandSyntaxError())
	case wanted == 0:
		r.fail("ERR Unknown category '" + name + "'")
	default:
		names := slices.Sorted(maps.Keys(byName))
		writeTexts(&r.out, slices.DeleteFunc(names, func(name string) bool { return byName[name].categories()&wanted == 0 })...)
	}
}

// categories returns the categories of a command. A container leaves them to its subcommands.
func (c *command) categories() category.Mask {
	if c.subs != nil && c.Arity != -1 {
		return category.Slow
	}
	return acl.CategoriesOf(&c.Command)
}

// ACL USERS
func aclUsers(r *request) {
	writeTexts(&r.out, slices.Sorted(maps.Keys(r.conn.access.users.byName))...)
}

// ACL LIST
func aclList(r *request) {
	users := r.conn.access.users.byName
	r.out.Array(len(users))
	for _, name := range slices.Sorted(maps.Keys(users)) {
		r.out.Text("user " + name + " " + r.conn.server.shown(users[name]).Describe())
	}
}

// shown returns a user as this node treats it. The hash of the node's own password is never shown.
func (s *Server) shown(u *user) *acl.User {
	shown := *u.User
	shown.NoPassword = shown.NoPassword && !(u.stored.Name == acl.DefaultName && s.requiresPassword())
	return &shown
}

// ACL GETUSER username
func aclGetUser(r *request) {
	w, found := &r.out, r.conn.access.users.byName[string(r.args[2])]
	if found == nil {
		w.Null()
		return
	}
	u := r.conn.server.shown(found)
	writeSelector := func(s acl.Selector) {
		for _, text := range []string{"commands", join(s.Commands()), "keys", join(s.Keys()), "channels", join(s.Channels())} {
			w.Text(text)
		}
	}
	w.Map(6)
	w.Text("flags")
	w.Set(len(u.Flags()))
	for _, flag := range u.Flags() {
		w.Text(flag)
	}
	w.Text("passwords")
	writeTexts(w, u.Hashes...)
	writeSelector(u.Rules[0])
	w.Text("selectors")
	w.Array(len(u.Rules) - 1)
	for _, s := range u.Rules[1:] {
		w.Map(3)
		writeSelector(s)
	}
}

func join(rules []string) string { return strings.Join(rules, " ") }

// ACL DRYRUN username command [arg ...]
func aclDryRun(r *request) {
	u, args := r.conn.access.users.byName[string(r.args[2])], r.args[3:]
	spec := lookup(args)
	switch {
	case u == nil:
		r.fail("ERR User '" + truncate(r.args[2]) + "' not found")
	case spec == nil || spec.unknownSubcommandError(args) != "":
		r.fail("ERR Command '" + truncate(args[0]) + "' not found")
	case !spec.Accepts(len(args)):
		r.fail(spec.arityError())
	default:
		switch denial := u.check(spec, args); denial.Reason {
		case 0:
			r.out.OK()
		case acl.Command:
			r.out.Text("This user has no permissions to run the '" + denial.Object + "' command")
		default:
			r.out.Text("This user has no permissions to access the '" + denial.Object + "' " + denial.Reason.String())
		}
	}
}

// ACL GENPASS [bits]
func aclGenPass(r *request) {
	bits, ok := int64(256), true
	if len(r.args) > 2 {
		bits, ok = redis.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		r.fail(r.subcommandSyntaxError())
	case !ok:
		r.fail(redis.NotAnInteger)
	case bits < 1 || bits > 4096:
		r.fail("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
	default:
		random := make([]byte, (bits+7)/8)
		rand.Read(random)
		r.out.Text(hex.EncodeToString(random)[:(bits+3)/4])
	}
}

// otherSubcommands are Redis subcommands that neither the table nor the refusals name.
var otherSubcommands = strings.Fields(`cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports
	cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|flushslots cluster|getkeysinslot cluster|links
	cluster|myshardid cluster|saveconfig cluster|set-config-epoch latency|doctor latency|graph script|debug`)

// inCatalog implements [acl.Catalog]. It includes the Redis commands that are refused here, so that rules written for
// Redis are accepted.
func inCatalog(name string) (exists, container bool) {
	outer, sub, isSub := strings.Cut(name, "|")
	if c := byName[name]; c != nil {
		return true, c.subs != nil
	}
	if c := byName[outer]; isSub && sub == "help" && c != nil && c.subs != nil {
		return true, false
	}
	return (cmp.Or(whyRefused[name], whyRefused[outer]) != "" && !strings.Contains(sub, "|")) || slices.Contains(otherSubcommands, name), false
}
