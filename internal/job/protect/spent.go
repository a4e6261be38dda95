package protect

import "choir.example/privacy/dp"

// Spent is what the audit log shows that some rows have paid in one job. Coordinators tell it to
// the node that has restored those rows.
type Spent struct {
	Rounds int64 `json:"rounds,omitempty"` // trainings, of a job without a window
	// of a job with a window, by day: its trainings, and 1 if it has paid for statistics
	Days  dp.Counts `json:"days,omitzero"`
	Entry dp.Counts `json:"entry,omitzero"`
}

// Max returns the larger of both in each count.
func (p Spent) Max(o Spent) Spent {
	return Spent{max(p.Rounds, o.Rounds), p.Days.Max(o.Days), p.Entry.Max(o.Entry)}
}
