//go:build !linux

package tuning

func LowerPriority() {}
