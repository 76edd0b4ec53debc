//go:build !linux

package tuning

// RaiseTimerSlack does nothing, because only Linux has timer slack.
func RaiseTimerSlack() {}
