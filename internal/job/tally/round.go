package tally

import choirv1 "choir.example/proto/choir/v1"

// Round records how long one attempt at a round and each of its phases took, in milliseconds; see
// choirv1.RoundTime. A Round must not be modified, because copies of the coordinators' state share
// it.
type Round struct {
	Opened int64
	// Ended is the time at which the attempt ended, in Unix milliseconds. It is 0 while the attempt
	// is open, or if the time was not recorded.
	Ended     int64     `json:",omitempty"`
	Before    uint64    `json:",omitempty"`
	Steps     []Step    `json:",omitempty"`
	Straggler Straggler `json:",omitzero"`
}

// Step is the duration of one phase of a round, such as the key exchange or the upload of masked
// updates. It mirrors choirv1.StepTime.
type Step struct {
	Step choirv1.Step `json:",omitempty"`
	Ms   uint64
}

// Straggler describes the slowest node of a round. It mirrors choirv1.Straggler.
type Straggler struct {
	Node   string
	Others uint32 `json:",omitempty"`
	Ms     uint64
	Missed bool `json:",omitempty"`
}

// maxSteps is the maximum number of phase durations that are stored for one attempt. It keeps the
// replicated state small.
const maxSteps = 8

// End returns the final timing of an attempt that has ended. It returns nil if r is nil, which
// means that the start of the attempt was not measured.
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

// Message converts r to its protobuf form. `now` is the current time in Unix milliseconds, and
// `over` is true if the attempt has ended. Message returns nil if r is nil or the attempt's
// duration is unknown.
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
