package identity

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// ClockError adds this machine's time to an error about an expired or not yet valid certificate.
func ClockError(err error, now time.Time) error {
	if !errors.Is(err, seal.ErrExpired) {
		return err
	}
	return fmt.Errorf("%w; this machine's clock reads %s; correct it if that is wrong", err,
		now.UTC().Format("2006-01-02 15:04:05 MST"))
}

const (
	clockFile = "clock"
	// clockTolerance is the largest difference between two clocks that still counts as agreement.
	// It is less than the five minutes by which certificates are backdated, so a slightly slow
	// clock still accepts a new certificate.
	clockTolerance = 2 * time.Minute
)

// ClocksAgree reports whether two times differ by at most clockTolerance.
func ClocksAgree(a, b time.Time) bool { return a.Sub(b).Abs() <= clockTolerance }

// Clock provides the node's time. It never sets the machine's clock. It follows the machine's
// clock, with two exceptions:
//
//   - If a majority of the coordinators has reported a different time, Clock uses their time.
//   - If the machine's clock is provably behind, Clock runs on from the latest time that is known
//     to have passed. An example is the time when the node's certificate was issued.
type Clock struct {
	now func() time.Time // the machine's clock
	// suspect is true if the clock may be wrong, so that the node should request the time from the
	// coordinators.
	suspect atomic.Bool
	file    sealedfile.Mirrored // stores the last time obtained from the coordinators

	mu sync.Mutex // guards the fields below
	// `floor` is a lower bound on the current time. It is the latest of these times:
	//   - when the program was built
	//   - when the node's and the coordinators' certificates were issued
	//   - the last time obtained from the coordinators
	floor clockReading
	// synced is the time obtained from the coordinators. It is zero while the node uses the
	// machine's clock.
	synced clockReading
}

// clockReading is a time that advances with the monotonic clock, so changes to the machine's wall
// clock do not affect it.
type clockReading struct{ was, taken time.Time }

func (r clockReading) now() time.Time { return r.was.Add(time.Since(r.taken)) }

func newClock(now func() time.Time, floor time.Time) *Clock {
	c := &Clock{now: now}
	c.RaiseFloor(builtAt())
	c.RaiseFloor(floor)
	return c
}

// persistIn makes the clock save the coordinators' time in the directory `dir`. If a time was saved
// there earlier, it becomes a lower bound for the node's time.
func (c *Clock) persistIn(dir string, box *seal.Box) error {
	c.file = sealedfile.MirroredIn(dir, clockFile, box)
	plain, ok, err := readReplaceable(c.file,
		"removed; the node requests the time from the coordinators if its own clock seems wrong")
	if err != nil {
		return err
	}
	var last time.Time
	if err := last.UnmarshalText(plain); ok && err != nil {
		return fmt.Errorf("clock: %w; remove %s", err, c.file.Paths())
	}
	c.RaiseFloor(last)
	c.suspect.Store(c.now().Before(c.floor.was))
	return nil
}

// RaiseFloor records that the current time is at least t. If the machine's clock shows an earlier
// time, Clock.Now returns t plus the time elapsed since this call.
func (c *Clock) RaiseFloor(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.floor.was) {
		c.floor = clockReading{t, time.Now()}
	}
}

// Now returns the node's current time.
func (c *Clock) Now() time.Time {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.synced.was.IsZero():
		return c.synced.now()
	case now.Before(c.floor.was):
		return c.floor.now()
	}
	return now
}

// CheckSkew compares the node's clock with the time that one coordinator reported. If they
// disagree, it records that the node should check the time with the coordinators (see IsSuspect). A
// unixMS of 0 means that no time was reported.
func (c *Clock) CheckSkew(unixMS int64) {
	if c != nil && unixMS != 0 && !ClocksAgree(c.Now(), time.UnixMilli(unixMS)) {
		c.suspect.Store(true)
	}
}

// ExplainError adds the node's current time to an error about an expired or not yet valid
// certificate. A wrong clock can cause such an error, so it also records that the time should be
// checked with the coordinators. Other errors are returned unchanged.
func (c *Clock) ExplainError(err error) error {
	if c == nil || !errors.Is(err, seal.ErrExpired) {
		return err
	}
	c.suspect.Store(true)
	return ClockError(err, c.Now())
}

// Sync sets the node's time to t, which a majority of the coordinators reported. If the machine's
// clock agrees with t, the node goes back to using that clock, even if this moves the node's time
// backwards. A node can thus recover after following coordinators whose clocks were ahead.
func (c *Clock) Sync(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ClocksAgree(c.now(), t) {
		c.synced, c.floor = clockReading{}, clockReading{t.Add(-clockTolerance), time.Now()}
		c.suspect.Store(false)
		return c.file.Remove()
	}
	if t.Add(clockTolerance).Before(c.floor.was) {
		return fmt.Errorf("the coordinators' time is earlier than %s, but this node has verified that "+
			"this time has already passed; correct this machine's clock or the coordinators' clocks",
			c.floor.was.UTC().Format(time.DateTime))
	}
	c.synced = (clockReading{t, time.Now()})
	if t.After(c.floor.was) {
		c.floor = c.synced
	}
	c.suspect.Store(false)
	text := c.floor.was.UTC().AppendFormat(nil, time.RFC3339)
	return c.file.Write(text)
}

// builtAt returns the time of the commit from which the binary was built, or the zero time if it is
// unknown.
func builtAt() time.Time {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return time.Time{}
	}
	i := slices.IndexFunc(info.Settings,
		func(s debug.BuildSetting) bool { return s.Key == "vcs.time" })
	if i < 0 {
		return time.Time{}
	}
	t, _ := time.Parse(time.RFC3339, info.Settings[i].Value)
	return t
}

// MarkSuspect records that the time should be checked with the coordinators.
func (c *Clock) MarkSuspect() { c.suspect.Store(true) }

// IsSuspect reports whether the time should be checked with the coordinators.
func (c *Clock) IsSuspect() bool { return c.suspect.Load() }

// Machine returns the uncorrected time of the machine's clock.
func (c *Clock) Machine() time.Time { return c.now() }
