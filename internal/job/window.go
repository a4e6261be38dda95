package job

import (
	"math"
	"strconv"
	"strings"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/model"
)

// windowDays returns the job's `window` setting in days, or 0 if it is not set.
func (d *Description) windowDays() (int, error) {
	if d.Window == "" {
		return 0, nil
	}
	number, inDays := strings.CutSuffix(d.Window, "d")
	days, err := strconv.Atoi(number)
	if !inDays || err != nil || days < 1 || days > mechanism.MaxWindow {
		return 0, setting.Errorf("window", " is %.40q; expected a number of days from 1d to %dd",
			d.Window,
			mechanism.MaxWindow)
	}
	return days, nil
}

// planPrivacy chooses the noise level and a matching learning rate. The noise keeps the privacy
// loss of each row within epsilon, summed over all runs that can read the row.
func (d *Description) planPrivacy(s *fedavg.Settings) (err error) {
	p := d.Privacy
	if p.Window, err = d.windowDays(); err != nil {
		return err
	}
	runs := 1
	if d.Every != 0 {
		// Treat the interval between runs as at least a minute. Otherwise a shorter interval could
		// trigger the error below about too many rounds. A later check rejects such an interval
		// with a clearer message.
		runs = mechanism.MaxRunsPerRow(p.Window, max(d.Every, time.Minute))
	}
	rounds := min(d.Rounds, 1e6) * uint64(runs)
	if runs > 1 && rounds > 1e6 {
		return setting.Errorf("every", " is %v, so each row would be used in %d rounds, but the limit "+
			"is 1000000; train less often, or use a shorter window", d.Every, rounds)
	}
	if s.Privacy, err = protect.Plan(p, int(rounds)); err != nil {
		return err
	}
	if d.ForDevices() { // its specification must name the protection, even if that is the default
		s.Privacy.Updates = p.Updates
	}
	s.Local.LearningRate = recurringRate(*s, runs, int(rounds))
	return nil
}

// fullRateRounds determines when a recurring private job lowers its default learning rate. The rate
// is lowered if more than this many rounds can read the same row; see recurringRate.
const fullRateRounds = 15

// recurringRate returns the learning rate of a recurring private job. For other jobs, it returns
// the rate in the settings. `runs` and `rounds` are the total numbers of runs and rounds that read
// each row. s.Privacy must come from protect.Plan.
//
// DP-SGD's default rate suits a job with few rounds. A recurring job has time to converge, and
// benefits from smaller steps, which average out the noise. recurringRate therefore multiplies the
// default rate by a factor proportional to 1/√rounds.
//
// More rounds also need more noise. At high noise, the default rate is itself proportional to
// 1/√rounds. The returned rate is then proportional to 1/rounds, so the total length of all steps
// hardly depends on the number of rounds.
func recurringRate(s fedavg.Settings, runs, rounds int) float64 {
	p, l, part := s.Privacy, s.Local, mechanism.Of(s.Privacy).Part
	if runs < 2 || rounds <= fullRateRounds || part.Has(capability.Rereading) ||
		!part.Has(capability.OwnSteps) || l.LearningRate != 0 || l.Optimiser != (model.Optimiser{}) {
		return l.LearningRate
	}
	return mechanism.DefaultLearningRate(p) * math.Sqrt(fullRateRounds/float64(rounds))
}
