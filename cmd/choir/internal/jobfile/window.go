package jobfile

import (
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/job/defaults"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/mechanism"
	"choir.example/internal/setting"
)

// windowDays returns the key window in days, 0 if there is none.
func (j *File) windowDays() (int, error) {
	if j.Window == "" {
		return 0, nil
	}
	number, inDays := strings.CutSuffix(j.Window, "d")
	days, err := strconv.Atoi(number)
	if !inDays || err != nil || days < 1 || days > mechanism.MostWindow {
		return 0, setting.Errorf("window", " is %.40q, want whole days from 1d to %dd", j.Window,
			mechanism.MostWindow)
	}
	return days, nil
}

// planPrivacy finds the noise with which a row keeps epsilon over all the runs that can read it,
// and the learning rate that goes with them.
func (j *File) planPrivacy(s *fedavg.Settings) (err error) {
	p := j.Privacy
	if p.Window, err = j.windowDays(); err != nil {
		return err
	}
	runs := 1
	if j.Every != 0 {
		runs = mechanism.Runs(p.Window, max(j.Every, time.Minute)) // a shorter one is refused later
	}
	rounds := min(j.Rounds, 1e6) * uint64(runs)
	if runs > 1 && rounds > 1e6 {
		return setting.Errorf("every", " is %v, so %d rounds would read each row; want at most "+
			"1000000: train less often, or with a shorter window", j.Every, rounds)
	}
	if s.Privacy, err = protect.Plan(p, int(rounds)); err != nil {
		return err
	}
	s.Local.LearningRate = defaults.RecurringRate(*s, runs, int(rounds))
	return nil
}

// checkWindow refuses what the specification does not show: it has neither keys nor public rows.
func (s *Submission) checkWindow() error {
	if s.file.Window == "" {
		return nil
	}
	table, err := rowsfile.ReadTableSchema(s.SchemaFile)
	if err != nil {
		return err
	}
	if !table.Keyed() {
		return setting.Errorf("window", " needs a key in schema %s, or a row that is exported again "+
			"would get a new budget; give its id column key: true, here and on the nodes", table.Name)
	}
	return jobspec.Declare(s.Spec).CheckJudged(s.Spec, s.file.Validation != "")
}

// WindowNote explains the job's window to whoever submits it; empty if it has none.
func (s *Submission) WindowNote() string {
	settings, err := jobspec.Settings(s.Spec)
	if err != nil || settings.Privacy.Window == 0 {
		return ""
	}
	runs, rounds := jobspec.Declare(s.Spec).Runs(s.Spec)
	return protect.Recurrence(settings.Privacy, runs, rounds)
}
