package audit

import (
	"cmp"
	"fmt"
	"slices"
)

// Values of RoundOpened.RoundKind.
const (
	roundStatistics = 1 // round 0, unless the job has no schema, and the first of a run anew
	roundTraining   = 2 // the following rounds
	roundEvaluation = 3 // the last round
)

// Bounds on the updates' weights, which prevent overflows of sums.
const (
	maxWeight      = 1 << 20 // largest weight of an update
	maxTotalWeight = 1 << 36 // largest sum of weights in a round
)

// jobHistory is the state of a job.
type jobHistory struct {
	spec          [32]byte
	ended         string              // its final state, empty while it runs
	paused        bool                // whether no round may open
	waiting       bool                // whether it waits until it is told to train again
	failed        bool                // whether it rests in the middle of a failed run
	served        [32]byte            // float32 model of the newest release with a published variant
	baseline      [32]byte            // float32 model of another job that it last had to beat
	resumedAt     int                 // number of the record that last made it train again
	stopping      bool                // whether it stops when its open round ends
	released      uint64              // last training round at the time of the last release
	hasStartModel bool                // whether it started from a given model, without statistics
	next          uint64              // number of the next round
	lastAttempt   uint32              // number of the last attempt at it, 0 if there was none
	last          *attemptHistory     // the last attempt opened, nil before the first
	model         [32]byte            // result of the last closed round, or the first round's start
	strategy      [32]byte            // strategy state after the last closed training round
	trained       uint64              // number of the last closed training round
	roundModels   map[uint64][32]byte // model of each closed training round
	candidates    [][32]byte          // candidates of the closed evaluation round; nil before it

	run           RunPlanned // of the present run; zero without one
	unplanned     bool       // whether a run has begun, and has neither a plan nor a round yet
	hasStatistics bool       // whether a statistics round has closed
	trials        int        // since the last ordinary run

	steps   []int32 // of the adaptive codec, in the last round that had some
	stepped uint64  // number of that round

	exempt map[string]*Enrolled // nodes that a write-off has left out, as they were enrolled then

	terms            *JobTerms      // nil in older logs
	update           *pendingUpdate // nil if there is none
	approved, halted bool           // by an officer
	limits           Limits         // of that approval
	// training rounds: submitted, added by operators, added by recurrence, and closed
	submitted, added, recurred, trainings uint64

	unmasked bool                // whether nodes may have unmasked round next
	fixed    map[string][]string // by node: its fixed set
	// whether its run has lost a sum that repeats, and so opens no further round
	mustFail bool
	// whether its rounds are InSets, and whether the next begins with new sets
	inSets, regroups bool
}

// phase is the progress of an attempt.
type phase int

const (
	phaseOpen phase = iota
	phaseCut
	phaseCharged
	phaseOver
)

// attemptHistory is the state of an attempt at a round.
type attemptHistory struct {
	*RoundOpened
	phase    phase
	batches  map[[32]byte]bool
	sum      [32]byte        // sum of the last batch
	accepted map[string]bool // nodes whose updates count
	goal     int             // number of updates after which no batch is accepted
	count    int             // with weight: of the updates that count so far
	weight   int64
	masks    *maskedAttempt
	void     bool
	stepped  bool              // whether its steps are recorded
	refused  map[string]string // reason of a node's last incident
}

func (a *attemptHistory) invites(node string) bool {
	_, ok := slices.BinarySearch(a.Cohort, node)
	return ok
}

func (h *history) submit(r *JobSubmitted) error {
	if h.jobs[r.Job] != nil {
		return fmt.Errorf("job %s was submitted twice", r.Job)
	}
	h.jobs[r.Job] = &jobHistory{spec: r.Spec, roundModels: map[uint64][32]byte{},
		fixed: map[string][]string{}}
	return nil
}

// runningJob returns a job that has not ended.
func (h *history) runningJob(job string) (*jobHistory, error) {
	j := h.jobs[job]
	if j == nil || j.ended != "" {
		return nil, fmt.Errorf("job %q does not run", job)
	}
	return j, nil
}

// idleJob returns a job that has not ended and has no open round.
func (h *history) idleJob(job string) (*jobHistory, error) {
	j, err := h.runningJob(job)
	if err == nil && j.last != nil && j.last.phase != phaseOver {
		err = fmt.Errorf("round %d of job %s is still open", j.last.Round, job)
	}
	return j, err
}

// findAttempt returns the job and its last attempt, if it is the named one and in one of the given
// phases.
func (h *history) findAttempt(
	what Record, job string, round uint64, attempt uint32, phases ...phase,
) (*jobHistory, *attemptHistory, error) {
	j, err := h.runningJob(job)
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", what.Kind(), err)
	}
	a := j.last
	if a == nil || a.Round != round || a.Attempt != attempt || a.phase == phaseOver {
		return nil, nil, fmt.Errorf("%v of round %d attempt %d of job %s, which is not open",
			what.Kind(), round, attempt, job)
	}
	if !slices.Contains(phases, a.phase) {
		return nil, nil, fmt.Errorf("%v of round %d of job %s is out of order: a round is opened, cut, charged, closed", what.Kind(), round, job)
	}
	return j, a, nil
}

// open checks the purpose of a round and its cohort.
func (h *history) open(r *RoundOpened) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	if j.paused || j.stopping {
		return fmt.Errorf("round %d of job %s opened while the job was paused or stopping",
			r.Round, r.Job)
	}
	if j.waiting {
		return fmt.Errorf("round %d of job %s opened while the job rested", r.Round, r.Job)
	}
	if j.unmasked {
		return fmt.Errorf("round %d of job %s opened, and nodes may have unmasked round %d, which is "+
			"neither closed nor void", r.Round, r.Job, j.last.Round)
	}
	if j.mustFail {
		return fmt.Errorf("round %d of job %s opened in a run that has lost the figures of round %d",
			r.Round, r.Job, j.last.Round)
	}
	if j.last == nil && !j.hasStartModel && r.Round == 1 && r.RoundKind == roundTraining {
		// without a statistics round, this is the job's first model
		j.next, j.model = 1, r.Model
	}
	if next := h.nextAttempt(j); r.Round != j.next || r.Attempt != next {
		return fmt.Errorf("round %d attempt %d of job %s opened, want round %d attempt %d",
			r.Round, r.Attempt, r.Job, j.next, next)
	}
	if err := j.checkRoundKind(r); err != nil {
		return fmt.Errorf("round %d of job %s: %w", r.Round, r.Job, err)
	}
	if err := cmp.Or(h.checkCohort(j, r), h.checkRoundAllowed(j, r)); err != nil {
		return fmt.Errorf("round %d of job %s: %w", r.Round, r.Job, err)
	}
	if j.regroups {
		j.fixed, j.regroups = map[string][]string{}, false
	}
	j.lastAttempt, j.unplanned = r.Attempt, false
	j.last = &attemptHistory{RoundOpened: r, batches: map[[32]byte]bool{}, accepted: map[string]bool{},
		refused: map[string]string{}, goal: int(r.Goal)}
	if _, masked := j.terms.Masking(); masked {
		j.last.masks = &maskedAttempt{}
	}
	return nil
}

// checkRoundKind checks the kind of a round and the model it starts from: first statistics, then
// training from the last round's model, then an evaluation.
func (j *jobHistory) checkRoundKind(r *RoundOpened) error {
	var want []uint8
	switch {
	case j.lastAttempt > 0:
		want = []uint8{j.last.RoundKind}
	case r.Round == j.run.Began:
		want = []uint8{roundStatistics}
	case j.candidates != nil: // nothing follows the evaluation
	case j.trained == 0 && !j.hasStartModel, j.run.Began > 0 && j.trained <= j.run.Began:
		want = []uint8{roundTraining}
	default:
		want = []uint8{roundTraining, roundEvaluation}
	}
	if !slices.Contains(want, r.RoundKind) {
		return fmt.Errorf("a round of kind %d is not allowed here", r.RoundKind)
	}
	var from [32]byte
	if r.RoundKind == roundTraining {
		from = j.model
	}
	if r.Model != from {
		return fmt.Errorf("it does not start from the model that the round before it made")
	}
	if r.RoundKind == roundTraining && r.Model == [32]byte{} {
		return fmt.Errorf("it names no model to start from")
	}
	var left [32]byte
	if r.RoundKind == roundTraining {
		left = j.strategy
	}
	if r.Strategy != left {
		return fmt.Errorf("it does not start from the strategy's state after the last round")
	}
	if (r.RoundKind == roundEvaluation) != (len(r.Candidates) > 0) {
		return fmt.Errorf("%d candidates in a round of kind %d", len(r.Candidates), r.RoundKind)
	}
	if len(r.Candidates) > 0 && r.Candidates[0] != j.model {
		return fmt.Errorf("its first candidate is not the model that training made")
	}
	return nil
}

func (h *history) checkCohort(j *jobHistory, r *RoundOpened) error {
	if !ascending(r.Cohort, func(name string) string { return name }) {
		return fmt.Errorf("its cohort is not a sorted set")
	}
	for _, n := range r.Cohort {
		if h.nodes[n] == nil || h.revoked[n] {
			return fmt.Errorf("its cohort names node %s, which is not enrolled, or revoked", n)
		}
	}
	if r.MinimumCohort < 1 || r.Goal < r.MinimumCohort || uint64(r.Goal) > uint64(len(r.Cohort)) {
		return fmt.Errorf("its goal is %d of a cohort of %d, the minimum is %d",
			r.Goal, len(r.Cohort), r.MinimumCohort)
	}
	if j.terms == nil && j.last != nil && r.MinimumCohort != j.last.MinimumCohort {
		return fmt.Errorf("its minimum cohort is %d, that of the round before %d",
			r.MinimumCohort, j.last.MinimumCohort)
	}
	return nil
}

// accept counts the updates of a batch.
func (h *history) accept(r *BatchAccepted) error {
	_, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen)
	switch {
	case err != nil:
		return err
	case a.batches[r.Batch]:
		return fmt.Errorf("round %d of job %s accepts one batch twice", r.Round, r.Job)
	case len(a.accepted) >= a.goal:
		return fmt.Errorf("round %d of job %s accepts a batch beyond its goal of %d",
			r.Round, r.Job, a.goal)
	case len(r.Accepted) == 0:
		return fmt.Errorf("round %d of job %s accepts an empty batch", r.Round, r.Job)
	case h.keys[r.Coordinator] == nil:
		return fmt.Errorf("round %d of job %s accepts a batch of %s, which is not a coordinator",
			r.Round, r.Job, r.Coordinator)
	case !ascending(r.Accepted, func(u Accepted) string { return u.Node }):
		return fmt.Errorf("round %d of job %s accepts a batch whose nodes are not a sorted set",
			r.Round, r.Job)
	}
	a.batches[r.Batch], a.sum = true, r.Sum
	for _, u := range r.Accepted {
		if err := h.count(a, u); err != nil {
			return fmt.Errorf("round %d of job %s counts node %s: %w", r.Round, r.Job, u.Node, err)
		}
	}
	return a.markSurvivors(r)
}

// count counts one update.
func (h *history) count(a *attemptHistory, u Accepted) error {
	switch {
	case !a.invites(u.Node):
		return fmt.Errorf("it is not in the cohort")
	case h.revoked[u.Node]:
		return fmt.Errorf("it was revoked")
	case a.accepted[u.Node]:
		return fmt.Errorf("it is counted already")
	case h.updates[u.Update]:
		return fmt.Errorf("its update is counted already")
	case u.Weight < 1 || u.Weight > maxWeight:
		return fmt.Errorf("weight %d is outside [1, %d]", u.Weight, maxWeight)
	case a.weight+u.Weight > maxTotalWeight:
		return fmt.Errorf("the round's weight passes %d", int64(maxTotalWeight))
	}
	a.accepted[u.Node], h.updates[u.Update] = true, true
	a.count, a.weight = a.count+1, a.weight+u.Weight
	return nil
}

// checkCounts checks the counts in a record against the accepted batches.
func (a *attemptHistory) checkCounts(r Record, count uint64, weight int64) error {
	if count != uint64(a.count) || weight != a.weight {
		return fmt.Errorf("%v of round %d of job %s: it counts %d updates of weight %d, the accepted batches hold %d of %d",
			r.Kind(), a.Round, a.Job, count, weight, a.count, a.weight)
	}
	return nil
}

func (h *history) cut(r *RoundCut) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen)
	if err != nil {
		return err
	}
	if len(a.accepted) < int(a.MinimumCohort) {
		return fmt.Errorf("round %d of job %s was cut with %d updates, its minimum cohort is %d", a.Round,
			a.Job, len(a.accepted), a.MinimumCohort)
	}
	a.phase = phaseCut
	return cmp.Or(j.checkViable(r), a.checkCounts(r, r.Count, r.Weight))
}

func (h *history) charge(r *Charged) error {
	_, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseCut)
	if err != nil {
		return err
	}
	a.phase = phaseCharged
	return cmp.Or(a.checkStep(r, stepConfirmed), a.checkCounts(r, r.Nodes, a.weight))
}

// close checks the results of a round against its batches. The sum can be checked only if there was
// a single batch, without masks.
func (h *history) close(r *RoundClosed) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseCharged)
	if err != nil {
		return err
	}
	if err := cmp.Or(a.checkStep(r, stepCounted), a.checkCounts(r, r.Count, r.Weight)); err != nil {
		return err
	}
	if len(a.batches) == 1 && a.masks == nil && r.Sum != a.sum {
		return fmt.Errorf("round %d of job %s closed with another sum than that of its only batch",
			r.Round, r.Job)
	}
	if m := a.masks; m != nil && m.inSets && !m.evaluated && r.EvalExamples != 0 {
		return a.errorf(r, "it has an evaluation of no whole set")
	}
	none := [32]byte{}
	if (r.Model != none) != (a.RoundKind != roundEvaluation && !j.terms.IsQuery()) ||
		(r.Statistics != none) != (a.RoundKind == roundStatistics) {
		return fmt.Errorf("round %d of job %s closed with results that a round of kind %d does not have",
			r.Round,
			r.Job, a.RoundKind)
	}
	if r.Strategy != none && a.RoundKind != roundTraining {
		return fmt.Errorf("round %d of job %s closed with a strategy's state, which a round of kind %d does not have", r.Round, r.Job, a.RoundKind)
	}
	if r.Shadow != none && a.RoundKind != roundTraining {
		return fmt.Errorf("round %d of job %s closed with a shadow, which a round of kind %d does not "+
			"have", r.Round, r.Job, a.RoundKind)
	}
	if r.EvalCorrect < 0 || r.EvalCorrect > r.EvalExamples || r.EvalLoss < 0 ||
		a.RoundKind == roundStatistics && r.EvalExamples != 0 {
		return fmt.Errorf("round %d of job %s closed with %d of %d examples correct and a loss of %d",
			r.Round, r.Job, r.EvalCorrect, r.EvalExamples, r.EvalLoss)
	}
	if a.RoundKind == roundEvaluation {
		j.candidates = a.Candidates
	} else {
		j.model = r.Model
	}
	if a.RoundKind == roundTraining {
		j.trained, j.strategy, j.roundModels[r.Round] = r.Round, r.Strategy, r.Model
		j.trainings++
	}
	a.phase, j.hasStatistics = phaseOver, j.hasStatistics || a.RoundKind == roundStatistics
	j.next, j.lastAttempt, j.unmasked = j.next+1, 0, false
	h.closed++
	return nil
}

// abandon ends an attempt in any phase. Its updates no longer count.
func (h *history) abandon(r *RoundAbandoned) error {
	_, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen, phaseCut, phaseCharged)
	if err != nil {
		return err
	}
	a.phase = phaseOver
	return nil
}

// mayRelease reports whether the model of a round may be released: that of the last training round,
// or an earlier one that the evaluation also measured. Measurements by coordinators on a public set
// are not in the records.
func (j *jobHistory) mayRelease(round uint64) bool {
	model, made := j.roundModels[round]
	return made && (round == j.trained || j.candidates == nil ||
		slices.Contains(j.candidates[1:], model))
}

// wasEvaluated reports whether the evaluation round measured exactly these variants of the round's
// model. If it measured the models of two rounds, the variants of the last one come first.
func (j *jobHistory) wasEvaluated(round uint64, variants []Variant) bool {
	from := 0
	if round != j.trained {
		from = 1 + slices.Index(j.candidates[1:], j.roundModels[round])
	}
	own := j.candidates[from:]
	if last := len(own) - 1; last > 0 && own[last] == j.baseline {
		own = own[:last]
	}
	if other := slices.IndexFunc(own[1:], j.madeByRound); other >= 0 {
		own = own[:1+other]
	}
	return slices.EqualFunc(variants, own, func(v Variant, c [32]byte) bool { return v.Blob == c })
}

// madeByRound reports whether a training round made the model.
func (j *jobHistory) madeByRound(model [32]byte) bool {
	for _, m := range j.roundModels {
		if m == model {
			return true
		}
	}
	return false
}

// release checks that a training round made the published model, and that the evaluation round
// measured its variants.
func (h *history) release(r *Released) error {
	defer func() { h.announced = nil }()
	if a := h.announced; a != nil && (r.Model != a.Model || r.Version != a.Version) {
		return fmt.Errorf("release %d of model %s follows the rollout of release %d of model %s",
			r.Version, r.Model, a.Version, a.Model)
	} else if a != nil && a.From > 0 {
		return h.checkRerelease(a, r)
	}
	j, err := h.idleJob(r.Job)
	switch {
	case err != nil:
		return fmt.Errorf("%v: %w", r.Kind(), err)
	case j.paused || j.stopping:
		return fmt.Errorf("job %s released while it was paused or stopping", r.Job)
	case j.halted:
		return fmt.Errorf("job %s released after an officer halted it", r.Job)
	case j.released > 0 && j.released == j.trained:
		return fmt.Errorf("job %s released twice", r.Job)
	case r.Version != h.nextRelease(r.Model):
		return fmt.Errorf("release %d of model %s does not follow %d",
			r.Version, r.Model, h.models[r.Model])
	case !j.mayRelease(r.Round):
		return fmt.Errorf("release %d of model %s is of round %d of job %s, whose last training round is %d", r.Version, r.Model, r.Round, r.Job, j.trained)
	case len(r.Variants) == 0 || r.Variants[0].Blob != j.roundModels[r.Round]:
		return fmt.Errorf("release %d of model %s does not begin with the model that round %d made",
			r.Version, r.Model, r.Round)
	case j.candidates != nil && !j.wasEvaluated(r.Round, r.Variants):
		return fmt.Errorf("release %d of model %s: its variants are not those that were evaluated",
			r.Version, r.Model)
	}
	for i, v := range r.Variants {
		if slices.ContainsFunc(r.Variants[:i], func(o Variant) bool { return o.Name == v.Name }) {
			return fmt.Errorf("release %d of model %s names variant %s twice", r.Version, r.Model, v.Name)
		}
		if v.Published != (v.Reason == "") {
			return fmt.Errorf("release %d of model %s: variant %s missed its gate and was published, or was withheld for no reason", r.Version, r.Model, v.Name)
		}
	}
	j.released = j.trained
	h.recordRelease(r)
	return h.checkReleaseAllowed(r)
}

func (h *history) endJob(r *JobEnded) error {
	j, err := h.idleJob(r.Job)
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	switch r.State {
	case "failed":
	case "finished":
		if j.paused || j.stopping {
			return fmt.Errorf("job %s finished while it was paused or stopping", r.Job)
		}
	case "stopped":
		if !j.stopping {
			return fmt.Errorf("job %s stopped without a request", r.Job)
		}
	default:
		return fmt.Errorf("job %s ended as %q, which is neither finished, failed nor stopped",
			r.Job, r.State)
	}
	j.ended, j.paused, j.stopping = r.State, false, false
	return nil
}

// control checks an operator's action on a job. An action without an effect is not recorded.
func (h *history) control(r *JobControlled) error {
	j := h.jobs[r.Job]
	if j == nil {
		return fmt.Errorf("%v: there is no job %q", r.Kind(), r.Job)
	}
	allowed, failed := r.Rounds == 0, false
	switch r.Action {
	case ActionFail:
		allowed = allowed && j.fail()
	case ActionRetry:
		allowed = allowed && j.retry()
	case "pause":
		allowed = allowed && j.ended == "" && !j.paused && !j.stopping
		j.paused = true
	case "resume":
		allowed = allowed && j.ended == "" && j.paused && !j.stopping
		j.paused = false
	case "stop":
		allowed = allowed && j.ended == "" && !j.stopping
		j.stopping = true
	case "continue":
		allowed = j.ended == "stopped" || j.ended == "failed" || j.ended == "finished" && r.Rounds > 0
		allowed = allowed && !j.halted && !j.unmasked
		j.addRounds(r.Rounds)
		j.continueJob(r.Rounds)
	case "early": // the job ends after its present training round
		allowed = allowed && j.ended == "" && j.trained > 0 && j.last.phase == phaseOver &&
			j.last.RoundKind == roundTraining
	case "rest": // after a release, or without one if the served model is better or rounds were void
		evaluable := !j.paused && !j.stopping && (j.trained > 0 || j.hasStartModel)
		allowed = allowed && j.ended == "" && !j.waiting &&
			(j.last == nil || j.last.phase == phaseOver) && (evaluable || j.last != nil && j.last.void)
		j.waiting = true
	case "again", "onward": // from the served release, or from the job's last model
		allowed = j.ended == "" && !j.paused && !j.stopping && j.waiting && r.Rounds > 0 &&
			j.recur(r.Rounds)
		failed = j.dropFailedRun()
		j.continueJob(r.Rounds)
		if r.Action == "again" {
			j.startFromServed()
		}
		j.resumedAt, j.unplanned = len(h.before), true
	case "keep": // only the number of models that coordinators keep changes
	case ActionRegroup:
		allowed = allowed && j.isOrGetsMasked()
		j.regroups, j.approved = true, false
	case "delete":
		allowed = allowed && j.ended != ""
	default:
		allowed = false
	}
	if !allowed {
		return fmt.Errorf("job %s was told to %q with %d more rounds, which was not possible at that time",
			r.Job, r.Action, r.Rounds)
	}
	// after a run that failed before its first round, the next has the same rounds
	changed := r.Spec != j.spec || failed
	if changed != (r.Rounds > 0 || r.Action == "early") {
		return fmt.Errorf("job %s was told to %q with %d more rounds; its specification must change exactly if its rounds do", r.Job, r.Action, r.Rounds)
	}
	j.spec = r.Spec
	return nil
}

// startFromServed makes the next round start from the newest release. If the last round made
// another model, the strategy's state is reset.
func (j *jobHistory) startFromServed() {
	if j.served != [32]byte{} && j.served != j.model {
		j.model, j.strategy = j.served, [32]byte{}
	}
}

// continueJob lets a job continue. With additional rounds the evaluation is over: its number is
// used, whether or not it measured anything.
func (j *jobHistory) continueJob(rounds uint64) {
	j.ended = ""
	if rounds > 0 {
		j.waiting, j.failed = false, false
	}
	if rounds == 0 || j.last == nil || j.last.RoundKind != roundEvaluation {
		return
	}
	j.candidates = nil
	j.next, j.lastAttempt = j.last.Round+1, 0
}
