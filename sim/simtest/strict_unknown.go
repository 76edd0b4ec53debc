//go:build simtest_strict && go1.28

package simtest

var _ int = "the strict build of simtest supports only Go 1.27: set GOTOOLCHAIN=go1.27.0, or build without the simtest_strict tag"
