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
	return fmt.Errorf("%w; this machine's clock says %s, set it if that is wrong", err,
		now.UTC().Format("2006-01-02 15:04:05 MST"))
}

const (
	clockFile = "clock"
	// clockTolerance is how far two clocks may differ and still agree. Certificates are backdated by
	// five minutes.
	clockTolerance = 2 * time.Minute
)

// ClocksAgree reports whether two clocks agree.
func ClocksAgree(a, b time.Time) bool { return a.Sub(b).Abs() <= clockTolerance }

// Clock is the node's time. That is the machine's, unless a majority of the coordinators has told
// another, or it precedes something that the node has verified. The node never sets the machine's
// clock.
type Clock struct {
	now     func() time.Time    // the machine's
	suspect atomic.Bool         // the coordinators should be asked
	file    sealedfile.Mirrored // keeps the last borrowed time

	mu sync.Mutex // guards the fields below
	// the latest of: the program's build, the node's and its roster's certificates,
	// the last borrowed time
	floor  clockReading
	synced clockReading // zero while the machine's clock counts
}

// clockReading is a time that goes on with the running time, whatever happens to the machine's
// clock.
type clockReading struct{ was, taken time.Time }

func (r clockReading) now() time.Time { return r.was.Add(time.Since(r.taken)) }

func newClock(now func() time.Time, floor time.Time) *Clock {
	c := &Clock{now: now}
	c.RaiseFloor(builtAt())
	c.RaiseFloor(floor)
	return c
}

// persistIn reads the last borrowed time from a directory, and saves later ones there.
func (c *Clock) persistIn(dir string, box *seal.Box) error {
	c.file = sealedfile.MirroredIn(dir, clockFile, box)
	plain, ok, err := readReplaceable(c.file,
		"removed; the node asks for the time when it doubts its own")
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

// RaiseFloor raises the lower bound.
func (c *Clock) RaiseFloor(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.floor.was) {
		c.floor = clockReading{t, time.Now()}
	}
}

// Now returns the time.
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

// CheckSkew doubts the clock if one coordinator's time differs. 0 is no time.
func (c *Clock) CheckSkew(unixMS int64) {
	if c != nil && unixMS != 0 && !ClocksAgree(c.Now(), time.UnixMilli(unixMS)) {
		c.suspect.Store(true)
	}
}

// ExplainError doubts the clock if a certificate is not valid by it, and adds the time to the
// error.
func (c *Clock) ExplainError(err error) error {
	if c == nil || !errors.Is(err, seal.ErrExpired) {
		return err
	}
	c.suspect.Store(true)
	return ClockError(err, c.Now())
}

// Sync takes the time of a majority. If the machine agrees, its clock counts again, even below
// the bound: so nodes recover after the coordinators' own clocks were ahead.
func (c *Clock) Sync(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ClocksAgree(c.now(), t) {
		c.synced, c.floor = clockReading{}, clockReading{t.Add(-clockTolerance), time.Now()}
		c.suspect.Store(false)
		return c.file.Remove()
	}
	if t.Add(clockTolerance).Before(c.floor.was) {
		return fmt.Errorf("their time is before %s, which this node has verified; "+
			"set this machine's clock, or theirs", c.floor.was.UTC().Format(time.DateTime))
	}
	c.synced = (clockReading{t, time.Now()})
	if t.After(c.floor.was) {
		c.floor = c.synced
	}
	c.suspect.Store(false)
	text := c.floor.was.UTC().AppendFormat(nil, time.RFC3339)
	return c.file.Write(text)
}

// builtAt returns the time of the commit from which this program was built, zero if unknown.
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

// MarkSuspect notes that the coordinators should be asked for the time.
func (c *Clock) MarkSuspect() { c.suspect.Store(true) }

// IsSuspect reports whether the coordinators should be asked for the time.
func (c *Clock) IsSuspect() bool { return c.suspect.Load() }

// Machine returns the machine's own time.
func (c *Clock) Machine() time.Time { return c.now() }
