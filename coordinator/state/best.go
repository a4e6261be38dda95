package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Best is the best model that a job's training rounds have made. A round evaluates the model that
// it starts from, so a model is compared when the next round closes. The last model is never
// compared here.
type Best struct {
	Round      uint64 // training round that made it
	Model      Digest
	Evaluation Evaluation // without histograms
	Worse      uint32     // number of later rounds in a row whose model was not better
}

// comparesRounds reports whether a job compares the models of its rounds.
func comparesRounds(spec *choirv1.JobSpec) bool {
	return spec.Patience > 0 || jobspec.ReleasesBest(spec)
}

// compareRound compares the model that a closing training round evaluated with the best earlier
// one. It compares committed integers, so all replicas agree.
func (j *Job) compareRound(spec *choirv1.JobSpec, r *Round) {
	// The first round and one that starts from the served model evaluate a model of no training round.
	if !comparesRounds(spec) || j.Trained == 0 || r.Model == j.Served || r.Model == j.From {
		return
	}
	if r.Evaluation[0].Examples == 0 { // too few nodes evaluated it
		return
	}
	if e := r.Evaluation[0]; e.Better(jobspec.Task(spec), j.Best.Evaluation) {
		e.forgetCounts()
		j.Best = Best{Round: j.Trained, Model: r.Model, Evaluation: e}
		return
	}
	j.Best.Worse++
}

// endEarly makes a closing training round the job's last one if too many rounds in a row made no
// better model. It shortens the specification, so everything that follows treats the job as one
// with fewer rounds.
func (t *transition) endEarly(j *Job, spec *choirv1.JobSpec, r *Round) (err error) {
	if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || spec.Patience == 0 ||
		j.Best.Worse < spec.Patience || r.Number >= spec.Rounds {
		return nil
	}
	spec.Rounds, j.Early = r.Number, r.Number
	if j.Spec, err = (proto.MarshalOptions{Deterministic: true}).Marshal(spec); err != nil {
		return fmt.Errorf("%w: %v", ErrFormat, err)
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: actionEarly, Spec: sha256.Sum256(j.Spec)})
	return nil
}

// actionEarly is the action in the audit record of a job whose training ended early.
const actionEarly = "early"

// Contender is a model that a job may release, with the variants that the evaluation round
// measured.
type Contender struct {
	Round       uint64 // training round that made it
	Variants    []Digest
	Evaluations []Evaluation
}

// Winner returns the model that the job should release after its evaluation round: the last
// round's, or the best round's if the job asks for that and it scored better on the same nodes.
// served is the evaluation of the served model, if the round evaluated that, too. ok is false if no
// evaluation round is closed.
func (j *Job) Winner(spec *choirv1.JobSpec) (w Contender, served Evaluation, ok bool) {
	r := j.Closed(spec.Rounds + 1)
	if r == nil {
		return Contender{}, Evaluation{}, false
	}
	ids, evaluations := r.Candidates, r.Evaluation
	if last := len(ids) - 1; last > 0 && ids[last] == j.Served {
		ids, evaluations, served = ids[:last], evaluations[:last], evaluations[last]
	}
	at := slices.Index(ids, j.Best.Model) // its variants follow those of the last round's model
	switch {
	case !jobspec.ReleasesBest(spec) || at <= 0:
		return Contender{j.Trained, ids, evaluations}, served, true
	case evaluations[at].Better(jobspec.Task(spec), evaluations[0]):
		return Contender{j.Best.Round, ids[at:], evaluations[at:]}, served, true
	}
	return Contender{j.Trained, ids[:at], evaluations[:at]}, served, true
}

// mayRelease returns the float32 model for a release of a training round. ok is false if the job
// may not release that round. If both the last and the best round are possible, the evaluation
// round decides, in Apply. With a public set the leader decides, which evaluated both models on it.
func (j *Job) mayRelease(spec *choirv1.JobSpec, round uint64) (model Digest, ok bool) {
	switch {
	case round == j.Trained:
		return j.Model, true
	case round == j.Best.Round && round > 0 && jobspec.ReleasesBest(spec):
		return j.Best.Model, true
	}
	return Digest{}, false
}
