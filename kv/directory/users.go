package directory

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// MaxUsersBytes limits the encoding of [Users].
const MaxUsersBytes = 1 << 20

// recentChanges is how many of the latest changes [Users] can recognize when they are repeated.
const recentChanges = 64

// Users are the Redis users of a cluster. They contain password hashes, so they are not part of the cluster map, which
// clients can fetch. The map holds only their version. A Users value is immutable.
type Users struct {
	// Version counts the changes.
	Version uint64
	// List is sorted by name. The default user is absent until somebody changes it.
	List []User
	// Recent holds the IDs of the latest changes, the newest last.
	Recent []uint64
}

// A User has a name, and rules that the directory group does not interpret.
type User struct {
	Name  string
	Rules string
	// Created is the version of the users in which this user first appeared. It distinguishes users who had the same name
	// at different times. [ApplyUserChange] sets it.
	Created uint64
}

// String hides the password hashes from logs and traces.
func (u User) String() string { return "user " + u.Name }

// A UserChange replaces or deletes whole users.
type UserChange struct {
	// ID is a random number. A repeated change succeeds without a second effect.
	ID uint64
	// Base is the version from which the change was computed. At any other version it is refused with [TryAgain].
	Base   uint64
	Set    []User
	Delete []string
}

// An Admission states whether a node's copy of the users may be used to serve Redis clients.
type Admission uint8

// The values of Admission.
const (
	// Pending means that the node has just started, and is still confirming its copy. Commands should wait.
	Pending Admission = iota
	// Admitted means that the copy was current at some time since the node started.
	Admitted
	// Refused means that the copy may be outdated, and that the directory group has not answered.
	Refused
)

// Find returns the user with a name.
func (u Users) Find(name string) (User, bool) {
	if i, found := u.search(name); found {
		return u.List[i], true
	}
	return User{}, false
}

func (u Users) search(name string) (int, bool) {
	return slices.BinarySearchFunc(u.List, name, func(user User, name string) int { return cmp.Compare(user.Name, name) })
}

// ApplyUserChange returns the map and the users after a [ChangeUsers] command, or the unchanged values and the reason
// for a refusal. A change starts a new epoch, so that nodes fetch the users together with the map.
func ApplyUserChange(m ring.Map, u Users, c UserChange) (ring.Map, Users, *Refusal) {
	if refusal := ChangeUsers.CheckLevel(m.Level); refusal != nil {
		return m, u, refusal
	}
	switch {
	case slices.Contains(u.Recent, c.ID):
		return m, u, nil
	case c.Base+recentChanges < u.Version:
		return m, u, refuse(Forgotten, "the users have changed %d times since the command was sent", u.Version-c.Base)
	case c.Base != u.Version:
		return m, u, refuse(TryAgain, "the change is based on version %d of the users, but they are at version %d", c.Base, u.Version)
	}
	next := u.without(slices.Sorted(slices.Values(c.Delete)))
	next.Version++
	next.Recent = append(slices.Clone(u.Recent[max(len(u.Recent)+1-recentChanges, 0):]), c.ID)
	set := lastOfEachName(c.Set)
	for i := range set {
		set[i].Created = next.Version
		if old, exists := next.Find(set[i].Name); exists {
			set[i].Created = old.Created
		}
	}
	next.List = merge(next.List, set)
	if size := next.Size(); size > MaxUsersBytes && len(c.Set) > 0 {
		return m, u, refuse(Rejected, "the users would take %d bytes, and the limit is %d: delete users or shorten their rules", size, MaxUsersBytes)
	}
	m.Epoch, m.UsersVersion = m.Epoch+1, next.Version
	return m, next, nil
}

// lastOfEachName returns a sorted copy of users. If several have the same name, it keeps the last.
func lastOfEachName(users []User) []User {
	users = slices.Clone(users)
	slices.Reverse(users)
	slices.SortStableFunc(users, compareNames)
	return slices.CompactFunc(users, func(a, b User) bool { return a.Name == b.Name })
}

func compareNames(a, b User) int { return cmp.Compare(a.Name, b.Name) }

// Size returns the length of the encoding of u, without encoding the list.
func (u Users) Size() int {
	const tagBytes = 1
	size := len(Users{Version: u.Version, Recent: u.Recent}.AppendTo(nil))
	for i := range u.List {
		user, fields := &u.List[i], 0
		if user.Name != "" {
			fields += tagBytes + protowire.SizeBytes(len(user.Name))
		}
		if user.Rules != "" {
			fields += tagBytes + protowire.SizeBytes(len(user.Rules))
		}
		if user.Created != 0 {
			fields += tagBytes + protowire.SizeVarint(user.Created)
		}
		size += tagBytes + protowire.SizeBytes(fields)
	}
	return size
}

// maxUsers limits the lists of a change and of [Users].
const maxUsers = MaxUsersBytes / 16

// AppendTo appends the encoding of u to b.
func (u Users) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, u.Version)
	b = appendAll(b, 2, u.List)
	return field.AppendUints(b, 3, u.Recent)
}

// ReadUsers decodes the current field of a message.
func ReadUsers(outer *field.Reader) (u Users) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			u.Version = r.Uint()
		case 2:
			user, n := readUser(&r), len(u.List)
			r.Check(n == 0 || (n < maxUsers && u.List[n-1].Name < user.Name))
			u.List = append(u.List, user)
		case 3:
			u.Recent = r.Uints(recentChanges)
		}
	}
	outer.Check(!r.Failed())
	return u
}

// AppendTo appends the encoding of u to b.
func (u User) AppendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(u.Name))
	b = field.AppendBytes(b, 2, []byte(u.Rules))
	return field.AppendNumber(b, 3, u.Created)
}

func readUser(outer *field.Reader) (u User) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			u.Name = r.Text(MaxUsersBytes)
		case 2:
			u.Rules = r.Text(MaxUsersBytes)
		case 3:
			u.Created = r.Uint()
		}
	}
	outer.Check(!r.Failed())
	return u
}

func (c UserChange) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, c.ID)
	b = field.AppendNumber(b, 2, c.Base)
	b = appendAll(b, 3, c.Set)
	for _, name := range c.Delete {
		b = field.AppendElement(b, 4, []byte(name))
	}
	return b
}

func readUserChange(outer *field.Reader) (c UserChange) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		r.Check(len(c.Set)+len(c.Delete) < maxUsers)
		switch r.Number {
		case 1:
			c.ID = r.Uint()
		case 2:
			c.Base = r.Uint()
		case 3:
			c.Set = append(c.Set, readUser(&r))
		case 4:
			c.Delete = append(c.Delete, r.Text(MaxUsersBytes))
		}
	}
	outer.Check(!r.Failed())
	return c
}

// A State is everything that the directory group stores. It is the content of the group's snapshots and of the nodes'
// map files.
type State struct {
	Map ring.Map
	// Users may be older than Map.UsersVersion on a node that fetched its map as a client and has not fetched the users
	// yet.
	Users Users
}

// usersField is the field number of the users, which follow the map's fields. Map decoders skip it.
const usersField = 46

// AppendTo appends the encoding of s to b. Without users, that is the encoding of the map.
func (s State) AppendTo(b []byte) []byte {
	return field.AppendBytes(s.Map.AppendTo(b), usersField, s.Users.AppendTo(nil))
}

// DecodeState is the inverse of [State.AppendTo].
func DecodeState(b []byte) (s State, err error) {
	if s.Map, err = ring.DecodeMap(b); err != nil {
		return State{}, err
	}
	r := field.NewReader(b)
	for r.Next() {
		if r.Number == usersField {
			s.Users = ReadUsers(&r)
		}
	}
	return s, r.Err("users")
}
