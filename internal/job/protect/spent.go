package protect

import "choir.example/privacy/dp"

// Spent is the privacy budget that one job has spent on a node's rows, according to the audit log.
// When a node restores those rows, for example on a new machine, the coordinators send it this
// record.
type Spent struct {
	Rounds int64 `json:"rounds,omitempty"` // number of training rounds, for a job without a window
	// Days and Entry are used only for a job with a window. Both are indexed by the day on which
	// rows reached the node. Days counts the training rounds that read that day's rows. Entry is 1
	// if those rows have spent the job's one-time privacy cost for column statistics.
	Days  dp.Counts `json:"days,omitzero"`
	Entry dp.Counts `json:"entry,omitzero"`
}

// Max returns the element-wise maximum of p and o.
func (p Spent) Max(o Spent) Spent {
	return Spent{max(p.Rounds, o.Rounds), p.Days.Max(o.Days), p.Entry.Max(o.Entry)}
}
