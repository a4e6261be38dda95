package forget

import "cmp"

// Clock tracks the node's time and how much of it is confirmed, so that a wrong clock cannot
// destroy rows. Expired rows are hidden according to the node's time, but destroyed only according
// to the confirmed time. The zero value has not seen any reading yet.
//
// Time during which the node runs is confirmed immediately, and so are small jumps of the machine's
// clock, such as an overnight shutdown. A larger jump is confirmed once the node has run for as
// long as the jump. A time that the machine's clock has not reached, such as one taken from the
// coordinators, is never confirmed by waiting.
type Clock struct {
	Since int64 `json:"since"` // the first confirmed time
	Seen  int64 `json:"seen"`  // the last time seen; never before Confirmed
	// decreases only after the clock has been earlier than it for a day
	Confirmed int64 `json:"confirmed"`
	Waited    int64 `json:"waited"` // running time since the last large jump
}

// Reading is one sample of the node's clocks.
type Reading struct {
	Node    int64 // the node's time, which may come from the coordinators
	Machine int64 // the machine's clock
	Ran     int64 // running time since the previous reading
}

// Shared reports whether the machine's clock has reached the node's time.
func (r Reading) Shared() bool { return r.Machine >= r.Node-agree }

// agree is the number of seconds by which the machine's clock may lag the node's time and still
// count as agreeing with it.
const agree = 120

// Tolerance returns the largest clock jump that needs no confirmation. The keep argument is the
// shortest retention period. The cap of three days allows for a weekend shutdown.
func Tolerance(keep int64) int64 { return min(3*day, keep/10) }

// After returns c updated with the reading r.
func (c Clock) After(r Reading, tolerance int64) Clock {
	own, step, gain := r.Shared(), r.Node-c.Seen, r.Ran
	if c.Since == 0 {
		if own {
			return c.Confirm(r.Node)
		}
		return c
	}
	switch {
	// The clock went back, perhaps only because it has not been set yet.
	case own && r.Node < c.Confirmed-tolerance:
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

// Confirm returns c with its confirmed time set to the given time. It ignores a time before 2002.
func (c Clock) Confirm(now int64) Clock {
	if now < earliest {
		return c
	}
	return Clock{Since: cmp.Or(c.Since, now), Seen: now, Confirmed: now}
}

// HoldTime is the running time, in seconds, after which a Hold is released automatically.
const HoldTime = 7 * day

// Hold delays the destruction of expired rows when it looks like a mistake, for example when most
// of a table expires at once. The zero value means that there is no hold.
type Hold struct {
	Cutoff int64 `json:"cutoff"` // the expiry cutoff when the hold started
	Waited int64 `json:"waited"` // running time since the hold started
}

// Release determines which expired rows of a table may be destroyed. The cutoff argument is the
// time before which rows have expired, based on the confirmed time. The suspicious argument is true
// if destroying those rows needs confirmation. Release returns the updated hold, and the time
// before which rows may be destroyed.
//
// When a hold ends, it releases only the rows that had expired when it started, plus those that
// expired while the node has run since then. Shortening the retention period near the end of a hold
// therefore does not release more rows.
func (h Hold) Release(cutoff int64, suspicious bool) (next Hold, upTo int64) {
	if cutoff < h.Cutoff { // the retention period or the clock was corrected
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
