package server

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
)

// A secretReuse finds a Redis user whose password is the cluster's secret. Only the node's root actor uses it.
type secretReuse struct {
	secret *tcp.Secret // nil if the node has none
	users  directory.Users
	hashes []string // the secret's hashes when found was computed; nil after the users have changed
	found  string
}

func (r *secretReuse) setUsers(users directory.Users) { r.users, r.hashes = users, nil }

// user returns the name of the first such user, or "".
func (r *secretReuse) user() string {
	if r.secret == nil {
		return ""
	}
	if hashes := r.secret.PasswordHashes(); !slices.Equal(hashes, r.hashes) {
		r.hashes, r.found = hashes, userWithHash(r.users, hashes)
	}
	return r.found
}

// userWithHash searches the stored rules without parsing them. Each password is a line of its own, and never the first.
func userWithHash(users directory.Users, hashes []string) string {
	for _, hash := range hashes {
		line := "\n#" + hash
		for _, user := range users.List {
			if strings.Contains(user.Rules, line) {
				return user.Name
			}
		}
	}
	return ""
}
