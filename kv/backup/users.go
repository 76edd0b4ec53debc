package backup

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/acl"
)

// ACLFile returns users in the format of Redis's ACL file. It contains their password hashes.
func ACLFile(users directory.Users) (text []byte, err error) {
	for _, stored := range users.List {
		user, err := acl.Decode(stored.Rules)
		if err != nil {
			return nil, fmt.Errorf("user %q: %w", stored.Name, err)
		}
		text = fmt.Appendf(text, "user %s %s\n", stored.Name, user.Describe())
	}
	return text, nil
}
