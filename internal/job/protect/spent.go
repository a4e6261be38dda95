package protect

import "choir.example/privacy/dp"

// Spent is the privacy budget that a set of rows has spent in one job, according to the audit log.
// The coordinators send it to a node that has restored those rows.
type Spent struct {
	Rounds int64 `json:"rounds,omitempty"` // number of training rounds, for a job without a window
	// Days and Entry are for a job with a window, and are indexed by day. Days counts the training
	// rounds. Entry is 1 if the day has been charged for statistics.
	Days  dp.Counts `json:"days,omitzero"`
	Entry dp.Counts `json:"entry,omitzero"`
}

// Max returns the element-wise maximum of p and o.
func (p Spent) Max(o Spent) Spent {
	return Spent{max(p.Rounds, o.Rounds), p.Days.Max(o.Days), p.Entry.Max(o.Entry)}
}
