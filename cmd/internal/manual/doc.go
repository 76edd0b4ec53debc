// Package manual has the tests that generate the manual's lists from the code. They fail if a list is stale, and 'make manual' rewrites it.
package manual
