package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

var oneUser = directory.Users{Version: 1, List: []directory.User{{Name: "u"}}}

func runWithUsers(t *testing.T) *run {
	r := elasticRun(t, plan.FromMembers, "{at: 1s, kind: change-users, target: 1}")
	r.build(nil)
	return r
}

func TestOldUsersAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		process usersProcess
		users   directory.Users
	}{
		"missed change": {usersProcess{committed: 2, oldest: 2, started: -time.Minute}, oneUser},
		"did not ask":   {usersProcess{committed: 1}, directory.Users{}},
		"assumed none":  {usersProcess{committed: 1, oldest: 1, started: -time.Minute}, directory.Users{}},
		"went back":     {usersProcess{version: 2, served: true}, oneUser},
		"lost a user":   {usersProcess{}, directory.Users{Version: 1}},
	} {
		r := runWithUsers(t)
		r.checkUsers(&c.process, c.users, directory.Admitted)
		if len(r.violations) != 1 || r.violations[0].Check != check.UsersCurrent {
			t.Errorf("%s: found %v", name, r.violations)
		}
	}
}

// A leaker sends the users to a router.
type leaker struct{}

func (leaker) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if _, started := m.(actors.Started); started {
		ctx.Send(actors.Ref{Node: ctx.Self().Node, Name: clientName}, wire.ClusterMap{Users: oneUser})
	}
}

func TestLeakedUsersAreFound(t *testing.T) {
	r := runWithUsers(t)
	r.world.Spawn(1, "leaker", leaker{})
	r.world.Run(time.Millisecond)
	if len(r.violations) != 1 || r.violations[0].Check != check.UsersPrivate {
		t.Errorf("found %v", r.violations)
	}
}
