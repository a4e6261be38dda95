package tally

import choirv1 "choir.example/proto/choir/v1"

// Round is where the time of an attempt went, in milliseconds; see choirv1.RoundTime. States share
// it, so it never changes.
type Round struct {
	Opened    int64
	Ended     int64     `json:",omitempty"` // 0 while it is open, and if its end was not measured
	Before    uint64    `json:",omitempty"`
	Steps     []Step    `json:",omitempty"`
	Straggler Straggler `json:",omitzero"`
}

// Step has the fields of choirv1.StepTime.
type Step struct {
	Step choirv1.Step `json:",omitempty"`
	Ms   uint64
}

// Straggler has the fields of choirv1.Straggler.
type Straggler struct {
	Node   string
	Others uint32 `json:",omitempty"`
	Ms     uint64
	Missed bool `json:",omitempty"`
}

// maxSteps bounds what a measurement adds to the state.
const maxSteps = 8

// End returns the times of an attempt that has ended. r is nil if its opening was not measured, and
// so is the result.
func (r *Round) End(m *choirv1.Measurement, isNode func(string) bool) *Round {
	if r == nil {
		return nil
	}
	out := &Round{Opened: r.Opened, Ended: m.TimeMs, Before: r.Before}
	for _, s := range m.Steps[:min(len(m.Steps), maxSteps)] {
		out.Steps = append(out.Steps, Step{s.Step, s.Ms})
	}
	if s := m.Straggler; isNode(s.GetNode()) {
		out.Straggler = Straggler{s.Node, s.Others, s.Ms, s.Missed}
	}
	return out
}

// Message describes an attempt at a time in Unix milliseconds. It returns nil unless the attempt's
// duration is known. r may be nil.
func (r *Round) Message(now int64, over bool) *choirv1.RoundTime {
	if r == nil || over && r.Ended == 0 {
		return nil
	}
	if over {
		now = r.Ended
	}
	out := &choirv1.RoundTime{OpenedMs: r.Opened, Ms: elapsedMs(r.Opened, now), BeforeMs: r.Before}
	for _, s := range r.Steps {
		out.Steps = append(out.Steps, &choirv1.StepTime{Step: s.Step, Ms: s.Ms})
	}
	if s := r.Straggler; s.Node != "" {
		out.Straggler = &choirv1.Straggler{Node: s.Node, Others: s.Others, Ms: s.Ms, Missed: s.Missed}
	}
	return out
}
