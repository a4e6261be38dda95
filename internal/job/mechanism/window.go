package mechanism

import (
	"cmp"
	"time"

	"choir.example/internal/config/setting"
)

// A round of a job with a window reads only the rows whose keys first reached their node on the
// round's UTC day, or on the days just before. Each row has one such day, so only the rounds whose
// windows hold that day cost it anything (parallel composition).

const (
	// MaxWindow is the longest window, in days.
	MaxWindow = 366
	// MaxCountNoise bounds Privacy.CountNoise.
	MaxCountNoise = 1e5

	day = 24 * time.Hour
)

// MaxRunsPerRow returns the most runs that can read one row, in a job that rests for every between
// two runs; 0 means that it runs once. However long runs take, k of them span k-1 rests.
func MaxRunsPerRow(window int, every time.Duration) int {
	if window <= 0 || every <= 0 {
		return 1
	}
	return int((time.Duration(window)*day-1)/every) + 1
}

func checkWindow(p Privacy) error {
	if p.Window == 0 && p.CountNoise == 0 {
		return nil
	}
	return cmp.Or(setting.CheckRange("window", float64(p.Window), 1, MaxWindow),
		setting.CheckRange("privacy.count_noise", p.CountNoise, CountNoise, MaxCountNoise))
}
