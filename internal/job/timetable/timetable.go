// Package timetable turns a job's time of day, such as "03:30 Europe/Berlin", into Unix times.
//
// Only New reads the time zone database, which differs between machines. One coordinator calls it
// and logs the Table, and all coordinators then compute the same times from that table.
package timetable

import (
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/timezone"
)

// Day is 24 hours in milliseconds, the unit of all times in this package.
const Day int64 = 24 * 3600e3

// horizonDays is how far a table looks ahead: twice the longest interval between runs.
const horizonDays = 2 * 366

// Table describes one start per day. It lists the first start, and each later one that does not
// come 24 hours after the previous day's because the clocks have changed.
type Table []int64

// New returns the daily starts around and after `now`, or nil if `at` is empty.
func New(at string, now time.Time) (Table, error) {
	if at == "" {
		return nil, nil
	}
	text, name, _ := strings.Cut(at, " ")
	clock, err := time.Parse("15:04", text)
	if err != nil || name == "" {
		return nil, setting.Errorf("at", " is %.80q; expected a time from 00:00 to 23:59 and a time "+
			"zone, such as 03:30 Europe/Berlin", at)
	}
	zone, err := timezone.Load(name)
	if err != nil {
		return nil, setting.Errorf("at", " has the unknown time zone %.80q; %w", name, err)
	}
	var table Table
	year, month, today := now.In(zone).Date()
	for day := today - 2; day <= today+horizonDays; day++ {
		start := inZone(time.Date(year, month, day, clock.Hour(), clock.Minute(), 0, 0, time.UTC), zone)
		if table == nil || (start-table[len(table)-1])%Day != 0 {
			table = append(table, start)
		}
	}
	return table, nil
}

// inZone returns when the clocks of a zone first show the time that `wall` shows in UTC. A time
// that the clocks skip moves forward with them. time.Date leaves both cases unspecified.
func inZone(wall time.Time, zone *time.Location) int64 {
	offset := func(t int64) int64 {
		_, seconds := time.UnixMilli(t).In(zone).Zone()
		return int64(seconds) * 1000
	}
	t := wall.UnixMilli()
	before, after := offset(t-Day), offset(t+Day)
	if offset(t-before) != before && offset(t-after) == after {
		return t - after
	}
	return t - before
}

// Check returns an error unless `at` is empty, or valid for a job with the given interval.
func Check(at string, everyMs uint64) error {
	if at != "" && (everyMs == 0 || everyMs%uint64(Day) != 0) {
		return setting.Errorf("every", " must be a whole number of days if at is set, such as 24h or "+
			"168h; change every, or remove one of the two keys")
	}
	_, err := New(at, time.Time{})
	return err
}

// First returns the first start at or after `from`. The table must not be empty. state.Apply
// depends on the result, so it must never change.
func (t Table) First(from int64) int64 {
	for len(t) > 1 && t[1] <= from {
		t = t[1:]
	}
	start := from + ((t[0]-from)%Day+Day)%Day
	if len(t) > 1 && start > t[1]-Day/2 {
		return t[1]
	}
	return start
}

// Nearest returns the start that is within half a day of `to`.
func (t Table) Nearest(to int64) int64 { return t.First(to - Day/2) }
