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

// Actions of a Decision.
const (
	DecideApprove = "approve" // the job may open rounds; this also lifts a halt
	DecideHalt    = "halt"    // the job stops, and operators cannot continue it
	DecidePolicy  = "policy"  // replaces the federation's policy
)

const domainDecision = "choir/decision/v1"

// maxNote is the longest text of a decision, in bytes.
const maxNote = 1024

// Decision is what an officer has decided and signed. No coordinator can forge or reuse one.
type Decision struct {
	Cluster string
	Number  uint64 // see NextDecision
	Action  string
	Job     string   // empty for a policy
	Terms   [32]byte // digest of the job's terms; zero for a halt and a policy
	Reason  string

	Required bool // policy: every job needs an approval
	// policy: the cap of each node over all jobs, as decimal numbers and as a dp.Price; empty: none
	Epsilon, Delta string
	Cap            []int64
	// policy: the least masks that each round needs from now on, or that it needs none. With neither
	// the last decision on masks holds, so a program that knows no masks cannot lift them
	Masks      Masks
	LiftsMasks bool
	Limits     Limits // of an approval

	Officer   string // name
	TimeMS    int64  // by the officer's clock
	Key       []byte // Ed25519
	Signature []byte
}

func (r *Decision) visit(v visitor) {
	r.statement(v)
	v.bytes(&r.Signature)
	r.visitExtension(v)
}

// visitExtension visits what older records do not have. It is signed after the statement.
func (r *Decision) visitExtension(v visitor) {
	if !v.more(r.DecidesMasks() || r.Limits != Limits{}) {
		return
	}
	r.Masks.visit(v)
	v.bool(&r.LiftsMasks)
	if v.more(r.Limits != Limits{}) {
		r.Limits.visit(v)
	} else if !r.DecidesMasks() {
		v.fail("an empty decision on masks")
	}
}

// DecidesMasks reports whether Masks replaces what the policy required before.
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

// SetCap sets a policy's cap.
func (r *Decision) SetCap(epsilon, delta float64) {
	budget := dp.Budget(epsilon, delta)
	r.Epsilon, r.Delta, r.Cap = fmt.Sprint(epsilon), fmt.Sprint(delta), budget[:]
}

// Policy describes a policy for people.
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

// NextDecision is the number that a decision must have, given the last decision and restore.
func NextDecision(last, restore uint64) uint64 { return max(last, NumbersAfter(restore)) + 1 }

// Check checks that a present officer signed this as the federation's next decision. terms is the
// digest of the job's terms.
func (r *Decision) Check(cluster string, next uint64, terms [32]byte, isOfficer bool) error {
	policy, texts := r.Action == DecidePolicy, fmt.Sprintf("%s %s %s %s",
		r.Officer, r.Reason, r.Epsilon, r.Delta)
	switch {
	case !isOfficer:
		return errors.New("its key is not that of a present officer")
	case !seal.Verify(r.Key, domainDecision, r.message(), r.Signature):
		return seal.ErrSignature
	case r.Cluster != cluster || r.Number != next:
		return fmt.Errorf("it is decision %d of %.64q, and the next is %d of %q",
			r.Number, r.Cluster, next, cluster)
	case !policy && r.Action != DecideApprove && r.Action != DecideHalt, policy != (r.Job == ""):
		return errors.New("want approve or halt with a job, or policy without one")
	case r.Action == DecideApprove && r.Terms != terms:
		return errors.New("it approves other terms than the job has")
	case r.Officer == "" || max(len(r.Officer), len(r.Reason)) > maxNote:
		return fmt.Errorf("want the officer's name, and a reason of at most %d bytes", maxNote)
	case !utf8.ValidString(texts) || strings.ContainsFunc(texts, unicode.IsControl):
		return errors.New("want each text as one line of UTF-8")
	case (r.Epsilon == "") != (len(r.Cap) == 0), len(r.Cap) > 0 && len(r.Cap) != dp.Orders:
		return fmt.Errorf("want a cap with epsilon and %d orders, or none", dp.Orders)
	case r.DecidesMasks() && !policy, r.LiftsMasks && r.Masks != Masks{}:
		return errors.New("only a policy decides on masks, and it requires or lifts them")
	case r.Masks != Masks{}:
		return r.Masks.Check()
	}
	return nil
}

// checkCap computes the cap again.
func (r *Decision) checkCap() error {
	if len(r.Cap) == 0 {
		return nil
	}
	epsilon, _ := strconv.ParseFloat(r.Epsilon, 64) // 0 if it is no number
	delta, _ := strconv.ParseFloat(r.Delta, 64)
	if !(epsilon > 0 && delta > 0 && delta < 1) ||
		exceeds(dp.Price(r.Cap), dp.Budget(epsilon, delta), 1) {
		return errors.New("its cap is above its epsilon")
	}
	return nil
}

// NeedsApproval reports whether a job needs an officer's approval. Under a cap every job without
// protection does, because it passes any cap.
func NeedsApproval(required bool, l Ledger, job string) bool {
	return required || len(l.Cap) > 0 && l.Accounts[job] == nil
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
		err = fmt.Errorf("it decides on masks before protocol %d",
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
		j.applyDecision(r)
	}
	return nil
}

// OfficerRequired says that every job needs an approval from now on, because a coordinator's
// configuration asks for it. Only a Decision takes that back.
type OfficerRequired struct{ Coordinator string }

func (r *OfficerRequired) visit(v visitor) { v.str(&r.Coordinator) }

func (h *history) requireOfficer(r *OfficerRequired) error {
	if h.keys[r.Coordinator] == nil {
		return fmt.Errorf("%v by %s, which is not a coordinator", r.Kind(), r.Coordinator)
	}
	h.approvalRequired = true
	return nil
}
