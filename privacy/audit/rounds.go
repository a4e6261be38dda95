package audit

import (
	"cmp"
	"fmt"
	"slices"
)

// Values of RoundOpened.RoundKind.
const (
	// roundStatistics computes column statistics. It is round 0 of a job with a schema, and the
	// first round of a run that starts from scratch.
	roundStatistics = 1
	roundTraining   = 2 // trains the model
	roundEvaluation = 3 // measures the candidate models after training
)

// Limits on the weights of updates. They prevent sums from overflowing.
const (
	maxWeight      = 1 << 20 // largest weight of an update
	maxTotalWeight = 1 << 36 // largest sum of weights in a round
)

// jobHistory is the state of a job.
type jobHistory struct {
	spec    [32]byte
	ended   string // final state; empty until the job ends
	paused  bool   // true while the job is paused and may open no round
	waiting bool   // true while the job is idle, waiting for its next run
	failed  bool   // true after a run has failed, until the job retries it or starts a new run
	// served is the digest of the float32 model of the job's newest release. Releases without a
	// published variant are ignored.
	served [32]byte
	// unapproved lists the job's releases that were held after its last approval.
	unapproved []uint64
	// baseline is the digest of the float32 model that this job must outperform. Another job
	// released that model; see the Baseline record.
	baseline  [32]byte
	resumedAt int  // index of the record that started the latest run
	stopping  bool // true if the job stops when its open round ends
	// `released` is the number of the last training round that closed before the job's latest
	// release.
	released uint64
	// hasStartModel is true if the job started from an existing model (see StartModel) and
	// therefore skipped the statistics round.
	hasStartModel bool
	next          uint64 // number of the next round
	// lastAttempt is the number of the latest attempt at the job's current round (`next`). It is 0
	// if that round has not been attempted.
	lastAttempt uint32
	last        *attemptHistory     // most recently opened attempt; nil before the first
	model       [32]byte            // result of the last closed round, or the initial model
	strategy    [32]byte            // strategy state after the last closed training round
	trained     uint64              // number of the last closed training round
	roundModels map[uint64][32]byte // model of each closed training round
	// candidates holds the digests of the models that the evaluation round measured. It is nil
	// until that round closes.
	candidates [][32]byte

	run RunPlanned // plan of the current run; zero if there is none
	// `unplanned` is true while the job may still get a RunPlanned record. It becomes true when a
	// run starts. It becomes false when that record appears or the run's first round opens.
	unplanned     bool
	hasStatistics bool // whether a statistics round has closed
	backtesting   bool // true until the job's backtest ends; see Scope.Backtest
	trials        int  // number of trials since the last ordinary run

	steps   []int32 // steps holds the quantisation step sizes from the job's latest RoundSteps record.
	stepped uint64  // stepped is the round number in the job's latest RoundSteps record.

	// `exempt` holds the nodes that the job may not invite until they re-enrol, each with its old
	// enrolment record. After a restore from a backup, a job charges privacy budget to nodes for
	// the rounds that may have been lost. The nodes listed here were not charged.
	exempt map[string]*Enrolled

	terms            *JobTerms      // nil if the job predates protocol version 2
	update           *pendingUpdate // pending change of the job's terms, or nil
	approved, halted bool           // whether an officer has approved or halted the job
	// limits holds the limits of the officer's current approval: when it expires, and how many
	// rounds may be added.
	limits Limits
	// These fields count training rounds:
	//
	//   - submitted: rounds in the job's original terms
	//   - added: rounds that operators added later
	//   - recurred: rounds that later runs of a recurring job added
	//   - trainings: rounds that have closed
	submitted, added, recurred, trainings uint64

	// unmasked is true if the sum of the current round may have been unmasked, but the round is not
	// yet closed or void. No new attempt may open in this state.
	unmasked bool
	fixed    map[string][]string // the fixed set that each node belongs to
	// mustFail is true if the current run may open no further round. This happens after a void
	// round if the next round would compute the same sum again.
	mustFail bool
	// inSets is true once the job's masked rounds sum over fixed sets of nodes. `regroups` is true
	// if a person has requested new fixed sets. The existing sets are then discarded when the next
	// round opens.
	inSets, regroups bool

	partial *attemptHistory // last attempt that closed without a result; see SumAdded
}

// phase is the stage that an attempt has reached.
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
	sum      [32]byte        // digest of the sum of the last accepted batch of updates
	admitted map[string]bool // devices that joined the cohort after the round opened
	accepted map[string]bool // nodes whose updates were accepted
	// goal is the number of updates that the attempt waits for. No further batch is accepted once
	// it is reached.
	goal    int
	count   int // number of updates accepted so far; `weight` is the sum of their weights
	weight  int64
	masks   *maskedAttempt
	added   *SumAdded
	void    bool
	stepped bool              // true once the attempt has a RoundSteps record
	refused map[string]string // for each node, the reason given in its last incident record
}

func (a *attemptHistory) invites(node string) bool {
	_, ok := slices.BinarySearch(a.Cohort, node)
	return ok || a.admitted[node]
}

func (h *history) submit(r *JobSubmitted) error {
	if h.jobs[r.Job] != nil {
		return fmt.Errorf("job %s was submitted twice", r.Job)
	}
	h.jobs[r.Job] = &jobHistory{spec: r.Spec, roundModels: map[uint64][32]byte{},
		fixed: map[string][]string{}}
	return nil
}

// runningJob returns the named job, or an error if the job does not exist or has ended.
func (h *history) runningJob(job string) (*jobHistory, error) {
	j := h.jobs[job]
	if j == nil || j.ended != "" {
		return nil, fmt.Errorf("job %q is not running", job)
	}
	return j, nil
}

// idleJob is like runningJob, but also returns an error if the job has an open round.
func (h *history) idleJob(job string) (*jobHistory, error) {
	j, err := h.runningJob(job)
	if err == nil && j.last != nil && j.last.phase != phaseOver {
		err = fmt.Errorf("round %d of job %s is still open", j.last.Round, job)
	}
	return j, err
}

// findAttempt returns the job and its latest attempt. It returns an error unless that attempt has
// the given round and attempt numbers and is in one of the given phases.
func (h *history) findAttempt(
	what Record, job string, round uint64, attempt uint32, phases ...phase,
) (*jobHistory, *attemptHistory, error) {
	j, err := h.runningJob(job)
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", what.Kind(), err)
	}
	a := j.last
	if a == nil || a.Round != round || a.Attempt != attempt || a.phase == phaseOver {
		return nil, nil, fmt.Errorf("unexpected \"%v\" record for round %d attempt %d of job %s, which "+
			"is not open",
			what.Kind(), round, attempt, job)
	}
	if !slices.Contains(phases, a.phase) {
		return nil, nil, fmt.Errorf("\"%v\" record for round %d of job %s is out of order: a round "+
			"must be opened, cut (stop accepting updates), charged and closed, in that order",
			what.Kind(), round, job)
	}
	return j, a, nil
}

// open checks a RoundOpened record: the job must be allowed to open a round, and the round's
// number, kind and cohort must be valid.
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
		return fmt.Errorf("round %d of job %s opened while the job was idle", r.Round, r.Job)
	}
	if j.unmasked {
		return fmt.Errorf("round %d of job %s opened too early: round %d may have been unmasked, so it "+
			"must first be closed or marked void", r.Round, r.Job, j.last.Round)
	}
	if j.mustFail {
		return fmt.Errorf("round %d of job %s opened, but the run should have failed because the "+
			"result of round %d was lost",
			r.Round, r.Job, j.last.Round)
	}
	if j.last == nil && !j.hasStartModel && r.Round == 1 && r.RoundKind == roundTraining {
		// This job has no statistics round and no StartModel record, so it starts at round 1. Take
		// its initial model from the record that opens this round.
		j.next, j.model = 1, r.Model
	}
	if next := h.nextAttempt(j); r.Round != j.next || r.Attempt != next {
		return fmt.Errorf("round %d attempt %d of job %s opened; expected round %d attempt %d",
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
	j.followMoves(h.replaced)
	j.lastAttempt, j.unplanned = r.Attempt, false
	j.last = &attemptHistory{RoundOpened: r, batches: map[[32]byte]bool{}, accepted: map[string]bool{},
		refused: map[string]string{}, goal: int(r.Goal)}
	if _, masked := j.terms.Masking(); masked {
		j.last.masks = &maskedAttempt{}
	}
	return nil
}

// checkRoundKind checks the kind of a round and the model that it starts from. The statistics round
// comes first, then training rounds that each start from the previous round's model, then an
// evaluation round.
func (j *jobHistory) checkRoundKind(r *RoundOpened) error {
	var want []uint8
	switch {
	case j.lastAttempt > 0:
		want = []uint8{j.last.RoundKind}
	case r.Round == j.run.Began:
		want = []uint8{roundStatistics}
	case j.candidates != nil: // No round may follow a closed evaluation round.
	case j.trained == 0 && !j.hasStartModel, j.run.Began > 0 && j.trained <= j.run.Began:
		want = []uint8{roundTraining}
	default:
		want = []uint8{roundTraining, roundEvaluation}
	}
	if !slices.Contains(want, r.RoundKind) {
		return fmt.Errorf("a round of kind %d is not allowed at this point in the job", r.RoundKind)
	}
	var from [32]byte
	if r.RoundKind == roundTraining {
		from = j.model
	}
	if r.Model != from {
		return fmt.Errorf("the round does not start from the previous round's model")
	}
	if r.RoundKind == roundTraining && r.Model == [32]byte{} {
		return fmt.Errorf("the training round has no model to start from")
	}
	var left [32]byte
	if r.RoundKind == roundTraining {
		left = j.strategy
	}
	if r.Strategy != left {
		return fmt.Errorf("the round does not start from the previous round's strategy state")
	}
	if (r.RoundKind == roundEvaluation) != (len(r.Candidates) > 0) {
		return fmt.Errorf("%d candidate models are listed in a round of kind %d; an evaluation round "+
			"must have candidates, and other rounds must have none",
			len(r.Candidates), r.RoundKind)
	}
	if len(r.Candidates) > 0 && r.Candidates[0] != j.model {
		return fmt.Errorf("the first candidate is not the model that training produced")
	}
	return nil
}

func (h *history) checkCohort(j *jobHistory, r *RoundOpened) error {
	if !ascending(r.Cohort, func(name string) string { return name }) {
		return fmt.Errorf("the cohort is not sorted or contains duplicates")
	}
	for _, n := range r.Cohort {
		if h.nodes[n] == nil || h.revoked[n] {
			return fmt.Errorf("the cohort contains node %s, which is revoked or not enrolled", n)
		}
	}
	reachable := uint64(r.Goal) <= uint64(len(r.Cohort)) || j.terms.checksIn()
	if r.MinimumCohort < 1 || r.Goal < r.MinimumCohort || !reachable {
		return fmt.Errorf("the goal is %d updates, the cohort has %d nodes and the minimum cohort is "+
			"%d; expected 1 <= minimum cohort <= goal <= cohort size",
			r.Goal, len(r.Cohort), r.MinimumCohort)
	}
	if j.terms == nil && j.last != nil && r.MinimumCohort != j.last.MinimumCohort {
		return fmt.Errorf("the minimum cohort is %d, but was %d in the previous round",
			r.MinimumCohort, j.last.MinimumCohort)
	}
	return j.checkPopulation(r.Cohort)
}

// accept checks a BatchAccepted record and adds its updates to the attempt's totals.
func (h *history) accept(r *BatchAccepted) error {
	_, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen)
	switch {
	case err != nil:
		return err
	case a.batches[r.Batch]:
		return fmt.Errorf("round %d of job %s accepts the same batch twice", r.Round, r.Job)
	case len(a.accepted) >= a.goal:
		return fmt.Errorf("round %d of job %s accepts a batch after reaching its goal of %d updates",
			r.Round, r.Job, a.goal)
	case len(r.Accepted) == 0:
		return fmt.Errorf("round %d of job %s accepts an empty batch", r.Round, r.Job)
	case h.keys[r.Coordinator] == nil:
		return fmt.Errorf("round %d of job %s accepts a batch from %s, which is not a coordinator",
			r.Round, r.Job, r.Coordinator)
	case !ascending(r.Accepted, func(u Accepted) string { return u.Node }):
		return fmt.Errorf("round %d of job %s accepts a batch whose nodes are not sorted or contain "+
			"duplicates",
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

// count checks one update and adds it to the attempt's totals.
func (h *history) count(a *attemptHistory, u Accepted) error {
	switch {
	case !a.invites(u.Node):
		return fmt.Errorf("the node is not in the cohort")
	case h.revoked[u.Node]:
		return fmt.Errorf("the node was revoked")
	case a.accepted[u.Node]:
		return fmt.Errorf("the node was already counted")
	case h.updates[u.Update]:
		return fmt.Errorf("the node's update was already counted")
	case u.Weight < 1 || u.Weight > maxWeight:
		return fmt.Errorf("weight %d is outside [1, %d]", u.Weight, maxWeight)
	case a.weight+u.Weight > maxTotalWeight:
		return fmt.Errorf("the round's total weight exceeds %d", int64(maxTotalWeight))
	}
	a.accepted[u.Node], h.updates[u.Update] = true, true
	a.count, a.weight = a.count+1, a.weight+u.Weight
	return nil
}

// checkCounts checks that the number of updates and the total weight in a record match the batches
// that the attempt accepted.
func (a *attemptHistory) checkCounts(r Record, count uint64, weight int64) error {
	if count != uint64(a.count) || weight != a.weight {
		return fmt.Errorf("\"%v\" record for round %d of job %s: the record has %d updates with total "+
			"weight %d, but the accepted batches have %d with total weight %d",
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
		return fmt.Errorf("round %d of job %s stopped accepting updates when it had %d, but its "+
			"minimum cohort is %d",
			a.Round,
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

// close checks a RoundClosed record against the batches of updates that the round accepted. The log
// holds only the digests of sums, and digests cannot be added. The round's sum is therefore checked
// only if the round has a single batch and does not use secure aggregation. A batch of devices has
// no sum of its own.
func (h *history) close(r *RoundClosed) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseCharged)
	if err != nil {
		return err
	}
	if err := cmp.Or(a.checkStep(r, stepCounted), a.checkCounts(r, r.Count, r.Weight)); err != nil {
		return err
	}
	if a.added != nil && a.added.Partial {
		return j.closePartial(r)
	}
	if len(a.batches) == 1 && a.masks == nil && !j.terms.forDevices() && r.Sum != a.sum {
		return fmt.Errorf("round %d of job %s closed with a sum that differs from the sum of its "+
			"only batch",
			r.Round, r.Job)
	}
	if m := a.masks; m != nil && m.inSets && !m.evaluated && r.EvalExamples != 0 {
		return a.errorf(r, "the record contains an evaluation, but no complete fixed set was evaluated")
	}
	none := [32]byte{}
	if (r.Model != none) != (a.RoundKind != roundEvaluation && !j.terms.IsQuery()) ||
		(r.Statistics != none) != (a.RoundKind == roundStatistics) {
		return fmt.Errorf("round %d of job %s closed with the wrong results for a round of kind %d",
			r.Round,
			r.Job, a.RoundKind)
	}
	if r.Strategy != none && a.RoundKind != roundTraining {
		return fmt.Errorf("round %d of job %s closed with a strategy state, which is not allowed in a "+
			"round of kind %d", r.Round, r.Job, a.RoundKind)
	}
	if r.Shadow != none && a.RoundKind != roundTraining {
		return fmt.Errorf("round %d of job %s closed with a rounded copy of the model, which is not "+
			"allowed in a round of kind %d", r.Round, r.Job, a.RoundKind)
	}
	if r.EvalCorrect < 0 || r.EvalCorrect > r.EvalExamples || r.EvalLoss < 0 ||
		a.RoundKind == roundStatistics && r.EvalExamples != 0 {
		return fmt.Errorf("round %d of job %s closed with an invalid evaluation: %d of %d examples "+
			"correct and a loss of %d",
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

// abandon ends an attempt without a result, whichever phase it has reached. The attempt's updates
// are discarded.
func (h *history) abandon(r *RoundAbandoned) error {
	j, a, err := h.findAttempt(r, r.Job, r.Round, r.Attempt, phaseOpen, phaseCut, phaseCharged)
	if err != nil {
		return err
	}
	a.phase, j.unmasked = phaseOver, j.unmasked && !j.usesRowsOnce() && !j.sumsDifferences()
	return nil
}

// mayRelease reports whether the model of the given training round may be released. The last
// training round's model is always allowed. If the job had an evaluation round, an earlier model is
// allowed only if the evaluation round measured it.
//
// Without an evaluation round, any earlier model is allowed. The coordinators may have chosen it on
// a public validation set, and the log does not record such measurements.
func (j *jobHistory) mayRelease(round uint64) bool {
	model, made := j.roundModels[round]
	return made && (round == j.trained || j.candidates == nil ||
		slices.Contains(j.candidates[1:], model))
}

// wasEvaluated reports whether the given variants are exactly those that the evaluation round
// measured for the model of training round `round`. An evaluation round may measure the models of
// two training rounds. In that case, j.candidates lists the variants of the later model first.
// `rival` is true if the last candidate is a release, with which the release gate compares the model.
func (j *jobHistory) wasEvaluated(round uint64, variants []Variant, rival bool) bool {
	from := 0
	if round != j.trained {
		from = 1 + slices.Index(j.candidates[1:], j.roundModels[round])
	}
	own := j.candidates[from:]
	if last := len(own) - 1; last > 0 && (rival || own[last] == j.baseline) {
		own = own[:last]
	}
	if other := slices.IndexFunc(own[1:], j.madeByRound); other >= 0 {
		own = own[:1+other]
	}
	return slices.EqualFunc(variants, own, func(v Variant, c [32]byte) bool { return v.Blob == c })
}

// madeByRound reports whether a training round produced the model.
func (j *jobHistory) madeByRound(model [32]byte) bool {
	for _, m := range j.roundModels {
		if m == model {
			return true
		}
	}
	return false
}

// release checks a Released record. The model must come from a training round, and the evaluation
// round must have measured the model's variants.
func (h *history) release(r *Released) error {
	defer func() { h.announced = nil }()
	if a := h.announced; a != nil && (r.Model != a.Model || r.Version != a.Version) {
		return fmt.Errorf("release %d of model %s does not match the preceding rollout, which is for "+
			"release %d of model %s",
			r.Version, r.Model, a.Version, a.Model)
	} else if a != nil && a.From > 0 {
		return h.checkRerelease(a, r)
	}
	j, err := h.idleJob(r.Job)
	switch {
	case err != nil:
		return fmt.Errorf("%v: %w", r.Kind(), err)
	case j.paused || j.stopping:
		return fmt.Errorf("job %s created a release while it was paused or stopping", r.Job)
	case j.halted:
		return fmt.Errorf("job %s created a release after an officer halted it", r.Job)
	case j.backtesting:
		return fmt.Errorf("job %s created a release during its backtest", r.Job)
	case j.released > 0 && j.released == j.trained:
		return fmt.Errorf("job %s created two releases without training in between", r.Job)
	case r.Version != h.nextRelease(r.Model):
		return fmt.Errorf("release %d of model %s is not the next version after %d",
			r.Version, r.Model, h.models[r.Model])
	case !j.mayRelease(r.Round):
		return fmt.Errorf("release %d of model %s is from round %d of job %s, but the job's last "+
			"training round is %d", r.Version, r.Model, r.Round, r.Job, j.trained)
	case len(r.Variants) == 0 || r.Variants[0].Blob != j.roundModels[r.Round]:
		return fmt.Errorf("the first variant of release %d of model %s is not the model that round %d "+
			"produced",
			r.Version, r.Model, r.Round)
	case j.candidates != nil && !j.wasEvaluated(r.Round, r.Variants, h.releasedFiles[j.candidates[len(j.candidates)-1]]):
		return fmt.Errorf("release %d of model %s: the variants differ from those that were evaluated",
			r.Version, r.Model)
	}
	for i, v := range r.Variants {
		if slices.ContainsFunc(r.Variants[:i], func(o Variant) bool { return o.Name == v.Name }) {
			return fmt.Errorf("release %d of model %s names variant %s twice", r.Version, r.Model, v.Name)
		}
		if v.Published != (v.Reason == "") {
			return fmt.Errorf("release %d of model %s: variant %s was published despite failing its "+
				"quality gate, or was withheld without a reason", r.Version, r.Model, v.Name)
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
			return fmt.Errorf("job %s stopped although no stop was requested", r.Job)
		}
	default:
		return fmt.Errorf("job %s ended in state %q; expected finished, failed or stopped",
			r.Job, r.State)
	}
	j.ended, j.paused, j.stopping = r.State, false, false
	return nil
}

// control checks and applies the record of an action on a job, such as pausing or resuming it. It
// rejects an action that has no effect, because coordinators never record such an action.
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
	case ActionBacktested:
		allowed = j.endBacktest(r.Rounds)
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
	case "early": // early stopping: the job ends after its current training round
		allowed = allowed && j.ended == "" && j.trained > 0 && j.last.phase == phaseOver &&
			j.last.RoundKind == roundTraining
	// A run has ended, and the job waits for its next run. The run need not have made a release:
	// the served model may have been better, or the run's rounds may have been void.
	case "rest":
		evaluable := !j.paused && !j.stopping && (j.trained > 0 || j.hasStartModel)
		allowed = allowed && j.ended == "" && !j.waiting &&
			(j.last == nil || j.last.phase == phaseOver) && (evaluable || j.last != nil && j.last.void)
		j.waiting = true
	// A new run starts. With the action "again", it starts from the served release. With "onward",
	// it starts from the job's last model.
	case "again", "onward":
		allowed = j.ended == "" && !j.paused && !j.stopping && j.waiting && r.Rounds > 0 &&
			j.recur(r.Rounds)
		failed = j.dropFailedRun()
		j.continueJob(r.Rounds)
		if r.Action == "again" {
			j.startFromServed()
		}
		j.resumedAt, j.unplanned = len(h.before), true
	// The verifier tracks neither the files that coordinators keep nor the time of day of runs.
	case "keep", ActionRoutine:
	case ActionRegroup:
		allowed = allowed && j.isOrGetsMasked()
		j.regroups, j.approved = true, false
	case "delete":
		allowed = allowed && j.ended != ""
	default:
		allowed = false
	}
	if !allowed {
		return fmt.Errorf("job %s received the action %q with %d added rounds, which was not allowed "+
			"at that point",
			r.Job, r.Action, r.Rounds)
	}
	// An action that adds rounds must change the digest of the job's specification. The exception
	// is starting a new run after a failed run. If the failed run never opened a round, the new run
	// plans the same rounds, so the digest stays the same.
	changed := r.Spec != j.spec || failed
	if changed != (r.Rounds > 0 || r.Action == "early") {
		return fmt.Errorf("job %s received the action %q with %d added rounds; the job's specification "+
			"must change if and only if the number of rounds changes", r.Job, r.Action, r.Rounds)
	}
	j.spec = r.Spec
	return nil
}

// startFromServed makes the job's next round start from the model of its newest release. If that
// model differs from the result of the last round, it also resets the strategy state.
func (j *jobHistory) startFromServed() {
	if j.served != [32]byte{} && j.served != j.model {
		j.model, j.strategy = j.served, [32]byte{}
	}
}

// continueJob reopens an ended job, which continues for the given number of additional rounds. If
// the job's last round was an evaluation round, even an abandoned one, the additional rounds are
// numbered from the round after it.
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
