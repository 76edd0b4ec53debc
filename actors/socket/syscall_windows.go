package socket

import "errors"

// Windows sockets use overlapped I/O, so [Wrap] leaves them to package net.
const direct = false

func read(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func write(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
