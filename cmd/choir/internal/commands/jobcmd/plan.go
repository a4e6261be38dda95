package jobcmd

import (
	"encoding/json"
	"fmt"

	"choir.example/cmd/choir/internal/yamlfile"
	"choir.example/fedavg"
	"choir.example/internal/job/defaults"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate"
)

// planView is how a job trains, with its defaults, in the keys of a job's file.
type planView struct {
	fedavg.Settings
	Rounds    uint64             `json:"rounds" yaml:"rounds"` // number of the last round
	StopEarly simulate.StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	Release   string             `json:"release,omitempty" yaml:"release"`
}

// newPlanView returns nil if the status has no settings that this program can read.
func newPlanView(s *choirv1.JobStatus) *planView {
	p := &planView{Rounds: s.LastRound, StopEarly: simulate.StopEarly{Patience: int(s.Patience),
		MinGain: float64(s.MinGainPpm) / 1e6}}
	if json.Unmarshal(s.Algorithm, &p.Settings) != nil {
		return nil
	}
	if s.ReleasesBest {
		p.Release = defaults.ReleaseBest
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
