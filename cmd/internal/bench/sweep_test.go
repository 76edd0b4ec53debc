package bench

import "testing"

func TestEveryCommandHasASweepCase(t *testing.T) {
	if _, err := selectCases(SweptCommands()); err != nil {
		t.Error(err)
	}
	if _, err := selectCases([]string{"get", "newcommand"}); err == nil {
		t.Error("a command without a case was accepted")
	}
}
