package protect

import "choir.example/privacy/dp"

// Spent is the privacy budget that one job has spent on a node's rows, according to the audit log.
// The coordinators send this record to a node that restores those rows, for example on a new
// machine.
type Spent struct {
	Rounds int64 `json:"rounds,omitempty"` // training rounds, if the job has no window of days
	// Days and Entry are used only for a job that reads a window of recent days. Both have one
	// value for each day on which rows reached the node. In `Days`, the value is the number of
	// training rounds that read that day's rows. In `Entry`, it is 1 if those rows have been
	// charged the job's one-time privacy cost for column statistics.
	Days  dp.Counts `json:"days,omitzero"`
	Entry dp.Counts `json:"entry,omitzero"`
}

// Max returns the element-wise maximum of p and o.
func (p Spent) Max(o Spent) Spent {
	return Spent{max(p.Rounds, o.Rounds), p.Days.Max(o.Days), p.Entry.Max(o.Entry)}
}
