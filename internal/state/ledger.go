package state

import (
	"crypto/sha256"
	"fmt"
	"math"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// Prices computes a job's privacy costs and budget as integers. They are empty for a job without
// differential privacy. spec must have passed [CheckSpec].
//
// The computation uses floating point, which [Apply] must avoid to stay deterministic. The
// coordinator that receives the job therefore calls Prices and puts the result in the command.
func Prices(spec *choirv1.JobSpec) (*choirv1.Prices, error) {
	s, err := jobspec.Settings(spec)
	if err != nil {
		return nil, err
	}
	entry, round, budget := protect.Of(s.Privacy).Costs()
	return &choirv1.Prices{Entry: entry, Round: round, Budget: budget}, nil
}

// recordTerms writes the terms of a new job to the audit log. For a private job, this record also
// makes the privacy ledger start tracking the job's spending.
func (t *transition) recordTerms(j *Job, c *choirv1.SubmitJob) error {
	terms := j.termsFor(c)
	if err := terms.Check(); err != nil {
		return fmt.Errorf("job %s: %w", j.Name, err)
	}
	if _, masked := terms.Masking(); masked && c.Prices == nil {
		return fmt.Errorf("%w: job %s uses secure aggregation, but has no terms", ErrFormat, j.Name)
	}
	// Commands from older versions of choir have no privacy costs (c.Prices). Those versions wrote
	// no audit record here, so replaying such a command must not write one either.
	if c.Prices != nil {
		j.Terms, j.Renews, j.Shareable = terms.Digest(), terms.Scope.Renews, terms.Scope.Shareable
		t.record(terms)
	}
	return nil
}

// termsFor returns the job terms for a SubmitJob command. j.Spec must hold the specification from
// that command.
func (j *Job) termsFor(c *choirv1.SubmitJob) *audit.JobTerms {
	terms := j.Stated()
	terms.By, terms.Budget = c.By, c.Prices.GetBudget()
	terms.Scope = scopeOf(c, j.Declared())
	terms.EntryPrice, terms.RoundPrice = c.Prices.GetEntry(), c.Prices.GetRound()
	return terms
}

// Stated returns the job terms that can be derived from the job's specification alone. It omits
// those that come from the SubmitJob command, such as the privacy costs and the submitter's name.
func (j *Job) Stated() *audit.JobTerms {
	spec, d := j.MustSpec(), j.Declared()
	terms := &audit.JobTerms{Job: j.Name, Spec: sha256.Sum256(j.Spec), Purpose: spec.Purpose,
		Rounds: spec.Rounds, MinimumCohort: spec.MinimumCohort, Privacy: d.Terms}
	if m := d.Masks; m.On {
		// Convert the masking settings to uint32 by clamping. A plain conversion could wrap an
		// out-of-range value around to 0, which would make the job look unmasked.
		clamp := func(n, minimum int) uint32 { return uint32(min(max(n, minimum), math.MaxInt32)) }
		terms.Masks = audit.Masks{HideAmong: clamp(m.HideAmong, 1), Colluders: clamp(m.Colluders, 0)}
		terms.FixedGroups = d.FixedGroups
		terms.Repeats = d.Repeats(choirv1.RoundKind_ROUND_KIND_TRAIN, 0)
	}
	return terms
}

// Epsilon returns the largest privacy loss that any row has incurred in a job, at the job's delta.
// This bound holds even if the coordinators and all other nodes are dishonest. The value is for
// display only.
func (s *State) Epsilon(j *Job) float64 {
	epsilon, _ := s.Epsilons(j)
	return epsilon
}

// Epsilons returns two bounds on a job's privacy loss. The first is the result of [State.Epsilon].
// The second assumes that the other nodes are honest. It is set only for a job with shared noise,
// in which each node adds just a part of the noise to a masked sum.
func (s *State) Epsilons(j *Job) (epsilon, honestPeers float64) {
	a := s.Ledger.Accounts[j.Name]
	if a == nil || len(a.Paid) == 0 {
		return 0, 0
	}
	// The error is ignored because the privacy settings were validated when the job was submitted.
	p, _ := j.Stated().Mechanism()
	if a.Shared {
		entry, round := dp.Prices(p)
		honestPeers = a.Epsilon(entry, round, p.Delta)
	}
	return a.Epsilon(a.Entry, a.Round, p.Delta), honestPeers
}

// Refuses checks whether a node would exceed a privacy limit by participating in the given round of
// the job's current run. It returns a description of that limit, or "" if the node may participate.
func (j *Job) Refuses(l audit.Ledger, node string, round uint64) string {
	return l.RefusesKind(j.Name, node, round, round == j.Began)
}

// BudgetSpent returns a message if the privacy budget does not allow the job's next round, and
// otherwise "". [Apply] stores the message in the replicated state (Job.Reason), so it must not be
// reworded.
func (s *State) BudgetSpent(j *Job) string {
	if s.Ledger.Accounts[j.Name] == nil {
		return ""
	}
	spec := j.MustSpec()
	key, _, ok := j.Next(spec)
	if !ok {
		return ""
	}
	eligible, refused, limit := s.Eligible(spec), 0, ""
	for _, node := range eligible {
		if why := j.Refuses(s.Ledger, node, key.Round); why != "" {
			refused, limit = refused+1, why
		}
	}
	if refused == 0 || len(eligible)-refused >= int(spec.MinimumCohort) {
		return ""
	}
	return fmt.Sprintf("the privacy budget is spent: round %d would take %d of %d nodes past %s, "+
		"and the minimum cohort is %d", key.Round, refused, len(eligible), limit, spec.MinimumCohort)
}

// HasNewModel reports whether a job has trained since its last release.
func (s *State) HasNewModel(j *Job) bool {
	last, _ := s.Made(j)
	if j.Held > 0 {
		last, _ = s.Release(j.MustSpec().Model, j.Held)
	}
	return j.Trained > last.Round
}

// writeOff charges a private job for all its remaining rounds after a restore from backup. The job
// may have run those rounds after the backup was made, but their records are lost. A job that was
// stopped before its last round is charged too, because an operator may have continued it after the
// backup.
func (t *transition) writeOff(j *Job) {
	spec := j.MustSpec()
	if t.Ledger.Accounts[j.Name] == nil ||
		j.Ended() && j.Trained >= spec.Rounds && spec.EveryMs == 0 {
		return
	}
	r := &audit.WrittenOff{Job: j.Name, After: j.Trained, To: spec.Rounds, Nodes: t.Eligible(spec)}
	if j.Declared().Devices {
		r.Nodes = t.deviceNames(func(n Node) bool { return n.May(spec) })
	}
	if spec.EveryMs > 0 && spec.EveryRounds > 0 {
		r.EveryMS, r.EveryRounds = spec.EveryMs, spec.EveryRounds
	}
	t.record(r)
}

// On returns a copy of the state in which the privacy ledger treats the given day as today. This
// matters for private jobs that read only the rows of recent days. By default, the ledger uses the
// last date in the audit log.
func (s *State) On(day dp.Day) *State {
	then := *s
	then.Ledger = s.Ledger.On(day)
	return &then
}
