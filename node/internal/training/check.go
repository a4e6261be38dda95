package training

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/reasons"
	"choir.example/internal/rpc"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Check returns an error if this node is unable or not allowed to run a task. It is called before
// any work starts.
func (w *Trainer) Check(t Task) (*ParsedJob, error) {
	switch {
	case t.Job == nil:
		return nil, errors.New("the task has no job")
	case t.Job.WeightCap < 1 || t.Job.WeightCap > fedavg.MaxWeight:
		return nil, fmt.Errorf("job %s: weight_cap is %d; expected 1 to %d", t.Job.Name, t.Job.WeightCap,
			fedavg.MaxWeight)
	case rpc.KindName(t.Kind) == "unknown":
		return nil, fmt.Errorf("this version of choir does not support rounds of kind %v", t.Kind)
	}
	s, err := w.parseJob(t.Spec)
	if err != nil {
		return nil, err
	}
	if err := w.checkPopulation(s); err != nil {
		return s, err
	}
	if s.Query != nil {
		return s, w.checkQuery(t, s)
	}
	_, err = s.TilesOf(t.Task)
	if err := cmp.Or(err, s.CheckSteps(t.Steps)); err != nil {
		return nil, fmt.Errorf("job %s: %w", t.Job.Name, err)
	}
	if s.Declared.Devices && t.Grouping > 0 {
		return nil, fmt.Errorf("job %s: invalid task: devices cannot form fixed sets", t.Job.Name)
	}
	if err := checkReviewed(t.Task, s); err != nil {
		return nil, err
	}
	if err := w.admit(s.spec); err != nil {
		return s, err
	}
	if s.Schema == nil && w.Tensors != nil && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		if _, absent := w.Tensors(t.Job.Name, t.Key.GetRound()); absent != "" {
			return s, &refusal.Error{Text: absent, Public: reasons.Plain(absent)}
		}
		return s, nil
	}
	w.watchJob(s)
	if err := w.checkData(s.spec, s.Schema); err != nil {
		return s, err
	}
	if s.Schema == nil && t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return s, fmt.Errorf("job %s has no schema, so statistics cannot be collected", t.Job.Name)
	}
	fits := func() error {
		return refusalOf(w.Examples.CheckModel(memoryFor(t.Task, s), w.Sessions.HeldBytes(t.Job.Name)))
	}
	if err := fits(); err != nil {
		return s, err
	}
	w.wantEncoders(s.spec, s.Schema)
	// The job's text encoders have just been requested, and they need memory too. Check again that
	// the job fits.
	return s, cmp.Or(w.checkEncoders(s.spec), fits())
}

// checkData returns an error if the node's data is unsuitable for a job with the given schema. The
// schema is nil if the job trains on raw tensors.
func (w *Trainer) checkData(job *Spec, schema *schemas.Schema) error {
	if err := job.backend.check(w, job, schema); err != nil || schema == nil {
		return err
	}
	if job.Declared.Central() { // a device without a suitable table sends zeros
		return nil
	}
	if err := w.checkTable(job, schema); err != nil {
		return err
	}
	if err := job.guard.checkCount(w, job, schema); err != nil {
		return err
	}
	return w.checkUnits(context.Background(), job)
}

// countRows returns the number of rows that a job's schema can use.
func (w *Trainer) countRows(schema *schemas.Schema, part store.Part) (int, error) {
	table, err := w.table(schema)
	if err != nil {
		return 0, err
	}
	if schema.Problem() == schemas.Totals {
		rows, err := w.Examples.Background(table, schema)
		if err != nil {
			return 0, refusalOf(err)
		}
		defer rows.Close()
		return rows.Snapshot().Count(part), nil
	}
	n, err := table.CountAs(schema, part)
	if err != nil {
		return 0, unreadable(err)
	}
	return n, nil
}

// errNoExamples is returned if the node has no training examples.
var errNoExamples = refusal.New("the node has no training examples; import training data",
	reasons.NoExamples)

// unreadable wraps an error from reading the node's rows in a refusal.Error, so that the node
// declines the task and reports damaged data as the reason.
func unreadable(err error) error {
	return refusal.New(err.Error()+"; run choir node status to see how to fix this",
		reasons.DataDamaged)
}

// refusalOf converts an error about missing rows, unreadable rows or insufficient memory into a
// refusal.Error, which holds the reason for declining the task. Other errors are returned
// unchanged.
func refusalOf(err error) error {
	var short *examples.MemoryError
	var read *examples.ReadError
	switch {
	case errors.Is(err, store.ErrErased):
		return err
	case errors.Is(err, examples.ErrNoRows):
		return errNoExamples
	case errors.As(err, &short):
		sizes := ""
		if short.Public != "" {
			sizes = ": " + short.Public
		}
		return refusal.New(short.Error(), reasons.JobTooLarge, sizes)
	case errors.As(err, &read):
		return unreadable(read)
	}
	return err
}

// table returns the node's table for a job's schema.
func (w *Trainer) table(schema *schemas.Schema) (*store.Store, error) {
	table, err := w.Tables.For(schema)
	if errors.Is(err, store.ErrNoTable) {
		return nil, refusal.New(err.Error(), reasons.NoTable, schema.Name).Shortened()
	} else if err != nil {
		return nil, unreadable(err)
	}
	return table, nil
}

// checkTable returns an error unless the node has a table that matches the job's schema. If the
// node has just one table, that table is compared with the job's schema even if their names differ,
// so that the error can describe the difference.
func (w *Trainer) checkTable(job *Spec, schema *schemas.Schema) error {
	table, err := w.table(schema)
	if err != nil {
		switch all, damage := w.Tables.All(); {
		case damage != nil || len(all) > 1:
			return err
		case len(all) == 0:
			return refusal.New(fmt.Sprintf("job %s uses schema %s, but this node has no data", job.Name,
				schema.Name), reasons.NoData)
		default:
			table = all[0]
		}
	}
	if how := tablespec.LabelOf(schema, job.statuses).Conflict(table.Schema()); how != "" {
		return w.ownerMustAct(job, "the label of job "+job.Name+" differs: "+how, reasons.LabelDiffers)
	}
	if how := store.Misfit(table.Schema(), schema); how != "" {
		return w.schemaMismatch(job, schema, how)
	}
	return w.Policy.AllowsSchema(table, schema)
}

// schemaMismatch returns the error for declining a job whose schema does not match the node's
// table. `how` describes the difference.
func (w *Trainer) schemaMismatch(job *Spec, want *schemas.Schema, how string) error {
	text := fmt.Sprintf("job %s uses schema %s, which does not match this node's data: %s",
		job.Name, want.Name, how)
	how = job.guard.publicDifference(w, job, how)
	if job.Declared.Masks.On {
		how = redactedDifference
	}
	return refusal.New(text, reasons.OtherSchema, how).Shortened()
}

// ownerMustAct returns the error for declining a job until the node's owner has acted on an alert.
// If the rows are protected, it names no cause. The coordinators can still infer that the units
// differ, because the node has accepted the same schema in the statistics round.
func (w *Trainer) ownerMustAct(job *Spec, text string, public reasons.Code) error {
	if job.Declared.Guarded() || w.ProtectsRowsOf(job) {
		return refusal.New(text, reasons.OtherSchema, redactedDifference)
	}
	return refusal.New(text, public)
}

// CheckFile returns an error if a model file of the given size does not fit in the node's memory.
// It requires memory for twice the file size, because the model's frozen (untrained) tensors are
// copied out of the file. The job does not state the size of these tensors, so CheckFile allows for
// a copy of the whole file.
func (w *Trainer) CheckFile(bytes int64) error {
	return refusalOf(w.Examples.CheckModel(2*bytes, 0))
}
