package protect

import "choir.example/privacy/dp"

// Spent is the privacy budget that one job has spent on a node's rows, according to the audit log.
// The coordinators send this record to a node that restores those rows, for example on a new
// machine.
type Spent struct {
	Rounds int64 `json:"rounds,omitempty"` // training rounds, if the job has no window of days
	// `Days` and `Entry` are used only for a job that reads a window of recent days. Each holds one
	// value for every day on which rows reached the node:
	//
	//   - `Days` holds the number of training rounds that read the day's rows.
	//   - `Entry` holds 1 if the day's rows have been charged for the job's column statistics. This
	//     privacy cost is charged only once.
	Days  dp.Counts `json:"days,omitzero"`
	Entry dp.Counts `json:"entry,omitzero"`
}

// Max returns the element-wise maximum of p and o.
func (p Spent) Max(o Spent) Spent {
	return Spent{max(p.Rounds, o.Rounds), p.Days.Max(o.Days), p.Entry.Max(o.Entry)}
}
