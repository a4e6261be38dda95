package forget

import "cmp"

// Clock protects rows from being destroyed because of a wrong clock. It tracks the node's current
// time and a confirmed time, which is the latest time that is trusted to have really passed. Rows
// are hidden once they have expired by the node's time, but destroyed only once they have expired
// by the confirmed time. The zero value has not seen any clock reading yet.
//
// The confirmed time advances while the node runs. It follows a small jump of the machine's clock
// immediately, such as after an overnight shutdown. It follows a larger jump only after a wait: the
// node must run for as long as the jump.
//
// The node's time may come from the coordinators. If that time jumps ahead of the machine's clock,
// the confirmed time does not follow the jump, however long the node waits.
type Clock struct {
	// Since is the time at which the Clock first trusted the node's time. It is 0 if that has not
	// happened yet.
	Since int64 `json:"since"`
	// Seen is the node's time at the last reading, or Confirmed if that is later.
	Seen int64 `json:"seen"`
	// Confirmed is the latest time that is trusted to have really passed. If the machine's clock is
	// set back, this time moves back too, but only after the node has run for a day with the
	// changed clock.
	Confirmed int64 `json:"confirmed"`
	// Waited is the number of seconds for which the node has run since the last large jump of its
	// clock.
	Waited int64 `json:"waited"`
}

// Reading is one sample of the node's clocks.
type Reading struct {
	Node    int64 // the node's time, which may come from the coordinators
	Machine int64 // the time according to the machine's own clock
	Ran     int64 // seconds for which the node has run since the previous reading
}

// Shared reports whether the machine's own clock confirms the node's time. The two can differ
// because the node may take its time from the coordinators. The result is true unless the machine's
// clock is more than two minutes behind the node's time.
func (r Reading) Shared() bool { return r.Machine >= r.Node-agree }

// agree is a tolerance: the number of seconds by which the machine's clock may lag behind the
// node's time and still confirm that time.
const agree = 120

// Tolerance returns the largest clock jump, in seconds, that is trusted immediately. It is a tenth
// of the shortest retention period (keep), but at most three days. Three days allow for a machine
// that is switched off over a weekend.
func Tolerance(keep int64) int64 { return min(3*day, keep/10) }

// After returns the state of c after a new reading r of the node's clocks. Clock jumps of up to
// tolerance seconds are trusted immediately.
func (c Clock) After(r Reading, tolerance int64) Clock {
	own, step, gain := r.Shared(), r.Node-c.Seen, r.Ran
	if c.Since == 0 {
		if own {
			return c.Confirm(r.Node)
		}
		return c
	}
	switch {
	// The clock has jumped backwards. It may simply not have been set yet, so accept the earlier
	// time only after the node has run for a day.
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

// Confirm returns a copy of c that trusts the given time as correct. It ignores a time before 2002,
// which comes from a clock that was never set.
func (c Clock) Confirm(now int64) Clock {
	if now < earliest {
		return c
	}
	return Clock{Since: cmp.Or(c.Since, now), Seen: now, Confirmed: now}
}

// HoldTime is the number of seconds for which the node must run before a Hold ends automatically.
// The expired rows that the Hold protected may then be destroyed.
const HoldTime = 7 * day

// Hold delays the destruction of expired rows if their expiry looks like a mistake, for example
// when most of a table expires at once. The zero value means that there is no delay.
type Hold struct {
	Cutoff int64 `json:"cutoff"` // rows older than this time had expired when the delay started
	Waited int64 `json:"waited"` // seconds for which the node has run since the delay started
	// Guests is the retention period of guests' events when the delay started, in seconds.
	Guests int64 `json:"guests,omitempty"`
}

// Release determines which expired rows of a table may be destroyed. Rows older than `cutoff` have
// expired according to the confirmed time (see Clock). Set `suspicious` if their expiry looks like
// a mistake. That starts a delay, during which no rows may be destroyed. Release returns the
// updated Hold and the time `upTo`. Rows older than `upTo` may be destroyed.
//
// When the delay ends, `upTo` is at most h.Cutoff + h.Waited: the cutoff when the delay started,
// plus the node's running time since then. This limit ensures that no extra rows are destroyed if
// the retention period is shortened near the end of the delay.
func (h Hold) Release(cutoff int64, suspicious bool) (next Hold, upTo int64) {
	// A cutoff that is earlier than at the start of the delay means that the retention period or
	// the clock was corrected. Cancel the delay in that case.
	if cutoff < h.Cutoff {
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
