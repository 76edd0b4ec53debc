// Package lint has only tests. They enforce the project's rules for source code:
//
//   - borrowed_test.go: the fields that kinds of operations borrow are used only through their accessors.
//   - determinism_test.go: deterministic packages use no clock, goroutine, lock, global randomness or map order.
//   - embedding_test.go: no type of the simulator embeds its run.
//   - fusion_test.go: floating-point results do not depend on the processor.
//   - marks_test.go: each mark is declared once, and set in one place.
//   - platforms_test.go: the code compiles for the other supported platforms.
//   - rules_test.go: each Raft script from the literature names its source.
//   - style_test.go: headers of if and switch statements, and conditions, are plain.
//   - thresholds_test.go: simulations can reach each threshold of the server.
//   - toolchain_test.go: the Makefile selects a release of Go that its checks support.
package lint
