package driver

// A Selector is a client that selects its database again when it reconnects.
type Selector struct {
	*Client
	DB string
}

// NewSelector makes c select the database db on each new connection. It replaces the client's Setup.
func NewSelector(c *Client, db string) *Selector {
	s := &Selector{Client: c, DB: db}
	c.Setup = func() []Command { return []Command{Read("SELECT", s.DB)} }
	return s
}

// Use makes the next commands run in a database. It sends nothing if that database is already selected.
func (s *Selector) Use(db string) {
	if s.DB == db {
		return
	}
	s.DB = db
	if s.Conn != nil && !s.Exchange(Read("SELECT", db))[0].OK() {
		s.Disconnect()
	}
}

// Follow updates DB after a command that may have been a SELECT.
func (s *Selector) Follow(one Command, r Result) {
	if one.Name() == "SELECT" && r.OK() {
		s.DB = one.Words[1]
	}
}
