package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/acl"
)

// maxUsersFileBytes leaves room for comments and for a form that is longer than the stored one.
const maxUsersFileBytes = 4 * directory.MaxUsersBytes

// ReadUsers parses a Redis ACL file, in which each line is "user NAME RULE ...". Errors quote no password.
func ReadUsers(r io.Reader) (users []directory.User, err error) {
	text, err := io.ReadAll(io.LimitReader(r, maxUsersFileBytes+1))
	if err != nil {
		return nil, err
	} else if len(text) > maxUsersFileBytes {
		return nil, fmt.Errorf("the file exceeds the limit of %d MiB", maxUsersFileBytes>>20)
	}
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '\r' })
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		u, err := parseUser(fields)
		if err == nil && slices.ContainsFunc(users, func(other directory.User) bool { return other.Name == u.Name }) {
			err = fmt.Errorf("the user %q occurs twice", u.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		users = append(users, u)
	}
	return users, nil
}

func parseUser(fields []string) (directory.User, error) {
	if len(fields) < 2 || fields[0] != "user" {
		return directory.User{}, errors.New(`it must begin with "user" and a name`)
	}
	if err := acl.CheckName(fields[1]); err != nil {
		return directory.User{}, err
	}
	// The rules may name commands that the cluster lacks. Such a rule has no effect.
	anyCommand := func(string) (exists, container bool) { return true, false }
	u, err := acl.New().With(fields[2:], anyCommand)
	if err == nil {
		return directory.User{Name: fields[1], Rules: u.Encode()}, nil
	}
	for _, rule := range fields[2:] {
		if strings.ContainsAny(rule[:1], "+-") && strings.Contains(err.Error(), "'"+rule+"'") {
			return directory.User{}, fmt.Errorf("the user %q has the unknown rule %q", fields[1], rule)
		}
	}
	return directory.User{}, fmt.Errorf("the rules of the user %q are invalid; try them with ACL SETUSER", fields[1])
}

// SetUsers creates or replaces users, all in one change. Other users stay.
func (im *Importer) SetUsers(ctx context.Context, users []directory.User) error {
	ctx, cancel := context.WithTimeout(ctx, im.options.Timeout)
	defer cancel()
	for len(users) > 0 {
		m, err := im.options.Cluster.Admin(ctx, directory.Command{})
		if err == nil {
			change := directory.UserChange{ID: rand.Uint64(), Base: m.UsersVersion, Set: users}
			_, err = im.options.Cluster.Admin(ctx, directory.Command{Kind: directory.ChangeUsers, Users: change})
		}
		if refusal, refused := errors.AsType[*directory.Refusal](err); !refused || refusal.Code == directory.Rejected {
			return err
		}
	}
	return nil
}
