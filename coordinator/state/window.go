package state

import (
	"fmt"

	choirv1 "choir.example/proto/choir/v1"
)

// windowEnd returns the last day of a new round's privacy window, which is the range of recent days
// that a private job reads. The window ends on the day on which the round opens. The result is 0 if
// the job has no window.
func (j *Job) windowEnd(c *choirv1.OpenRound) (int64, error) {
	if j.Declared().Privacy.Window == 0 {
		return 0, nil
	}
	day := c.TimeMs / (24 * 3600e3)
	if day < 1 {
		return 0, fmt.Errorf("%w: job %s has a privacy window, so the command that opens a round must "+
			"include the date",
			ErrFormat, j.Name)
	}
	return day, checkTime(c.TimeMs)
}
