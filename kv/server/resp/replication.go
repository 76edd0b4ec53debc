package resp

import (
	"strconv"

	"github.com/understudy-kv/understudy/kv/redis"
)

// ROLE
//
// It agrees with INFO replication. There are no offsets, because each partition has its own log.
func role(r *request) {
	c, w := r.conn, &r.out
	if !c.atReplicaPort() {
		w.Array(3)
		w.Text("master")
		w.Integer(0)
		w.Array(0)
		return
	}
	host, port, state := "", 0, "connect"
	if master, known := mastersOfReplicas(c.server.config.Store.Map())[c.server.config.Self]; known {
		var portText string
		host, portText = c.endpoint(master.ID, master.Redis)
		port, _ = strconv.Atoi(portText)
		state = "connected"
	}
	w.Array(5)
	w.Text("slave")
	w.Text(host)
	w.Count(port)
	w.Text(state)
	w.Integer(0)
}

// WAITAOF numlocal numreplicas timeout
//
// Every acknowledged write has been synced by a majority of its replicas, so there is nothing to wait for. One member
// of that majority counts as the local copy.
func waitAOF(r *request) {
	local, okLocal := redis.ParseInt(r.args[1])
	replicas, okReplicas := redis.ParseInt(r.args[2])
	timeout, okTimeout := redis.ParseInt(r.args[3])
	switch {
	case !okLocal:
		r.fail(redis.NotAnInteger)
	case local != 0 && local != 1:
		r.fail("ERR value is out of range, value must between 0 and 1")
	case !okReplicas || replicas < 0:
		r.fail("ERR value is out of range, must be positive")
	case !okTimeout:
		r.fail("ERR timeout is not an integer or out of range")
	case timeout < 0:
		r.fail("ERR timeout is negative")
	default:
		r.out.Array(2)
		r.out.Integer(1)
		r.out.Count(r.conn.ackedReplicas())
	}
}
