package resp

import "strconv"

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
