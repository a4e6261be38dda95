package jobspec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/job/query"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Job is a parsed job specification whose settings are known to be compatible with each other.
// Nodes use it to train, and coordinators use it to aggregate updates.
type Job struct {
	*fedavg.Algorithm
	// Schema describes the rows, with the job's input encoding. It is nil if the examples are
	// tensors.
	Schema     *schemas.Schema
	Task       task.Task // what the model predicts
	Protection protect.Protection
	Declared   Declared
	Code       trainercode.Spec // the code that trains an external model; zero if it is unknown
	// Review describes how an evaluation round compares several models on the same rows. WithReview
	// sets it.
	Review review.Layout
	// BaselineCounts is true if the updates of an evaluation round with a review also hold the
	// counts for the baseline's metrics.
	BaselineCounts bool
	// Scorecards is true if these updates also hold a card for each reviewed model.
	Scorecards bool
	// Query is nil unless the job is a query. A query has no algorithm, task or protection.
	Query *query.Plan

	steps []int32 // the round's quantisation steps for compressed updates; set by WithSteps
	// `compared` is the number of release variants whose predictions are compared. It is 0 unless
	// the job enables the `gate_answers` setting.
	compared int
}

// Builder creates a training algorithm from a job specification. The usual Builder is [Algorithm].
// An experiment supplies its own Builder if a specification cannot fully describe the experiment's
// algorithm.
type Builder func(spec *choirv1.JobSpec) (*fedavg.Algorithm, error)

// Parse builds a Job from a specification. A nil Builder means [Algorithm]. Parse also parses the
// schema and compiles the model, so callers should cache the result while they work on the job.
func Parse(spec *choirv1.JobSpec, build Builder) (j Job, err error) {
	if j.Schema, err = Schema(spec); err != nil {
		return j, err
	}
	if IsQuery(spec) {
		j.Declared = Declare(spec)
		j.Query, err = query.Parse(spec.Query, j.Schema)
		return j, err
	}
	if j.Schema != nil && j.Schema.History != nil && !schemas.HasHistoryColumns(j.Schema) {
		return j, fmt.Errorf("job %s: the schema has history, but lacks the columns of its features; "+
			"submit the result of Schema.WithoutKeys", spec.Name)
	}
	settings, err := Settings(spec)
	if err != nil {
		return j, err
	}
	if err := cmp.Or(checkEventLog(j.Schema, settings), checkTotals(j.Schema, settings)); err != nil {
		return j, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	if j.Schema, err = viewOf(spec, *settings, j.Schema); err != nil {
		return j, err
	}
	j.Task, j.Declared = Task(spec), Declare(spec)
	j.Code = settings.TrainerCode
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
	if err := cmp.Or(j.checkPopulation(spec, settings.Privacy),
		j.Declared.checkMaskedDevices(spec), j.checkParts(spec), j.checkCentral(spec),
		j.checkBaskets(spec), j.checkDifferences(spec), j.Declared.CheckCohort(spec)); err != nil {
		return j, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	return j, nil
}

// IsQuery reports whether a job is a query, which trains no model.
func IsQuery(spec *choirv1.JobSpec) bool { return len(spec.GetQuery()) > 0 }

// checkParts returns an error if one of the job's settings needs a capability that the job's model
// family, privacy protection or update encoding does not provide.
func (j Job) checkParts(spec *choirv1.JobSpec) error {
	return capability.Check(append(j.Declared.Evaluated(spec),
		familyOf(spec, j.Network.Family()), mechanism.Of(j.Privacy).Part, j.Masks().Part(),
		capability.Setting("imported", spec.Imported, capability.Trainer),
		capability.Setting("rounds", spec.Rounds > 0, capability.Learning).Or(
			"serve the release without training it"),
		capability.Setting("canary", spec.CanaryPercent > 0, capability.SingleReports),
		capability.Setting("prune", spec.PrunePercent > 0, capability.Compression),
		capability.Setting("student", SpecifiesStudent(spec) && !studentOnly(j.Declared.Family),
			capability.Compression),
		capability.Setting("validation", len(spec.Validation) > 0, capability.Native),
		capability.Setting("public", len(spec.Public) > 0 && !spec.Imported, capability.Native))...)
}

// checkTotals rejects devices, which must contribute each row to at most one sum.
func checkTotals(s *schemas.Schema, settings *fedavg.Settings) error {
	if s.Problem() != schemas.Totals || settings.Population == "" {
		return nil
	}
	return setting.Errorf("population", " is %.40s, which does not support totals; remove totals "+
		"from the schema's history", settings.Population)
}

// checkEventLog rejects other recommenders for an event log, and the protections that must know
// which rows are one person's. A guest's sessions cannot be linked.
func checkEventLog(s *schemas.Schema, settings *fedavg.Settings) error {
	const instead = "; use privacy: {updates: masked} on nodes, or draft a purchase log with " +
		"--baskets --session none --event none --search none"
	switch {
	case s.Problem() != schemas.Events:
	case settings.Privacy.Protects():
		return setting.Errorf("privacy", " sets differential privacy, which does not support an event "+
			"log"+instead)
	case settings.Population != "":
		return setting.Errorf("population", " is %.40s, which does not support an event log"+instead,
			settings.Population)
	case settings.Recommend != "" && settings.Recommend != model.RecommendEvents:
		return setting.Errorf("recommend", " is %.40s, but the schema is an event log; remove it",
			settings.Recommend)
	}
	return nil
}

// checkBaskets rejects the settings that evaluate a basket recommender without a node's purchases,
// or before its last round.
func (j Job) checkBaskets(spec *choirv1.JobSpec) error {
	var key string
	switch {
	case !j.Declared.Family.UsesLog:
		return nil
	case len(spec.Validation) > 0:
		key = "validation"
	case spec.Patience > 0:
		key = "stop_early"
	case ReleasesBest(spec):
		key = "release"
	default:
		return nil
	}
	return setting.At(key, &capability.ConflictError{Part: capability.Part{Key: key},
		Other: j.Declared.Family, Missing: "a model that is evaluated row by row"})
}

// WithSteps returns a copy of the job that compresses updates with the given quantisation steps.
// The steps are used by the adaptive codec, which adjusts them from round to round.
func (j Job) WithSteps(steps []int32) Job {
	if j.Query == nil {
		j.Algorithm, j.steps = j.Algorithm.At(steps), steps
	}
	return j
}

// InTiles returns a copy of the job for a round with the given tile plan, which may be nil.
func (j Job) InTiles(plan *tiles.Plan) Job {
	if j.Query == nil {
		j.Algorithm = j.Algorithm.InTiles(plan)
	}
	return j
}

// TilesOf returns the validated tile plan of a task, or nil if it has none.
func (j Job) TilesOf(t *choirv1.Task) (*tiles.Plan, error) {
	if len(t.TilesId) == 0 {
		return nil, nil
	}
	id := blob.ID(t.Tiles)
	if !bytes.Equal(id[:], t.TilesId) || t.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN ||
		j.Query != nil {
		return nil, errors.New("the task's tiles do not belong to its round")
	}
	plan, err := tiles.DecodePlan(t.Tiles)
	if err == nil {
		err = j.CheckPlan(plan, t.Key.GetRound())
	}
	if err != nil {
		return nil, err
	}
	return plan, nil
}

// WithReview returns a copy of the job for an evaluation round that compares the given number of
// models row by row. If `served` is true, the last model is the release currently in use.
func (j Job) WithReview(models int, served bool) Job {
	j.Review = review.Layout{Schema: j.Schema, Models: models, Served: served}
	return j
}

// Distances returns the layout of the values in an evaluation update that compare the predictions
// of a release's variants. `candidates` is the number of models that the round evaluates, including
// all variants. The layout is empty unless the job compares at least two variants.
func (j Job) Distances(candidates int) gate.Layout {
	if j.compared < 2 {
		return gate.Layout{}
	}
	return gate.Layout{Models: candidates / j.compared, Variants: j.compared,
		Outputs: j.Network.Outputs()}
}

// reviewScalars describes and validates the scalar values that a node sends in an evaluation round.
// The first values compare several models (see WithReview). The next values measure how much the
// variants of a release differ in their predictions. The rest belong to package baseline.
type reviewScalars struct {
	review    review.Layout
	distances gate.Layout
}

func (r reviewScalars) Check(scalars []int64, updates int64) error {
	n := min(r.review.Len(), len(scalars))
	m := min(n+r.distances.Len(), len(scalars))
	return cmp.Or(r.review.Check(scalars[:n], updates), r.distances.Check(scalars[n:m], updates),
		baseline.Check(scalars[m:], updates))
}

// ForTask returns a copy of the job that is configured for the round of task t.
func (j Job) ForTask(t *choirv1.Task) Job {
	j.BaselineCounts, j.Scorecards = t.BaselineCounts, t.Scorecards
	plan, _ := j.TilesOf(t) // a node checks its task first
	return j.InTiles(plan).WithSteps(t.Steps).WithReview(len(t.Reviewed), t.AgainstServed)
}

// ForScalars returns a copy of the job for an evaluation round in which a node sent these scalars.
// The audit log does not record their layout, so it tries each one.
func (j Job) ForScalars(scalars []int64, candidates int) Job {
	for i := range 8 * min(candidates, review.MaxModels) {
		with := j.WithReview(1+i/8, i&4 != 0)
		with.BaselineCounts, with.Scorecards = i&1 != 0, i&2 != 0
		shape := with.ShapeOf(choirv1.RoundKind_ROUND_KIND_EVALUATE, 0, candidates)
		if shape.Scalars == len(scalars) && shape.Review.Check(scalars, 1) == nil {
			return with
		}
	}
	return j
}

// AllowsScorecards reports whether nodes may compare the job's models with their own baselines. A
// device has too few rows, and a basket recommender's evaluation already has its baselines.
func (d Declared) AllowsScorecards() bool {
	return d.NodesEvaluate && !d.Devices && !d.Family.UsesLog
}

// Since returns a copy of the job for one run of a recurring job. `began` is the number of the last
// round before that run.
func (j Job) Since(began uint64) Job {
	if j.Query != nil {
		return j
	}
	a := *j.Algorithm
	a.Began = began
	j.Algorithm, j.Declared = &a, j.Declared.Since(began)
	return j
}

// Masks returns the job's secure aggregation settings.
func (j Job) Masks() mechanism.Masks { return mechanism.MasksOf(j.Privacy) }

// ReportsTrainerMetrics reports whether updates may include an external trainer's custom metrics.
// Masked and private jobs do not allow them: masking would not hide a metric that only one node
// reports, and no noise is added to them.
func (j Job) ReportsTrainerMetrics() bool {
	return family.Part(j.Network.Family()).Has(capability.Trainer) && !j.Masks().On &&
		mechanism.Of(j.Privacy).Part.Has(capability.ExactMetrics)
}

// CheckCohort rejects a minimum cohort or a goal that is too small for secure aggregation to hide a
// node's update.
func (d Declared) CheckCohort(spec *choirv1.JobSpec) error {
	m := d.Masks
	switch group := max(m.LeastSum(), mechanism.MinGroup); {
	case int64(spec.MinimumCohort) < int64(m.LeastSum()):
		return setting.Errorf("minimum_cohort", " is %d, but secure aggregation needs at least the sum "+
			"of hide_among and colluders; set it to at least %d, or remove it",
			spec.MinimumCohort, m.LeastSum())
	case m.On && spec.Goal > 0 && int64(spec.Goal) < int64(group):
		return setting.Errorf("goal", " is %d, but a secure aggregation group needs at least %d nodes; "+
			"raise it or remove it", spec.Goal, group)
	}
	return nil
}

// ShapeOf returns the shape of the updates in a round. candidates is the number of models that an
// evaluation round evaluates.
func (j Job) ShapeOf(kind choirv1.RoundKind, round uint64, candidates int) fedavg.Shape {
	if j.Query != nil {
		return j.Query.Shape()
	}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		if j.Declared.Central() {
			return protect.StatisticsShape(j.Schema)
		}
		return fedavg.Shape{WeightCap: j.WeightCap, Scalars: j.Schema.StatLen(), Coded: j.Adaptive,
			// Non-standard input encodings add histograms to the statistics. The histograms are
			// mostly zeros, so a sparse update is smaller.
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
		if j.Scorecards {
			shape.Scalars += j.Review.Models * baseline.CardLen(j.Schema)
		}
		if j.BaselineCounts {
			shape.Scalars += baseline.Len(j.Schema)
		}
	}
	return shape
}

// Round returns what is needed to mask and unmask the updates of a round: their shape (see
// ShapeOf), the bounds of their values, and the secure aggregation settings.
func (j Job) Round(kind choirv1.RoundKind, number uint64, candidates int) updatecodec.Round {
	r := updatecodec.Round{Masks: j.Masks(), Outputs: j.Network.Outputs()}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		r = updatecodec.Training(j.Algorithm, number)
		r.Steps = j.steps
	// Some input encodings append extra values, such as histograms, to the standard column
	// statistics. The extra values are all row counts, so secure aggregation can use fewer bits for
	// them.
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		if standard, err := j.Schema.WithInputs(schemas.InputsStandard); err == nil {
			r.Counts = j.Schema.StatLen() - standard.StatLen()
		}
	}
	r.Shape = j.ShapeOf(kind, number, candidates)
	r.Differences = j.Differences(kind, candidates).Len()
	return r
}

// Task returns the prediction task of a job's model, which is needed to interpret summed
// evaluations. Unlike Parse, it also accepts schemas written by other versions of choir.
func Task(spec *choirv1.JobSpec) task.Task {
	if spec.Examples != nil {
		return task.ForClasses(int(min(spec.Examples.Outputs, 2)))
	}
	return task.ByKind(TaskKind(spec))
}

// Untuned returns the blob id of the model that is the baseline of a job with a text label. It is
// nil for other jobs, and for a job that starts from a release.
func Untuned(spec *choirv1.JobSpec) []byte {
	if spec.Start != nil || len(spec.StartModel) == 0 || task.LabelKind(spec.Schema) != schemas.Text {
		return nil
	}
	return spec.StartModel
}

// TaskKind is schemas.Problem.TaskKind for a job's models. It also accepts an outline, and schemas
// written by other versions of choir.
func TaskKind(spec *choirv1.JobSpec) schemas.Kind {
	kind := task.LabelKind(spec.Schema)
	if kind != schemas.ID || !Declare(spec).Family.UsesLog {
		return kind
	}
	var s struct {
		Columns []struct{ Session, Event, Search bool }
	}
	_ = json.Unmarshal(spec.Schema, &s) // LabelKind has read the schema
	for _, c := range s.Columns {
		if c.Session || c.Event || c.Search {
			return schemas.Events.TaskKind(kind)
		}
	}
	return schemas.Baskets.TaskKind(kind)
}
