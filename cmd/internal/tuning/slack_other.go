//go:build !linux

package tuning

// RaiseTimerSlack does nothing: only Linux has one.
func RaiseTimerSlack() {}
