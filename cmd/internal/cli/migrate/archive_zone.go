package migrate

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no time zones
)

var posixUTC = regexp.MustCompile(`^[A-Z]{3}[+-]?0$`)

// checkLocalZone returns an error if TZ names no known time zone. The runtime then silently uses UTC.
func checkLocalZone() error {
	name := strings.TrimPrefix(os.Getenv("TZ"), ":")
	_, err := time.LoadLocation(name)
	if strings.HasPrefix(name, "/") {
		data, _ := os.ReadFile(name) // a missing file fails to decode
		_, err = time.LoadLocationFromTZData(name, data)
	}
	if err == nil || posixUTC.MatchString(name) {
		return nil
	}
	return fmt.Errorf("the time zone %q in TZ is unknown; set TZ to a name such as Europe/Berlin", name)
}

// parseLocalMoment is [parseMoment], but refuses a time that depends on the local zone if that zone is unknown.
func parseLocalMoment(text string, now time.Time) (time.Time, error) {
	t, err := parseMoment(text, now)
	zoneErr := checkLocalZone()
	if err != nil || zoneErr == nil {
		return t, err
	}
	_, offset := now.Zone()
	if elsewhere, _ := parseMoment(text, now.In(time.FixedZone("", offset+60))); !elsewhere.Equal(t) {
		return time.Time{}, fmt.Errorf("%w, or add an offset such as +01:00", zoneErr)
	}
	return t, nil
}
