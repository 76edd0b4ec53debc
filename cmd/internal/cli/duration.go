package cli

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Day is the unit d of a duration.
const Day = 24 * time.Hour

var periodPart = regexp.MustCompile(`(?i)^(\d+(?:\.\d+)?|an? )\s*([a-z]+)[\s,]*(?:and )?`)

var periodUnits = []struct {
	length time.Duration
	names  []string
}{
	{time.Millisecond, []string{"ms"}},
	{time.Second, []string{"s", "sec", "secs", "second", "seconds"}},
	{time.Minute, []string{"m", "min", "mins", "minute", "minutes"}},
	{time.Hour, []string{"h", "hr", "hrs", "hour", "hours"}},
	{Day, []string{"d", "day", "days"}},
	{7 * Day, []string{"w", "week", "weeks"}},
	{30 * Day, []string{"M", "mo", "month", "months"}},
	{365 * Day, []string{"y", "yr", "yrs", "year", "years"}},
}

// ParsePeriod accepts forms such as 1h30m, 7d and "10 minutes". Case matters only for M, which is a month as in systemd and rclone.
func ParsePeriod(text string) (time.Duration, bool) {
	rest := strings.TrimSpace(text)
	if rest == "0" || rest == "" {
		return 0, rest == "0"
	}
	var total float64
	for rest != "" {
		part := periodPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, false
		}
		count, err := strconv.ParseFloat(part[1], 64)
		if err != nil { // "a" or "an"
			count = 1
		}
		if part[2] != "M" {
			part[2] = strings.ToLower(part[2])
		}
		var length time.Duration
		for _, unit := range periodUnits {
			if slices.Contains(unit.names, part[2]) {
				length = unit.length
			}
		}
		if length == 0 {
			return 0, false
		}
		total, rest = total+count*float64(length), rest[len(part[0]):]
	}
	return time.Duration(total), total < math.MaxInt64
}

var ambiguousUnit = regexp.MustCompile(`M($|[^A-Za-z])`)

// ParseDuration accepts the forms of [time.ParseDuration] and [ParsePeriod], except for M, which may be meant as minutes.
func ParseDuration(text string) (time.Duration, bool) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, true
	}
	d, ok := ParsePeriod(text)
	return d, ok && !ambiguousUnit.MatchString(text)
}

// ParseSeconds is [ParseDuration] where a number without a unit can only mean seconds.
func ParseSeconds(text string) (time.Duration, bool) {
	if seconds, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	return ParseDuration(text)
}

// ParseTimeout is [ParseSeconds] for a timeout that zero turns off.
func ParseTimeout(text string) (time.Duration, bool) {
	if slices.Contains([]string{"never", "off", "no", "none", "false"}, strings.ToLower(strings.TrimSpace(text))) {
		return 0, true
	}
	return ParseSeconds(text)
}

// A durationValue gives a duration flag of pflag another parser.
type durationValue struct {
	pflag.Value
	parse func(string) (time.Duration, bool)
	text  string // as it was typed
}

func (v *durationValue) Set(text string) error {
	v.text = strings.TrimSpace(text)
	d, ok := v.parse(text)
	if !ok {
		return errors.New("give " + valuesOf["duration"])
	}
	return v.Value.Set(d.String())
}

// String returns zero in the form that the help does not show as a default.
func (v *durationValue) String() string {
	if v.Value.String() == "0s" {
		return "0"
	}
	return v.Value.String()
}

// SetDurationParser makes a duration flag use another parser than [ParseDuration].
func SetDurationParser(f *pflag.Flag, parse func(string) (time.Duration, bool)) {
	f.Value = &durationValue{Value: f.Value, parse: parse}
	f.DefValue = f.Value.String()
}

// warnOfMissingUnit reports a number that was read as seconds, although the flag's default of hours suggests another unit.
func warnOfMissingUnit(cmd *cobra.Command, f *pflag.Flag) {
	v, isDuration := f.Value.(*durationValue)
	if usual, _ := time.ParseDuration(f.DefValue); !isDuration || usual < time.Hour {
		return
	}
	if seconds, _ := strconv.Atoi(v.text); seconds > 0 {
		Warn(cmd, "--%[1]s %[2]d has no unit, so it means %[2]d seconds; add a unit, such as %[2]ds or %[2]dh", f.Name, seconds)
	}
}

// parseDurations makes the other duration flags of a command and its subcommands use [ParseDuration].
func parseDurations(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, hasParser := f.Value.(*durationValue); f.Value.Type() == "duration" && !hasParser {
			SetDurationParser(f, ParseDuration)
		}
	})
	for _, sub := range cmd.Commands() {
		parseDurations(sub)
	}
}
