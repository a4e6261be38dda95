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

// windowDays returns the key window in days, 0 if there is none.
func (d *Description) windowDays() (int, error) {
	if d.Window == "" {
		return 0, nil
	}
	number, inDays := strings.CutSuffix(d.Window, "d")
	days, err := strconv.Atoi(number)
	if !inDays || err != nil || days < 1 || days > mechanism.MaxWindow {
		return 0, setting.Errorf("window", " is %.40q, want whole days from 1d to %dd", d.Window,
			mechanism.MaxWindow)
	}
	return days, nil
}

// planPrivacy finds the noise with which a row keeps epsilon over all the runs that can read it,
// and the learning rate that goes with them.
func (d *Description) planPrivacy(s *fedavg.Settings) (err error) {
	p := d.Privacy
	if p.Window, err = d.windowDays(); err != nil {
		return err
	}
	runs := 1
	if d.Every != 0 {
		runs = mechanism.MaxRunsPerRow(p.Window, max(d.Every, time.Minute)) // a shorter one is refused later
	}
	rounds := min(d.Rounds, 1e6) * uint64(runs)
	if runs > 1 && rounds > 1e6 {
		return setting.Errorf("every", " is %v, so %d rounds would read each row; want at most "+
			"1000000: train less often, or with a shorter window", d.Every, rounds)
	}
	if s.Privacy, err = protect.Plan(p, int(rounds)); err != nil {
		return err
	}
	s.Local.LearningRate = recurringRate(*s, runs, int(rounds))
	return nil
}

// fullRateRounds is the most rounds that read one row of a recurring job at the default rate.
const fullRateRounds = 15

// recurringRate returns the learning rate of a job in which so many runs and rounds in all read one
// row, or else the rate that the settings have. Their privacy must be planned.
//
// DP-SGD's default rate suits a training that ends soon. A job that goes on has time to converge,
// and gains more from smaller steps, which average out the noise. With much noise the default rate
// falls with the root of the rounds, too, so the steps of a window add up to about the same length.
func recurringRate(s fedavg.Settings, runs, rounds int) float64 {
	p, l, part := s.Privacy, s.Local, mechanism.Of(s.Privacy).Part
	if runs < 2 || rounds <= fullRateRounds || part.Has(capability.Rereading) ||
		!part.Has(capability.OwnSteps) || l.LearningRate != 0 || l.Optimiser != (model.Optimiser{}) {
		return l.LearningRate
	}
	return mechanism.DefaultLearningRate(p) * math.Sqrt(fullRateRounds/float64(rounds))
}
