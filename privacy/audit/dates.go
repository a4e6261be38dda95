package audit

import (
	"fmt"
	"time"
)

const dayMS = 24 * 3600e3

// Dated is a log record that sets the UTC date of the records after it. The date comes from a
// coordinator's clock. A Dated record is written once a day, just before the log first records the
// start of a round or a person's action.
type Dated struct{ TimeMS int64 }

func (r *Dated) visit(v visitor) { v.int(&r.TimeMS) }

func (h *history) date(r *Dated) error {
	if r.TimeMS <= 0 {
		return fmt.Errorf("the timestamp is %d ms; expected a time after the start of 1970", r.TimeMS)
	}
	h.day = r.TimeMS / dayMS
	return nil
}

// maxDateStep limits how far the date may jump backwards from one log record to a later one. Such
// jumps are allowed because a coordinator's clock may run ahead and then be corrected. The wrong
// date stays in the log permanently.
const maxDateStep = 366 * 24 * time.Hour

// dates tracks the timestamps that coordinators wrote in a log.
type dates struct {
	// latest is the highest timestamp so far. It never decreases, so a record with an earlier date
	// cannot make an expired certificate valid again.
	latest time.Time
	// err describes the first record whose date goes back by more than maxDateStep. It is nil if
	// there is no such record.
	err error
}

func (d *dates) read(index int, r Record) {
	ms, ok := timeOf(r)
	if !ok {
		return
	}
	switch at := time.UnixMilli(ms).UTC(); {
	case at.After(d.latest):
		d.latest = at
	case d.latest.Sub(at) > maxDateStep && d.err == nil:
		d.err = fmt.Errorf("record %d moves the date back from %s to %s, by more than a year", index,
			d.latest.Format(time.DateOnly), at.Format(time.DateOnly))
	}
}

// timeOf returns the timestamp of a record that sets the log's date. For other kinds of record, ok
// is false. Every record that introduces a coordinator's certificate sets the date. This ensures
// that no certificate becomes valid only after the log's last date.
func timeOf(r Record) (ms int64, ok bool) {
	switch r := r.(type) {
	case *Dated:
		return r.TimeMS, true
	case *Genesis:
		return r.TimeMS, true
	case *CoordinatorApproved:
		return r.TimeMS, true
	case *CoordinatorRenewed:
		return r.TimeMS, true
	case *CoordinatorMoved:
		return r.TimeMS, true
	case *RootRotated:
		return r.TimeMS, true
	case *Restored:
		return r.TimeMS, true
	}
	return 0, false
}

// describe returns the text about the log's last date for the verification report. It adds a
// warning if that date is more than a day in the future.
func (d *dates) describe(now time.Time) string {
	text := fmt.Sprintf("as of %s, the log's last date; this date is only the signers' claim",
		d.latest.Format(time.DateOnly))
	if d.latest.Sub(now) > 24*time.Hour {
		text += ", and is in the future according to this machine's clock"
	}
	return text
}
