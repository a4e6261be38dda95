package audit

import "fmt"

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
