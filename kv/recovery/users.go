package recovery

import (
	"encoding/base64"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// Users are a cluster's Redis users, including their password hashes. Their JSON is a message with the users as
// field 1, in base64.
type Users struct{ directory.Users }

// MarshalText implements [encoding.TextMarshaler].
func (u Users) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, field.AppendBytes(nil, 1, u.AppendTo(nil))), nil
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (u *Users) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return err
	}
	r := field.NewReader(b)
	if r.Next() {
		u.Users = directory.ReadUsers(&r)
	}
	return r.Err("users")
}

// newestUsers chooses the users as [reportSet.newestMap] chooses the map. If the survivors know that there were users, but
// have no copy, the default user is disabled: the new cluster must not be open to everyone.
func (s reportSet) newestUsers() directory.Users {
	newest := s.best(ring.Directory).ReplayedUsers.Users
	for _, r := range s.reports {
		if r.SealedUsers.Version >= newest.Version {
			newest = r.SealedUsers.Users
		}
	}
	if newest.Version == 0 && s.old.UsersVersion > 0 {
		return directory.Users{Version: s.old.UsersVersion, List: []directory.User{{Name: acl.DefaultName, Rules: acl.New().Encode()}}}
	}
	return newest
}
