package state

import (
	"bytes"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Names of a release's variants. An evaluation round lists its model files in this order.
const (
	VariantFloat32     = model.VariantFloat32
	VariantInt8        = model.VariantInt8
	VariantPrunedInt8  = model.VariantPrunedInt8
	VariantStudent     = model.VariantStudent
	VariantStudentInt8 = model.VariantStudentInt8
)

// Gate returns a variant's quality gate: how much worse than the float32 model the variant may be,
// in millionths of the task's primary metric, such as the AUC.
func Gate(spec *choirv1.JobSpec, variant string) (ppm int64, err error) {
	switch variant {
	case VariantFloat32:
		return 0, nil
	case VariantInt8:
		return spec.GateInt8Ppm, nil
	case VariantPrunedInt8:
		return spec.GatePrunedPpm, nil
	case VariantStudent, VariantStudentInt8:
		return spec.GateStudentPpm, nil
	}
	return 0, fmt.Errorf("%w: unknown variant %q", ErrFormat, variant)
}

// publishRelease creates a release from a job's model. Only the variants that pass their quality
// gates are published to the nodes. The gates are checked here, in integer arithmetic, so that
// every coordinator gets the same result. The metrics come from the job's evaluation round or from
// its public validation set.
func (t *transition) publishRelease(c *choirv1.PublishRelease) error {
	j, err := t.editJob(c.Job)
	if err != nil {
		return err
	}
	spec := j.MustSpec()
	model, ok := j.releasableModel(spec, c.Round)
	spent := t.BudgetSpent(j)
	// A private job may publish its model early if its nodes have used up their own privacy
	// budgets. Nodes report this only to the leader, so the replicated state does not record it.
	// The leader therefore includes the reason in the command (c.Spent).
	if c.Spent != "" && j.Declared().Privacy.Protects() {
		if err := checkText("reason", c.Spent, MaxReason); err != nil {
			return err
		}
		spent = c.Spent
	}
	trained := j.Passed() == spec.Rounds && !j.hasOnlyVoidRounds(spec) || spent != "" &&
		t.HasNewModel(j)
	if !ok || j.State != JobRunning || j.Active() != nil || !trained || c.Term != t.term {
		return fmt.Errorf("publish round %d of job %s in term %d: %w", c.Round, j.Name, c.Term, ErrStale)
	}
	if err := checkVariants(c.Variants); err != nil {
		return err
	}
	if !bytes.Equal(c.Variants[0].Blob, model[:]) {
		return fmt.Errorf("%w: the first variant of a release must be the float32 model of round %d",
			ErrFormat, c.Round)
	}
	measured, served, err := t.variantEvaluations(j, spec, c)
	if err != nil {
		return err
	}
	hold, err := t.readHold(spec.Model, c.Gate)
	if err != nil {
		return err
	}
	shown := j.shownEvaluations(spec, c.Variants, measured)
	// Record the date only if the job's approval can expire. Older versions of choir recorded no
	// date here, and their logs must replay unchanged.
	if j.Limits.Until != 0 {
		t.recordDate(c.TimeMs)
	}
	j.Unevaluated = false
	j.Held = 0
	label := releaseLabel(spec)
	if spec.EveryMs > 0 {
		if err := checkTime(c.TimeMs); err != nil {
			return err
		}
		outcome, why := t.decideRelease(j, spec, c.TimeMs, served, measured[0])
		// A trial that loses is discarded, because nobody asked for its model.
		keeps := outcome == RunLost && hold != nil && !j.Plan.Trial
		if outcome != RunReleased && !keeps {
			t.rejected = &rejectedModel{label, j.Declared().Synthetic, shown[0].compact(label)}
			t.finishRun(j, spec, c.TimeMs, outcome, why)
			return nil
		}
	} else {
		// This job does not recur, but a later recurring job for the same model needs to know which
		// nodes evaluated this release.
		t.recordEvaluators(j, spec, 0, measured[0].Nodes)
	}
	rel := Release{Model: spec.Model, Version: t.nextRelease(spec.Model), Job: j.Name, Round: c.Round,
		Index: t.index, Protocol: spec.Protocol, MadeUp: j.Declared().Synthetic, Label: label,
		Train: j.Plan.Train, Validation: j.Plan.Validation, Personalise: spec.Personalise,
		Encoders: EncoderBlobs(spec), Backtest: j.Backtest, ForDevices: j.Declared().Devices}
	if protocol.TrainerCode.In(t.Speaks()) {
		rel.Code = j.Declared().Code
	}
	rel.Unmeasured = measured[0].estimate && shown[0].Examples == 0
	if t.tracksRunOutcomes() && spec.EveryMs > 0 {
		rel.Time = c.TimeMs
	}
	for i, v := range c.Variants {
		w, err := t.applyGate(j, spec, v, measured[0], measured[i])
		if err != nil {
			return err
		}
		w.Evaluation = shown[i].compact(label)
		rel.Variants = append(rel.Variants, w)
	}
	if o := t.RecallOf(rel.Blobs()...); o != nil {
		return t.endRecalled(j.Name, o)
	}
	if hold != nil && rel.Withheld() == "" {
		rel.hold(hold)
		j.Held = rel.Version
	} else {
		j.Release = rel.Version
	}
	if protocol.CompactState.In(t.Speaks()) && len(j.Rounds) > 0 {
		j.editLastRound().dropHistograms()
	}
	if rel.Withheld() == "" {
		rel.Canary = t.drawCanary(rel.Model, j.Name, spec.CanaryPercent)
	}
	if err := t.addRelease(rel); err != nil {
		return err
	}
	if spec.EveryMs > 0 {
		t.finishRun(j, spec, c.TimeMs, t.outcomeOf(j, rel), nil)
		return nil
	}
	t.end(j, JobFinished, reasons.Plain(spent))
	return nil
}

// releaseLabel returns Release.Label for a job's models.
func releaseLabel(spec *choirv1.JobSpec) schemas.Kind {
	// A model with several outputs is treated as a multiclass classifier, as in jobspec.Task.
	if spec.Examples.GetOutputs() > 1 {
		return schemas.Category
	}
	if label := jobspec.TaskKind(spec); label != schemas.Boolean {
		return label
	}
	return ""
}

// checkVariants validates the variants in a PublishRelease command. They must be distinct, and
// float32 must come first. Their Published and Reason fields must be empty, because Apply sets
// these when it checks the quality gates.
func checkVariants(vs []*choirv1.Variant) error {
	if len(vs) == 0 || vs[0].Name != VariantFloat32 {
		return fmt.Errorf("%w: the first variant of a release must be float32", ErrFormat)
	}
	for i, v := range vs {
		switch {
		case slices.ContainsFunc(vs[:i], func(o *choirv1.Variant) bool { return o.Name == v.Name }):
			return fmt.Errorf("%w: variant %s is listed twice", ErrFormat, v.Name)
		case v.Bytes == 0:
			return fmt.Errorf("%w: variant %s has a size of 0 bytes", ErrFormat, v.Name)
		case v.Published || v.Reason != "":
			return fmt.Errorf("%w: variant %s must leave the published and reason fields empty; the "+
				"quality gate sets these fields",
				ErrFormat, v.Name)
		}
	}
	return nil
}

// variantEvaluations returns the metrics of each variant of a new release, and those of the
// currently served model if there is one. Depending on the job, they were measured on a public
// validation set, on synthetic rows, or by the nodes in an evaluation round.
func (t *transition) variantEvaluations(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease,
) (own []Evaluation, served Evaluation, err error) {
	if !bytes.Equal(c.Validation, spec.Validation) {
		return nil, served,
			fmt.Errorf("%w: publish job %s: the variants were not evaluated on the job's public set",
				ErrFormat, j.Name)
	}
	if !j.Declared().NodesEvaluate {
		if (c.Served == nil) != j.Served.IsZero() {
			return nil, served,
				fmt.Errorf("%w: publish job %s: the served model's evaluation is required when a model is "+
					"being served, and not allowed otherwise", ErrFormat, j.Name)
		}
		if c.Served != nil {
			if served, err = t.readEvaluation(j.task(), c.Served, 0, 0); err != nil {
				return nil, served, fmt.Errorf("served model: %w", err)
			}
		}
		own, err = t.publicEvaluations(j.task(), c)
		return own, served, err
	}
	r := j.Closed(spec.Rounds + 1)
	w, served, ok := j.Winner(spec)
	if !ok || !proto.Equal(c.Evaluation, r.Key(j.Name)) || w.Round != c.Round ||
		len(w.Variants) != len(c.Variants) {
		return nil, served,
			fmt.Errorf("publish job %s: these variants were not evaluated in an evaluation round: %w",
				j.Name, ErrStale)
	}
	for i, v := range c.Variants {
		if !bytes.Equal(v.Blob, w.Variants[i][:]) || v.Evaluation != nil {
			return nil, served, fmt.Errorf("publish job %s: variant %s differs from the one that round %d "+
				"evaluated: %w",
				j.Name, v.Name, r.Number, ErrStale)
		}
	}
	return w.Evaluations, served, nil
}

// publicEvaluations reads each variant's metrics from a PublishRelease command. The metrics were
// measured on the job's public validation set.
func (t *transition) publicEvaluations(
	labelTask task.Task, c *choirv1.PublishRelease,
) ([]Evaluation, error) {
	if c.Evaluation != nil {
		return nil, fmt.Errorf("%w: a release evaluated on a public set must not name an "+
			"evaluation round",
			ErrFormat)
	}
	out := make([]Evaluation, len(c.Variants))
	for i, v := range c.Variants {
		if v.Evaluation == nil {
			return nil, fmt.Errorf("%w: variant %s was not evaluated", ErrFormat, v.Name)
		}
		e, err := t.readEvaluation(labelTask, v.Evaluation, 0, 0)
		if err != nil {
			return nil, fmt.Errorf("variant %s: %w", v.Name, err)
		}
		out[i] = e
	}
	return out, nil
}

// applyGate decides whether a variant passes its quality gate and is published. The variant's
// Reason is stored in the state and the audit log, so these texts must not be reworded.
func (t *transition) applyGate(
	j *Job, spec *choirv1.JobSpec, v *choirv1.Variant, float, own Evaluation,
) (Variant, error) {
	blob, err := digest("blob", v.Blob)
	if err != nil {
		return Variant{}, err
	}
	ppm, err := Gate(spec, v.Name)
	if err != nil {
		return Variant{}, err
	}
	w := Variant{Name: v.Name, Blob: blob, Bytes: v.Bytes, Published: true}
	labelTask := j.task()
	if within(labelTask, float, own, ppm) {
		if spec.GateAnswers {
			w.Reason = violation(labelTask, v.Name, float, own, ppm)
			w.Published = w.Reason == ""
		}
		return w, nil
	}
	w.Published = false
	first, before := own.primaryMetric(labelTask), float.primaryMetric(labelTask)
	switch {
	case own.Nodes == 0 && j.Declared().NodesEvaluate:
		w.Reason = fmt.Sprintf("fewer nodes have validation examples than the minimum cohort of %d",
			spec.MinimumCohort)
	case first == task.Unknown:
		w.Reason = fmt.Sprintf("evaluated on examples of one class: no %s to hold against the gate",
			labelTask.Figures()[0].Title)
	case own.estimate:
		w.Reason = fmt.Sprintf("within nodes, its %s is %s than that of float32; the gate is %s",
			labelTask.Figures()[0].Title, gap(labelTask, own, float), decimal(ppm))
	default:
		w.Reason = t.gateReason(labelTask.Figures()[0].Title, first, before, ppm)
	}
	return w, nil
}

// violation is gate.Violation for evaluations, which may be estimates.
func violation(labelTask task.Task, name string, float, own Evaluation, ppm int64) string {
	why := gate.Violation(labelTask, name, new(float.counts()), new(own.counts()), own.Distance, ppm)
	if why != "" && own.estimate && gate.Disagreement(name, own.Distance, ppm) == "" {
		return "within nodes, its cross entropy exceeds that of float32 by more than the gate allows"
	}
	return why
}

// gateReason explains why a variant failed its quality gate. The result is stored in the state and
// the audit log, so these texts must not be reworded.
func (t *transition) gateReason(metric string, own, float, ppm int64) string {
	if !protocol.AllLabelKinds.In(t.Speaks()) {
		return fmt.Sprintf("%s %d millionths against %d of float32, the gate is %d", metric, own,
			float, ppm)
	}
	return fmt.Sprintf("%s %s, and float32 has %s; the gate is %s", metric, decimal(own),
		decimal(float),
		decimal(ppm))
}

// decimal formats a value in millionths as a decimal number, truncated to four decimal places. The
// result is part of stored texts, so the format must not change.
func decimal(millionths int64) string {
	return fmt.Sprintf("%d.%04d", millionths/1e6, max(millionths%1e6, 0)/100)
}
