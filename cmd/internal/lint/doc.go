// Package lint has only tests. They enforce the project's rules for source code, with one file for each
// rule. For example, deterministic packages use no clock, goroutine, lock, global randomness or map order, and
// simulations can reach each threshold of the server.
package lint
