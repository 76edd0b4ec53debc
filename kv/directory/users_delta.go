package directory

import (
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
)

// A UsersDelta turns one version of the users into the same or a later version.
type UsersDelta struct {
	// Base is the version to which the delta applies.
	Base uint64
	// Changed is the later version, with only the users that are new or different.
	Changed Users
	// Deleted holds the sorted names of the deleted users.
	Deleted []string
}

// Since returns the delta from old to u.
func (u Users) Since(old Users) UsersDelta {
	d := UsersDelta{Base: old.Version, Changed: Users{Version: u.Version, Recent: u.Recent}}
	before, after := old.List, u.List
	for len(before) > 0 && len(after) > 0 {
		switch was, is := &before[0], &after[0]; {
		case was.Name == is.Name:
			if was.Rules != is.Rules || was.Created != is.Created {
				d.Changed.List = append(d.Changed.List, *is)
			}
			before, after = before[1:], after[1:]
		case was.Name < is.Name:
			d.Deleted = append(d.Deleted, was.Name)
			before = before[1:]
		default:
			d.Changed.List = append(d.Changed.List, *is)
			after = after[1:]
		}
	}
	for _, user := range before {
		d.Deleted = append(d.Deleted, user.Name)
	}
	d.Changed.List = append(d.Changed.List, after...)
	return d
}

// ApplyTo returns the later version. It reports false if old is not the delta's base.
func (d UsersDelta) ApplyTo(old Users) (Users, bool) {
	if old.Version != d.Base {
		return Users{}, false
	}
	u := d.Changed
	u.List = merge(old.without(d.Deleted).List, d.Changed.List)
	return u, true
}

// without returns u without the users of these sorted names.
func (u Users) without(names []string) Users {
	if len(names) == 0 {
		return u
	}
	kept := make([]User, 0, len(u.List))
	for _, name := range names {
		i, found := u.search(name)
		kept = append(kept, u.List[:i]...)
		if found {
			i++
		}
		u.List = u.List[i:]
	}
	u.List = append(kept, u.List...)
	return u
}

// merge merges two sorted lists of users. If both have a name, the user in changed wins.
func merge(list, changed []User) []User {
	if len(changed) == 0 {
		return list
	}
	merged := make([]User, 0, len(list)+len(changed))
	for _, user := range changed {
		i, found := Users{List: list}.search(user.Name)
		merged = append(merged, list[:i]...)
		merged = append(merged, user)
		if found {
			i++
		}
		list = list[i:]
	}
	return append(merged, list...)
}

// AppendTo appends the encoding of d to b.
func (d UsersDelta) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, d.Base)
	b = field.AppendBytes(b, 2, d.Changed.AppendTo(nil))
	for _, name := range d.Deleted {
		b = field.AppendElement(b, 3, []byte(name))
	}
	return b
}

// ReadUsersDelta decodes the current field of a message.
func ReadUsersDelta(outer *field.Reader) (d UsersDelta) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			d.Base = r.Uint()
		case 2:
			d.Changed = ReadUsers(&r)
		case 3:
			r.Check(len(d.Deleted) < maxUsers)
			d.Deleted = append(d.Deleted, r.Text(MaxUsersBytes))
		}
	}
	outer.Check(!r.Failed() && slices.IsSorted(d.Deleted))
	return d
}
