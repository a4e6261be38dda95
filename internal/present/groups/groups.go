// Package groups describes the groups of masked rounds for people. Commands, the audit report and
// the console use the same words. A summary is one line, however many groups a round has.
package groups

import (
	"fmt"
	"strings"

	choirv1 "choir.example/proto/choir/v1"
)

// Group is one group of an attempt. Its counts grow as the attempt goes through its steps.
type Group struct {
	Threshold uint32 `json:"threshold"`
	HideAmong uint32 `json:"hide_among"`
	Colluders uint32 `json:"colluders"`
	Members   uint32 `json:"members"`
	Sharers   uint32 `json:"sharers"`   // members that shared their seeds
	Survivors uint32 `json:"survivors"` // sharers whose masked updates were accepted
	Counted   bool   `json:"counted"`   // the round closed with the group in its sum
}

// Attempt is the secure aggregation of one attempt at a round. It is nil for plain updates.
type Attempt struct {
	Step   string  `json:"step,omitempty"` // empty when the attempt is over
	Groups []Group `json:"groups"`         // empty before they are fixed
	Void   bool    `json:"void"`           // the round is used up, and gave no sum
}

// Of converts a status, which may be nil.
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

// Step names a step, such as "shares". It is empty for none.
func Step(s choirv1.Step) string {
	if s == choirv1.Step_STEP_UNSPECIFIED {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(s.String(), "STEP_"))
}

// State returns "void" for a void attempt, and otherwise the state that it is given.
func (a *Attempt) State(state string) string {
	if a != nil && a.Void {
		return "void"
	}
	return state
}

// Summary says in one line how many groups there are, their thresholds and their survivors, such as
// "2 of 3 groups counted, thresholds 26 to 27, 130 of 151 survived". It is empty without groups.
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
	if a.Step != "" && survivors == 0 { // nobody has uploaded yet, so nobody is lost
		return fmt.Sprintf("%s, %d members", text, members)
	}
	return fmt.Sprintf("%s, %d of %d survived", text, survivors, members)
}

// Names returns the members that a set of the audit log names: bit i stands for the i-th.
func Names(members []string, set uint64) []string {
	names := []string{}
	for i, name := range members {
		if set>>i&1 == 1 {
			names = append(names, name)
		}
	}
	return names
}
