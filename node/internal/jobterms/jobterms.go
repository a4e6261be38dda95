// Package jobterms remembers the terms of the jobs for which a node has worked, so that its owner
// can read them without a coordinator.
package jobterms

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/sealedfile"
	choirv1 "choir.example/proto/choir/v1"
)

const maxJobs = 64

// Terms describes a job as of the node's last task.
type Terms struct {
	Job        string   `json:"job"`
	Purpose    string   `json:"purpose"`
	Protection string   `json:"protection"`
	Table      string   `json:"table,omitempty"`
	Label      string   `json:"label,omitempty"`
	Columns    []string `json:"columns,omitempty"` // all others, including derived ones
}

// Log stores the terms in a file. Only one goroutine may call Note.
type Log struct {
	File  sealedfile.File
	noted map[string][32]byte // by job: a digest of what its saved terms derive from
}

// All returns the terms, with the most recently saved first.
func (l *Log) All() (all []Terms) {
	_ = l.File.ReadJSON(&all) // Note replaces a damaged file
	return all
}

// Note saves a job's terms if they have changed. After a failure, the next call tries again.
func (l *Log) Note(spec *choirv1.JobSpec) {
	settings, err := jobspec.Settings(spec)
	if err != nil {
		return
	}
	t := Terms{Job: spec.Name, Purpose: spec.Purpose,
		Protection: job.DescribeProtection(settings.Privacy)}
	digest := blob.ID(append([]byte(t.Purpose+t.Protection), spec.Schema...))
	if l.noted[t.Job] == digest {
		return
	}
	if s, err := schemas.ParseSchema(spec.Schema); err == nil { // a trainer's job may have none
		t.Table, t.Label = s.Name, s.Label
		if s.Problem() == schemas.Texts {
			t.Protection += "; " + job.TextDisclosure
		}
		for _, c := range s.Columns {
			if c.Name != s.Label {
				t.Columns = append(t.Columns, c.Name)
			}
		}
	}
	if len(l.noted)%maxJobs == 0 {
		l.noted = map[string][32]byte{}
	}
	others := slices.DeleteFunc(l.All(), func(old Terms) bool { return old.Job == t.Job })
	if l.File.WriteJSON(append([]Terms{t}, others[:min(len(others), maxJobs-1)]...)) == nil {
		l.noted[t.Job] = digest
	}
}
