package driver

// A Selector is a client that returns to its database when it reconnects.
type Selector struct {
	*Client
	DB string
}

func NewSelector(c *Client, db string) *Selector {
	s := &Selector{Client: c, DB: db}
	c.Setup = func() []Command { return []Command{Read("SELECT", s.DB)} }
	return s
}

// Use makes the next commands run in a database. It sends nothing if the connection should be there already.
func (s *Selector) Use(db string) {
	if s.DB == db {
		return
	}
	s.DB = db
	if s.Conn != nil && !s.Exchange(Read("SELECT", db))[0].OK() {
		s.Disconnect()
	}
}

// Follow notes the effect of a command on the connection's database.
func (s *Selector) Follow(one Command, r Result) {
	if one.Name() == "SELECT" && r.OK() {
		s.DB = one.Words[1]
	}
}
