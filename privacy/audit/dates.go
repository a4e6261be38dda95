package audit

import (
	"fmt"
	"time"
)

const dayMS = 24 * 3600e3

// Dated gives the records that follow their day in UTC, by a coordinator's clock. It comes before a
// day's first round or act of a person.
type Dated struct{ TimeMS int64 }

func (r *Dated) visit(v visitor) { v.int(&r.TimeMS) }

func (h *history) date(r *Dated) error {
	if r.TimeMS <= 0 {
		return fmt.Errorf("time %d ms is not after 1970", r.TimeMS)
	}
	h.day = r.TimeMS / dayMS
	return nil
}

// maxDateStep is how far a date may lie before an earlier record's. A coordinator's clock may have
// been ahead and then corrected, and the log keeps that for ever.
const maxDateStep = 366 * 24 * time.Hour

// dates follows the times by coordinators' clocks in a log.
type dates struct {
	latest time.Time // a step back does not lower it, so it cannot revive an expired certificate
	err    error     // of the first step back by more than maxDateStep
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
		d.err = fmt.Errorf("record %d goes back from %s to %s, more than a year", index,
			d.latest.Format(time.DateOnly), at.Format(time.DateOnly))
	}
}

// timeOf returns the time of a record that dates the log. All that bring a coordinator's
// certificate do, so the log's last date is never before the start of a signer's certificate.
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

// describe says as of when a log holds, for a reader at the time now.
func (d *dates) describe(now time.Time) string {
	text := fmt.Sprintf("as of %s, the log's last date; that is the signers' claim",
		d.latest.Format(time.DateOnly))
	if d.latest.Sub(now) > 24*time.Hour {
		text += ", and by this machine's clock it lies in the future"
	}
	return text
}
