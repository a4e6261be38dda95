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

// IsQuery reports whether the job is a query, which computes aggregates over the nodes' rows
// instead of training. A query has only a statistics round. j may be nil.
func (j *Job) IsQuery() bool { return j != nil && j.Asked > 0 }

// ListedJobs returns the sorted names of the jobs to show in job lists: all jobs except queries
// that have ended.
func (s *State) ListedJobs() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Jobs)),
		func(name string) bool { return s.Jobs[name].IsQuery() && s.Jobs[name].Ended() })
}

// ForbidsQuery returns the reason why the policy forbids a query. It returns "" if the job is
// allowed or is not a query. The leader stores the result as the reason why the query failed.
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

// checkQuery validates the submission of a query. A query must have no training settings, and its
// job terms must include the text of the question. Other jobs must not have a question.
func (t *transition) checkQuery(c *choirv1.SubmitJob) error {
	asks := jobspec.IsQuery(c.Spec)
	switch {
	case asks != (c.Reads.GetQuestion() != ""), asks && c.Prices == nil:
		return fmt.Errorf("%w: the terms of a query must include the query's question, and the terms "+
			"of other jobs must not include one",
			ErrFormat)
	case c.Update && (asks || t.Jobs[c.Spec.Name].IsQuery()):
		return fmt.Errorf("%w: a query cannot be updated", ErrFormat)
	case asks:
		return checkQuerySpec(c.Spec)
	}
	return nil
}

// checkQuerySpec rejects a query that has no schema or has training settings. Settings that select
// nodes or limit the query's duration are allowed.
func checkQuerySpec(s *choirv1.JobSpec) error {
	allowed := &choirv1.JobSpec{Name: s.Name, Model: s.Name, Query: s.Query, Purpose: s.Purpose,
		Schema: s.Schema, SchemaBlob: s.SchemaBlob,
		Protocol:  max(s.Protocol, protocol.Queries.Version()),
		Algorithm: []byte("{}"), Publish: jobspec.PublishNone, WeightCap: s.WeightCap,
		Where: s.Where, MinimumCohort: s.MinimumCohort, PresentPercent: s.PresentPercent,
		MaxAttempts: s.MaxAttempts, WaitMs: s.WaitMs, DurationMs: s.DurationMs, LongestMs: s.LongestMs}
	if len(s.Schema) == 0 || !proto.Equal(s, allowed) {
		return fmt.Errorf("%w: query %s must have a schema and no training settings", ErrFormat, s.Name)
	}
	return nil
}

// queryReads returns the table and columns that a query reads, together with the text of its
// question. It is the part of [Reads] that handles queries.
func queryReads(spec *choirv1.JobSpec) (*choirv1.Reads, error) {
	j, err := jobspec.Parse(spec, nil)
	if err != nil {
		return nil, err
	}
	return withColumns(&choirv1.Reads{Table: j.Schema.Name, Question: j.Query.String()},
		j.Query.Columns()), nil
}

// keptQueries is the number of ended queries whose results are kept.
const keptQueries = 20

// dropOldQueries deletes old queries that have ended, keeping the newest keptQueries of them. Their
// audit records remain. It modifies t.Jobs in place, so the caller must have cloned that map.
func (t *transition) dropOldQueries() {
	ended := slices.DeleteFunc(slices.Collect(maps.Values(t.Jobs)),
		func(j *Job) bool { return !j.IsQuery() || !j.Ended() || j.Active() != nil })
	slices.SortFunc(ended, func(a, b *Job) int { return cmp.Compare(b.Asked, a.Asked) })
	for _, j := range ended[min(len(ended), keptQueries):] {
		t.Deleted = put(t.Deleted, j.Name, true)
		delete(t.Jobs, j.Name)
	}
}
