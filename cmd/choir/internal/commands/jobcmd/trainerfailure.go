package jobcmd

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// trainerFailure holds the last output lines of a node's failed external trainer, if the node owner
// has chosen to share them.
type trainerFailure struct {
	Node  string    `json:"node"`
	Round uint64    `json:"round"`
	Time  time.Time `json:"time"`
	Lines []string  `json:"lines"`
}

func newTrainerFailures(s *choirv1.JobStatus) (all []trainerFailure) {
	for _, f := range s.TrainerFailures {
		all = append(all, trainerFailure{f.Node, f.Round, time.UnixMilli(f.HeardMs).UTC(), f.Lines})
	}
	return all
}

// String formats the failure. It prefixes each line of trainer output, so that the line cannot be
// mistaken for choir's own output.
func (f trainerFailure) String() string {
	text := fmt.Sprintf("the trainer on %s failed in round %d at %s; its last output follows and "+
		"may contain private rows:",
		format.OneLine(f.Node), f.Round, f.Time.Format(time.RFC3339))
	for _, line := range f.Lines {
		text += "\n  | " + format.OneLine(line)
	}
	return text
}
