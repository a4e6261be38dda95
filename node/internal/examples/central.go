package examples

import (
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/protect"
	"choir.example/node/store"
)

// DeviceStatistics returns protect.DeviceStatistics of the first training rows that fit in memory.
func (r *Reader) DeviceStatistics() (u *fedavg.Update, _ error) {
	s, err := r.used(store.Train)
	if err != nil {
		return nil, err
	}
	err = s.inOrder(r.rowsThatFit(r.scanBytes()), func(rows []schemas.Row) error {
		if u == nil {
			u = protect.DeviceStatistics(r.schema, rows)
		}
		return nil
	})
	return u, err
}
