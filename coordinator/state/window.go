package state

import (
	"fmt"

	choirv1 "choir.example/proto/choir/v1"
)

// windowEnd returns the last day of a round's window: the day on which it opens. It is 0 for a job
// without a window.
func (j *Job) windowEnd(c *choirv1.OpenRound) (int64, error) {
	if j.Declared().Privacy.Window == 0 {
		return 0, nil
	}
	day := c.TimeMs / (24 * 3600e3)
	if day < 1 {
		return 0, fmt.Errorf("%w: a round of job %s has a window and no date", ErrFormat, j.Name)
	}
	return day, checkTime(c.TimeMs)
}
