package backup

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
)

func TestUsersFile(t *testing.T) {
	secret, other := strings.Repeat("5", 64), strings.Repeat("0", 64)
	const all = "\n~*\n&*\n+@all"
	app := directory.User{Name: "app", Rules: "on\nnopass" + all}
	for name, test := range map[string]struct {
		user          directory.User
		needsPassword bool
		want          string
		warnings      int
	}{
		"open cluster":       {directory.User{Name: "default", Rules: "on\nnopass" + all}, false, "user default on nopass ~* &* +@all\n", 0},
		"changed default":    {directory.User{Name: "default", Rules: "on\nnopass" + all}, true, "user default on ~* &* +@all\n", 0},
		"unchanged, open":    {app, false, "user app on nopass ~* &* +@all\n", 0},
		"unchanged default":  {app, true, "user default on ~* &* +@all\nuser app on nopass ~* &* +@all\n", 0},
		"secret as password": {directory.User{Name: "app", Rules: "on\n#" + secret + "\n#" + other + all}, false, "user app on #" + other + " ~* &* +@all\n", 1},
	} {
		file, err := usersFile(directory.Users{List: []directory.User{test.user}}, test.needsPassword, []string{secret})
		if err != nil || string(file.Text) != test.want || len(file.Warnings) != test.warnings || file.Users != 1 {
			t.Errorf("%s: %q, %q, %d users, %v", name, file.Text, file.Warnings, file.Users, err)
		}
	}
}

func TestDemandsPassword(t *testing.T) {
	for name, test := range map[string]struct {
		status wire.NodeStatus
		want   bool
	}{
		"password file, or a protected older release": {wire.NodeStatus{}, true},
		"open older release":                          {wire.NodeStatus{RedisPortOpen: true}, false},
		"only certificates":                           {wire.NodeStatus{Process: wire.ProcessStatus{NoPasswordFile: true}}, false},
	} {
		if got := demandsPassword(test.status); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
