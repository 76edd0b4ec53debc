// Package frontend runs the clients of package blackbox through the real Redis front end of a simulated cluster. It has
// only tests, because simulated time needs package testing/synctest.
//
// TestClients runs one seed of one scenario. With the flag -campaign, the test binary instead runs any number of seeds,
// each in a process of its own, so that it uses all cores and survives a panic. 'make frontend' builds and starts it.
package frontend
