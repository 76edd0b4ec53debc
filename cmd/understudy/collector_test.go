package main

import "testing"

func TestGCPercent(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 100, 1: 100, 112: 100, 224: 50, 448: 25, 1 << 20: 20} {
		if got := gcPercent(liveMiB * mib); got != want {
			t.Errorf("%d MiB may grow by %d %%, want %d", liveMiB, got, want)
		}
	}
}
