//go:build !linux

package main

func mergePages(<-chan struct{}) {}
