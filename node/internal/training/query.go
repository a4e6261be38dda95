package training

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/query"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Consent is what the owner has said about queries. The zero value answers none.
type Consent struct {
	Exact     bool // the configuration has queries: exact
	NoReports bool // it has report: false
}

// AllowFigures notes whether the officers' decisions let figures about rows leave nodes, as the
// last poll told. It is safe for concurrent use.
func (w *Trainer) AllowFigures(allowed bool) { w.figuresAllowed.Store(allowed) }

// AdmitQuery refuses a query unless this node may answer. It passes other jobs. No reason depends
// on rows.
func (w *Trainer) AdmitQuery(job *Spec) error {
	why := ""
	switch {
	case !job.Declared.Query:
		return nil
	case !w.Consent.Exact:
		why = "its owner has not set queries: exact in node.yaml"
	case w.Consent.NoReports:
		why = "its owner has set report: false, which stops queries too"
	case w.HidesRows():
		why = "it protects its rows by masks or noise, which exact answers would undo"
	case !w.figuresAllowed.Load():
		why = "an officer has set a cap or requires masks, which exact answers would undo"
	case job.Declared.Guarded():
		why = "the query asks for masks or noise, and this node answers only exactly"
	default:
		return w.Policy.Allows(job.JobSpec, fedavg.Privacy{})
	}
	return refusal.New(why, why)
}

// checkQuery is Check for a query.
func (w *Trainer) checkQuery(t Task, s *ParsedJob) error {
	if err := w.AdmitQuery(t.Spec); err != nil {
		return err
	}
	if t.Kind != choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return fmt.Errorf("query %s has a round of kind %v", t.Job.Name, t.Kind)
	}
	return refusalOf(w.Examples.CheckModel(s.Query.Memory(), w.Sessions.Held(t.Job.Name)))
}

// answer counts all rows of a query's table that are not hidden. If rows are erased or expire
// meanwhile, it starts again without them.
func (w *Trainer) answer(ctx context.Context, s *ParsedJob) (u *fedavg.Update, err error) {
	table, err := w.table(s.Schema)
	if err != nil {
		return nil, err
	}
	for range examples.ErasureTries {
		if u, err = w.answerOnce(ctx, s.Query, table); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	return u, err
}

func (w *Trainer) answerOnce(
	ctx context.Context, plan *query.Plan, table *store.Store,
) (*fedavg.Update, error) {
	rows := table.Snapshot()
	defer rows.Close()
	tally, err := plan.Tally(rows.Schema())
	if err != nil {
		return nil, refusal.New(err.Error(), store.Shorten("its "+err.Error(), refusal.MaxReason))
	}
	var block store.Batch
	for i := range rows.Blocks() {
		if w.Pause != nil {
			w.Pause()
		}
		err := rows.Read(i, &block)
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

// Question returns a query's question in words, and "" for any other job.
func (s *Spec) Question() string {
	if !s.Declared.Query {
		return ""
	}
	j, err := jobspec.Parse(s.JobSpec, nil)
	if err != nil {
		return "malformed" // such a query gets no answer
	}
	return "table " + j.Schema.Name + ": " + j.Query.String()
}
