//go:build !linux

package tuning

func mergePages(<-chan struct{}) {}
