package state

import (
	"fmt"

	choirv1 "choir.example/proto/choir/v1"
)

// windowEnd applies to a private job that reads only the rows of recent days. It returns the last
// of these days for a new round, which is the day on which the round opens. It returns 0 for other
// jobs.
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
