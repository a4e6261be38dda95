package training

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/query"
	"choir.example/internal/reasons"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Consent holds the node owner's settings for queries. With the zero value, the node declines all
// queries.
type Consent struct {
	// Exact is true if the node's configuration has "queries: exact", which allows the node to
	// respond to queries.
	Exact bool
	// NoReports is true if the node's configuration has "report: false". The node then declines
	// queries.
	NoReports bool
}

// AllowMetrics records whether the privacy officers allow nodes to send metrics that are computed
// from their rows. Each poll reply carries this permission. AllowMetrics is safe for concurrent
// use.
func (w *Trainer) AllowMetrics(allowed bool) { w.metricsAllowed.Store(allowed) }

// AdmitQuery returns an error if job is a query to which this node must not respond. It returns nil
// for jobs that are not queries. The error never depends on the node's rows.
func (w *Trainer) AdmitQuery(job *Spec) error {
	switch {
	case !job.Declared.Query:
		return nil
	case !w.Consent.Exact:
		return refusal.Public(reasons.QueriesOff)
	case w.Consent.NoReports:
		return refusal.Public(reasons.ReportsOff)
	case w.ProtectsRowsOf(job):
		return refusal.Public(reasons.RowsProtected)
	case !w.metricsAllowed.Load():
		return refusal.Public(reasons.OfficerForbids)
	case job.Declared.Guarded():
		return refusal.Public(reasons.QueryNotExact)
	}
	return w.Policy.Allows(job.JobSpec, fedavg.Privacy{})
}

// checkQuery implements Check for a query.
func (w *Trainer) checkQuery(t Task, s *ParsedJob) error {
	if err := w.AdmitQuery(t.Spec); err != nil {
		return err
	}
	if t.Kind != choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return fmt.Errorf("query %s has a round of kind %v; expected a statistics round",
			t.Job.Name, t.Kind)
	}
	return refusalOf(w.Examples.CheckModel(s.Query.Memory(), w.Sessions.HeldBytes(t.Job.Name)))
}

// runQuery computes a query's aggregates over the rows of its table. It skips hidden rows, such as
// expired rows that have not been destroyed yet. If rows are erased or expire while it runs, it
// starts again without them.
func (w *Trainer) runQuery(ctx context.Context, s *ParsedJob) (u *fedavg.Update, err error) {
	table, err := w.table(s.Schema)
	if err != nil {
		return nil, err
	}
	for range examples.MaxErasureRetries {
		if u, err = w.runQueryOnce(ctx, s.Query, table); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	return u, err
}

// unanswerable returns the error with which the node declines a query that does not match the
// table's schema, for example because it names an unknown column.
func unanswerable(table *schemas.Schema, err error) *refusal.Error {
	if e, ok := errors.AsType[*query.UnknownError](err); ok {
		return refusal.New(e.Error(), reasons.NoColumn, table.Name, fmt.Sprintf("%.60q", e.Word))
	}
	if e, ok := errors.AsType[*query.ColumnError](err); ok {
		return refusal.New(e.Error(), reasons.UnsuitableColumn, e.Column, e.Problem)
	}
	return &refusal.Error{Text: err.Error(), Public: reasons.Plain("its " + err.Error())}
}

func (w *Trainer) runQueryOnce(
	ctx context.Context, plan *query.Plan, table *store.Store,
) (*fedavg.Update, error) {
	rows := table.Snapshot()
	defer rows.Close()
	tally, err := plan.NewAccumulator(rows.Schema())
	if err != nil {
		return nil, unanswerable(rows.Schema(), err).Shortened()
	}
	// A row that waits for its outcome counts only in queries that do not read the label.
	read := rows.ReadWithWaiting
	if slices.Contains(plan.Columns(), rows.Schema().Label) {
		read = rows.Read
	}
	var block store.Batch
	for i := range rows.Blocks() {
		if w.Pause != nil {
			w.Pause()
		}
		err := read(i, &block)
		if ended := cmp.Or(ctx.Err(), rows.Err()); ended != nil {
			return nil, ended
		} else if err != nil {
			return nil, unreadable(err)
		}
		for k := range block.Len() {
			tally.Add(block.Row(k))
		}
	}
	w.source = rows
	return &fedavg.Update{Scalars: tally.Scalars(), Weight: query.Weight}, rows.Err()
}

// Question returns a human-readable description of a query, or "" if the job is not a query.
func (s *Spec) Question() string {
	if !s.Declared.Query {
		return ""
	}
	j, err := jobspec.Parse(s.JobSpec, nil)
	if err != nil {
		return "malformed" // The query cannot be parsed, so the node will decline it.
	}
	return "table " + j.Schema.Name + ": " + j.Query.String()
}
