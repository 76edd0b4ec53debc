package serve

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

func TestLimitSize(t *testing.T) {
	refused := limitSize{bytes: -1}
	for text, want := range map[string]limitSize{
		"0": {choice: setup.NoLimit}, "0GiB": {choice: setup.NoLimit}, "off": {choice: setup.NoLimit}, "Auto": {choice: setup.LimitFromBudget},
		"512": {bytes: 512 * cli.MiB}, "100mb": {bytes: 100 * cli.MiB}, "2G": {bytes: 2 << 30}, "2Gi": {bytes: 2 << 30},
		" 1.5 GiB\r": {bytes: 3 << 29}, "2048kb": {bytes: 2 * cli.MiB}, "1073741824": {bytes: 1 << 30},
		"": refused, "-1": refused, "1kb": refused, "100b": refused, "1gg": refused, "1ib": refused, "NaN": refused,
		"50%": refused,
	} {
		got := refused
		if err := got.Set(text); got != want || (err != nil) != (want == refused) {
			t.Errorf("%q is %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestBudgetSize(t *testing.T) {
	for text, want := range map[string]budgetSize{
		"512MiB": 512 * cli.MiB, "512Mi": 512 * cli.MiB, "4G": 4 << 30, "4gb": 4 << 30, " 1.5 GiB\n": 3 << 29, "2Ti": 2 << 40,
		"536870912": 512 * cli.MiB, "536870912B": 512 * cli.MiB, "auto": 0,
	} {
		got := budgetSize(-1)
		if err := got.Set(text); got != want || err != nil {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
	const invalid = "choose a size such as"
	for text, want := range map[string]string{
		"512": "no unit: write 512MiB or 512GiB", "0": invalid, "off": invalid, "": invalid, "-1G": invalid, "512k": invalid, "50%": invalid,
		"NaN": invalid, "Inf": invalid, "1e30G": invalid, "4 gigs": invalid,
	} {
		if err := new(budgetSize).Set(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
