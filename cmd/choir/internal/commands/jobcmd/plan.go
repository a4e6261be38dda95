package jobcmd

import (
	"encoding/json"
	"fmt"

	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/job/stopping"
	choirv1 "choir.example/proto/choir/v1"
)

// planView is how a job trains, with its defaults, in the keys of a job's file.
type planView struct {
	fedavg.Settings
	Personalise bool `json:"personalise,omitempty" yaml:"personalise"`

	Rounds    uint64        `json:"rounds" yaml:"rounds"` // number of the last round
	StopEarly job.StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	Release   string        `json:"release,omitempty" yaml:"release"`
}

// newPlanView returns nil if the status has no settings that this program can read.
func newPlanView(s *choirv1.JobStatus) *planView {
	p := &planView{Rounds: s.LastRound, Personalise: s.Personalise,
		StopEarly: job.StopEarlyOf(stopping.Rule{Patience: s.Patience, MinGain: s.MinGainPpm})}
	if json.Unmarshal(s.Algorithm, &p.Settings) != nil {
		return nil
	}
	if s.ReleasesBest {
		p.Release = job.ReleaseBest
	}
	return p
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
