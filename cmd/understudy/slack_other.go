//go:build !linux

package main

// raiseTimerSlack does nothing: only Linux has one.
func raiseTimerSlack() {}
