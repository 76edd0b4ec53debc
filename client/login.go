package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// The errors of a client with [Config.User], for [errors.Is]. The client does not retry after them. An error that matches
// ErrPermission also wraps a [*RedisError] with the code NOPERM. Both errors come with the code [Unknown] if an earlier attempt,
// or another part of a batch or upload, may have taken effect.
var (
	ErrLogin      = router.ErrLogin      // The name or the password is wrong, or the user is disabled.
	ErrPermission = router.ErrPermission // The user may not use the command, the key or the channel.
)

// Format implements [fmt.Formatter], so that printing or logging a Config does not show its password.
func (c Config) Format(f fmt.State, verb rune) {
	if c.Password != "" {
		c.Password = "(hidden)"
	}
	type config Config // without this method
	fmt.Fprintf(f, fmt.FormatString(f, verb), config(c))
}

// login returns nil if the client does not log in as a user.
func (c Config) login() (*tcp.Login, error) {
	switch {
	case c.User == "" && c.Password == "":
		return nil, nil
	case c.User == "":
		return nil, errors.New(`Config.Password needs Config.User; the name of the default user is "default"`)
	case c.Secret != nil || c.SecretOptional:
		return nil, errors.New("Config.User cannot be combined with Config.Secret or Config.SecretOptional")
	}
	return tcp.NewLogin(c.User, c.Password)
}

// SetPassword replaces [Config.Password] for the client and its sessions. Open connections stay logged in, so the password
// is first checked when the client reconnects to a node. To rotate a password without errors, add the new password to the user,
// call SetPassword, and then remove the old password. A client that already fails with [ErrLogin] recovers within seconds.
func (c *Client) SetPassword(password string) error {
	if c.login == nil {
		return errors.New("client: SetPassword needs a client with Config.User")
	}
	if err := c.login.SetPassword(password); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	return nil
}

// as names the Redis command whose permission a user needs for an operation.
func (c *Client) as(command string, op store.Op) store.Op {
	if c.isUser {
		return op.As(command)
	}
	return op
}

// probeOp returns a read of a whole partition that needs no permission. Only users can rely on the feature level of theirs.
func (c *Client) probeOp() store.Op {
	if c.isUser {
		return store.Op{Kind: store.GetNotifications}
	}
	return store.Op{Kind: store.Size}
}

// isDenial reports whether a command has failed because of the client's user.
func isDenial(err error) bool { return errors.Is(err, ErrPermission) || errors.Is(err, ErrLogin) }

// convertDenial replaces the cause of an error of the router by a [*RedisError], if that cause is a missing permission.
func convertDenial(err error) {
	if failure, failed := err.(*Error); failed && errors.Is(failure.Err, ErrPermission) {
		failure.Err = redisError(failure.Err.Error())
	}
}

// convertDenialWhenDone applies [convertDenial] to a submitted call before its Done runs.
func convertDenialWhenDone(call *Call) {
	done := call.Done
	call.Done = func(call *Call) {
		call.Done = done // its owner may submit the call again
		convertDenial(call.Err)
		if done != nil {
			done(call)
		}
	}
}

// isDeniedCall reports whether a script has ended because a call was denied. As in Redis 7.0, those replies have the code ERR.
// Their texts are part of the replicated state, and never change.
func (e *RedisError) isDeniedCall() bool {
	return strings.HasPrefix(e.Message, "The user executing the script can't ") ||
		strings.HasPrefix(e.Message, "BY and GET options of SORT denied")
}
