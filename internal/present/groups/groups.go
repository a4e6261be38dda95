// Package groups summarises the secure aggregation groups of a masked round for display. Commands,
// the audit report and the console share it so that they use the same wording. [Of] converts a
// round's status, and [Attempt.Summary] describes it in one line.
package groups

import (
	"fmt"
	"strings"

	choirv1 "choir.example/proto/choir/v1"
)

// Group describes one secure aggregation group of an attempt. Its counts grow as the attempt
// progresses.
type Group struct {
	Threshold uint32 `json:"threshold"`
	HideAmong uint32 `json:"hide_among"`
	Colluders uint32 `json:"colluders"`
	Members   uint32 `json:"members"`
	Sharers   uint32 `json:"sharers"`   // members that distributed their secret shares
	Survivors uint32 `json:"survivors"` // sharers whose masked updates were accepted
	Counted   bool   `json:"counted"`   // the round's final sum includes this group
}

// Attempt describes the secure aggregation of one attempt at a round. A nil *Attempt means that the
// round is not masked.
type Attempt struct {
	Step   string  `json:"step,omitempty"` // current protocol step; empty when the attempt is over
	Groups []Group `json:"groups"`         // empty until the groups are formed
	Void   bool    `json:"void"`           // the round produced no sum and cannot be retried
}

// Of converts a round's masking status to an Attempt. It returns nil if s is nil.
func Of(s *choirv1.MaskingStatus) *Attempt {
	if s == nil {
		return nil
	}
	a := &Attempt{Step: Step(s.Step), Groups: []Group{}, Void: s.Void}
	for _, g := range s.Groups {
		a.Groups = append(a.Groups,
			Group{g.Threshold, g.HideAmong, g.Colluders, g.Members, g.Sharers, g.Survivors, g.Counted})
	}
	return a
}

// Step returns the name of a secure aggregation step, such as "shares", or "" if the step is
// unspecified.
func Step(s choirv1.Step) string {
	if s == choirv1.Step_STEP_UNSPECIFIED {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(s.String(), "STEP_"))
}

// State returns "void" if the attempt is void. Otherwise it returns its argument unchanged.
func (a *Attempt) State(state string) string {
	if a != nil && a.Void {
		return "void"
	}
	return state
}

// Summary describes the secure aggregation groups in one line. It gives the number of groups, their
// thresholds and their survivors, as in "2 of 3 groups counted, thresholds 26 to 27, 130 of 151
// survived". It returns "" if there are no groups.
func (a *Attempt) Summary() string {
	if a == nil || len(a.Groups) == 0 {
		return ""
	}
	var members, survivors uint32
	minThreshold, maxThreshold, counted := a.Groups[0].Threshold, uint32(0), 0
	for _, g := range a.Groups {
		minThreshold, maxThreshold = min(minThreshold, g.Threshold), max(maxThreshold, g.Threshold)
		members, survivors = members+g.Members, survivors+g.Survivors
		if g.Counted {
			counted++
		}
	}
	text := "1 group"
	if n := len(a.Groups); counted > 0 && counted < n {
		text = fmt.Sprintf("%d of %d groups counted", counted, n)
	} else if n > 1 {
		text = fmt.Sprintf("%d groups", n)
	}
	if minThreshold == maxThreshold {
		text += fmt.Sprintf(", threshold %d", minThreshold)
	} else {
		text += fmt.Sprintf(", thresholds %d to %d", minThreshold, maxThreshold)
	}
	// The attempt is still running and no update has been accepted yet. Show only the number of
	// members, because a count of 0 survivors would suggest that they all dropped out.
	if a.Step != "" && survivors == 0 {
		return fmt.Sprintf("%s, %d members", text, members)
	}
	return fmt.Sprintf("%s, %d of %d survived", text, survivors, members)
}

// Names returns the members selected by a bit set from the audit log, in which bit i selects
// members[i].
func Names(members []string, set uint64) []string {
	names := []string{}
	for i, name := range members {
		if set>>i&1 == 1 {
			names = append(names, name)
		}
	}
	return names
}
