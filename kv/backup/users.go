package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A UsersFile holds the users of a backup.
type UsersFile struct {
	// Text has the format of Redis's ACL file. It contains password hashes, and is empty if there are no users.
	Text []byte
	// Users counts the cluster's users, without an unchanged default user.
	Users int
	// Warnings name the passwords that were left out.
	Warnings []string
}

// ReadUsers returns the users of a cluster. The secret is the one with which the client has connected, or nil.
//
// The file must not grant more access than the cluster does. It never contains the secret's hash. If the nodes demand a
// password for the default user, that user is listed without "nopass", because Redis lets the file override
// requirepass.
func ReadUsers(ctx context.Context, cluster *router.Client, secret *router.Secret) (UsersFile, error) {
	if cluster.Map().Level < directory.UsersLevel {
		return UsersFile{}, nil
	}
	state, err := cluster.ExportUsers(ctx)
	switch {
	case err != nil:
		return UsersFile{}, err
	case state.Users.Version != state.Map.UsersVersion:
		return UsersFile{}, ErrOldRelease
	case len(state.Users.List) == 0:
		return UsersFile{}, nil
	}
	var hidden []string
	if secret != nil {
		hidden = secret.PasswordHashes()
	}
	return usersFile(state.Users, anyNodeDemandsPassword(ctx, cluster), hidden)
}

// anyNodeDemandsPassword asks all members that are up. Without any answer, it assumes that they demand a password.
func anyNodeDemandsPassword(ctx context.Context, cluster *router.Client) bool {
	answered := false
	for _, member := range cluster.Map().Members {
		if member.Down {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, statusTimeout)
		status, err := cluster.Status(asking, actors.NodeID(member.ID))
		cancel()
		if err == nil && demandsPassword(status) {
			return true
		}
		answered = answered || err == nil
	}
	return !answered
}

// statusTimeout is how long a node may take to report its status.
const statusTimeout = 2 * time.Second

// demandsPassword reports whether a node makes the default user log in. Older releases report only whether their Redis
// port needs any credentials.
func demandsPassword(s wire.NodeStatus) bool { return !s.Process.NoPasswordFile && !s.RedisPortOpen }

// usersFile leaves out the hidden hashes, and "nopass" for a default user who needs a password.
func usersFile(users directory.Users, needsPassword bool, hidden []string) (UsersFile, error) {
	file := UsersFile{Users: len(users.List)}
	list := users.List
	if _, changed := users.Find(acl.DefaultName); needsPassword && !changed { // Redis resets a default user that the file lacks
		list = append([]directory.User{{Name: acl.DefaultName, Rules: acl.Default().Encode()}}, list...)
	}
	for _, stored := range list {
		user, err := acl.Decode(stored.Rules)
		if err != nil {
			return UsersFile{}, fmt.Errorf("user %q: %w", stored.Name, err)
		}
		if stored.Name == acl.DefaultName && needsPassword {
			user.NoPassword = false
		}
		passwords := len(user.Hashes)
		user.Hashes = slices.DeleteFunc(user.Hashes, func(hash string) bool { return slices.Contains(hidden, hash) })
		if len(user.Hashes) < passwords {
			file.Warnings = append(file.Warnings, fmt.Sprintf("a password of user %q is not saved, because it is the cluster's secret; "+
				"rotate the secret, or set that password again after a restore", stored.Name))
		}
		file.Text = fmt.Appendf(file.Text, "user %s %s\n", stored.Name, user.Describe())
	}
	return file, nil
}

// ACLFile returns users exactly as they are stored, in the format of Redis's ACL file. It contains their password
// hashes. Use [ReadUsers] for a file that also reflects the nodes' own passwords.
func ACLFile(users directory.Users) (text []byte, err error) {
	file, err := usersFile(users, false, nil)
	return file.Text, err
}
