package jobcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job"
	choirv1 "choir.example/proto/choir/v1"
)

// planView holds a job's training settings, including defaults, under the same keys as in a job
// file.
type planView struct {
	fedavg.Settings
	Personalise bool `json:"personalise,omitempty" yaml:"personalise"`

	Rounds uint64 `json:"-" yaml:"rounds"` // see configuredRounds
	// number of the last round that is currently planned
	LastRound uint64        `json:"rounds" yaml:"-"`
	StopEarly job.StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	Release   string        `json:"release,omitempty" yaml:"release"`
}

// newPlanView returns the settings in a job's status. It returns nil if the status has no settings
// that this version of choir can read.
func newPlanView(s *choirv1.JobStatus) *planView {
	p := &planView{Rounds: configuredRounds(s), LastRound: s.LastRound, Personalise: s.Personalise,
		StopEarly: job.StopEarlyOf(stopping.Rule{Patience: s.Patience, MinGain: s.MinGainPpm})}
	if json.Unmarshal(s.Algorithm, &p.Settings) != nil {
		return nil
	}
	// The job's status omits two settings when they are turned off: the compression codec and
	// coarse histograms. Show both anyway, because users may copy this output to a job file. A job
	// file that omits these settings turns both features on.
	p.Compression.Codec = cmp.Or(p.Compression.Codec, job.NoCodec)
	job.SetExactHistograms(&p.Settings)
	if s.ReleasesBest {
		p.Release = job.ReleaseBest
	}
	return p
}

// configuredRounds returns the rounds setting as it would appear in the job file. For a recurring
// job, this is the number of rounds per run. For other jobs, it includes the rounds that operators
// added.
//
// If the status has no job terms, configuredRounds falls back to s.LastRound. That value is less
// suitable, because it changes with every run and with early stopping.
func configuredRounds(s *choirv1.JobStatus) uint64 {
	t, err := termsOf(s)
	if err != nil || t == nil || t.Rounds == 0 {
		return s.LastRound
	}
	return cmp.Or(t.EveryRounds, t.Rounds+t.Added)
}

// String returns the settings as one line of YAML. Long output, such as a long list of layers, is
// truncated.
func (p *planView) String() string {
	const longest = 600
	text, err := yamlfile.Inline(*p)
	if err != nil || len(text) > longest {
		return fmt.Sprintf("%.*s… (use -o json to see all)", longest, text)
	}
	return text
}

// termsCache fetches and caches a job's terms, which the statuses in a watch stream do not include.
type termsCache struct {
	fetch  func(context.Context) (*choirv1.JobStatus, error)
	cached *choirv1.JobStatus // nil until the first successful fetch
}

// addTo adds the job terms to the status s. It fetches the terms again whenever s.LastRound or the
// job's settings have changed. If no fetch has succeeded yet, addTo removes the job's settings from
// s. Without the terms, the settings would show the wrong number of rounds.
func (w *termsCache) addTo(ctx context.Context, s *choirv1.JobStatus) {
	if w.cached == nil || w.cached.LastRound != s.LastRound ||
		!bytes.Equal(w.cached.Algorithm, s.Algorithm) {
		got, err := w.fetch(ctx)
		// A failed fetch leaves the cache unchanged, so the next call to addTo tries again.
		if err == nil {
			w.cached = got
		}
	}
	if w.cached == nil {
		s.Algorithm = nil
	}
	s.TermRecords = w.cached.GetTermRecords()
}
