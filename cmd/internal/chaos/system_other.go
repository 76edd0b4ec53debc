//go:build !linux

package chaos

import (
	"errors"
	"syscall"
)

const canLimit = false

// nodeAttributes keep the terminal's signals away from a node.
func nodeAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func prepareThread() {}

func withhold(_, _ int) (restore func(), err error) { return nil, errors.ErrUnsupported }
