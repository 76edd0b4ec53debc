package migrate

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// A period is the value of a flag that takes a duration, which may also be in days, weeks, months or years.
// The units are s, m for minutes, h, d, w, M for 30 days and y for 365 days.
type period time.Duration

func (p *period) Type() string { return "period" }

func (p *period) String() string {
	if *p == 0 {
		return "0"
	}
	if d := time.Duration(*p); d%cli.Day == 0 {
		return fmt.Sprintf("%dd", d/cli.Day)
	}
	return time.Duration(*p).String()
}

func (p *period) Set(text string) error {
	d, ok := cli.ParsePeriod(text)
	if !ok {
		return errors.New("give a number and a unit, such as 90m, 36h or 7d")
	}
	*p = period(d)
	return nil
}

var errUnknownMoment = errors.New("this is not a time; use a form such as '2026-03-14 15:09', '10m ago' or latest")

// parseMoment reads the value of --at, except for "latest" and "now". A time without a zone is in the location of now.
// Besides the forms in the help text, it accepts a Unix time, the basic form of ISO 8601, and the name of a zone, as in "15:09
// Europe/Berlin". It refuses a time that could mean two moments, such as 03/04/2026.
func parseMoment(text string, now time.Time) (t time.Time, err error) {
	text = strings.Join(strings.Fields(text), " ") // also replaces the no-break spaces of copied times
	for _, s := range spellings {
		text = s.pattern.ReplaceAllString(text, s.usual)
	}
	switch relative := relativeTime.FindStringSubmatch(text); {
	case relative != nil:
		d, ok := cli.ParsePeriod(relative[1] + relative[2])
		if !ok {
			return time.Time{}, errUnknownMoment
		}
		t = now.Add(-d)
	case unixTime.MatchString(text):
		t, err = parseUnixTime(text)
	default:
		t, err = parseDateAndTime(text, now)
	}
	if err == nil && (t.Unix() <= 0 || t.After(time.Unix(0, math.MaxInt64))) {
		return time.Time{}, errors.New("the year must be from 1970 to 2261")
	}
	return t, err
}

// spellings rewrites the forms that logs and other programs use.
var spellings = []struct {
	pattern *regexp.Regexp
	usual   string
}{
	{regexp.MustCompile(`^time=`), ""}, // a node's log
	{regexp.MustCompile(`(?i)^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)`), "$1-$2-$3 $4:$5:$6"}, // the basic format of ISO 8601
	{regexp.MustCompile(`(?i)^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)`), "$1-$2-$3 $4:$5"},          // that format without seconds
	{regexp.MustCompile(`(?i)^(\d\d)/([a-z]{3})/(\d{4}):`), "$1 $2 $3 "},                     // a web server's log
	{regexp.MustCompile(`^(\d{13})-\d+$`), "$1"},                                             // the ID of a stream entry
	{regexp.MustCompile(`(?i)\b(\d\d?)(?:st|nd|rd|th)\b`), "$1"},
	{regexp.MustCompile(`(?i)\bnoon\b`), "12:00"},
	{regexp.MustCompile(` @ `), " "},
}

var (
	relativeTime = regexp.MustCompile(`(?i)^(?:(?:now ?)?-(.+)|(.+)ago)$`)
	unixTime     = regexp.MustCompile(`^@?\d+(\.\d+)?$`)
)

// parseUnixTime reads a position, or a Unix time whose length shows its unit.
func parseUnixTime(text string) (time.Time, error) {
	const positionDigits = 19
	digits, fraction, _ := strings.Cut(strings.TrimPrefix(text, "@"), ".")
	if !slices.Contains([]int{10, 13, 16, positionDigits}, len(digits)) {
		return time.Time{}, fmt.Errorf("a position has %d digits, and a Unix time in seconds has 10", positionDigits)
	}
	nanoseconds, err := strconv.ParseInt((digits + fraction + strings.Repeat("0", positionDigits))[:positionDigits], 10, 64)
	if err != nil {
		return time.Time{}, errUnknownMoment
	}
	return time.Unix(0, nanoseconds), nil
}

// clockPattern matches a time of day, and an offset from UTC that follows it.
var clockPattern = regexp.MustCompile(`(?i)(?:^|[ T_])(\d{1,2})(?::(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(?: ?([ap])\.?m\b\.?)?| ?([ap])\.?m\b\.?)` +
	`(?:(Z)\b| ?(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?\b)?`)

// A wallTime is a time of day, with the zone that was given for it.
type wallTime struct {
	hour, minute, second, nanosecond int
	location                         *time.Location // nil if none was given
	abbreviation                     string         // such as CET; it must be a name of the local zone
	weekday                          string         // its first three letters, if one was given
}

func parseDateAndTime(text string, now time.Time) (time.Time, error) {
	var w wallTime
	at := clockPattern.FindStringIndex(text)
	if at != nil {
		if !w.setClock(clockPattern.FindStringSubmatch(text)) {
			return time.Time{}, fmt.Errorf("%q is not a time of day", strings.Trim(text[at[0]:at[1]], " Tt_"))
		}
		text = text[:at[0]] + " " + text[at[1]:]
	}
	date, err := w.takeZone(strings.Fields(strings.ReplaceAll(text, ",", " ")))
	if err != nil {
		return time.Time{}, err
	}
	if at == nil && date == "" {
		return time.Time{}, errUnknownMoment
	}
	if w.location == nil {
		w.location = now.Location()
	}
	today := now.In(w.location)
	switch strings.ToLower(date) {
	case "today":
		return w.on(today)
	case "yesterday":
		return w.on(today.AddDate(0, 0, -1))
	case "":
		if t, err := w.on(today); err != nil || !t.After(now) {
			return t, err
		}
		return w.on(today.AddDate(0, 0, -1))
	}
	day, err := parseDate(date, today)
	if err != nil {
		return time.Time{}, err
	}
	return w.on(day)
}

// setClock takes the groups of clockPattern.
func (w *wallTime) setClock(groups []string) (valid bool) {
	number := func(i int) int {
		n, _ := strconv.Atoi(groups[i]) // an absent group is zero
		return n
	}
	groups[4] = (groups[4] + "000000000")[:9]
	w.hour, w.minute, w.second, w.nanosecond = number(1), number(2), number(3), number(4)
	if half := strings.ToLower(groups[5] + groups[6]); half != "" {
		if w.hour < 1 || w.hour > 12 {
			return false
		}
		w.hour %= 12
		if half == "p" {
			w.hour += 12
		}
	}
	offset := number(9)*3600 + number(10)*60
	switch {
	case groups[7] != "":
		w.location = time.UTC
	case groups[8] == "+":
		w.location = time.FixedZone("", offset)
	case groups[8] == "-":
		w.location = time.FixedZone("", -offset)
	}
	return w.hour < 24 && w.minute < 60 && w.second < 60 && number(9) < 24 && number(10) < 60
}

var (
	weekdayWord  = regexp.MustCompile(`(?i)^(mon(day)?|tue(sday)?|wed(nesday)?|thu(rsday)?|fri(day)?|sat(urday)?|sun(day)?)$`)
	monthWord    = regexp.MustCompile(`(?i)^(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|today)`)
	zoneName     = regexp.MustCompile(`^[A-Za-z]+(/[A-Za-z_+-]+\d*)+$`)
	abbreviation = regexp.MustCompile(`^[A-Za-z]{3,5}$`)
)

// takeZone removes the zone and the weekday from some words, and returns the date that remains. An offset takes
// precedence over a zone's name.
func (w *wallTime) takeZone(words []string) (date string, err error) {
	var rest []string
	hasOffset := w.location != nil
	for _, word := range words {
		isZone := zoneName.MatchString(word) || (abbreviation.MatchString(word) && !monthWord.MatchString(word))
		switch upper := strings.ToUpper(word); {
		case upper == "AT":
		case weekdayWord.MatchString(word):
			w.weekday = upper[:3]
		case !isZone:
			rest = append(rest, word)
		case hasOffset:
		case upper == "UTC" || upper == "GMT":
			w.location = time.UTC
		case strings.Contains(word, "/"):
			if w.location, err = time.LoadLocation(word); err != nil {
				return "", fmt.Errorf("the time zone %s is unknown; give an offset, such as +01:00", word)
			}
		default:
			w.abbreviation = upper
		}
	}
	if w.weekday != "" && len(rest) == 0 {
		return "", errors.New("a weekday needs its date")
	}
	return strings.Join(rest, " "), nil
}

var (
	dateLayouts     = []string{"2006-1-2", "2006/1/2", "2.1.2006", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006", "2-Jan-2006"}
	yearlessLayouts = []string{"2 Jan", "2 January", "Jan 2", "January 2"}
)

// parseDate returns a time on the given day. A date without a year is the last one up to today.
func parseDate(text string, today time.Time) (time.Time, error) {
	for _, layout := range dateLayouts {
		if day, err := time.Parse(layout, text); err == nil {
			return day, nil
		}
	}
	for _, layout := range yearlessLayouts {
		if day, err := time.Parse(layout, text); err == nil {
			year := today.Year()
			if day.Month() > today.Month() || (day.Month() == today.Month() && day.Day() > today.Day()) {
				year--
			}
			for day.AddDate(year, 0, 0).Day() != day.Day() { // 29 February
				year--
			}
			return day.AddDate(year, 0, 0), nil
		}
	}
	monthFirst, monthErr := time.Parse("1/2/2006", text)
	dayFirst, dayErr := time.Parse("2/1/2006", text)
	switch {
	case monthErr == nil && dayErr == nil && !monthFirst.Equal(dayFirst):
		return time.Time{}, fmt.Errorf("the date is ambiguous; write %s or %s", monthFirst.Format(time.DateOnly), dayFirst.Format(time.DateOnly))
	case monthErr == nil:
		return monthFirst, nil
	case dayErr == nil:
		return dayFirst, nil
	}
	return time.Time{}, errUnknownMoment
}

// on returns the moment at which the clock showed this time on a day. When daylight saving time begins or ends, there may
// be no such moment, or two.
func (w *wallTime) on(day time.Time) (time.Time, error) {
	if w.weekday != "" && !strings.EqualFold(w.weekday, day.Format("Mon")) {
		return time.Time{}, fmt.Errorf("%s is a %v", day.Format(time.DateOnly), day.Weekday())
	}
	year, month, date := day.Date()
	guess := time.Date(year, month, date, w.hour, w.minute, w.second, w.nanosecond, w.location)
	var matches []time.Time
	for _, shift := range []time.Duration{-time.Hour, -30 * time.Minute, 0, 30 * time.Minute, time.Hour} {
		t := guess.Add(shift)
		name, _ := t.Zone()
		if t.Hour() == w.hour && t.Minute() == w.minute && (w.abbreviation == "" || strings.EqualFold(w.abbreviation, name)) {
			matches = append(matches, t)
		}
	}
	switch {
	case len(matches) == 1:
		return matches[0], nil
	case len(matches) > 1:
		return time.Time{}, fmt.Errorf("the clocks were set back, so this time occurred twice; add %s or %s", matches[0].Format("-07:00"), matches[1].Format("-07:00"))
	case w.abbreviation != "":
		return time.Time{}, fmt.Errorf("%s is not this machine's time zone on that day; give an offset, such as +01:00", w.abbreviation)
	}
	return time.Time{}, errors.New("the clocks were set forward, so this time did not occur")
}
