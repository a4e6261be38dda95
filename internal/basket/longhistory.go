package basket

// An id such as "guest", or a crawler, can have most of a log's rows. Work that reads its whole
// history for each of its rows would take quadratic time.

// maxReread is the number of one customer's lines or visits after which an evaluation skips that
// customer. It allows 100 baskets with a history of 5,000 lines.
const maxReread = 500_000

// rereads counts the lines or visits of each customer that an evaluation has read.
type rereads map[float64]int

// allow reports whether an evaluation may read a customer's history of length n, and counts it.
func (r rereads) allow(customer float64, n int) bool {
	if n == 0 {
		return true
	}
	before := r[customer]
	r[customer] += n
	return before < maxReread
}

// backlog describes the changes since a log was last settled.
type backlog struct {
	rows    int
	longest int // the length of the longest history or visit that must be sorted again
}

// WorthSettling reports whether the time of Recommender.Settle is in proportion to the changes
// since its last call. A caller that changes many rows can otherwise leave it for later.
func (l *Log) WorthSettling() bool {
	const ordinaryHistory, linesPerRow = 5000, 16
	return l.backlog.longest <= ordinaryHistory+linesPerRow*l.backlog.rows
}
