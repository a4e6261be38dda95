package audit

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/protocol"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// Values of Decision.Action.
const (
	// DecideApprove allows a job to open rounds. It also cancels an earlier DecideHalt.
	DecideApprove = "approve"
	DecideHalt    = "halt"   // the job stops, and operators cannot continue it
	DecidePolicy  = "policy" // replaces the federation's policy
)

const domainDecision = "choir/decision/v1"

// maxNote is the maximum length of a decision's officer name or reason, in bytes.
const maxNote = 1024

// Decision is a decision signed by a privacy officer. Coordinators can neither forge nor replay it.
type Decision struct {
	Cluster string
	Number  uint64 // sequence number; see NextDecision
	Action  string
	Job     string // the job to approve or halt; empty for DecidePolicy
	// Terms is the digest of the job terms that the officer approves. It is zero unless Action is
	// DecideApprove.
	Terms  [32]byte
	Reason string

	// Required is true if a policy decision requires an officer's approval for every job.
	Required bool
	// A policy decision can limit the privacy budget that each node may spend over all jobs.
	// Epsilon and Delta state that limit as decimal numbers. Cap states the same limit as a
	// dp.Price, which has one value per Rényi order. All three are empty if there is no limit.
	Epsilon, Delta string
	Cap            []int64
	// A policy decision sets `Masks` to require secure aggregation. The field holds the weakest
	// settings that later rounds may use. A policy decision sets `LiftsMasks` to remove the
	// requirement.
	//
	// If neither field is set, the previous requirement stays in force. Versions of choir without
	// secure aggregation set neither field, so their decisions cannot remove the requirement.
	Masks      Masks
	LiftsMasks bool
	// Limits restricts how long an approval lasts and how many rounds it covers. It is set only for
	// DecideApprove.
	Limits Limits

	Officer   string // the officer's name
	TimeMS    int64  // according to the officer's clock
	Key       []byte // the officer's Ed25519 public key
	Signature []byte
}

func (r *Decision) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
	r.visitExtension(v)
}

// visitExtension encodes or decodes the optional fields that later versions of choir added to a
// decision. In the signed message, they follow the original fields (see Decision.statement).
func (r *Decision) visitExtension(v visitor) {
	if !v.more(r.DecidesMasks() || r.Limits != Limits{}) {
		return
	}
	r.Masks.visit(v)
	v.bool(&r.LiftsMasks)
	if v.more(r.Limits != Limits{}) {
		r.Limits.visit(v)
	} else if !r.DecidesMasks() {
		v.fail("the decision has empty secure aggregation settings")
	}
}

// DecidesMasks reports whether the decision sets or removes the requirement for secure aggregation.
func (r *Decision) DecidesMasks() bool { return r.LiftsMasks || r.Masks != Masks{} }

func (r *Decision) statement(v visitor) {
	v.str(&r.Cluster)
	v.uint(&r.Number)
	v.str(&r.Action)
	v.str(&r.Job)
	v.digest(&r.Terms)
	v.str(&r.Reason)
	v.bool(&r.Required)
	v.str(&r.Epsilon)
	v.str(&r.Delta)
	list(v, &r.Cap, v.int)
	v.str(&r.Officer)
	v.int(&r.TimeMS)
	v.bytes(&r.Key)
}

func (r *Decision) message() []byte {
	var w canon.Writer
	r.statement(&writer{&w})
	r.visitExtension(&writer{&w})
	return w.Buf
}

// SetCap sets a policy's cap on the privacy budget that each node may spend.
func (r *Decision) SetCap(epsilon, delta float64) {
	budget := dp.Budget(epsilon, delta)
	r.Epsilon, r.Delta, r.Cap = fmt.Sprint(epsilon), fmt.Sprint(delta), budget[:]
}

// Policy returns a human-readable description of a policy decision.
func (r *Decision) Policy() string {
	officer, limit := "optional", "no cap on epsilon"
	if r.Required {
		officer = "required"
	}
	if r.Epsilon != "" {
		limit = fmt.Sprintf("each node may spend epsilon %s at delta %s over all jobs",
			r.Epsilon, r.Delta)
	}
	switch {
	case r.LiftsMasks:
		limit += "; masks: optional"
	case r.DecidesMasks():
		limit += fmt.Sprintf("; masks: required, with at least hide_among %d and colluders %d",
			r.Masks.HideAmong, r.Masks.Colluders)
	}
	return "officer: " + officer + "; " + limit
}

// Sign signs the decision with an officer's key.
func (r *Decision) Sign(key ed25519.PrivateKey) {
	r.Key = key.Public().(ed25519.PublicKey)
	r.Signature = seal.Sign(key, domainDecision, r.message())
}

// NextDecision returns the number that the next decision must have, given the numbers of the last
// decision and the last restore.
func NextDecision(last, restore uint64) uint64 { return max(last, NumbersAfter(restore)) + 1 }

// Check verifies that r is well formed, is the federation's next decision, and is signed by a
// current officer. `terms` is the digest of the job terms. `isOfficer` is true if r.Key belongs to
// a current officer.
func (r *Decision) Check(cluster string, next uint64, terms [32]byte, isOfficer bool) error {
	policy, texts := r.Action == DecidePolicy, fmt.Sprintf("%s %s %s %s",
		r.Officer, r.Reason, r.Epsilon, r.Delta)
	switch {
	case !isOfficer:
		return errors.New("the signing key does not belong to a current officer")
	case !seal.Verify(r.Key, domainDecision, r.message(), r.Signature):
		return seal.ErrSignature
	case r.Cluster != cluster || r.Number != next:
		return fmt.Errorf("the decision is number %d of federation %.64q; expected number %d of %q",
			r.Number, r.Cluster, next, cluster)
	case !policy && r.Action != DecideApprove && r.Action != DecideHalt, policy != (r.Job == ""):
		return errors.New("invalid decision; expected the action approve or halt with a job name, or " +
			"the action policy without a job name")
	case r.Action == DecideApprove && r.Terms != terms:
		return errors.New("the approved terms differ from the job's terms")
	case r.Officer == "" || max(len(r.Officer), len(r.Reason)) > maxNote:
		return fmt.Errorf("the officer's name is required, and the name and reason must each be at "+
			"most %d bytes", maxNote)
	case !utf8.ValidString(texts) || strings.ContainsFunc(texts, unicode.IsControl):
		return errors.New("each text field must be a single line of valid UTF-8")
	case (r.Epsilon == "") != (len(r.Cap) == 0), len(r.Cap) > 0 && len(r.Cap) != dp.Orders:
		return fmt.Errorf("an epsilon cap must include both the epsilon and a limit for each of the %d "+
			"Rényi orders", dp.Orders)
	case r.DecidesMasks() && !policy, r.LiftsMasks && r.Masks != Masks{}:
		return errors.New("only a policy decision can require secure aggregation or lift that " +
			"requirement, and one decision cannot do both")
	case r.Masks != Masks{}:
		return r.Masks.Check()
	}
	return nil
}

// checkCap checks that the decision's two forms of the privacy limit agree: r.Cap must not allow
// more privacy loss than r.Epsilon and r.Delta allow.
func (r *Decision) checkCap() error {
	if len(r.Cap) == 0 {
		return nil
	}
	// A parse error gives 0, which the check below rejects.
	epsilon, _ := strconv.ParseFloat(r.Epsilon, 64)
	delta, _ := strconv.ParseFloat(r.Delta, 64)
	if !(epsilon > 0 && delta > 0 && delta < 1) ||
		exceeds(dp.Price(r.Cap), dp.Budget(epsilon, delta), 1) {
		return errors.New("the recorded cap on the privacy budget is higher than the stated " +
			"epsilon allows")
	}
	return nil
}

// NeedsApproval reports whether a job needs an officer's approval. If `required` is true, every job
// does. Otherwise, a job needs approval if the federation caps epsilon and the job has no
// differential privacy or trusts the coordinators, because the cap does not bound what they learn.
func NeedsApproval(required bool, l Ledger, job string) bool {
	a := l.Accounts[job]
	return required || len(l.Cap) > 0 && (a == nil || a.NeedsApproval)
}

func (h *history) decide(r *Decision) error {
	j := h.jobs[r.Job]
	if j == nil && r.Job != "" {
		return fmt.Errorf("%v: there is no job %q", r.Kind(), r.Job)
	}
	var terms [32]byte
	added := uint64(0)
	if j != nil {
		terms, added = j.termsNamed(r), j.added
	}
	err := r.Check(h.genesis.Cluster, NextDecision(h.lastDecision, h.restored), terms,
		h.officers[seal.KeyFingerprint(r.Key)])
	if err == nil {
		err = cmp.Or(r.checkCap(), r.CheckLimits(added))
	}
	if err == nil && r.DecidesMasks() && !protocol.SecureAggregation.In(h.protocol) {
		err = fmt.Errorf("a decision on secure aggregation requires protocol version %d",
			protocol.SecureAggregation.Version())
	}
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	h.lastDecision = r.Number
	if r.DecidesMasks() {
		h.masks = r.Masks
	}
	if r.Action == DecidePolicy {
		h.approvalRequired, h.capDelta = r.Required, r.Delta
	} else {
		j.approved, j.halted = r.Action == DecideApprove, r.Action == DecideHalt
		j.limits = r.Limits
		if j.approved {
			j.unapproved = nil
		}
		j.applyDecision(r)
	}
	return nil
}

// OfficerRequired records that every job needs an officer's approval from now on, because a
// coordinator's configuration requires it. Only a Decision can remove the requirement.
type OfficerRequired struct{ Coordinator string }

func (r *OfficerRequired) visit(v visitor) { v.str(&r.Coordinator) }

func (h *history) requireOfficer(r *OfficerRequired) error {
	if h.keys[r.Coordinator] == nil {
		return fmt.Errorf("the \"%v\" record names %s, which is not a coordinator",
			r.Kind(), r.Coordinator)
	}
	h.approvalRequired = true
	return nil
}
