package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// editNodes calls change on a copy of each named node, and stores the copies. It skips devices.
func (t *transition) editNodes(names []string, change func(*Node)) {
	t.Nodes = maps.Clone(t.Nodes)
	for _, name := range names {
		if n, ok := t.Nodes[name]; ok {
			change(&n)
			t.Nodes[name] = n
		}
	}
}

// editRound returns modifiable copies of a job and its last round. That round must match the round
// number and attempt in `key`, and must be in one of the given phases. Otherwise the error is
// ErrStale.
func (t *transition) editRound(key *choirv1.RoundKey, phases ...string) (*Job, *Round, error) {
	j, err := t.editJob(key.GetJob())
	if err != nil {
		return nil, nil, err
	}
	r := j.Current()
	if r == nil || r.Number != key.Round || r.Attempt != key.Attempt ||
		!slices.Contains(phases, r.Phase) {
		return nil, nil, fmt.Errorf("round %d attempt %d of job %s: %w",
			key.Round, key.Attempt, j.Name, ErrStale)
	}
	return j, j.editLastRound(), nil
}

// cutRound ends a round's collection of updates. An update that is committed to the Raft log after
// this command is not included in the round.
func (t *transition) cutRound(c *choirv1.CutRound) error {
	j, r, err := t.editRound(c.Key, PhaseOpen)
	if err != nil {
		return err
	}
	if r.Term != c.Term {
		return fmt.Errorf("cannot stop collecting updates in Raft term %d, because the round was "+
			"planned in term %d: %w",
			c.Term, r.Term, ErrStale)
	}
	if err := t.countingRules(j, r, j.MustSpec()).cut(); err != nil {
		return err
	}
	if err := r.noteAhead(c); err != nil {
		return err
	}
	r.Phase, r.CutAt = PhaseCut, t.index
	t.record(&audit.RoundCut{Job: j.Name, Round: r.Number, Attempt: r.Attempt, Count: uint64(r.Count),
		Weight: r.Weight})
	return nil
}

// charge updates the nodes' privacy budgets for a round, before any of the round's results are
// revealed. When a training round opens, it reserves one round of budget for each invited node.
// This method cancels those reservations. It then charges one round to each node whose update the
// coordinators can now read.
func (t *transition) charge(c *choirv1.Charge) error {
	j, r, err := t.editRound(c.Key, PhaseCut)
	if err != nil {
		return err
	}
	if r.Term != c.Term {
		return fmt.Errorf("cannot charge a round to the budgets in Raft term %d, because the round was "+
			"planned in term %d: %w",
			c.Term, r.Term, ErrStale)
	}
	spec := j.MustSpec()
	if want := j.Declared().Protection.Noise; c.Mechanism != want {
		return fmt.Errorf("%w: the mechanism is %q; expected %s", ErrFormat, c.Mechanism, want)
	}
	nodes, err := t.countingRules(j, r, spec).charge(c)
	if err != nil {
		return err
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		t.editNodes(r.Cohort, func(n *Node) { n.Reserved-- })
		t.editNodes(nodes, func(n *Node) { n.Spent++ })
	}
	r.Phase = PhaseCharged
	t.notePlainReports(j, nodes)
	t.record(&audit.Charged{Job: j.Name, Round: r.Number, Attempt: r.Attempt, Mechanism: c.Mechanism,
		Nodes: uint64(len(nodes))})
	return nil
}

// closeRound records the results of a round.
func (t *transition) closeRound(c *choirv1.CloseRound) error {
	j, r, err := t.editRound(c.Key, PhaseCharged)
	if err != nil {
		return err
	}
	if r.Term != c.Term {
		return fmt.Errorf("cannot close a round in Raft term %d, because the round was planned in "+
			"term %d: %w",
			c.Term, r.Term, ErrStale)
	}
	if r.Sum, err = digest("sum", c.Sum); err != nil {
		return err
	}
	spec := j.MustSpec()
	if err := t.countingRules(j, r, spec).close(c); err != nil {
		return err
	}
	strategy, err := strategyState(spec, r, c)
	if err != nil {
		return err
	}
	if err := j.closeTiles(r, c); err != nil {
		return err
	}
	if r.Evaluation, err = t.evaluations(j, spec, r, c.Evaluations); err != nil {
		return err
	}
	if r.Estimates, err = j.readEstimates(r, c.Estimates); err != nil {
		return err
	}
	if err := j.closeReview(spec, r, c); err != nil {
		return err
	}
	r.CutPPM, r.ErasedPPM = c.CutPpm, c.ErasedPpm
	if lost := max(r.CutPPM, r.ErasedPPM); lost > 1e6 || lost > 0 &&
		r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return fmt.Errorf("%w: the fraction of clipped or zeroed coordinates is %d ppm in a %v round; "+
			"expected at most 1000000 ppm in a training round, and 0 in other rounds",
			ErrFormat, lost, r.Kind)
	}
	if r.Next, err = optionalDigest("model", c.Model); err != nil {
		return err
	}
	statistics, err := optionalDigest("statistics", c.Statistics)
	if err != nil {
		return err
	}
	if err := j.advanceShadow(r, c.Shadow); err != nil {
		return err
	}
	r.Phase, r.Ended, j.Forgiven = PhaseClosed, t.index, 0
	if err := t.addSum(j, spec, r, c); err != nil {
		return err
	}
	wantModel := r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE && !j.IsQuery() && !r.isPartial()
	wantStatistics := r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && !r.isPartial()
	if r.Next.IsZero() == wantModel || statistics.IsZero() == wantStatistics {
		return fmt.Errorf("%w: a %v round cannot close with model %v and statistics %v; a result is "+
			"missing or does not belong to this kind of round",
			ErrFormat, r.Kind, r.Next, statistics)
	}
	if wantModel {
		j.Model = r.Next
	}
	if wantStatistics {
		j.Statistics = statistics
	}
	if err := j.recordTraining(spec, r, c); err != nil {
		return err
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		if !protocol.LeaderDecisions.In(r.Protocol) {
			j.legacyCompareRound(spec, r, c.Sets)
		}
		j.Trained, j.Strategy = r.Number, strategy
	}
	t.record(closedRecord(j, r, statistics, strategy))
	if err := t.stopEarly(j, spec, r); err != nil {
		return err
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && protocol.CompactState.In(t.Speaks()) {
		// Remove the histograms to save space. The round's AUC has already been computed from them,
		// and quality gates need only the histograms of evaluation rounds.
		r.dropHistograms()
	}
	t.roundEnded(j, r)
	return nil
}

// roundEnded cleans up after a round has ended. It drops the epoch keys that no round needs any
// more. It also carries out an operator's pending request to dissolve the job's fixed sets or to
// stop the job. r must be a copy that editRound returned.
func (t *transition) roundEnded(j *Job, r *Round) {
	r.Epochs = nil
	t.forgetEpochs()
	t.followMoves(j)
	j.regroupIfRequested()
	t.inheritSets(j)
	t.stopIfRequested(j)
}

// strategyState returns the blob of the strategy's state for the next round, or zero if the
// algorithm keeps no state. Jobs in the legacy format, which have no algorithm settings, never keep
// such state.
func strategyState(spec *choirv1.JobSpec, r *Round, c *choirv1.CloseRound) (Digest, error) {
	if len(c.StrategyState) > 0 &&
		(jobspec.IsLegacy(spec) || r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN) {
		return Digest{}, fmt.Errorf("%w: a strategy state is allowed only in a training round of a job "+
			"with an algorithm",
			ErrFormat)
	}
	return optionalDigest("strategy_state", c.StrategyState)
}

func closedRecord(j *Job, r *Round, statistics, strategy Digest) *audit.RoundClosed {
	record := &audit.RoundClosed{
		Job: j.Name, Round: r.Number, Attempt: r.Attempt, Count: uint64(r.Count), Weight: r.Weight,
		Sum: r.Sum, Model: r.Next, Statistics: statistics, Strategy: strategy,
	}
	if r.DifferenceBytes > 0 {
		record.Shadow = j.Shadow.Blob
	}
	if len(r.Evaluation) > 0 {
		e := r.Evaluation[0]
		record.EvalExamples, record.EvalCorrect, record.EvalLoss = e.Examples, e.Correct, e.Loss
	}
	return record
}

// evaluatedModels returns the number of models that the nodes evaluate in a round: one in a
// training round, and every candidate in an evaluation round.
func (r *Round) evaluatedModels() int {
	switch r.Kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		return 1
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return len(r.Candidates)
	}
	return 0
}

// evaluations validates and converts the summed evaluations of a round.
func (t *transition) evaluations(
	j *Job, spec *choirv1.JobSpec, r *Round, sums []*choirv1.EvaluationSum,
) ([]Evaluation, error) {
	if want := r.evaluatedModels(); len(sums) != want {
		return nil, fmt.Errorf("%w: the command has %d evaluations; expected %d",
			ErrFormat, len(sums), want)
	}
	labelTask, out := j.task(), make([]Evaluation, len(sums))
	updates := r.Count + j.Subtotal.Updates
	for i, s := range sums {
		evaluated := s.Examples != 0 || len(s.Reported) > 0
		err := j.Declared().Check(capability.Setting("examples", evaluated, capability.Evaluations))
		if err != nil {
			return nil, fmt.Errorf("%w: the job's privacy protection does not allow evaluations by nodes",
				ErrFormat)
		}
		out[i], err = t.readEvaluation(labelTask, s, updates, spec.MinimumCohort, r.Protocol)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// abandonRound ends an attempt without a result. If the round has no attempts left, the job fails.
// For a recurring job, only the current run fails.
func (t *transition) abandonRound(c *choirv1.AbandonRound) error {
	j, r, err := t.editRound(c.Key, PhaseOpen, PhaseCut, PhaseCharged)
	if err != nil {
		return err
	}
	spec := j.MustSpec()
	if r.Term != c.Term {
		return fmt.Errorf("cannot abandon a round in Raft term %d, because the round was planned in "+
			"term %d: %w",
			c.Term, r.Term, ErrStale)
	}
	if err := cmp.Or(checkReason(c), j.checkAbandon(r, c)); err != nil {
		return err
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Phase != PhaseCharged {
		t.editNodes(r.Cohort, func(n *Node) { n.Reserved-- })
	}
	used := c.Skip || r.Masks != nil && r.Phase == PhaseCharged && !j.Declared().MayUnmaskAgain(r.Kind)
	r.Phase, r.Reason, r.Ended = PhaseAbandoned, c.Reason, t.index
	t.record(&audit.RoundAbandoned{Job: j.Name, Round: r.Number, Attempt: r.Attempt, Reason: c.Reason})
	if used {
		err = t.consumeRound(j, r, spec, c)
	} else {
		t.countAttempt(j, r, spec, c)
	}
	t.roundEnded(j, r)
	return err
}

// countAttempt counts an abandoned attempt toward the job's max_attempts limit, and fails the job
// or its current run at that limit. Some attempts are not counted; see Job.Forgiven.
func (t *transition) countAttempt(
	j *Job, r *Round, spec *choirv1.JobSpec, c *choirv1.AbandonRound,
) {
	// An attempt does not count toward max_attempts in these cases:
	//
	//   - Devices, parties or members of fixed groups were missing, or nodes were still preparing
	//     the text encoder (c.Waits).
	//   - An invited node had spent its privacy budget (c.Spent).
	//
	// The second case exempts at most as many attempts as there are nodes, because an honest node
	// reports a spent budget only once. Without this limit, a Byzantine node could make the job
	// retry forever.
	if c.Waits || c.Spent && j.Declared().Privacy.Protects() &&
		int64(r.Attempt-j.Past) <= int64(len(t.Nodes)) {
		j.Forgiven = max(j.Forgiven, j.Past) + 1
	}
	// If the attempt used secure aggregation groups that were prepared during the previous round,
	// it does not count toward max_attempts. It may have failed only because these groups were out
	// of date.
	if r.Adopted() {
		j.Forgiven = max(j.Forgiven, r.Attempt)
	}
	if tries := r.Attempt - max(j.Forgiven, j.Past); tries >= spec.MaxAttempts {
		t.fail(j, spec, c.TimeMs,
			reasons.New(reasons.RoundAbandoned, r.Number, tries, reasonpb.Of(c)))
	}
}

func digestBytes(ds []Digest) [][32]byte {
	out := make([][32]byte, len(ds))
	for i, d := range ds {
		out[i] = d
	}
	return out
}
