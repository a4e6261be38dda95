package jobfile

import (
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/usererr"
)

// A new job is masked unless its file sets privacy.updates, and a stored job keeps its setting.
// Only the coordinators know whether a job is new, so Read leaves the key empty, and Submit and
// Replace fill it in.

const updatesKey = "privacy.updates"

// masksByDefault reports whether the default applies if the file becomes a new job. It does not
// apply to private jobs, devices and experiments.
func (s *Submission) masksByDefault() bool {
	return !slices.Contains(s.Keys, updatesKey) && !s.file.Privacy.Protects() &&
		!s.file.ForDevices() && !s.experiment
}

// allowMaskSettings lets a file set keys such as hide_among without naming the default.
func (s *Submission) allowMaskSettings() {
	if s.masksByDefault() && mechanism.OnlyMasks(s.file.Privacy) != (mechanism.Privacy{}) {
		s.file.Privacy.Updates = mechanism.Masked
	}
}

// maskByDefault masks a new job, or refuses it. It never falls back to plain updates. The
// coordinators check the conditions that depend on the federation.
func (s *Submission) maskByDefault() error {
	if !s.masksByDefault() {
		return nil
	}
	masked := s.source
	masked.file.Privacy.Updates = mechanism.Masked
	if s.lines["minimum_cohort"] == 0 {
		masked.file.MinimumCohort = job.Defaults().MinimumCohort // choir up lowers it for one shop
	}
	spec, err := masked.resolve()
	if err != nil {
		return usererr.WithHint(fmt.Errorf("new jobs are masked by default, but this one "+
			"cannot be: %w", err), "change that setting; or, "+client.PlainHint)
	}
	if jobspec.Declare(spec).NeedsCompleteSets() {
		return usererr.WithHint(fmt.Errorf("%s must set privacy.updates, because with secure "+
			"aggregation, this kind of job learns only from complete sets of nodes", s.path),
			bothChoices)
	}
	spec.Start = s.Spec.Start // see inheritRelease
	s.source = masked
	s.Spec = spec
	s.Backtest = nil // it was computed without masks
	s.MaskedByDefault = true
	return nil
}

const bothChoices = `add one of these lines to the job file:
  privacy: {updates: masked}  # coordinators see only sums, but an offline node idles its whole set
  privacy: {updates: plain}   # any nodes can train, but coordinators can read each node's update`

// keepUpdates makes a file that omits privacy.updates keep the setting of the stored job, along
// with the defaults that depend on it. It returns that key if a new job would get another value.
func (s *Submission) keepUpdates(stored job.Description) (kept []string) {
	if slices.Contains(s.Keys, updatesKey) {
		return nil
	}
	masked := mechanism.MasksOf(stored.Privacy).On
	s.file.Privacy.Updates = ""
	if masked {
		s.file.Privacy.Updates = mechanism.Masked
	}
	if masked == s.masksByDefault() {
		return nil
	}
	return []string{updatesKey}
}
