package audit

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

// JobTerms records a job's purpose, its privacy protection and its privacy cost. An officer
// approves these terms, and only a JobUpdated record can replace them. Jobs from before protocol
// version 2 have no terms and no privacy protection.
type JobTerms struct {
	Job           string
	Spec          [32]byte // digest of the specification as submitted
	Purpose       string
	By            string // operator who submitted the job
	Rounds        uint64 // number of training rounds as submitted
	MinimumCohort uint32
	Privacy       string // JSON of fedavg.Privacy, or Unprotected
	// EntryPrice is the one-time privacy cost of the statistics round, and RoundPrice is the cost
	// of each training round. Budget is the maximum that a node may spend in this job. Each has one
	// value per Rényi order (a dp.Price), or is empty for a non-private job. See dp.Charges.
	EntryPrice, RoundPrice, Budget []int64
	Masks                          Masks // zero without secure aggregation
	// These two fields apply only to masked jobs.
	//
	//   - `FixedGroups` is true if the job's secure aggregation groups never change.
	//   - `Repeats` is true if the round after a void training round would compute the same sum
	//     again. In that case, a run cannot continue after a void round.
	FixedGroups, Repeats bool

	Scope Scope
}

func (r *JobTerms) visit(v visitor) {
	v.str(&r.Job)
	v.digest(&r.Spec)
	v.str(&r.Purpose)
	v.str(&r.By)
	v.uint(&r.Rounds)
	v.uint32(&r.MinimumCohort)
	v.str(&r.Privacy)
	list(v, &r.EntryPrice, v.int)
	list(v, &r.RoundPrice, v.int)
	list(v, &r.Budget, v.int)
	if !v.more(r.Masks != Masks{} || r.FixedGroups || r.Repeats || !r.Scope.IsZero()) {
		return
	}
	r.Masks.visit(v)
	v.bool(&r.FixedGroups)
	v.bool(&r.Repeats)
	if v.more(!r.Scope.IsZero()) {
		r.Scope.visit(v)
	}
	plain := r.Masks == Masks{} && !r.FixedGroups && !r.Repeats && !r.Scope.IsZero()
	if r.Masks.HideAmong == 0 && !plain {
		v.fail("the secure aggregation settings have a hide_among of 0; expected a positive number")
	}
}

// Masks holds the secure aggregation thresholds that a job uses or a policy requires. The zero
// value means unmasked updates.
type Masks struct {
	HideAmong uint32 // minimum number of honest nodes whose updates must be summed together
	Colluders uint32 // number of nodes in a group that may collude with malicious coordinators
}

func (m *Masks) visit(v visitor) {
	v.uint32(&m.HideAmong)
	v.uint32(&m.Colluders)
}

// Meets reports whether m.HideAmong and m.Colluders are both at least as high as in `minimum`.
func (m Masks) Meets(minimum Masks) bool {
	return m.HideAmong >= minimum.HideAmong && m.Colluders >= minimum.Colluders
}

// String returns a human-readable description of how updates are protected.
func (m Masks) String() string {
	if m == (Masks{}) {
		return "unmasked updates"
	}
	return fmt.Sprintf("masked updates (hide_among %d, colluders %d)", m.HideAmong, m.Colluders)
}

// Check rejects thresholds that no group can meet. It also rejects the zero value.
func (m Masks) Check() error {
	if m.HideAmong < 2 || uint64(m.HideAmong)+uint64(m.Colluders) > mechanism.MaxGroup {
		return fmt.Errorf("hide_among is %d and colluders is %d; hide_among must be at least 2, and "+
			"their sum must be at most %d, the maximum group size",
			m.HideAmong, m.Colluders, mechanism.MaxGroup)
	}
	return nil
}

// Masking returns the job's thresholds, and whether its updates are masked. r may be nil.
func (r *JobTerms) Masking() (m Masks, masked bool) {
	if r == nil {
		return m, false
	}
	return r.Masks, r.Masks != Masks{}
}

// MayRenew reports whether the job may run its statistics round again. r may be nil.
func (r *JobTerms) MayRenew() bool {
	_, masked := r.Masking()
	return !masked && !r.Protects() || r.Scope.Renews
}

// IsQuery reports whether the job is a query, which trains no model. r may be nil.
func (r *JobTerms) IsQuery() bool { return r != nil && r.Scope.Question != "" }

// Protects reports whether the job uses differential privacy. r may be nil.
func (r *JobTerms) Protects() bool { return r != nil && r.Privacy != mechanism.None }

// Digest returns the SHA-256 that identifies the terms in a Decision. It returns zero if r is nil.
func (r *JobTerms) Digest() [32]byte {
	if r == nil {
		return [32]byte{}
	}
	return sha256.Sum256(Encode(r))
}

// Mechanism returns the job's differential privacy settings, or the zero value for a non-private
// job.
func (r *JobTerms) Mechanism() (p mechanism.Privacy, err error) {
	if r.Protects() {
		err = json.Unmarshal([]byte(r.Privacy), &p)
	}
	return p, err
}

// String returns a human-readable description of the terms. r may be nil.
func (r *JobTerms) String() string {
	if r == nil {
		return "no purpose stated, no differential privacy"
	}
	purpose := "no purpose stated"
	if r.Purpose != "" {
		purpose = fmt.Sprintf("purpose %q", r.Purpose)
	}
	// Parsing cannot fail, because the log rejects terms whose privacy settings cannot be parsed.
	p, _ := r.Mechanism()
	promise := mechanism.Of(p).Guarantee(p)
	if mechanism.SharesNoise(p) {
		_, _, budget := dp.Charges(p)
		promise += fmt.Sprintf(" and epsilon %.2f otherwise", math.Ceil(budget.Epsilon(p.Delta)*100)/100)
	}
	text := fmt.Sprintf("%s, %s, minimum cohort %d", purpose, promise, r.MinimumCohort)
	if m, masked := r.Masking(); masked {
		text += ", " + m.String()
	}
	return text
}

// Check validates the secure aggregation thresholds and the privacy costs. It uses only integer
// arithmetic; checkPrices makes the remaining checks.
func (r *JobTerms) Check() error {
	if m, masked := r.Masking(); masked && m.Check() != nil {
		return m.Check()
	}
	want := 0
	if r.Protects() {
		want = dp.Orders
	}
	switch {
	case len(r.EntryPrice) != want || len(r.RoundPrice) != want || len(r.Budget) != want:
		return fmt.Errorf("the privacy costs and the budget must each have values for %d Rényi orders",
			want)
	case want == 0:
		return nil
	case slices.Min(r.EntryPrice) < 0 || slices.Min(r.RoundPrice) < 1:
		return errors.New("a privacy cost is negative, or the cost of a round is zero")
	case !dp.Price(r.EntryPrice).Within(dp.Price(r.Budget)):
		return errors.New("the statistics round alone costs more than the job's epsilon")
	}
	return nil
}

// checkPrices recomputes the privacy costs and compares them with the recorded ones. Only the
// verifier calls it: it uses floating point, which is not deterministic enough for the replicated
// state.
func (r *JobTerms) checkPrices() error {
	if err := r.Check(); err != nil || !r.Protects() {
		return err
	}
	p, err := r.Mechanism()
	if err != nil || !p.Protects() {
		return errors.New("the terms have privacy costs but no valid privacy mechanism")
	}
	if err := mechanism.Check(p); err != nil {
		return err
	}
	entry, round := dp.Prices(mechanism.WithoutPeers(p))
	switch {
	case exceeds(entry, dp.Price(r.EntryPrice), 2),
		exceeds(round, dp.Price(r.RoundPrice), int64(max(p.Steps, 1)+min(p.Window, 1))):
		return errors.New("the recorded privacy costs are lower than the mechanism's actual costs")
	case mechanism.SharesNoise(p) && int(r.Masks.HideAmong) < mechanism.MasksOf(p).HideAmong:
		return errors.New("the shared noise is calibrated for a higher hide_among than the job has")
	case r.exceedsEpsilon(p):
		return errors.New("the recorded budget is higher than the job's epsilon allows")
	}
	return nil
}

// exceedsEpsilon reports whether the recorded budget lets a node spend more than the job's epsilon.
//
// If each node adds only a share of the noise, the two cannot be compared directly. The job's
// epsilon assumes that the other nodes are honest, but the budget assumes that none of them is. The
// function then works out how many rounds the budget allows. It computes the cost of those rounds
// with honest nodes, and compares that cost with epsilon.
func (r *JobTerms) exceedsEpsilon(p mechanism.Privacy) bool {
	a := newAccount(r)
	if !a.Shared {
		return exceeds(dp.Price(r.Budget), dp.Budget(p.Epsilon, p.Delta), 1)
	}
	a.Entry, a.Round = dp.Prices(p)
	// Raise epsilon by one millionth to allow for floating-point rounding.
	return !a.Cost(a.Most).Within(dp.Budget(p.Epsilon*(1+1e-6), p.Delta))
}

// exceeds reports whether privacy cost `a` is greater than privacy cost `b` at any Rényi order. It
// ignores small differences, because floating-point rounding differs between processors. The
// `roundings` argument is the number of times that `a` was rounded. The tolerance is that number
// plus about one billionth of `a`.
func exceeds(a, b dp.Price, roundings int64) bool {
	for i := range a {
		if a[i] > 0 && a[i]-a[i]>>30-roundings > max(b[i], 0) {
			return true
		}
	}
	return false
}

func (h *history) setTerms(r *JobTerms) error {
	j := h.jobs[r.Job]
	if j == nil || j.terms != nil || j.last != nil || j.approved || j.spec != r.Spec {
		return fmt.Errorf("the terms of job %q do not directly follow its submission, or do not match it",
			r.Job)
	}
	if err := r.checkPrices(); err != nil {
		return fmt.Errorf("terms of job %s: %w", r.Job, err)
	}
	j.terms, j.submitted = r, r.Rounds
	j.backtesting = r.Scope.Backtest
	return r.checkBacktest()
}

// checkRoundAllowed checks a round against the job's terms, the officers' decisions and the ledger.
func (h *history) checkRoundAllowed(j *jobHistory, r *RoundOpened) error {
	if err := cmp.Or(h.checkJobAllowed(r.Job), j.checkScope(r), h.checkExempt(j, r)); err != nil {
		return err
	}
	p, _ := j.terms.Mechanism() // cannot fail: setTerms has already parsed the settings
	evaluation := capability.Setting("round", r.RoundKind == roundEvaluation, capability.Evaluations)
	masks, _ := j.terms.Masking()
	switch {
	case j.update != nil && j.update.binds:
		return errors.New("an approved job update restricts the job's terms, so no round may open " +
			"until that update has taken effect")
	case !masks.Meets(h.masks):
		return fmt.Errorf("the job has %v, but an officer requires %v", masks, h.masks)
	case j.terms.IsQuery() && (len(h.ledger.Cap) > 0 || h.masks != Masks{}):
		return errors.New("exact queries are not allowed while an officer caps epsilon or requires " +
			"secure aggregation")
	case j.terms.IsQuery() && (r.Round != 0 || r.RoundKind != roundStatistics):
		return errors.New("a query has only one round")
	case j.terms != nil && r.MinimumCohort != j.terms.MinimumCohort:
		return errors.New("the round's minimum cohort differs from the job's terms")
	case capability.Check(mechanism.Of(p).Part, evaluation) != nil:
		return errors.New("a private job cannot have an evaluation round")
	case len(h.uncharged) > 0:
		return errors.New("no round may open yet: rounds that may have been lost in a restore must " +
			"first be charged to the privacy budget")
	}
	if node, limit := h.ledger.refusesAny(r); limit != "" {
		return fmt.Errorf("node %s would exceed %s", node, limit)
	}
	return nil
}

// WrittenOff is an audit record that is written after the coordinators are restored from a backup.
// There is one record for each private job that still had rounds to run when the backup was taken.
// Those rounds may have run before the restore, without appearing in the restored log. The record
// therefore charges their privacy cost to every node that the job may invite.
type WrittenOff struct {
	Job string
	// `After` is the number of the last training round that had closed when the backup was taken.
	// `To` is the number of the last planned training round.
	After, To uint64
	Nodes     []string
	// EveryMS is the pause between runs, and EveryRounds is the number of rounds per run. Both are
	// set for a recurring job that reads only rows from recent days. They are used to estimate how
	// many runs took place after the backup. Each row is charged only for the runs that could have
	// read it.
	EveryMS, EveryRounds uint64
}

func (r *WrittenOff) visit(v visitor) {
	v.str(&r.Job)
	v.uint(&r.After)
	v.uint(&r.To)
	list(v, &r.Nodes, v.str)
	if v.more(r.EveryMS > 0 || r.EveryRounds > 0) {
		v.uint(&r.EveryMS)
		v.uint(&r.EveryRounds)
		if r.EveryMS == 0 || r.EveryRounds == 0 {
			v.fail("the interval between runs and the number of rounds per run must both be positive")
		}
	}
}

func (h *history) writeOff(r *WrittenOff) error {
	j := h.jobs[r.Job]
	// A running job must have a WrittenOff record. For a job that has ended, the record is
	// optional, because older logs do not contain it.
	ended := j != nil && j.ended != ""
	if h.ledger.Accounts[r.Job] == nil || !h.uncharged[r.Job] && !ended ||
		r.After != j.trained || r.To < j.terms.Rounds {
		return fmt.Errorf("the privacy charge for job %q after a restore does not match the rounds "+
			"that may have been lost", r.Job)
	}
	s := j.terms.Scope
	if !s.IsZero() && (r.EveryMS != s.EveryMS || r.EveryRounds != s.EveryRounds) {
		return fmt.Errorf("the privacy charge for job %s after a restore assumes a schedule of runs "+
			"that differs from the job's terms", r.Job)
	}
	delete(h.uncharged, r.Job)
	return h.checkNamed(j, r)
}

// forgetAfterRestore is called after a restore from a backup. It clears the approvals of all jobs,
// because an officer may have halted a job after the backup was taken. It also marks each running
// private job as needing a WrittenOff record. That record charges for any rounds that ran after the
// backup.
func (h *history) forgetAfterRestore() {
	for _, j := range h.jobs {
		j.approved = false
	}
	for name := range h.ledger.Accounts {
		if j := h.jobs[name]; j != nil && j.ended == "" {
			h.uncharged[name] = true
		}
	}
}
