package budget

import (
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/dp"
)

// officerCap is the officer's limit on the total over all jobs. Coordinators enforce it by name.
// A device gets a new name whenever it enrols, so only its own ledger has the true total.
type officerCap struct{ epsilon, delta float64 }

// SetCap sets the officer's cap for later charges. Zeros mean that there is none. The cap is not
// stored, because it arrives with every task. l may be nil.
func (l *Ledger) SetCap(epsilon, delta float64) {
	switch {
	case l == nil:
	case epsilon > 0 && delta > 0 && delta < 1:
		l.officerCap.Store(&officerCap{epsilon, delta})
	default:
		l.officerCap.Store(nil)
	}
}

// checkCap returns an error if the charge would exceed the officer's cap. Like the coordinators, it
// does not count on peers' noise. The error omits the total, which could link a device's names.
func (l *Ledger) checkCap(c charge) error {
	if l == nil {
		return nil
	}
	limit := l.officerCap.Load()
	if limit == nil {
		return nil
	}
	spent := l.current().totals().begin(c).worstCase
	if spent.Affords(c.days, c.price.worstCase, dp.Budget(limit.epsilon, limit.delta)) {
		return nil
	}
	return refusal.Public(reasons.DeviceOverCap, limit.epsilon)
}
