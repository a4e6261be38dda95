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

// Best describes the best model that a job's training rounds have produced so far. A round
// evaluates the model that it starts from, so a model is compared only when the next round closes.
// The last round's model is therefore never compared here.
type Best struct {
	Round      uint64 // training round that produced the model
	Model      Digest
	Evaluation Evaluation // without histograms
	Worse      uint32     // number of consecutive later rounds without an improvement

	// Rarest and Since are set only for jobs with min_gain. Rarest is the number of examples of the
	// rarer class in Evaluation. Since is the last round before the job was continued or retrained.
	Rarest int64  `json:",omitempty"`
	Since  uint64 `json:",omitempty"`

	// Sets holds the model's loss on each fixed set, keyed by the name of the set's first node. It
	// is nil for jobs without fixed sets.
	Sets map[string]stopping.SetLoss `json:",omitempty"`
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
	return stopping.PointOf(round, e.Nodes, new(e.counts()), e.Figures(labelTask))
}

// curve returns the job's learning curve: the evaluations of the models that it has produced since
// it last started training.
func (j *Job) curve(labelTask task.Task) (points []stopping.Point) {
	made := uint64(0)
	for _, r := range j.trainingRounds() {
		if made > 0 && (r.Masks == nil || !r.Masks.Blind) { // skip rounds without an evaluation
			points = append(points, r.Evaluation[0].point(labelTask, made))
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

// restartCurve resets the learning curve, so that the job's next rounds get the full early-stopping
// patience.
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

// compareRound compares the model that a closing training round evaluated with the best earlier
// model, and updates Best. It compares only committed integers, so all replicas agree.
func (j *Job) compareRound(spec *choirv1.JobSpec, r *Round, sets []*choirv1.SetEvaluation) {
	// The first round of a run evaluates the starting model, which the run did not produce.
	if !comparesRounds(spec) || j.Trained <= j.Began || r.Model == j.Served || r.Model == j.From {
		return
	}
	if r.Evaluation[0].Examples == 0 { // too few nodes evaluated it
		return
	}
	e, labelTask := r.Evaluation[0], j.task()
	latest, best := e.point(labelTask, j.Trained), j.Best.Evaluation.point(labelTask, j.Best.Round)
	best.Rarest = j.Best.Rarest
	latest.Sets, best.Sets = lossesOf(r, sets), j.Best.Sets
	better, comparable := jobspec.StopRule(spec).Compare(labelTask, latest, best)
	if !comparable {
		return
	}
	if !better {
		j.Best.Worse++
		return
	}
	e.dropHistograms()
	j.Best = Best{Round: j.Trained, Model: r.Model, Evaluation: e, Since: j.Best.Since, Sets: latest.Sets}
	if spec.MinGainPpm > 0 {
		j.Best.Rarest = latest.Rarest
	}
}

// stopEarly makes a closing training round the job's last one if the models no longer improve or
// too few nodes have budget left. It reduces the rounds in the specification, so that all other
// code simply sees a job with fewer rounds.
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
// If a run has a Plan and continues from the served model, copies of that model's evaluation are
// put at the start of the learning curve. A run without any gain then stops after spec.Patience
// rounds instead of twice as many.
func (j *Job) hasPlateaued(spec *choirv1.JobSpec) bool {
	labelTask := j.task()
	curve := j.curve(labelTask)
	if j.Began > 0 && !j.Plan.Anew && !j.Served.IsZero() && len(curve) >= int(spec.Patience) &&
		len(curve) > 0 {
		served := j.trainingRounds()[0].Evaluation[0].point(labelTask, j.Began)
		curve = append(slices.Repeat([]stopping.Point{served}, int(spec.Patience)), curve...)
	}
	return jobspec.StopRule(spec).Ends(labelTask, curve, j.Best.Worse)
}

// outOfRounds reports whether a job with min_gain must end because too few nodes have any of their
// budget_rounds left. For such a job, the configured number of rounds is only an upper limit, so
// the job finishes normally instead of failing.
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

// Contender is a model that a job may release, together with the variants that the evaluation round
// evaluated.
type Contender struct {
	Round       uint64 // training round that produced the model
	Variants    []Digest
	Evaluations []Evaluation
}

// Winner returns the model that the job should release after its evaluation round. By default, this
// is the last round's model. A job that is configured to release the best round gets that round's
// model instead, provided that it scored better on the same nodes.
//
// The served result is the evaluation of the currently served model, if the round included that
// model. ok is false if no evaluation round has closed.
func (j *Job) Winner(spec *choirv1.JobSpec) (w Contender, served Evaluation, ok bool) {
	r := j.Closed(spec.Rounds + 1)
	if r == nil {
		return Contender{}, Evaluation{}, false
	}
	ids, evaluations := r.Candidates, r.Evaluation
	if last := len(ids) - 1; last > 0 && ids[last] == j.Served {
		ids, evaluations, served = ids[:last], evaluations[:last], evaluations[last]
	} else if i := slices.Index(ids, j.Served); i >= 0 && protocol.RunPlans.In(r.Protocol) {
		served = evaluations[i] // the run reproduced the served model from the same rows
	}
	at := slices.Index(ids, j.Best.Model) // the best model's variants follow the last model's
	labelTask := j.task()
	switch {
	case !jobspec.ReleasesBest(spec) || at <= 0:
		return Contender{j.Trained, ids, evaluations}, served, true
	case jobspec.StopRule(spec).Better(labelTask, evaluations[at].point(labelTask, j.Best.Round),
		evaluations[0].point(labelTask, j.Trained)):
		return Contender{j.Best.Round, ids[at:], evaluations[at:]}, served, true
	}
	return Contender{j.Trained, ids[:at], evaluations[:at]}, served, true
}

// releasableModel returns the float32 model that a training round produced. ok is false if the job
// may not release that round. If both the last and the best round are allowed, Apply chooses
// between them using the evaluation round. If the job has a public validation set, the leader
// evaluates both models on it and chooses instead.
func (j *Job) releasableModel(spec *choirv1.JobSpec, round uint64) (model Digest, ok bool) {
	switch {
	case round == j.Trained:
		return j.Model, true
	case round == j.Best.Round && round > 0 && jobspec.ReleasesBest(spec):
		return j.Best.Model, true
	}
	return Digest{}, false
}
