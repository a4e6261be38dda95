package jobcmd

import (
	"fmt"
	"time"

	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// trainerFailure has the last lines of a node's trainer, which its owner shares.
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

// String marks each line, so that none passes for the command's own.
func (f trainerFailure) String() string {
	text := fmt.Sprintf("the trainer of %s failed in round %d, at %s; its last lines may hold rows:",
		format.OneLine(f.Node), f.Round, f.Time.Format(time.RFC3339))
	for _, line := range f.Lines {
		text += "\n  | " + format.OneLine(line)
	}
	return text
}
