package state

import (
	"bytes"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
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

// publishRelease records the leader's decision on a job's model. Unless the run is lost, it creates a
// release. Nodes receive only the variants that have passed their quality gates.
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
	if err := t.checkDecisionIsCurrent(spec.Model, c.Gate); err != nil {
		return err
	}
	if err := checkVariants(c.Variants); err != nil {
		return err
	}
	if !bytes.Equal(c.Variants[0].Blob, model[:]) {
		return fmt.Errorf("%w: the first variant of a release must be the float32 model of round %d",
			ErrFormat, c.Round)
	}
	e, err := t.readEvaluated(j, spec, c)
	if err != nil {
		return err
	}
	d, err := t.readDecision(j, spec, c, e)
	if err != nil {
		return err
	}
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
		if outcome, why := t.runOutcome(j, spec, c.TimeMs, e.nodes, d); outcome != RunReleased {
			t.rejected = &rejectedModel{label, j.Declared().Synthetic, e.variants[0].compact(label)}
			t.finishRun(j, spec, c, outcome, why)
			return nil
		}
	} else {
		// This job does not recur, but a later recurring job for the same model needs to know which
		// nodes evaluated this release.
		t.recordEvaluators(j, spec, 0, e.nodes)
	}
	rel := Release{Model: spec.Model, Version: t.nextRelease(spec.Model), Job: j.Name, Round: c.Round,
		Index: t.index, Protocol: spec.Protocol, MadeUp: j.Declared().Synthetic, Label: label,
		Train: j.Plan.Train, Validation: j.Plan.Validation, Personalise: spec.Personalise,
		Encoders: EncoderBlobs(spec), Backtest: j.Backtest, ForDevices: j.Declared().Devices}
	if protocol.TrainerCode.In(t.Speaks()) {
		rel.Code = j.Declared().Code
	}
	rel.Unmeasured = e.isEstimated && e.variants[0].Examples == 0
	if t.tracksRunOutcomes() && spec.EveryMs > 0 {
		rel.Time = c.TimeMs
	}
	for i, v := range c.Variants {
		w, err := newVariant(spec, v, d.withheld[i])
		if err != nil {
			return err
		}
		w.Evaluation = e.variants[i].compact(label)
		rel.Variants = append(rel.Variants, w)
	}
	if o := t.RecallOf(rel.Blobs()...); o != nil {
		return t.endRecalled(j.Name, o)
	}
	if d.hold != nil && rel.Withheld() == "" {
		rel.hold(d.hold)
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
		t.finishRun(j, spec, c, t.outcomeOf(j, rel), nil)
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
// float32 must come first.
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
		}
	}
	return nil
}

// newVariant converts a variant of a command. `withheld` says why it is not published, if it is not.
func newVariant(spec *choirv1.JobSpec, v *choirv1.Variant, withheld string) (Variant, error) {
	blob, err := digest("blob", v.Blob)
	if err != nil {
		return Variant{}, err
	}
	if _, err := Gate(spec, v.Name); err != nil {
		return Variant{}, err
	}
	return Variant{Name: v.Name, Blob: blob, Bytes: v.Bytes, Published: withheld == "",
		Reason: withheld}, nil
}

// evaluated says how the model of a PublishRelease command was evaluated.
type evaluated struct {
	variants []Evaluation // as the release shows them
	// served is the served model's evaluation on public rows, if there is one.
	served Evaluation

	// The other fields are set only if nodes have evaluated the model.
	round       *Round
	winner      Contender
	nodes       int64 // see Job.evaluatingNodes
	isEstimated bool
}

// readEvaluated checks that the variants of a new release were evaluated. Depending on the job, that
// happened on a public validation set, on synthetic rows, or on the nodes in an evaluation round.
func (t *transition) readEvaluated(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease,
) (e evaluated, err error) {
	if !bytes.Equal(c.Validation, spec.Validation) {
		return e, fmt.Errorf("%w: publish job %s: the variants were not evaluated on the job's public set",
			ErrFormat, j.Name)
	}
	if !j.Declared().NodesEvaluate {
		if (c.Served == nil) != j.Served.IsZero() {
			return e, fmt.Errorf("%w: publish job %s: the served model's evaluation is required when a "+
				"model is being served, and not allowed otherwise", ErrFormat, j.Name)
		}
		if c.Served != nil {
			if e.served, err = t.readEvaluation(j.task(), c.Served, 0, 0, t.Speaks()); err != nil {
				return e, fmt.Errorf("served model: %w", err)
			}
		}
		e.variants, err = t.publicEvaluations(j.task(), c)
		return e, err
	}
	r := j.Closed(spec.Rounds + 1)
	w, ok := t.winner(j, spec, c.Round)
	if !ok || !proto.Equal(c.Evaluation, r.Key(j.Name)) || w.Round != c.Round ||
		len(w.Variants) != len(c.Variants) {
		return e, fmt.Errorf("publish job %s: these variants were not evaluated in an evaluation round: %w",
			j.Name, ErrStale)
	}
	for i, v := range c.Variants {
		if !bytes.Equal(v.Blob, w.Variants[i][:]) || v.Evaluation != nil {
			return e, fmt.Errorf("publish job %s: variant %s differs from the one that round %d "+
				"evaluated: %w", j.Name, v.Name, r.Number, ErrStale)
		}
	}
	return evaluated{variants: r.Evaluation[w.First:][:len(w.Variants)], round: r, winner: w,
		nodes:       j.evaluatingNodes(r, w.First),
		isEstimated: j.decidesByEstimates(r) && len(r.Estimates) > 0}, nil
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
		e, err := t.readEvaluation(labelTask, v.Evaluation, 0, 0, t.Speaks())
		if err != nil {
			return nil, fmt.Errorf("variant %s: %w", v.Name, err)
		}
		out[i] = e
	}
	return out, nil
}
