package dp

import (
	"math"
	"math/bits"
	"sort"

	"choir.example/internal/job/mechanism"
)

const (
	// Orders is the number of Rényi orders: 1.1 to 10.9 in steps of .1, then 12 to 63.
	Orders = 151
	// Infinite is a divergence without a bound. No budget allows it.
	Infinite int64 = math.MaxInt64

	unit = 0x1p-32
)

// A Price bounds the Rényi divergence of a release at each order, in units of 2^-32. Prices of
// several releases add up (Mironov 2017, "Rényi Differential Privacy", Proposition 1). A negative
// entry is invalid and counts as Infinite, so that it cannot refund anything.
//
// Add, Times and Within use only integers. Gaussian, Budget and Epsilon use floats, whose last
// bits differ between processors: replicas must be given their results.
type Price [Orders]int64

// Gaussian returns the price, rounded up, of one step that samples each unit with probability
// rate and adds Gaussian noise. It is Infinite unless the multiplier is positive and finite and
// the rate is in (0, 1].
func Gaussian(multiplier, rate float64) Price {
	valid := Event{multiplier, rate, 1}.check() == nil
	var p Price
	for i := range p {
		p[i] = Infinite
		if !valid {
			continue
		}
		if units := math.Ceil(divergence(multiplier, rate, order(i)) / unit); units < 0x1p63 {
			p[i] = int64(units)
		}
	}
	return p
}

// Budget returns the largest divergence at each order that keeps (epsilon, delta), rounded down.
// It is negative at orders that cannot keep it, and at all orders if an argument is invalid.
func Budget(epsilon, delta float64) Price {
	valid := epsilon > 0 && checkDelta(delta) == nil
	var budget Price
	for i := range budget {
		budget[i] = -1
		if valid {
			room := epsilon*(1-roundOffMargin) - conversion(order(i), delta)
			budget[i] = int64(min(math.Floor(room/unit), 0x1p62))
		}
	}
	return budget
}

// Add returns the price of both releases. It saturates at Infinite.
func (p Price) Add(q Price) Price {
	for i := range p {
		p[i] = add(p[i], q[i])
	}
	return p
}

func add(a, b int64) int64 {
	if a|b|(a+b) < 0 { // invalid, or the sum overflows
		return Infinite
	}
	return a + b
}

// Times returns the price of n such releases. It saturates at Infinite, also for a negative n.
func (p Price) Times(n int64) Price {
	for i := range p {
		p[i] = times(p[i], n)
	}
	return p
}

func times(units, n int64) int64 {
	high, low := bits.Mul64(uint64(units), uint64(n))
	if n < 0 || high != 0 || int64(low) < 0 {
		return Infinite
	}
	return int64(low)
}

// Within reports whether the price keeps the budget at some order.
func (p Price) Within(budget Price) bool {
	for i := range p {
		if bounded(p[i]) && p[i] <= budget[i] {
			return true
		}
	}
	return false
}

// Epsilon returns the least epsilon that any order proves. It is 0 for the zero price, and +Inf
// for an Infinite price or a delta outside (0, 1).
func (p Price) Epsilon(delta float64) float64 {
	if p == (Price{}) {
		return 0
	}
	return converter(delta)(&p)
}

// converter returns Epsilon for prices other than zero. It computes the logarithms only once.
func converter(delta float64) func(*Price) float64 {
	var conversions [Orders]float64
	valid := checkDelta(delta) == nil
	for i := range conversions {
		conversions[i] = math.Inf(1)
		if valid {
			conversions[i] = conversion(order(i), delta)
		}
	}
	return func(p *Price) float64 {
		epsilon := math.Inf(1)
		for i, units := range p {
			if bounded(units) {
				epsilon = min(epsilon, float64(units)*unit+conversions[i])
			}
		}
		return max(epsilon, 0)
	}
}

func bounded(units int64) bool { return units >= 0 && units != Infinite }

func order(i int) float64 { return float64(tenths(i)) / 10 }

// tenths returns ten times the order with an index.
func tenths(i int) int64 {
	const fractions = 99
	if i < fractions {
		return int64(11 + i)
	}
	return int64(12+i-fractions) * 10
}

// Prices returns what a node pays in a job with these settings, a fedavg.Privacy: once for its
// noised count and statistics, and for each training round. Audits recompute them, so they must
// never rise for the same settings. With shared noise they hold only if peers are honest.
func Prices(p mechanism.Privacy) (entry, round Price) {
	round = Gaussian(p.NoiseMultiplier, p.SampleRate).Times(int64(p.Steps))
	if p.Window > 0 { // its rows change, so each round counts them
		round = round.Add(Gaussian(p.CountNoise, 1))
	}
	return Gaussian(mechanism.CountNoise, 1).Add(Gaussian(p.StatisticsNoise, 1)), round
}

// Charges returns a job's prices that hold against everybody, and the most that a node may pay in
// the job. With shared noise they count only the node's own share, and the budget pays for as many
// rounds as keep the job's epsilon among honest peers.
func Charges(p mechanism.Privacy) (entry, round, budget Price) {
	entry, round = Prices(p)
	budget = Budget(p.Epsilon, p.Delta)
	if !mechanism.SharesNoise(p) {
		return entry, round, budget
	}
	const maxRounds = 1 << 21 // more than any job has
	rounds := sort.Search(maxRounds, func(n int) bool {
		return !entry.Add(round.Times(int64(n) + 1)).Within(budget)
	})
	_, round = Prices(mechanism.WithoutPeers(p))
	return entry, round, entry.Add(round.Times(int64(rounds)))
}
