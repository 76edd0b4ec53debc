package simtest

import "testing"

func TestFailureOf(t *testing.T) {
	// The test runs in this folder, so isLog can find the source line that the sample output names.
	const run = "=== RUN   TestX\n=== RUN   TestX/seed=7\n"
	for _, row := range []struct{ name, output, failure string }{
		{"an error", run + "    x_test.go:12: 200 visits in 1.5ms were 201\n", "x_test.go: # visits in # were #"},
		{"logs before it", run + "    attempt_test.go:19: hello 1\n    x_test.go:12: oh\n", "x_test.go: oh"},
		{"a panic of the test", run + "    the test panicked: enough 1\n", "the test panicked: enough #"},
		{"a run that stands still", run + "TestX/seed=7: a mutex stops simulated time\n", "a mutex stops simulated time"},
		{"a panic", run + "panic: index 5 [recovered, repanicked]\n\ngoroutine 7\n", "panic: index #"},
		{"testify", run + "    x_test.go:12: \n        \tError Trace:\tx_test.go:12\n        \tError:      \tNot equal\n", "x_test.go:  Error Trace:\tx_test.go:# Error:      \tNot equal"},
		{"no fault struck", run + "    x_test.go:12: no fault was injected in 1 runs: \n", ""},
		{"too slow", run + "panic: test timed out after 20s\n", ""},
		{"no words", run + "--- FAIL: TestX (0.00s)\n    --- FAIL: TestX/seed=7 (0.00s)\n", "the test failed without a message"},
	} {
		t.Log("what is logged here is no error")
		if failure, seed := failureOf(row.output); failure != row.failure || seed != 7 {
			t.Errorf("%s: %q under seed %d, want %q", row.name, failure, seed, row.failure)
		}
	}
}
