package state

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// maxCandidates returns the maximum number of model files in one evaluation round. The limit keeps
// the CloseRound command small, since that command carries two histograms per file.
//
// In protocol version 1 the limit is 8, which is enough for the variants of two models. Later
// versions allow 16, to make room for more variants and for the currently served model.
func (t *transition) maxCandidates() int {
	if protocol.SmallVariants.In(t.Speaks()) {
		return 16
	}
	return 8
}

// Next returns the number, attempt and kind of the next round that a running job needs. ok is false
// while a round is open, and after all rounds including the evaluation are closed.
func (j *Job) Next(spec *choirv1.JobSpec) (key *choirv1.RoundKey, kind choirv1.RoundKind, ok bool) {
	if j.State != JobRunning || j.Active() != nil || j.Wakes > 0 {
		return nil, 0, false
	}
	number, attempt := uint64(0), j.Past+1
	if len(spec.Schema) == 0 || len(spec.StartStatistics) > 0 {
		// Round 0 collects column statistics. Start at round 1 if the job has no columns, or if it
		// reuses the statistics of an existing release.
		number = 1
	}
	if last := j.Current(); last != nil {
		number, attempt = last.Number+1, j.Past+1
		// An abandoned round is normally attempted again. The exception is an evaluation round of a
		// job that has since been given more training rounds. Those training rounds must run first.
		again := last.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE || last.Number > spec.Rounds
		if last.lacksResult() && again && !j.isRoundConsumed(last) {
			number, attempt = last.Number, max(last.Attempt, j.Past)+1
		}
	}
	if first := j.firstRound(); number < first {
		number, attempt = first, j.Past+1
	}
	switch {
	case number == j.Began:
		kind = choirv1.RoundKind_ROUND_KIND_STATISTICS
	case number <= spec.Rounds:
		kind = choirv1.RoundKind_ROUND_KIND_TRAIN
	case number == spec.Rounds+1 && j.Declared().NodesEvaluate && jobspec.Publishes(spec):
		kind = choirv1.RoundKind_ROUND_KIND_EVALUATE
	default:
		return nil, 0, false
	}
	return &choirv1.RoundKey{Job: j.Name, Round: number, Attempt: attempt}, kind, true
}

// openRound opens a round. It samples the cohort from the available nodes that have enough budget
// left, and reserves the budget that the round needs. In a private job, it also immediately adds
// the round's privacy cost to the ledger for every invited node.
func (t *transition) openRound(c *choirv1.OpenRound) error {
	j, err := t.editJob(c.GetKey().GetJob())
	if err != nil {
		return err
	}
	spec := j.MustSpec()
	key, kind, ok := j.Next(spec)
	// Record today's date before checking the job's approval. Whether an approval has expired
	// depends on the last date in the audit log.
	t.recordDate(c.TimeMs)
	switch {
	case !ok || !proto.Equal(key, c.Key) || kind != c.Kind || c.Roster != t.Roster:
		return fmt.Errorf("open round %d attempt %d of job %s: %w",
			c.Key.Round, c.Key.Attempt, j.Name, ErrStale)
	case c.Term != t.term: // The command was proposed by the leader of an earlier Raft term.
		return fmt.Errorf("cannot open a round that was planned in Raft term %d, because the current "+
			"term is %d: %w",
			c.Term, t.term, ErrStale)
	case t.ForbidsQuery(j) != "":
		return t.permitRounds(j, spec)
	case t.AwaitsApproval(j):
		return fmt.Errorf("open a round of job %s: %w: no officer has approved it", j.Name, ErrState)
	case j.Update.Binds():
		return fmt.Errorf("open a round of job %s: %w: an approved update narrows the job's terms "+
			"and must take effect first", j.Name, ErrStale)
	case j.Update.AwaitsRegrouping():
		return fmt.Errorf("open a round of job %s: %w: the job must be regrouped before it switches to "+
			"secure aggregation",
			j.Name, ErrStale)
	case t.LacksMasks(j) != "":
		return t.permitRounds(j, spec)
	case c.NodeProtocol > t.Speaks():
		return fmt.Errorf("%w: the round's nodes use protocol %d, but the coordinators use %d",
			ErrFormat, c.NodeProtocol, t.Speaks())
	case len(c.NoiseSeed) > 0:
		return fmt.Errorf("%w: the round has a noise seed, but no privacy mechanism uses one; the seed "+
			"must be empty", ErrFormat)
	}
	if err := j.beginSets(c); err != nil {
		return err
	}
	r := &Round{
		Number: key.Round, Attempt: key.Attempt, Kind: kind, Phase: PhaseOpen,
		Term: c.Term, Seed: c.Seed,
		Opened: t.index, Accepted: map[string]Acceptance{}, Incidents: map[string]string{},
		Protocol: t.Protocol, NodeProtocol: c.NodeProtocol, Masks: j.newMasks(c),
	}
	if r.Day, err = j.dayOf(c); err != nil {
		return err
	}
	if r.Model, r.Candidates, err = t.roundModels(c); err != nil {
		return err
	}
	if err := j.resumeSubtotal(r); err != nil {
		return err
	}
	if err := t.openRival(j, r, c); err != nil {
		return err
	}
	if err := j.openReview(spec, r, c); err != nil {
		return err
	}
	if j.startsWith(spec, kind) {
		j.Model = r.Model
	}
	if kind == choirv1.RoundKind_ROUND_KIND_TRAIN && r.Model != j.Model ||
		kind == choirv1.RoundKind_ROUND_KIND_EVALUATE && r.Candidates[0] != j.Model {
		return fmt.Errorf("open round %d of job %s: the proposed model differs from the job's current "+
			"model: %w",
			r.Number, j.Name, ErrStale)
	}
	if r.Strategy, err = optionalDigest("strategy_state", c.StrategyState); err != nil {
		return err
	}
	if want := (kind == choirv1.RoundKind_ROUND_KIND_TRAIN); want && r.Strategy != j.Strategy ||
		!want && !r.Strategy.IsZero() {
		return fmt.Errorf("open round %d of job %s: the proposed strategy state differs from the job's "+
			"current one: %w",
			r.Number, j.Name, ErrStale)
	}
	if err := j.openTiles(r, c); err != nil {
		return err
	}
	if kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		r.Shadow = j.Shadow.Blob
	}
	invite := t.inviteNodes
	if j.Declared().Devices {
		invite = t.inviteDevices
	}
	if err := invite(j, spec, r, c); err != nil {
		return err
	}
	r.Epochs = t.newestEpochs()
	r.Plan = planDigest(t.Cluster, j, r)
	if kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		t.editNodes(r.Cohort, func(n *Node) { n.Reserved++ })
	}
	j.Rounds = append(compact(j.Rounds, r.Number), r)
	t.record(&audit.RoundOpened{
		Job: j.Name, Round: r.Number, Attempt: r.Attempt, RoundKind: uint8(kind), Plan: r.Plan,
		Model: r.Model, Candidates: digestBytes(r.Candidates), Strategy: r.Strategy,
		Cohort: r.Cohort, MinimumCohort: spec.MinimumCohort, Goal: r.Goal,
	})
	t.recordSteps(j, r)
	return t.adopt(j, r, c)
}

// inviteNodes sets the cohort and the goal of a new round.
func (t *transition) inviteNodes(
	j *Job, spec *choirv1.JobSpec, r *Round, c *choirv1.OpenRound,
) (err error) {
	if r.Cohort, err = t.cohort(j, spec, r.Kind, c); err != nil {
		return fmt.Errorf("open round %d of job %s: %w", r.Number, j.Name, err)
	}
	if t.AwaitsSets(j, r.Cohort) {
		return fmt.Errorf("open round %d of job %s: another job is forming fixed sets from the same "+
			"nodes: %w",
			r.Number, j.Name, ErrStale)
	}
	if len(spec.Algorithm) > 0 {
		r.Fleet = uint32(len(t.Eligible(spec)))
	}
	r.Invited, r.Goal = uint32(len(r.Cohort)), uint32(len(r.Cohort))
	if spec.Goal > 0 {
		r.Goal = min(r.Goal, spec.Goal)
	}
	t.noteSpare(r, spec, c.Available)
	return nil
}

// startsWith reports whether the command that opens a round of the given kind must supply the job's
// initial model. Normally the statistics round creates that model. A job without a schema has no
// statistics round, so the model is supplied with its first training round.
func (j *Job) startsWith(spec *choirv1.JobSpec, kind choirv1.RoundKind) bool {
	return len(spec.Schema) == 0 && kind == choirv1.RoundKind_ROUND_KIND_TRAIN && j.Model.IsZero()
}

// roundModels validates and returns the models in an OpenRound command. For a training round, the
// first result is the model to train. For an evaluation round, the second result lists the models
// to evaluate. For a statistics round, both results are empty.
func (t *transition) roundModels(c *choirv1.OpenRound) (Digest, []Digest, error) {
	m, err := optionalDigest("model", c.Model)
	if err != nil {
		return m, nil, err
	}
	var ds []Digest
	for _, b := range c.Candidates {
		d, err := digest("candidates", b)
		if err != nil {
			return m, nil, err
		}
		if slices.Contains(ds, d) {
			return m, nil, fmt.Errorf("%w: candidate %v is listed twice", ErrFormat, d)
		}
		ds = append(ds, d)
	}
	train, evaluate := c.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN,
		c.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE
	if train == m.IsZero() || evaluate == (len(ds) == 0) || len(ds) > t.maxCandidates() {
		return m, nil, fmt.Errorf("%w: a %v round cannot have model %v and %d candidates; a model is "+
			"required in training rounds only, candidates are required in evaluation rounds only, and the "+
			"number of candidates is limited",
			ErrFormat, c.Kind, m, len(ds))
	}
	return m, ds, nil
}

// Eligible returns the sorted names of the nodes that a job may invite, whether or not they are
// online. A node is eligible if it is not revoked and its labels match the job's `where` setting.
// The list is empty for a device job, which expects no device in particular; see State.MayAdmit.
func (s *State) Eligible(spec *choirv1.JobSpec) []string {
	if j := s.Jobs[spec.GetName()]; j != nil && j.Declared().Devices {
		return nil
	}
	return slices.DeleteFunc(s.NodeNames(), func(name string) bool { return !s.Nodes[name].May(spec) })
}

// May reports whether a job may invite the node. The node must not be revoked, and its labels must
// match the job's `where` setting.
func (n Node) May(spec *choirv1.JobSpec) bool {
	return !n.Revoked && !slices.ContainsFunc(spec.Where, func(m *choirv1.LabelMatch) bool {
		return !slices.Contains(m.Values, n.Labels[m.Label])
	})
}

// Budget checks the node against the job's limit on training rounds per node (budget_rounds).
// `left` is true if the node is below the limit. `unreserved` is stricter: it also counts the open
// rounds to which the node has been invited.
func (n Node) Budget(spec *choirv1.JobSpec, kind choirv1.RoundKind) (left, unreserved bool) {
	if kind != choirv1.RoundKind_ROUND_KIND_TRAIN || spec.BudgetRounds == 0 {
		return true, true
	}
	return n.Spent < spec.BudgetRounds, n.Spent+n.Reserved < spec.BudgetRounds
}

// cohort samples the nodes to invite to a round. It selects as many as the job's goal and
// over-selection require. If the job has no goal, it selects all available nodes.
func (t *transition) cohort(
	j *Job, spec *choirv1.JobSpec, kind choirv1.RoundKind, c *choirv1.OpenRound,
) ([]string, error) {
	names := t.NodeNames()
	if !isBitmap(c.Available, len(names)) {
		return nil, fmt.Errorf("%w: the availability bitmap has %d bytes, which is not valid for "+
			"%d nodes",
			ErrFormat, len(c.Available), len(names))
	}
	var free []string
	ledger := t.Ledger.On(dp.DayOf(time.UnixMilli(c.TimeMs)))
	// `left` counts the eligible nodes that still have budget. It includes nodes that are offline,
	// and nodes whose remaining budget is reserved for other rounds.
	eligible, left := 0, 0
	for i, name := range names {
		n := t.Nodes[name]
		if !n.May(spec) {
			continue
		}
		eligible++
		some, unreserved := n.Budget(spec, kind)
		if !some || j.Refuses(ledger, name, c.Key.Round) != "" {
			continue
		}
		left++
		if bit(c.Available, i) && unreserved {
			free = append(free, name)
		}
	}
	if minimum := int(spec.MinimumCohort); len(free) < minimum {
		if left < minimum && left < eligible {
			return nil, fmt.Errorf("%w: %d of %d nodes have budget left, but the minimum cohort is %d",
				ErrBudget, left, eligible, minimum)
		}
		return nil, fmt.Errorf("%w: the number of available nodes with budget left is %d, but the "+
			"minimum cohort is %d",
			ErrCohort, len(free), minimum)
	}
	want := cohortSize(spec, j.Declared())
	switch {
	case len(j.WholeIn(kind, c.Key.Round)) > 0:
		return j.drawWholeSets(spec, c.Seed, free)
	case len(j.Fixed)+len(j.Former) > 0 && want < len(free):
		sets := jobspec.Sets{Fixed: j.Fixed, Former: j.Former, MinSize: j.SmallestSet()}
		return sets.Sample(c.Seed, free, want, MaxMasked), nil
	}
	return fedavg.Cohort(c.Seed, free, want), nil
}

// Invite returns the maximum number of nodes that a round invites. A job may invite more nodes than
// its goal (over-selection), so that the round need not wait for unresponsive nodes. The result is
// at most fedavg.MaxUpdates, or [MaxMasked] for a masked job.
func Invite(spec *choirv1.JobSpec) int { return cohortSize(spec, jobspec.Declare(spec)) }

func cohortSize(spec *choirv1.JobSpec, d jobspec.Declared) int {
	limit := maxCohort(d)
	if spec.Goal == 0 {
		return int(limit)
	}
	more := (uint64(spec.Goal)*uint64(spec.OverSelectionPercent) + 99) / 100
	return int(min(uint64(spec.Goal)+more, limit))
}

// planDigest returns a digest over all settings of a round that nodes rely on, such as the job
// specification, the model, the seed and the cohort.
func planDigest(cluster string, j *Job, r *Round) Digest {
	var w canon.Writer
	w.String("choir/plan/v1")
	w.String(cluster)
	w.String(j.Name)
	w.Bytes(j.Spec)
	w.Uint(r.Number)
	w.Uint(uint64(r.Attempt))
	w.Uint(uint64(r.Kind))
	w.Uint(r.Seed)
	w.Fixed(r.Model[:])
	w.Uint(uint64(len(r.Candidates)))
	for _, d := range r.Candidates {
		w.Fixed(d[:])
	}
	w.Uint(uint64(len(r.Cohort)))
	for _, name := range r.Cohort {
		w.String(name)
	}
	w.Uint(uint64(r.Goal))
	w.Bytes(r.Noise)
	if r.Fleet > 0 {
		w.Uint(uint64(r.Fleet))
		w.Fixed(r.Strategy[:])
	}
	for _, step := range r.Steps {
		w.Int(int64(step))
	}
	if !r.Shadow.IsZero() {
		w.Fixed(r.Shadow[:])
	}
	if r.Day != 0 {
		w.Int(r.Day)
	}
	if j.Began > 0 {
		w.Uint(j.Began)
		for _, window := range []review.Window{j.Plan.Train, j.Plan.Validation} {
			w.Int(window.At)
			w.Uint(uint64(window.Newest))
		}
	}
	for _, i := range r.Reviewed {
		w.Uint(uint64(i))
	}
	if r.AgainstServed {
		w.String("served")
	}
	if r.BaselineCounts {
		w.String("baseline")
	}
	if r.Scorecards {
		w.String("scorecards")
	}
	if j.IsBacktesting() {
		w.String("backtest")
	}
	if !r.Tiles.IsZero() {
		w.String("tiles")
		w.Fixed(r.Tiles[:])
	}
	if r.NodeProtocol > 0 {
		w.String("protocol")
		w.Uint(uint64(r.NodeProtocol))
	}
	return sha256.Sum256(w.Buf)
}

// compact returns a copy of `rounds` in which old attempts no longer have their node lists,
// accepted updates and histograms. These details are needed only to issue receipts for recent
// rounds.
//
// An attempt is old once the job is more than KeepRounds rounds past it. A single round may be
// attempted many times, so an abandoned attempt is also old once KeepRounds newer attempts exist.
func compact(rounds []*Round, number uint64) []*Round {
	rounds = slices.Clone(rounds)
	for i, r := range rounds {
		recent := r.Number+KeepRounds >= number &&
			(r.Phase == PhaseClosed || i+KeepRounds >= len(rounds))
		if recent || r.Accepted == nil {
			continue
		}
		small := *r
		small.Accepted, small.Batches, small.Cohort, small.Incidents = nil, nil, nil, nil
		small.Masks, small.Spare = r.Masks.compact(), nil
		small.dropHistograms()
		rounds[i] = &small
	}
	return rounds
}

// dropHistograms removes the raw histograms and sums from a round's evaluations to save space. They
// are by far the largest part of a round. The metrics that were computed from them are kept.
func (r *Round) dropHistograms() {
	r.Evaluation = slices.Clone(r.Evaluation)
	for k := range r.Evaluation {
		r.Evaluation[k].dropHistograms()
	}
}
