package mechanism

import (
	"cmp"
	"time"

	"choir.example/internal/config/setting"
)

// In a job with a window, a round reads only the rows whose keys first reached their node on the
// round's UTC day or on the preceding days of the window. Each row has exactly one arrival day, so
// only rounds whose window contains that day spend the row's privacy budget (parallel composition).

const (
	// MaxWindow is the longest window, in days.
	MaxWindow = 366
	// MaxCountNoise is the maximum value of Privacy.CountNoise.
	MaxCountNoise = 1e5

	day = 24 * time.Hour
)

// MaxRunsPerRow returns the maximum number of runs that can read the same row, for a window in
// days. every is the idle time between two runs, or 0 for a job that runs once. However long the
// runs take, k runs span at least k-1 idle periods.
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
