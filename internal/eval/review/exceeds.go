package review

import "math/big"

// Exceeds reports whether the mean is above so many tenths of its standard error, which may be
// negative. It is false without rows. Coordinators replay it, so it computes in integers.
func (m Moments) Exceeds(tenths int32) bool {
	switch {
	case m.Count < 1:
		return false
	case tenths == 0 || m.Sum > 0 && tenths < 0 || m.Sum <= 0 && tenths > 0:
		return m.Sum > 0
	}
	// mean² / (variance/n) = (n − 1)·sum² / (n·Grid·squares − sum²)
	spread := product(m.Count, Grid, m.Squares)
	spread.Sub(spread, product(m.Sum, m.Sum))
	spread.Mul(spread, product(int64(tenths), int64(tenths)))
	far := product(100, m.Count-1, m.Sum, m.Sum).Cmp(spread) > 0
	return far == (tenths > 0)
}

func product(factors ...int64) *big.Int {
	p := big.NewInt(1)
	for _, f := range factors {
		p.Mul(p, big.NewInt(f))
	}
	return p
}
