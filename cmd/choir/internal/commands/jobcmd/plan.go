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

// planView is how a job trains, with its defaults, in the keys of a job's file.
type planView struct {
	fedavg.Settings
	Personalise bool `json:"personalise,omitempty" yaml:"personalise"`

	Rounds    uint64        `json:"-" yaml:"rounds"` // see configuredRounds
	LastRound uint64        `json:"rounds" yaml:"-"` // as planned now
	StopEarly job.StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	Release   string        `json:"release,omitempty" yaml:"release"`
}

// newPlanView returns nil if the status has no settings that this program can read.
func newPlanView(s *choirv1.JobStatus) *planView {
	p := &planView{Rounds: configuredRounds(s), LastRound: s.LastRound, Personalise: s.Personalise,
		StopEarly: job.StopEarlyOf(stopping.Rule{Patience: s.Patience, MinGain: s.MinGainPpm})}
	if json.Unmarshal(s.Algorithm, &p.Settings) != nil {
		return nil
	}
	// A file that left these out would get the codec and coarse histograms.
	p.Compression.Codec = cmp.Or(p.Compression.Codec, job.NoCodec)
	job.SetExactHistograms(&p.Settings)
	if s.ReleasesBest {
		p.Release = job.ReleaseBest
	}
	return p
}

// configuredRounds returns the rounds of a job's file: those of one run if it recurs, and otherwise
// with those that operators added. The last planned round moves with each run and each early end,
// so it serves only where the status has no terms.
func configuredRounds(s *choirv1.JobStatus) uint64 {
	t, err := termsOf(s)
	if err != nil || t == nil || t.Rounds == 0 {
		return s.LastRound
	}
	return cmp.Or(t.EveryRounds, t.Rounds+t.Added)
}

// String returns one line of YAML. Long lists of layers are cut.
func (p *planView) String() string {
	const longest = 600
	text, err := yamlfile.Inline(*p)
	if err != nil || len(text) > longest {
		return fmt.Sprintf("%.*s… (-o json has all)", longest, text)
	}
	return text
}

// termsCache fetches a job's terms, which the statuses of a watch lack.
type termsCache struct {
	fetch  func(context.Context) (*choirv1.JobStatus, error)
	cached *choirv1.JobStatus // nil before the first answer
}

// addTo gives a status the terms, which it fetches whenever the plan has moved. Until it has them,
// it removes the status's settings, because their rounds would be wrong.
func (w *termsCache) addTo(ctx context.Context, s *choirv1.JobStatus) {
	if w.cached == nil || w.cached.LastRound != s.LastRound ||
		!bytes.Equal(w.cached.Algorithm, s.Algorithm) {
		got, err := w.fetch(ctx)
		if err == nil { // otherwise the next status tries again
			w.cached = got
		}
	}
	if w.cached == nil {
		s.Algorithm = nil
	}
	s.TermRecords = w.cached.GetTermRecords()
}
