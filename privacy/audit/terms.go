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

// Unprotected is JobTerms.Privacy of a job without differential privacy.
const Unprotected = mechanism.None

// UncoveredStart is what people must know about a private job with a StartModel.
const UncoveredStart = mechanism.WarmStartCaveat

// JobTerms says why a job runs, what it protects and what that costs. It is what an officer
// approves, and only a JobUpdated replaces it. Jobs from before protocol 2 have none, and no
// protection.
type JobTerms struct {
	Job           string
	Spec          [32]byte // as submitted
	Purpose       string
	By            string // operator who submitted the job
	Rounds        uint64 // as submitted
	MinimumCohort uint32
	Privacy       string // JSON of fedavg.Privacy, or Unprotected
	// each a dp.Price, or empty without protection: what a node pays once, what it pays for each
	// training round, and the most that it may pay in this job; see dp.Charges
	EntryPrice, RoundPrice, Budget []int64
	Masks                          Masks // zero if the job's updates are plain
	// with masks: whether the job's groups are fixed, and whether the sum of a training round would
	// repeat in the next one, so that no round may be void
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
		v.fail("masks that hide among nobody")
	}
}

// Masks are the thresholds of secure aggregation, which a job has or a policy demands. The zero
// value stands for plain updates.
type Masks struct {
	HideAmong uint32 // least number of honest nodes in a sum
	Colluders uint32 // number of nodes in a group that may help lying coordinators
}

func (m *Masks) visit(v visitor) {
	v.uint32(&m.HideAmong)
	v.uint32(&m.Colluders)
}

// Meets reports whether the thresholds are at least those that are demanded.
func (m Masks) Meets(minimum Masks) bool {
	return m.HideAmong >= minimum.HideAmong && m.Colluders >= minimum.Colluders
}

// String describes the updates for people.
func (m Masks) String() string {
	if m == (Masks{}) {
		return "plain updates"
	}
	return fmt.Sprintf("masked updates (hide_among %d, colluders %d)", m.HideAmong, m.Colluders)
}

// Check refuses thresholds that no group can meet, and those of plain updates.
func (m Masks) Check() error {
	if m.HideAmong < 2 || uint64(m.HideAmong)+uint64(m.Colluders) > mechanism.MaxGroup {
		return fmt.Errorf("hide_among is %d and colluders %d; want hide_among of at least 2, "+
			"and together at most %d, the size of the largest group",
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

// MayRenew reports whether the job may gather its statistics again. r may be nil.
func (r *JobTerms) MayRenew() bool {
	_, masked := r.Masking()
	return !masked && !r.Protects() || r.Scope.Renews
}

// IsQuery reports whether the job asks a question, and trains nothing. r may be nil.
func (r *JobTerms) IsQuery() bool { return r != nil && r.Scope.Question != "" }

// Protects reports whether the job is private. r may be nil.
func (r *JobTerms) Protects() bool { return r != nil && r.Privacy != Unprotected }

// Digest names the terms in a Decision. It is zero for nil.
func (r *JobTerms) Digest() [32]byte {
	if r == nil {
		return [32]byte{}
	}
	return sha256.Sum256(Encode(r))
}

// Mechanism returns the job's privacy settings, zero if it has no protection.
func (r *JobTerms) Mechanism() (p mechanism.Privacy, err error) {
	if r.Protects() {
		err = json.Unmarshal([]byte(r.Privacy), &p)
	}
	return p, err
}

// String describes the terms for people. r may be nil.
func (r *JobTerms) String() string {
	if r == nil {
		return "no purpose stated, no differential privacy"
	}
	purpose := "no purpose stated"
	if r.Purpose != "" {
		purpose = fmt.Sprintf("purpose %q", r.Purpose)
	}
	p, _ := r.Mechanism() // the log refuses settings that cannot be read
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

// Unit says what a private job hides. p is a fedavg.Privacy.
func Unit(p mechanism.Privacy) string { return mechanism.Unit(p) }

// Check checks the thresholds of masks, and what integers can tell about the prices.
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
		return fmt.Errorf("want prices and a budget of %d orders", want)
	case want == 0:
		return nil
	case slices.Min(r.EntryPrice) < 0 || slices.Min(r.RoundPrice) < 1:
		return errors.New("a price is negative, or a round is free")
	case !dp.Price(r.EntryPrice).Within(dp.Price(r.Budget)):
		return errors.New("its statistics alone cost more than its epsilon")
	}
	return nil
}

// checkPrices computes the prices again. That takes floats, so replicas cannot do it.
func (r *JobTerms) checkPrices() error {
	if err := r.Check(); err != nil || !r.Protects() {
		return err
	}
	p, err := r.Mechanism()
	if err != nil || !p.Protects() {
		return errors.New("it has prices and no mechanism")
	}
	if err := mechanism.Check(p); err != nil {
		return err
	}
	entry, round := dp.Prices(mechanism.WithoutPeers(p))
	switch {
	case exceeds(entry, dp.Price(r.EntryPrice), 2),
		exceeds(round, dp.Price(r.RoundPrice), int64(p.Steps+min(p.Window, 1))):
		return errors.New("its prices are below what its mechanism costs")
	case mechanism.SharesNoise(p) && int(r.Masks.HideAmong) < mechanism.MasksOf(p).HideAmong:
		return errors.New("its shared noise is planned for other masks than it has")
	case r.exceedsEpsilon(p):
		return errors.New("its budget is above its epsilon")
	}
	return nil
}

// exceedsEpsilon reports whether the budget lets a node spend more than the job's epsilon. With
// shared noise the budget is in the higher prices, so the rounds that it allows decide.
func (r *JobTerms) exceedsEpsilon(p mechanism.Privacy) bool {
	a := newAccount(r)
	if !a.Shared {
		return exceeds(dp.Price(r.Budget), dp.Budget(p.Epsilon, p.Delta), 1)
	}
	a.Entry, a.Round = dp.Prices(p)
	return !a.Cost(a.Most).Within(dp.Budget(p.Epsilon*(1+1e-6), p.Delta)) // processors round
}

// exceeds reports whether a is above b at some order. Processors round floats differently, so it
// forgives a billionth, and one unit for each time that a was rounded.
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
		return fmt.Errorf("terms of job %q do not follow its submission", r.Job)
	}
	if err := r.checkPrices(); err != nil {
		return fmt.Errorf("terms of job %s: %w", r.Job, err)
	}
	j.terms, j.submitted = r, r.Rounds
	return nil
}

// checkRoundAllowed checks a round against the job's terms, the officers' decisions and the ledger.
func (h *history) checkRoundAllowed(j *jobHistory, r *RoundOpened) error {
	if err := cmp.Or(h.checkJobAllowed(r.Job), j.checkScope(r), h.checkExempt(j, r)); err != nil {
		return err
	}
	p, _ := j.terms.Mechanism() // setTerms has read it
	evaluation := capability.Setting("round", r.RoundKind == roundEvaluation, capability.Evaluations)
	masks, _ := j.terms.Masking()
	switch {
	case j.update != nil && j.update.binds:
		return errors.New("an approved update narrows the job's terms, and has not taken effect")
	case !masks.Meets(h.masks):
		return fmt.Errorf("it has %v, and an officer requires %v", masks, h.masks)
	case j.terms.IsQuery() && (len(h.ledger.Cap) > 0 || h.masks != Masks{}):
		return errors.New("it is an exact query, and an officer has set a cap or requires masks")
	case j.terms.IsQuery() && (r.Round != 0 || r.RoundKind != roundStatistics):
		return errors.New("a query has only one round")
	case j.terms != nil && r.MinimumCohort != j.terms.MinimumCohort:
		return errors.New("its minimum cohort is not that of the job's terms")
	case capability.Check(mechanism.Of(p).Part, evaluation) != nil:
		return errors.New("nodes of a private job evaluate nothing")
	case len(h.uncharged) > 0:
		return errors.New("rounds that a restore may have lost are not written off")
	}
	if node, limit := h.ledger.refusesAny(r); limit != "" {
		return fmt.Errorf("node %s passes %s", node, limit)
	}
	return nil
}

// WrittenOff follows a restore, for each private job that had rounds left in the backup. Nobody
// knows how far the job came, so the nodes that it may invite pay for all its remaining rounds.
type WrittenOff struct {
	Job       string
	After, To uint64 // last closed and last planned training round
	Nodes     []string
	// of a job with a window that recurs: its rest between two runs, and the rounds of a run. Only
	// the days that lost runs may have read pay for them.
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
			v.fail("a job that recurs without a rest or without rounds")
		}
	}
}

func (h *history) writeOff(r *WrittenOff) error {
	j := h.jobs[r.Job]
	ended := j != nil && j.ended != "" // older logs do not write these off
	if h.ledger.Accounts[r.Job] == nil || !h.uncharged[r.Job] && !ended ||
		r.After != j.trained || r.To < j.terms.Rounds {
		return fmt.Errorf("job %q wrote off other rounds than a restore may have lost", r.Job)
	}
	s := j.terms.Scope
	if !s.IsZero() && (r.EveryMS != s.EveryMS || r.EveryRounds != s.EveryRounds) {
		return fmt.Errorf("job %s wrote off runs of another recurrence than its terms state", r.Job)
	}
	delete(h.uncharged, r.Job)
	return h.checkNamed(j, r)
}

// forgetAfterRestore drops approvals, because a halt may be lost, and notes the jobs to write off.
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
