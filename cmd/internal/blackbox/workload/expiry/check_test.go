package expiry

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestExpiryHistories(t *testing.T) {
	const ms = time.Millisecond
	seen := func(at time.Duration, present bool) expirySighting {
		return expirySighting{Timing: drivertest.During(at, at+1, driver.Succeeded), present: present}
	}
	inSession := func(s expirySighting) expirySighting {
		s.inSession = true
		return s
	}
	withTTL := func(at, ttl time.Duration) expirySighting {
		return expirySighting{Timing: drivertest.During(at, at+1, driver.Succeeded), present: true, hasTTL: true, ttl: ttl * ms}
	}
	type sightings = []expirySighting
	// The deadline is between 100 and 110 ms. An extension at 50 ms moves it to 200 ms.
	for _, test := range []struct {
		name        string
		extension   driver.Outcome
		wrongClocks bool
		sightings   sightings
		want        string
	}{
		{"punctual", 0, false, sightings{withTTL(20, 85), seen(105, true), seen(107, false)}, ""},
		{"returns", 0, false, sightings{seen(102, false), seen(105, true)}, ExpiredStaysAbsent},
		{"returns under a wrong clock", 0, true, sightings{seen(10, false), seen(20, true)}, ExpiredStaysAbsent},
		{"early", 0, false, sightings{seen(97, false)}, ExpiryIsPunctual},
		{"late", 0, false, sightings{seen(112, true)}, ExpiryIsPunctual},
		{"late under a wrong clock", 0, true, sightings{seen(112, true)}, ""},
		{"session misses the creation", 0, false, sightings{inSession(seen(10, false)), seen(20, true)}, ""},
		{"late in a session", 0, false, sightings{inSession(seen(112, true))}, ExpiryIsPunctual},
		{"TTL too long", 0, false, sightings{withTTL(20, 95)}, ExpiryIsPunctual},
		{"TTL too short", 0, false, sightings{withTTL(20, 70)}, ExpiryIsPunctual},
		{"no TTL", 0, false, sightings{withTTL(105, -1)}, ExpiryIsPunctual},
		{"extended", driver.Succeeded, false, sightings{seen(150, true), seen(201, false)}, ""},
		{"extension is lost", driver.Succeeded, false, sightings{seen(150, false)}, ExpiryIsPunctual},
		{"refused extension takes effect", driver.Refused, false, sightings{seen(150, true)}, ExpiryIsPunctual},
		{"unknown extension", driver.Unknown, false, sightings{seen(150, true), seen(160, false)}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := &expiryHistory{
				deadline: expiryDeadline{100 * ms, 110 * ms}, sightings: test.sightings,
				extension: drivertest.During(50, 51, test.extension), extended: expiryDeadline{200 * ms, 200 * ms},
			}
			var faults driver.Faults
			if test.wrongClocks {
				faults = wrongClock(0, time.Second)
			}
			drivertest.ExpectOnly(t, test.want, h.check(faults, nil))
		})
	}
}

// wrongClock returns a clock that is ahead from some time on.
func wrongClock(from, by time.Duration) driver.Faults {
	return driver.Faults{Clocks: []driver.ClockSample{{Period: driver.Period{From: from, To: driver.Endless}, Ahead: by}}}
}

func TestWrongClocksExcuseOnlyTheirError(t *testing.T) {
	const ms = time.Millisecond
	h := &expiryHistory{deadline: expiryDeadline{100 * ms, 110 * ms}, sightings: []expirySighting{{Timing: drivertest.During(60, 61, driver.Succeeded)}}}
	drivertest.ExpectOnly(t, "", h.check(wrongClock(55*ms, 40*ms), nil))
	drivertest.ExpectOnly(t, ExpiryIsPunctual, h.check(wrongClock(55*ms, 30*ms), nil))
	drivertest.ExpectOnly(t, ExpiryIsPunctual, h.check(wrongClock(65*ms, 40*ms), nil))
	h.extension, h.extended = drivertest.During(50, 51, driver.Succeeded), expiryDeadline{never, never}
	drivertest.ExpectOnly(t, ExpiryIsPunctual, h.check(wrongClock(0, 100_000*time.Hour), nil))
}

func TestSessionMaySeeKeyBeforeItsTTL(t *testing.T) {
	late := expirySighting{Timing: drivertest.During(112, 113, driver.Succeeded), present: true, inSession: true, hasTTL: true}
	for ttl, want := range map[time.Duration]string{-time.Millisecond: "", time.Millisecond: ExpiryIsPunctual} {
		late.ttl = ttl
		h := &expiryHistory{createdInSteps: true, sightings: []expirySighting{late}}
		drivertest.ExpectOnly(t, want, h.check(driver.Faults{}, nil))
	}
}
