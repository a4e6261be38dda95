package mechanism

import (
	"cmp"
	"time"

	"choir.example/internal/config/setting"
)

// The `window` setting restricts a private job to recent rows. The window is a range of days that
// ends on the day of the round. A round reads only the rows whose arrival day is in the window.
//
// A row's arrival day is the UTC day on which the node first received a row with the same row key.
// Each row has exactly one arrival day. A round therefore spends privacy budget only for the rows
// in its window (parallel composition).

const (
	// MaxWindow is the longest window, in days.
	MaxWindow = 366
	// MaxCountNoise is the maximum value of Privacy.CountNoise.
	MaxCountNoise = 1e5

	day = 24 * time.Hour
)

// MaxRunsPerRow returns the maximum number of runs of a recurring job that can read the same row.
// `window` is the number of days during which a row can be read. `every` is the pause between two
// runs, or 0 for a job that runs once. The limit holds however short the runs are, because k runs
// always have k-1 pauses between them.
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
