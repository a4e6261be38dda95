package rounds

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// CheckDefaultMasks returns an error if a new masked job on a table could not start, or if its
// masks would hide nothing. A job whose file asks for masks may wait for nodes instead.
func CheckDefaultMasks(s *state.State, table string, spec *choirv1.JobSpec) error {
	need := max(secagg.MinGroup, jobspec.Declare(spec).Masks.LeastSum())
	eligible := len(s.Eligible(spec))
	if max(eligible, int(spec.Parties)) < need {
		return fmt.Errorf("secure aggregation needs %d nodes, but the job can invite only %s, and "+
			"does not wait for others; to wait, add parties: %[1]d to the job file", need,
			format.Count(eligible, "node"))
	}
	if plain := plainJobs(s, table); len(plain) > 0 {
		return fmt.Errorf("job %s gets plain updates on the same rows, which coordinators could "+
			"subtract from masked sums", plain[0].Name)
	}
	if int(spec.Parties) > eligible { // the nodes that are still to come may form a set
		return nil
	}
	if why := whyNoSet(s, &state.Job{Table: table}, spec); why != "" {
		return errors.New(why)
	}
	return nil
}

// SetCandidates returns the nodes that could form a new fixed set with a newcomer, if job j needs
// complete sets.
func SetCandidates(s *state.State, j *state.Job) []string {
	if !j.Declared().NeedsCompleteSets() {
		return nil
	}
	plain := s.PlainReporters(j)
	barred := s.Successors(j)
	placed := slices.Concat(j.Fixed...)
	return slices.DeleteFunc(s.Eligible(j.MustSpec()), func(node string) bool {
		return plain[node] || barred[node] || slices.Contains(placed, node)
	})
}
