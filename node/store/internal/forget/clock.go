package forget

import "cmp"

// Clock follows the node's time, and knows how much of it is confirmed. Rows are hidden by the
// node's time, and destroyed only by the confirmed one. The zero value has seen no time yet.
//
// Running time confirms itself. So do small steps of the machine's own clock, such as a night in
// which it was off. A larger step is confirmed when the node has run for as long again. A time that
// the machine does not share, such as the coordinators', is never confirmed by waiting.
type Clock struct {
	Since     int64 `json:"since"`     // the first confirmed time
	Seen      int64 `json:"seen"`      // the last one, and at least Confirmed
	Confirmed int64 `json:"confirmed"` // goes back only after a day behind it
	Waited    int64 `json:"waited"`    // running time since the last large step
}

// Reading is a look at the clocks.
type Reading struct {
	Node    int64 // the node's time, which may be borrowed
	Machine int64 // the machine's clock
	Ran     int64 // running time since the last reading
}

// Shared reports whether the machine's clock has reached the node's time.
func (r Reading) Shared() bool { return r.Machine >= r.Node-agree }

// agree is how far the machine's clock may be behind the node's time and still share it.
const agree = 120

// Tolerance returns the largest step that needs no confirmation, for the shortest time that rows
// are kept. Three days cover a weekend.
func Tolerance(keep int64) int64 { return min(3*day, keep/10) }

// After returns the clock after a reading.
func (c Clock) After(r Reading, tolerance int64) Clock {
	own, step, gain := r.Shared(), r.Node-c.Seen, r.Ran
	if c.Since == 0 {
		if own {
			return c.Confirm(r.Node)
		}
		return c
	}
	switch {
	case own && r.Node < c.Confirmed-tolerance: // it may be a clock that is about to be set
		if c.Waited += r.Ran; c.Waited >= day {
			return c.Confirm(r.Node)
		}
		c.Seen = c.Confirmed
		return c
	case !own || step-r.Ran > tolerance || step < -tolerance:
		c.Waited = 0
	default:
		c.Waited, gain = c.Waited+r.Ran, max(step, r.Ran)
	}
	c.Confirmed = max(c.Confirmed, min(c.Confirmed+gain, r.Node))
	if lag := r.Node - c.Confirmed; own && lag >= 0 && c.Waited >= lag {
		return c.Confirm(r.Node)
	}
	c.Seen = max(r.Node, c.Confirmed)
	return c
}

// Confirm returns the clock after somebody has confirmed a time.
func (c Clock) Confirm(now int64) Clock {
	if now < earliest {
		return c
	}
	return Clock{Since: cmp.Or(c.Since, now), Seen: now, Confirmed: now}
}

// HoldTime is the running time after which a hold confirms itself.
const HoldTime = 7 * day

// Hold delays the destruction of a suspicious share of a table. The zero value holds nothing.
type Hold struct {
	Cutoff int64 `json:"cutoff"` // rows before it were due when the hold began
	Waited int64 `json:"waited"` // running time since then
}

// Release decides about a table whose rows before cutoff are due by the confirmed time. Rows before
// upTo may be destroyed. suspicious says whether these rows need confirmation.
//
// A hold confirms only what was due when it began, and what running time has added. So it does not
// cover a keep that was shortened on its last day.
func (h Hold) Release(cutoff int64, suspicious bool) (next Hold, upTo int64) {
	if cutoff < h.Cutoff { // keep or the clock was corrected
		h = Hold{}
	}
	switch {
	case h == Hold{} && !suspicious:
		return h, cutoff
	case h == Hold{}:
		return Hold{Cutoff: cutoff}, Never
	case h.Waited < HoldTime:
		return h, Never
	}
	return Hold{}, min(cutoff, h.Cutoff+h.Waited)
}
