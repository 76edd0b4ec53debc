package migrate

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the machine may have no time zones
)

func berlinNow(t testing.TB) time.Time {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2026, 3, 14, 16, 30, 0, 0, berlin)
}

// Each case has the moment in UTC, or a part of the error.
var momentCases = [][2]string{
	{"2026-03-14T15:09:26Z", "2026-03-14 15:09:26"},
	{"2026-03-14t15:09:26.123456789z", "2026-03-14 15:09:26.123456789"},
	{"2026-03-14T16:09:26,5+01:00", "2026-03-14 15:09:26.5"},
	{"2026-03-14 10:09:26 -0500 EST", "2026-03-14 15:09:26"},
	{"2026-03-14 20:39+05:30", "2026-03-14 15:09:00"},
	{"2026-03-14 16:09", "2026-03-14 15:09:00"},
	{"2026-03-14 16:09:26.535 CET", "2026-03-14 15:09:26.535"},
	{"2026-03-14 15:09:26.535 UTC", "2026-03-14 15:09:26.535"},
	{"2026/3/14  16:09", "2026-03-14 15:09:00"},
	{"2026-03-14", "2026-03-13 23:00:00"},
	{"14.03.2026, 16:09", "2026-03-14 15:09:00"},
	{"3/14/2026, 4:09:26\u202fPM", "2026-03-14 15:09:26"},
	{"14/03/2026 16:09", "2026-03-14 15:09:00"},
	{"14 Mar 2026 3:09pm", "2026-03-14 14:09:00"},
	{"March 14, 2026 at 12:09 a.m.", "2026-03-13 23:09:00"},
	{"Sat Mar 14 15:09:26 UTC 2026", "2026-03-14 15:09:26"},
	{"Sat, 14 Mar 2026 15:09:26 GMT", "2026-03-14 15:09:26"},
	{"Sat Mar 14 2026 16:09:26 GMT+0100", "2026-03-14 15:09:26"},
	{"Dec 31 23:00", "2025-12-31 22:00:00"},
	{"16:09", "2026-03-14 15:09:00"},
	{"17:00", "2026-03-13 16:00:00"},
	{"2pm", "2026-03-14 13:00:00"},
	{"today 9:00", "2026-03-14 08:00:00"},
	{"Yesterday 15:09 UTC", "2026-03-13 15:09:00"},
	{"10:09 America/New_York", "2026-03-14 14:09:00"},
	{"2025-10-26 02:30 CEST", "2025-10-26 00:30:00"},
	{"10m ago", "2026-03-14 15:20:00"},
	{"1h30m ago", "2026-03-14 14:00:00"},
	{"an hour ago", "2026-03-14 14:30:00"},
	{"2 days and 5 minutes ago", "2026-03-12 15:25:00"},
	{"1773500966535897931", "2026-03-14 15:09:26.535897931"},
	{"@1773500966", "2026-03-14 15:09:26"},
	{"1773500966535", "2026-03-14 15:09:26.535"},

	{"03/04/2026", "write 2026-03-04 or 2026-04-03"},
	{"2025-10-26 02:30", "occurred twice; add +02:00 or +01:00"},
	{"2025-03-30 02:30", "did not occur"},
	{"2026-03-14 10:09 EST", "EST is not this machine's time zone"},
	{"15:09 Europe/Atlantis", "is unknown"},
	{"2026-03-14 25:00", "is not a time of day"},
	{"13pm", "is not a time of day"},
	{"Monday 15:09", "needs its date"},
	{"177350096653589793", "a position has 19 digits"},
	{"9999-01-01", "the year must be"},
	{"100000 weeks ago", "not a time"},
	{"2026-02-30", "not a time"},
	{"10m", "not a time"},
	{"10 ago", "not a time"},
	{"now", "not a time"},
	{"UTC", "not a time"},
}

func TestParseMoment(t *testing.T) {
	now := berlinNow(t)
	for _, c := range momentCases {
		moment, err := parseMoment(c[0], now)
		if err != nil && !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: got the error %q, want %q", c[0], err, c[1])
		}
		if got := moment.UTC().Format("2006-01-02 15:04:05.999999999"); err == nil && got != c[1] {
			t.Errorf("%q: got %s, want %s", c[0], got, c[1])
		}
	}
}

func FuzzParseMoment(f *testing.F) {
	now := berlinNow(f)
	for _, c := range momentCases {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		moment, err := parseMoment(text, now)
		if err != nil {
			return
		}
		if again, err := parseMoment(moment.UTC().Format(time.RFC3339Nano), now); err != nil || !again.Equal(moment) {
			t.Errorf("%q is %v, which is read as %v with the error %v", text, moment, again, err)
		}
	})
}

func TestParsePeriod(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1.5h": 90 * time.Minute, "7d": 168 * time.Hour, "1w 1d": 192 * time.Hour, "2 Days": 48 * time.Hour,
		"7": -1, "": -1, "-1h": -1, "1 month": -1,
	} {
		if got, ok := parsePeriod(text); ok != (want >= 0) || (ok && got != want) {
			t.Errorf("%q: got %v and %t, want %v", text, got, ok, want)
		}
	}
}
