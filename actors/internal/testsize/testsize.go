// Package testsize tells the tests of the actor runtime when to run their quick form.
package testsize

import "testing"

// Short reports whether a slow test should be skipped or shortened. That is so under -short, unless the race detector is
// on. The race run passes -short to avoid large inputs, but it still needs every test with goroutines.
func Short() bool { return testing.Short() && !raceDetector }
