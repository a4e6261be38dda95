package audit

import (
	"errors"
	"slices"
)

// ReasonHeld is the Reason of a variant that passed its quality gate, in a release that the release
// gate holds. An operator can publish such variants with a forced [RolledOut].
const ReasonHeld = "held by the release gate"

func (r *Released) isHeld() bool {
	return slices.ContainsFunc(r.Variants, func(v Variant) bool { return v.Reason == ReasonHeld })
}

// withoutHold returns the variants as a forced release publishes them.
func withoutHold(variants []Variant) []Variant {
	out := slices.Clone(variants)
	for i := range out {
		if out[i].Reason == ReasonHeld {
			out[i].Published = true
			out[i].Reason = ""
		}
	}
	return out
}

// PushNeedsApproval reports whether an uploaded model needs an officer's approval. So does the
// release of a held model, and that approval must follow the hold.
func PushNeedsApproval(required bool, l Ledger) bool { return NeedsApproval(required, l, "") }

// checkForced checks that an operator may publish the given release regardless of the release gate.
func (h *history) checkForced(old *Released) error {
	switch {
	case !old.isHeld():
		return errors.New("it was forced, but the release that it copies is not held")
	case PushNeedsApproval(h.approvalRequired, h.ledger) &&
		slices.Contains(h.jobs[old.Job].unapproved, old.Version):
		return errors.New("no officer has approved the job since its model was held")
	}
	return nil
}

// HeldSinceApproval returns the releases of a job that were held after its last approval.
func HeldSinceApproval(records []Record, job string) (held []*Released) {
	for _, record := range records {
		switch r := record.(type) {
		case *Released:
			if r.Job == job && r.isHeld() {
				held = append(held, r)
			}
		case *Decision:
			if r.Job == job && r.Action == DecideApprove {
				held = nil
			}
		}
	}
	return held
}
