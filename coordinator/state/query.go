package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// IsQuery reports whether the job asks a question about rows. It then has a statistics round, and
// nothing after it. j may be nil.
func (j *Job) IsQuery() bool { return j != nil && j.Asked > 0 }

// ListedJobs returns the sorted names of the jobs that lists show: all but queries that have ended.
func (s *State) ListedJobs() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Jobs)),
		func(name string) bool { return s.Jobs[name].IsQuery() && s.Jobs[name].Ended() })
}

// ForbidsQuery says why the policy forbids a job that is a query, empty if it does not.
func (s *State) ForbidsQuery(j *Job) string {
	const undoes = ", which exact answers would undo; no query runs while that holds"
	switch {
	case !j.IsQuery():
	case len(s.Ledger.Cap) > 0:
		return "an officer has set a cap on epsilon" + undoes
	case s.Policy.Masks != audit.Masks{}:
		return "an officer requires masks" + undoes
	}
	return ""
}

// checkQuery refuses a query that would do more than ask, or whose terms lack its question.
func (t *transition) checkQuery(c *choirv1.SubmitJob) error {
	asks := jobspec.IsQuery(c.Spec)
	switch {
	case asks != (c.Reads.GetQuestion() != ""), asks && c.Prices == nil:
		return fmt.Errorf("%w: the terms of a query, and only those, have a question", ErrFormat)
	case c.Update && (asks || t.Jobs[c.Spec.Name].IsQuery()):
		return fmt.Errorf("%w: a query has no updates", ErrFormat)
	case asks:
		return checkQuerySpec(c.Spec)
	}
	return nil
}

// checkQuerySpec refuses all settings but those that say which nodes to ask, and for how long.
func checkQuerySpec(s *choirv1.JobSpec) error {
	allowed := &choirv1.JobSpec{Name: s.Name, Model: s.Name, Query: s.Query, Purpose: s.Purpose,
		Schema: s.Schema, SchemaBlob: s.SchemaBlob,
		Protocol:  max(s.Protocol, protocol.Queries.Version()),
		Algorithm: []byte("{}"), Publish: jobspec.PublishNone, WeightCap: s.WeightCap,
		Where: s.Where, MinimumCohort: s.MinimumCohort, PresentPercent: s.PresentPercent,
		MaxAttempts: s.MaxAttempts, WaitMs: s.WaitMs, DurationMs: s.DurationMs, LongestMs: s.LongestMs}
	if len(s.Schema) == 0 || !proto.Equal(s, allowed) {
		return fmt.Errorf("%w: query %s has no schema, or settings of training", ErrFormat, s.Name)
	}
	return nil
}

// queryReads is Reads for a query.
func queryReads(spec *choirv1.JobSpec) (*choirv1.Reads, error) {
	j, err := jobspec.Parse(spec, nil)
	if err != nil {
		return nil, err
	}
	return withColumns(&choirv1.Reads{Table: j.Schema.Name, Question: j.Query.String()},
		j.Query.Columns()), nil
}

// keptQueries is the number of ended queries that keep their answers.
const keptQueries = 20

// dropOldQueries deletes all but the newest queries that have ended. The audit log keeps them.
// t.Jobs must be the transition's own.
func (t *transition) dropOldQueries() {
	ended := slices.DeleteFunc(slices.Collect(maps.Values(t.Jobs)),
		func(j *Job) bool { return !j.IsQuery() || !j.Ended() || j.Active() != nil })
	slices.SortFunc(ended, func(a, b *Job) int { return cmp.Compare(b.Asked, a.Asked) })
	for _, j := range ended[min(len(ended), keptQueries):] {
		t.Deleted = put(t.Deleted, j.Name, true)
		delete(t.Jobs, j.Name)
	}
}
