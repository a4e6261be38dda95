package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// submitJob adds a running job, or updates an existing job if the command is an update.
func (t *transition) submitJob(c *choirv1.SubmitJob) error {
	if c.Spec == nil {
		return errNoSpec
	}
	parsed := parseSpec(c.Spec)
	d := parsed.declared
	if err := cmp.Or(checkRunnable(c.Spec, d, t.checksSpecContents()), checkTime(c.TimeMs)); err != nil {
		return err
	}
	if err := d.CheckEvaluable(c.Spec, len(c.Spec.Validation) > 0); err != nil {
		return fmt.Errorf("job %s: %w", c.Spec.Name, err)
	}
	if _, ok := t.Jobs[c.Spec.Name]; ok && !c.Update {
		return fmt.Errorf("job %s %w", c.Spec.Name, ErrExists)
	}
	if t.Deleted[c.Spec.Name] {
		return fmt.Errorf("job %s was deleted, but its name %w and cannot be reused",
			c.Spec.Name, ErrExists)
	}
	if err := t.checkQuery(c); err != nil {
		return err
	}
	if c.Update {
		return t.updateJob(c, parsed)
	}
	spec, err := proto.MarshalOptions{Deterministic: true}.Marshal(c.Spec)
	if err != nil {
		return fmt.Errorf("%w: %v", ErrFormat, err)
	}
	model, statistics, err := startingModel(c, d)
	if err != nil {
		return fmt.Errorf("job %s: %w", c.Spec.Name, err)
	}
	if err := t.checkStart(c.Spec, model); err != nil {
		return err
	}
	routine, err := routineOf(c.Routine)
	if err != nil {
		return err
	}
	afterBacktest, err := t.backtestRounds(c)
	if err != nil {
		return err
	}
	t.Jobs = maps.Clone(t.Jobs)
	t.Jobs[c.Spec.Name] = &Job{
		Name: c.Spec.Name, Spec: spec, State: JobRunning, Keep: t.modelsToKeep(c.Spec),
		Past: uint32(audit.NumbersAfter(t.Restored.number())), Model: model, Statistics: statistics,
		PrivateOnly: protocol.PrivateLineage.In(t.Speaks()) && t.AvoidsPlain(c.Spec), parsed: parsed,
		Backtest: baseline.BacktestOf(c.Backtest), TableSettings: c.TableSettings, Routine: routine,
		Keys: c.Keys, AfterBacktest: afterBacktest,
	}
	t.indexJob(t.Jobs[c.Spec.Name], scopeOf(c, d))
	if d.Query {
		t.Jobs[c.Spec.Name].Asked = t.index
		t.dropOldQueries()
	}
	if err := t.permitRounds(t.Jobs[c.Spec.Name], c.Spec); err != nil {
		return err
	}
	// Older versions of choir did not record the date of a submission, so replaying their commands
	// must not record it either. Their commands can be recognised because they have no privacy
	// costs (c.Prices).
	if c.Prices != nil {
		t.recordDate(c.TimeMs)
	}
	// The ledger must know that the job is new, even if an officer sets the first cap only later.
	if d.Central() && protocol.DeviceCaps.In(t.Speaks()) {
		t.recordProtocol()
	}
	t.record(&audit.JobSubmitted{Job: c.Spec.Name, Spec: sha256.Sum256(spec)})
	if err := t.recordTerms(t.Jobs[c.Spec.Name], c); err != nil {
		return err
	}
	// A job that is submitted with column statistics starts from an existing model, so record that
	// model in the audit log now. For other jobs, the first round's audit record names the initial
	// model.
	if !statistics.IsZero() {
		t.record(&audit.StartModel{Job: c.Spec.Name, Blob: model, Model: c.Spec.Start.GetModel(),
			Version: c.Spec.Start.GetVersion(), By: c.By})
	}
	if !d.Query {
		t.firstBaseline(t.Jobs[c.Spec.Name], c)
	}
	return nil
}

// startingModel returns the digests of a job's starting model and of that model's column
// statistics. The model comes from a release or from an operator. Both digests are zero if the job
// trains from scratch.
func startingModel(c *choirv1.SubmitJob, d jobspec.Declared) (model, statistics Digest, err error) {
	spec := c.Spec
	if spec.Start == nil && len(spec.StartModel)+len(spec.StartStatistics) == 0 {
		return model, statistics, nil
	}
	if err := checkText("by", c.By, maxText); err != nil {
		return model, statistics, err
	}
	if model, err = digest("start_model", spec.StartModel); err != nil {
		return model, statistics, err
	}
	// The job has a starting model but no column statistics. This is allowed only with an external
	// trainer. If the job needs statistics, its first round collects them.
	if spec.Start == nil && len(spec.StartStatistics) == 0 {
		bare := capability.Part{Key: "start_model", Name: "start_model without start_statistics",
			Needs: capability.Trainer}
		if err := d.Check(bare); err != nil {
			return model, statistics, fmt.Errorf("%w: %w", ErrFormat, err)
		}
		return model, statistics, nil
	}
	statistics, err = digest("start_statistics", spec.StartStatistics)
	if err == nil && (spec.Start != nil && spec.Start.Version == 0 || len(spec.Schema) == 0) {
		err = fmt.Errorf("%w: a job that starts from an existing model needs a schema; if that model "+
			"is a release, the job must also specify the release's version", ErrFormat)
	}
	return model, statistics, err
}
