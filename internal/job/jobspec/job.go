package jobspec

import (
	"cmp"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/job/query"
	"choir.example/internal/job/updatecodec"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Job is a job with all its parts, which go together. Nodes train by it and coordinators
// combine updates by it.
type Job struct {
	*fedavg.Algorithm
	// schema of the rows, with the job's inputs; nil if examples are tensors
	Schema     *schemas.Schema
	Task       task.Task // what the model is asked
	Protection protect.Protection
	Declared   Declared
	Review     review.Layout // see WithReview
	// Query is nil unless the job is a query. That has no algorithm, task or protection.
	Query *query.Plan

	steps    []int32 // see WithSteps
	compared int     // variants of a release, if the gates compare their answers; otherwise 0
}

// Builder makes an algorithm from a specification. It is Algorithm, or a function of an experiment
// whose algorithm has parts that no specification can name.
type Builder func(spec *choirv1.JobSpec) (*fedavg.Algorithm, error)

// Parse assembles a job. If build is nil, Parse uses Algorithm. It reads the schema and compiles
// the model, so callers keep the result for as long as they work on the job.
func Parse(spec *choirv1.JobSpec, build Builder) (j Job, err error) {
	if j.Schema, err = Schema(spec); err != nil {
		return j, err
	}
	if IsQuery(spec) {
		j.Declared = Declare(spec)
		j.Query, err = query.Parse(spec.Query, j.Schema)
		return j, err
	}
	settings, err := Settings(spec)
	if err != nil {
		return j, err
	}
	if j.Schema, err = viewOf(spec, *settings, j.Schema); err != nil {
		return j, err
	}
	j.Task, j.Declared = Task(spec), Declare(spec)
	if build == nil {
		j.Algorithm, err = algorithmFor(spec, settings, j.Schema)
	} else {
		j.Algorithm, err = build(spec)
	}
	if err != nil {
		return j, err
	}
	j.Protection = protect.Of(j.Privacy)
	if spec.GateAnswers && gate.HasDistance(j.Schema) {
		j.compared = len(j.Declared.Variants(spec))
	}
	if err := cmp.Or(j.checkParts(spec), j.Declared.CheckCohort(spec)); err != nil {
		return j, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	return j, nil
}

// IsQuery reports whether a job asks a question, and trains nothing.
func IsQuery(spec *choirv1.JobSpec) bool { return len(spec.GetQuery()) > 0 }

// checkParts compares the job's settings with the parts of its algorithm.
func (j Job) checkParts(spec *choirv1.JobSpec) error {
	return capability.Check(append(j.Declared.Evaluated(spec),
		familyOf(spec, j.Network.Family()), mechanism.Of(j.Privacy).Part, j.Masks().Part(),
		capability.Setting("imported", spec.Imported, capability.Trainer),
		capability.Setting("rounds", spec.Rounds > 0, capability.Learning).Or("serve the release as it is"),
		capability.Setting("canary", spec.CanaryPercent > 0, capability.SingleReports),
		capability.Setting("prune", spec.PrunePercent > 0, capability.Compression),
		capability.Setting("student", SpecifiesStudent(spec) && !studentOnly(j.Declared.Family),
			capability.Compression),
		capability.Setting("validation", len(spec.Validation) > 0, capability.Native),
		capability.Setting("public", len(spec.Public) > 0 && !spec.Imported, capability.Native))...)
}

// WithSteps returns the job for a round with the given steps of the adaptive codec.
func (j Job) WithSteps(steps []int32) Job {
	if j.Query == nil {
		j.Algorithm, j.steps = j.Algorithm.At(steps), steps
	}
	return j
}

// WithReview returns the job for an evaluation round that reviews so many models, of which the last
// may be the served one.
func (j Job) WithReview(models int, served bool) Job {
	j.Review = review.Layout{Schema: j.Schema, Models: models, Served: served}
	return j
}

// Distances describes how a round with a review compares the answers of so many candidates.
func (j Job) Distances(candidates int) gate.Layout {
	if j.compared < 2 {
		return gate.Layout{}
	}
	return gate.Layout{Models: candidates / j.compared, Variants: j.compared,
		Outputs: j.Network.Outputs()}
}

// reviewScalars are those of an evaluation round: the review, and then the distances.
type reviewScalars struct {
	review    review.Layout
	distances gate.Layout
}

func (r reviewScalars) Check(scalars []int64, updates int64) error {
	n := min(r.review.Len(), len(scalars))
	return cmp.Or(r.review.Check(scalars[:n], updates), r.distances.Check(scalars[n:], updates))
}

// ForTask returns the job for the round of a task.
func (j Job) ForTask(t *choirv1.Task) Job {
	return j.WithSteps(t.Steps).WithReview(len(t.Reviewed), t.AgainstServed)
}

// Since returns the job for a run whose rounds count from a number.
func (j Job) Since(began uint64) Job {
	if j.Query != nil {
		return j
	}
	a := *j.Algorithm
	a.Began = began
	j.Algorithm, j.Declared = &a, j.Declared.Since(began)
	return j
}

// Masks returns the job's settings of secure aggregation.
func (j Job) Masks() mechanism.Masks { return mechanism.MasksOf(j.Privacy) }

// ReportsTrainerMetrics says whether updates may have a trainer's own metrics. Masks would not hide
// a metric that one node alone reports, and noise does not cover any.
func (j Job) ReportsTrainerMetrics() bool {
	return family.Part(j.Network.Family()).Has(capability.Trainer) && !j.Masks().On &&
		mechanism.Of(j.Privacy).Part.Has(capability.ExactMetrics)
}

// CheckCohort refuses a minimum cohort or a goal with which masks cannot hide a node.
func (d Declared) CheckCohort(spec *choirv1.JobSpec) error {
	m := d.Masks
	switch group := max(m.LeastSum(), mechanism.MinGroup); {
	case int64(spec.MinimumCohort) < int64(m.LeastSum()):
		return setting.Errorf("minimum_cohort", " is %d, but a masked sum has hide_among + colluders "+
			"nodes; want at least %d, or leave it out", spec.MinimumCohort, m.LeastSum())
	case m.On && spec.Goal > 0 && int64(spec.Goal) < int64(group):
		return setting.Errorf("goal", " is %d, but a masked group has at least %d nodes; "+
			"raise it, or leave it out", spec.Goal, group)
	}
	return nil
}

// ShapeOf describes the updates of a round. An evaluation round measures a number of candidates.
func (j Job) ShapeOf(kind choirv1.RoundKind, round uint64, candidates int) fedavg.Shape {
	if j.Query != nil {
		return j.Query.Shape()
	}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return fedavg.Shape{WeightCap: j.WeightCap, Scalars: j.Schema.StatLen(), Coded: j.Adaptive,
			// histograms are mostly zeros
			Sparse: j.Schema.Inputs() != schemas.InputsStandard &&
				j.Masks().Part().Has(capability.OwnLengths)}
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		shape := j.ShapeIn(round)
		shape.Evaluations, shape.Task, shape.Reported = 1, j.Task, j.ReportsTrainerMetrics()
		return shape
	}
	shape := fedavg.Shape{WeightCap: j.WeightCap, Evaluations: candidates, Task: j.Task,
		Coded: j.Adaptive, Reported: j.ReportsTrainerMetrics()}
	if j.Review.Models > 0 {
		distances := j.Distances(candidates)
		shape.Scalars, shape.Review = j.Review.Len()+distances.Len(), reviewScalars{j.Review, distances}
	}
	return shape
}

// Round is ShapeOf with all that masks need to know beside it.
func (j Job) Round(kind choirv1.RoundKind, number uint64, candidates int) updatecodec.Round {
	r := updatecodec.Round{Masks: j.Masks(), Outputs: j.Network.Outputs()}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		r = updatecodec.Training(j.Algorithm, number)
		r.Steps = j.steps
	case choirv1.RoundKind_ROUND_KIND_STATISTICS: // other inputs only add counts
		if standard, err := j.Schema.WithInputs(schemas.InputsStandard); err == nil {
			r.Counts = j.Schema.StatLen() - standard.StatLen()
		}
	}
	r.Shape = j.ShapeOf(kind, number, candidates)
	return r
}

// Task returns what a job's model is asked, for judging its sums. Unlike Parse it also reads
// schemas of other versions.
func Task(spec *choirv1.JobSpec) task.Task {
	if spec.Examples != nil {
		return task.ForClasses(int(min(spec.Examples.Outputs, 2)))
	}
	return task.ByKind(task.LabelKind(spec.Schema))
}
