package state

import (
	"fmt"

	choirv1 "choir.example/proto/choir/v1"
)

// dayOf returns the day on which a new round opens, or 0 if the job does not need it. A privacy
// window, which is the range of recent days that a private job reads, ends on that day. Devices
// measure the age of their baskets from it.
func (j *Job) dayOf(c *choirv1.OpenRound) (int64, error) {
	d, day := j.Declared(), c.TimeMs/(24*3600e3)
	if d.BoundedCounts && d.Family.UsesLog {
		return max(day, 1), checkTime(c.TimeMs)
	}
	if d.Privacy.Window == 0 {
		return 0, nil
	}
	if day < 1 {
		return 0, fmt.Errorf("%w: job %s has a privacy window, so the command that opens a round must "+
			"include the date",
			ErrFormat, j.Name)
	}
	return day, checkTime(c.TimeMs)
}
