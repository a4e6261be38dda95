package state

import (
	"crypto/sha256"
	"slices"
	"sort"

	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model/task"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Best describes the best model that a job's training rounds have produced so far. Nodes evaluate a
// round's model at the start of the next round, so its metrics are known one round late. The model
// from the last training round is therefore never recorded here.
type Best struct {
	Round      uint64 // training round that produced the model
	Model      Digest
	Evaluation Evaluation // the model's evaluation, with the histograms removed to save space
	Worse      uint32     // number of consecutive rounds that have failed to improve on this model

	// The next two fields are set only for jobs with the min_gain early-stopping setting. `Rarest`
	// is the number of evaluated examples in the less frequent class. `Since` is the last round
	// before the job was continued or retrained. Early stopping ignores that round and all earlier
	// ones.
	Rarest int64  `json:",omitempty"`
	Since  uint64 `json:",omitempty"`

	// Sets holds the model's loss on each fixed set, keyed by the name of the set's first node. It
	// is nil for jobs without fixed sets.
	Sets map[string]stopping.SetLoss `json:",omitempty"`

	// Pool evaluates the pool of rounds that ended with this model, in a device job. In a job that
	// decides by differences, it takes the place of Evaluation.
	Pool stopping.Point `json:",omitzero"`
}

// lossesOf returns the loss on each fixed set of a round, keyed by the set's first node. It returns
// nil if there are no sets.
func lossesOf(r *Round, sets []*choirv1.SetEvaluation) map[string]stopping.SetLoss {
	if len(sets) == 0 {
		return nil
	}
	losses := map[string]stopping.SetLoss{}
	for _, s := range sets {
		first := r.Masks.Groups[s.Group-1].Names(s.Members)[0]
		losses[first] = stopping.SetLoss{Examples: s.Examples, Loss: s.Loss}
	}
	return losses
}

// point converts the evaluation of a round's model to the form that the early-stopping rule uses.
func (e *Evaluation) point(labelTask task.Task, round uint64) stopping.Point {
	p := stopping.PointOf(round, e.Nodes, new(e.counts()), e.Figures(labelTask))
	if task.LacksLoss(labelTask, p.Values) {
		p.Loss = task.Unknown
	}
	return p
}

// curve returns the job's learning curve: the evaluations of the models that it has produced since
// it last started training.
func (j *Job) curve(labelTask task.Task) (points []stopping.Point) {
	made := uint64(0)
	for _, r := range j.trainingRounds() {
		// Each round evaluates the previous round's model, so the first round adds no point to the
		// curve. A masked round also adds no point if too few fixed sets sent an evaluation.
		if made > 0 && (r.Masks == nil || !r.Masks.Blind) && !j.Deciding(r)[0].lacksMetrics(labelTask) {
			points = append(points, j.Deciding(r)[0].point(labelTask, made))
		}
		made = r.Number
	}
	return points
}

// trainingRounds returns the training rounds that have closed since the job last started training.
func (j *Job) trainingRounds() []*Round {
	from := sort.Search(len(j.Rounds), func(i int) bool { return j.Rounds[i].Number > j.Best.Since })
	return slices.DeleteFunc(slices.Clone(j.Rounds[from:]), func(r *Round) bool {
		return r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.Phase != PhaseClosed
	})
}

// restartCurve makes early stopping disregard the job's past rounds. It is called when a job
// resumes training, so that an earlier plateau does not stop the job again immediately.
func (j *Job) restartCurve(spec *choirv1.JobSpec) {
	if spec.MinGainPpm > 0 {
		j.Best.Since = j.Trained
	}
}

// comparesRounds reports whether a job tracks its best round, either for early stopping or to
// release that round's model.
func comparesRounds(spec *choirv1.JobSpec) bool {
	return spec.Patience > 0 || jobspec.ReleasesBest(spec)
}

// stopRule returns the job's early stopping rule.
func (j *Job) stopRule(spec *choirv1.JobSpec) stopping.Rule {
	rule := jobspec.StopRule(spec)
	rule.Pooled = j.Declared().Devices
	return rule
}

// stopRule returns the rule by which the round's evaluations are compared.
func (r *Round) stopRule(j *Job, spec *choirv1.JobSpec) stopping.Rule {
	rule := j.stopRule(spec)
	rule.TrustsAnyAUC = !protocol.LossNearChance.In(r.Protocol)
	return rule
}

// compareRound is called when a training round closes. It compares the model that the round
// evaluated with the best earlier model, and updates j.Best. It uses only integers from the Raft
// log, so all replicas reach the same result.
func (j *Job) compareRound(spec *choirv1.JobSpec, r *Round, sets []*choirv1.SetEvaluation) {
	// Skip the comparison if the job does not track its best round. Also skip it in a run's first
	// round. That round evaluates the run's starting model, which the run did not produce.
	if !comparesRounds(spec) || j.Trained <= j.Began || r.Model == j.Served || r.Model == j.From {
		return
	}
	// There is nothing to compare if too few nodes contributed to the evaluation, or if their
	// trainers gave no metric.
	e := j.Deciding(r)[0]
	labelTask := j.task()
	if e.Examples == 0 || e.lacksMetrics(labelTask) {
		return
	}
	latest, best := e.point(labelTask, j.Trained), j.Best.Evaluation.point(labelTask, j.Best.Round)
	best.Rarest = j.Best.Rarest
	latest.Sets, best.Sets = lossesOf(r, sets), j.Best.Sets
	if e.estimate {
		best = j.Best.Pool
	}
	rule := r.stopRule(j, spec)
	if rule.Pooled {
		run := slices.DeleteFunc(j.curve(labelTask),
			func(p stopping.Point) bool { return p.Round <= j.Began })
		pool, complete := rule.Latest(run)
		if !complete {
			return
		}
		latest, best = pool, j.Best.Pool
	}
	better, comparable := rule.Compare(labelTask, latest, best)
	if !comparable {
		return
	}
	if !better {
		j.Best.Worse++
		return
	}
	if e.estimate {
		j.Best = Best{Round: j.Trained, Model: r.Model, Since: j.Best.Since, Pool: latest}
		return
	}
	e.dropHistograms()
	j.Best = Best{Round: j.Trained, Model: r.Model, Evaluation: e, Since: j.Best.Since, Sets: latest.Sets}
	if spec.MinGainPpm > 0 {
		j.Best.Rarest = latest.Rarest
	}
	if rule.Pooled {
		j.Best.Pool = latest
	}
}

// stopEarly is called when round r closes. It makes r the job's last training round if the models
// no longer improve, or if too few nodes have budget left. To do so, it lowers spec.Rounds, so
// other code needs no special case for early stopping.
func (t *transition) stopEarly(j *Job, spec *choirv1.JobSpec, r *Round) error {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || spec.Patience == 0 ||
		r.Number >= spec.Rounds ||
		!j.hasPlateaued(spec) && !t.outOfRounds(spec) {
		return nil
	}
	spec.Rounds, j.Early = r.Number, r.Number
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: actionEarlyStop, Spec: sha256.Sum256(j.Spec)})
	return nil
}

// hasPlateaued reports whether the job's models have stopped improving.
//
// A run of a recurring job may start from the served model. In that case, copies of the served
// model's evaluation are prepended to the run's learning curve, as a baseline for the first rounds.
// A run that brings no gain can then stop after spec.Patience rounds. Without the copies, it would
// need twice as many rounds. Devices evaluate the served model on too few rows for a baseline.
func (j *Job) hasPlateaued(spec *choirv1.JobSpec) bool {
	labelTask := j.task()
	curve, rule := j.curve(labelTask), j.stopRule(spec)
	if j.Began > 0 && !j.Plan.FromScratch && !j.Served.IsZero() && len(curve) >= int(spec.Patience) &&
		len(curve) > 0 && !rule.Pooled {
		served := j.Deciding(j.trainingRounds()[0])[0].point(labelTask, j.Began)
		curve = append(slices.Repeat([]stopping.Point{served}, int(spec.Patience)), curve...)
	}
	return rule.Ends(labelTask, curve, j.Best.Worse)
}

// outOfRounds reports whether a job should stop early because too many nodes have reached their
// limit on rounds (budget_rounds). It returns false unless the job sets min_gain. A job with
// min_gain is allowed to finish in fewer rounds than configured, so stopping it is not a failure.
func (s *State) outOfRounds(spec *choirv1.JobSpec) bool {
	if spec.MinGainPpm == 0 || spec.BudgetRounds == 0 {
		return false
	}
	able := uint32(0)
	for _, n := range s.Nodes {
		if left, _ := n.Budget(spec, choirv1.RoundKind_ROUND_KIND_TRAIN); left && n.May(spec) {
			able++
		}
	}
	return able < spec.MinimumCohort
}

// actionEarlyStop is the action in the audit record of a job that stopped training early.
const actionEarlyStop = "early"

// Contender is a model that a job may release. It holds the model's variants and their results in
// the job's evaluation round; see Job.Deciding.
type Contender struct {
	Round       uint64 // training round that produced the model
	Variants    []Digest
	Evaluations []Evaluation
}

// Winner returns the model that the job should release after its evaluation round. By default, this
// is the model from the last training round. If the job is configured to release its best round,
// Winner returns that round's model instead, provided that it beat the last model in the evaluation
// round.
//
// The second result is the evaluation of the model that nodes currently serve, if there is one. The
// third result is false if no evaluation round has closed.
func (j *Job) Winner(spec *choirv1.JobSpec) (w Contender, served Evaluation, ok bool) {
	r := j.Closed(spec.Rounds + 1)
	if r == nil {
		return Contender{}, Evaluation{}, false
	}
	ids := r.Candidates
	evaluations := j.Deciding(r)
	if last := len(ids) - 1; r.HasRival || last > 0 && ids[last] == j.Served {
		ids, evaluations, served = ids[:last], evaluations[:last], evaluations[last]
	} else if i := slices.Index(ids, j.Served); i >= 0 && protocol.RunPlans.In(r.Protocol) {
		// The run trained on the same rows as the served model, and reproduced that model exactly.
		// The served model is therefore one of the run's own candidates, and has no separate
		// evaluation.
		served = evaluations[i]
	}
	// The list of candidates starts with the variants of the last round's model. The variants of
	// the best round's model follow. Find the first of those.
	at := slices.Index(ids, j.Best.Model)
	labelTask := j.task()
	switch {
	case !jobspec.ReleasesBest(spec) || at <= 0:
		return Contender{j.Trained, ids, evaluations}, served, true
	case r.stopRule(j, spec).Replaces(labelTask, evaluations[at].point(labelTask, j.Best.Round),
		evaluations[0].point(labelTask, j.Trained)):
		return Contender{j.Best.Round, ids[at:], evaluations[at:]}, served, true
	}
	return Contender{j.Trained, ids[:at], evaluations[:at]}, served, true
}

// releasableModel returns the float32 model that the given training round produced. It returns
// false if the job may not release that model. A job may release the model of its last round and,
// if so configured, that of its best round.
//
// This method does not choose between the two models. Normally State.Apply chooses, based on the
// evaluation round. If the job has public validation rows, the leader chooses instead, by
// evaluating both models on those rows.
func (j *Job) releasableModel(spec *choirv1.JobSpec, round uint64) (model Digest, ok bool) {
	switch {
	case j.IsBacktesting():
	case round == j.Trained:
		return j.Model, true
	case round == j.Best.Round && round > 0 && jobspec.ReleasesBest(spec):
		return j.Best.Model, true
	}
	return Digest{}, false
}
