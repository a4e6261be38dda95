package examples

import (
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// seenRange restricts one split to the rows that were first stored in (after, until], in Unix
// seconds. The zero value restricts nothing.
type seenRange struct {
	part         store.Part
	after, until int64
}

func (s seenRange) excludes(m *store.Meta) bool {
	return m.Part == s.part && (m.FirstSeen <= s.after || m.FirstSeen > s.until)
}

// FirstSeenAfter restricts a split to the rows that the table first stored after a Unix time, and
// returns the latest such time. A replaced row keeps the time of its first version. Neither windows
// nor SetMinRows lift the restriction, but item histories are still built from all rows.
//
// Rows from the future are left for later. Otherwise one row that was stored under a wrong clock
// would put the result beyond all new rows.
func (r *Reader) FirstSeenAfter(part store.Part, after int64) (until int64, _ error) {
	until, now := after, r.snapshot.Now().Unix()
	err := r.snapshot.Scan(func(_ schemas.Row, m *store.Meta) error {
		if m.Part == part && m.FirstSeen <= now {
			until = max(until, m.FirstSeen)
		}
		return nil
	})
	if err != nil {
		return 0, &ReadError{err}
	}
	r.seen = seenRange{part, after, until}
	return until, nil
}
