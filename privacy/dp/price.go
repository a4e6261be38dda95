package dp

import (
	"math"
	"math/bits"
	"sort"

	"choir.example/internal/job/mechanism"
)

const (
	// Orders is the number of Rényi orders: 1.1 to 10.9 in steps of 0.1, then 12 to 63.
	Orders = 151
	// Infinite represents an unbounded divergence. It exceeds every budget.
	Infinite int64 = math.MaxInt64

	unit = 0x1p-32
)

// A Price is the privacy cost of a noised computation. It holds an upper bound on the Rényi
// divergence for each Rényi order, in units of 2^-32. The prices of several computations add up
// (Mironov 2017, "Rényi Differential Privacy", Proposition 1). A negative entry is invalid and is
// treated as Infinite, so that it cannot refund budget.
//
// [Price.Add], [Price.Times] and [Price.Within] use only integers. [Gaussian], [Budget] and
// [Price.Epsilon] use floating point, so their results can differ slightly between processors. Send
// these results to the replicas instead of recomputing them there.
type Price [Orders]int64

// Gaussian returns the privacy cost, rounded up, of one step that samples rows or users and adds
// Gaussian noise. Each row or user is sampled with probability `rate`. The noise multiplier must be
// positive and finite, and the rate must be in (0, 1]. Otherwise the cost is Infinite.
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

// Budget returns, for each Rényi order, the largest divergence that still guarantees (epsilon,
// delta), rounded down. An entry is negative if its order cannot give that guarantee. All entries
// are negative if an argument is invalid.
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

// Add returns the sum of two prices. It saturates at Infinite.
func (p Price) Add(q Price) Price {
	for i := range p {
		p[i] = add(p[i], q[i])
	}
	return p
}

func add(a, b int64) int64 {
	if a|b|(a+b) < 0 { // an operand is invalid, or the sum overflows
		return Infinite
	}
	return a + b
}

// Times multiplies the privacy cost by n. An entry of the result is Infinite if it overflows or if
// n is negative.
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

// Within reports whether the price is within the budget for at least one Rényi order.
func (p Price) Within(budget Price) bool {
	for i := range p {
		if bounded(p[i]) && p[i] <= budget[i] {
			return true
		}
	}
	return false
}

// Epsilon converts the price to an epsilon at the given delta, using the Rényi order that gives the
// smallest result. It returns 0 for the zero price, and +Inf for an Infinite price or a delta
// outside (0, 1).
func (p Price) Epsilon(delta float64) float64 {
	if p == (Price{}) {
		return 0
	}
	return converter(delta)(&p)
}

// converter returns a function that is like Price.Epsilon at the given delta, but uses precomputed
// logarithms. The function is valid only for non-zero prices.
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

// tenths returns ten times the Rényi order at index i.
func tenths(i int) int64 {
	const fractions = 99
	if i < fractions {
		return int64(11 + i)
	}
	return int64(12+i-fractions) * 10
}

// Prices returns a node's privacy costs in a job with the settings p (a fedavg.Privacy). The first
// result is charged once per job, for the noised row count and statistics. The second is charged
// for each training round. In some masked jobs, each node adds only a part of the noise. The costs
// then assume that the other nodes are honest.
//
// Audits recompute these costs, so a change to this function must never increase them for the same
// settings.
func Prices(p mechanism.Privacy) (entry, round Price) {
	// Devices choose when to check in, so there is no sampling. Their statistics cost a round.
	if mechanism.Central(p) {
		return Price{}, Gaussian(p.NoiseMultiplier, 1)
	}
	round = Gaussian(p.NoiseMultiplier, p.SampleRate).Times(int64(p.Steps))
	// Some jobs read only the rows of recent days, so their row count changes over time. Each round
	// of such a job reports a new noised row count, which also costs privacy budget.
	if p.Window > 0 {
		round = round.Add(Gaussian(p.CountNoise, 1))
	}
	return Gaussian(mechanism.CountNoise, 1).Add(Gaussian(p.StatisticsNoise, 1)), round
}

// Charges is like [Prices], but returns worst-case privacy costs, which hold even if no other party
// is honest. It also returns the node's privacy budget for the job.
//
// The costs differ from those of Prices only in masked jobs in which each node adds just a part of
// the noise. Charges then counts only the node's own noise, so each round costs more. It also
// adjusts the budget, so that the job can still run as many rounds as its epsilon allows when all
// nodes are honest.
func Charges(p mechanism.Privacy) (entry, round, budget Price) {
	entry, round = Prices(p)
	budget = Budget(p.Epsilon, p.Delta)
	if !mechanism.SharesNoise(p) {
		return entry, round, budget
	}
	const maxRounds = 1 << 21 // more rounds than any job has
	rounds := sort.Search(maxRounds, func(n int) bool {
		return !entry.Add(round.Times(int64(n) + 1)).Within(budget)
	})
	_, round = Prices(mechanism.WithoutPeers(p))
	return entry, round, entry.Add(round.Times(int64(rounds)))
}
