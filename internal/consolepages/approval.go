package consolepages

import (
	"time"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
)

// approval says whether an officer has approved the terms that are in force for a job.
type approval struct {
	Text, Note string
	Missing    bool // true if the job cannot train without an officer's decision
	// UpdateWaits is true if a pending update goes beyond the approved terms.
	UpdateWaits bool
}

func approvalOf(s *state.State, j *state.Job, now time.Time) approval {
	switch why := s.WhyUnapproved(j, now); {
	case j.Halted != "":
		return approval{Text: "halted", Note: j.Halted, Missing: true}
	case why != "" && !j.Ended():
		return approval{Text: "awaited", Note: "the job " + why, Missing: true}
	case j.Approved != "":
		a := approval{Text: j.Approved, Note: "no expiry", UpdateWaits: s.UpdateAwaitsApproval(j)}
		if day := j.Limits.LastDay(); day != "" {
			a.Note = "until " + day
		}
		return a
	case audit.NeedsApproval(s.Policy.Required, s.Ledger, j.Name):
		return approval{Text: "none"}
	}
	return approval{Text: "not required"}
}
