//go:build !linux

package socket

import "time"

func peerClosed(fd uintptr) bool { return isReadable(fd) && !mayHaveInput(fd) }

func isSilent(uintptr, time.Duration) bool { return false }

func limitProbeInterval(uintptr, time.Duration) {}

func cork(uintptr, bool) {}

func progress(uintptr) Progress { return Progress{IsOpen: true} }
