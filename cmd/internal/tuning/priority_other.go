//go:build !linux

package tuning

// LowerPriority does nothing on this system.
func LowerPriority() {}
