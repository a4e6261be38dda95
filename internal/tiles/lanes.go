package tiles

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
)

// Masked integers are added modulo a power of two, so all members of a group must share each tile's
// step and width. Together these are the tile's lane. A node multiplies its values by its weight,
// and then rounds them stochastically, once.
//
// A compressed tile follows Bonawitz et al. 2019, "Federated Learning with Autotuned
// Communication-Efficient Secure Aggregation". It is rotated and sent in a narrow lane. One node's
// values may wrap around, as long as the sum does not. The masks' checksum detects a sum that wraps.
//
// Other tiles have wide lanes, whose sums cannot wrap. A node whose value does not fit reports an
// overflow instead. A wrong checksum then always means a wrong mask. In both cases the whole round
// is void, because a tile that was summed again without one member would reveal that member.

const (
	// headroom is the range of a narrow lane, in expected standard deviations of the sum. The largest
	// of a million normal values is about 5, so updates can grow fivefold in one round. In exchange,
	// the rounding error is a tenth of a standard deviation.
	headroom = 32
	// maxStepRatio limits the rounding error if only a group's lightest members remain. The group's
	// step is at most this many times the step that would suit them.
	maxStepRatio = 8
	// minRotated is the length below which rotation does not make a tile's values even enough.
	minRotated = 256

	// An exact value is sent as two digits of digitBits bits, with the step 2^exactExponent.
	digitBits     = 50
	exactExponent = -56
	// wrapBits is the number of bits by which each overflow widens the range of wide lanes.
	wrapBits = 16
	// maxValueBits is the greatest width of one node's value in a wide lane.
	maxValueBits = 54
)

// Group describes the nodes whose masked updates are summed.
type Group struct {
	Round uint64 // seeds the rotation
	// Unit is a power of two that no weight exceeds.
	Unit uint64
	// Weights holds the weights of all members, including those that drop out.
	Weights   []uint64
	Threshold int // minimum number of members in the sum
}

// Lane describes the masked integers of one tile.
type Lane struct {
	Length int // number of integers
	Bits   int // width of their sum
	// Wraps is true if one node's integers may exceed that width.
	Wraps bool

	step      float64 // in weighted units; a power of two unless the lane wraps
	valueBits int     // width of one node's integers in a lane that does not wrap
}

// Lanes converts the tiles of a group's updates to integers and back. It is safe for concurrent use.
type Lanes struct {
	All      []Lane // one for each tile
	plan     *Plan
	rotation *rotation
}

func (p *Plan) level(i int) int32 {
	if p.levels == nil {
		return noLevel
	}
	return p.levels[i]
}

func (p *Plan) isRotated(i int) bool {
	t := p.Tile(i)
	return p.rotates && !t.Exact && p.level(i) != noLevel && t.Len() >= minRotated
}

// Lanes returns the lanes of a group.
func (p *Plan) Lanes(g Group) *Lanes {
	carry := bits.Len(uint(len(g.Weights) - 1))
	unitExponent := bits.TrailingZeros64(g.Unit)
	// Rounding errors grow with the square root of the group's size, so a narrow lane gets another
	// bit each time that the group quadruples. It gets more if the weights are very unequal.
	lightest := slices.Sorted(slices.Values(g.Weights))[:min(g.Threshold, len(g.Weights))]
	growth := sumGrowth(g.Weights)
	narrowBits := 8 + (carry+1)/2
	for excess := growth / sumGrowth(lightest); excess > maxStepRatio; excess /= 2 {
		narrowBits++
	}
	l := &Lanes{plan: p, All: make([]Lane, p.Count())}
	for i := range l.All {
		t := p.Tile(i)
		if p.isRotated(i) {
			half := headroom * sizeOf(p.level(i)) * growth
			l.All[i] = Lane{Length: t.Len(), Bits: narrowBits, Wraps: true,
				step: math.Ldexp(half, 1-narrowBits)}
			continue
		}
		valueBits, exponent := p.wideLane(i)
		l.All[i] = Lane{Length: t.Len(), Bits: valueBits + carry, valueBits: valueBits,
			step: math.Ldexp(1, max(exponent+unitExponent, finestExponent))}
		if t.Exact {
			l.All[i].Length *= 2
		}
	}
	if p.rotates {
		l.rotation = newRotation(g.Round)
	}
	return l
}

// wideLane returns the width of one node's integers in tile i, and the exponent of their step for
// the greatest weight.
func (p *Plan) wideLane(i int) (valueBits, exponent int) {
	level := p.level(i)
	_, size := partsOf(level)
	switch {
	case p.Tile(i).Exact:
		// The range is ±2^43. The first overflow most likely came from another tile.
		return digitBits, exactExponent + wrapBits*max(p.wraps-1, 0)
	case level != noLevel && p.Tile(i).fine:
		return 34, size - 19
	case level != noLevel && p.rotates: // a short tile; the range is some thousand times its level
		return 18, size - 3
	case level != noLevel && p.own && p.Len() < largeModel:
		return 30, size - 15
	case level != noLevel:
		return 26, size - 11
	case !p.own: // ±32
		valueBits, exponent = 22, -16
	case p.Len() < largeModel: // ±32,768
		valueBits, exponent = 42, -26
	default: // ±64
		valueBits, exponent = 30, -23
	}
	// Overflows add bits while there is room, so that the range grows at no loss of precision.
	wanted := valueBits + wrapBits*p.wraps
	valueBits = min(wanted, maxValueBits)
	return valueBits, exponent + wanted - valueBits
}

// sumGrowth estimates how many times larger the norm of a weighted sum is than that of one update.
// The factor is Σw for identical updates, and √Σw² for independent ones. Their geometric mean is
// within a factor of 3 of both for any group.
func sumGrowth(weights []uint64) float64 {
	var sum, squares uint64
	for _, w := range weights {
		sum += w
		squares += w * w
	}
	return math.Sqrt(float64(sum) * math.Sqrt(float64(squares)))
}

// Fill writes the integers of tile i of an update to dst, which has the lane's length. It reports
// whether they all fit. If not, dst holds only their low bits, and the round must be void.
func (l *Lanes) Fill(i int, h *Held, weight uint64, dst []int64) (fits bool) {
	lane := l.All[i]
	factor := float64(weight) / lane.step
	scratches.With(func(s *scratch) {
		s.random.Seed(seedOf(h.Key, forRounding, i))
		switch {
		case lane.Wraps:
			x := s.floats[:lane.Length]
			q := s.ints[:lane.Length]
			copy(raw.Bytes(x), h.chunks[i])
			l.rotation.apply(x, s.spare[:])
			fits = s.roundRandomly(q, x, factor)
			for k, value := range q {
				dst[k] = int64(value)
			}
		case l.plan.Tile(i).Exact:
			fits = s.fillExact(h.chunks[i], factor, dst)
		default:
			fits = s.fillWide(raw.Floats(h.chunks[i]), factor, lane.valueBits, dst)
		}
	})
	return fits
}

func (s *scratch) fillWide(x []float32, factor float64, valueBits int, dst []int64) (fits bool) {
	fits = true
	for k, value := range x {
		if value == 0 {
			dst[k] = 0
			continue
		}
		// A held value is a float32, which is a lattice too; see holdWithNoise.
		r := s.random.Uint64()
		noise := float64((unit(uint32(r>>32)) - 0.5) * spacing(value, Float32))
		scaled := float64((float64(value) + noise) * factor)
		var ok bool
		dst[k], ok = lowBits(math.Floor(scaled+unit(uint32(r))), valueBits)
		fits = fits && ok
	}
	return fits
}

// fillExact writes the low digits of all values, and then the high digits.
func (s *scratch) fillExact(chunk []byte, factor float64, dst []int64) (fits bool) {
	const base = 1 << digitBits
	fits = true
	n := len(dst) / 2
	for k := range n {
		scaled := float64(math.Float64frombits(binary.LittleEndian.Uint64(chunk[8*k:])) * factor)
		// A float64 is a lattice too, so the product gets noise of two of its spacings. Otherwise an
		// integer could be divisible by the node's weight.
		spacings := math.Float64frombits(math.Float64bits(scaled)&(0x7ff<<52)) * 0x1p-51
		noise := float64((fineUnit(s.random.Uint64()) - 0.5) * spacings)
		high := math.RoundToEven(scaled / base)
		rest := scaled - float64(high*base) + noise
		low := math.Floor(rest)
		if unit(uint32(s.random.Uint64())) < rest-low {
			low++
		}
		carry := math.Floor(low/base + 0.5)
		low -= float64(carry * base)
		high += carry
		var ok bool
		dst[k] = int64(low)
		dst[n+k], ok = lowBits(high, digitBits)
		fits = fits && ok
	}
	return fits
}

// lowBits returns a whole number modulo 2^width, and whether that is the number itself.
func lowBits(x float64, width int) (_ int64, fits bool) {
	limit := float64(int64(1) << (width - 1))
	if x >= -limit && x < limit {
		return int64(x), true
	}
	spare := uint(64 - width)
	return int64(math.Mod(x, 2*limit)) << spare >> spare, false
}

// AddTo adds a group's unmasked total to a sum. It calls read, concurrently, to get the integers
// of each tile.
func (l *Lanes) AddTo(sum *Sum, read func(i int, dst []int64) error) error {
	return parallel.For(len(l.All), &scratches, func(i int, s *scratch) error {
		lane := l.All[i]
		length := l.plan.Tile(i).Len()
		t, err := sum.tile(i, length)
		if err != nil {
			return err
		}
		q := s.longs[:lane.Length]
		if err := read(i, q); err != nil || raw.IsZero(q) {
			return err
		}
		if lane.Wraps {
			return s.addRotated(t, q, lane.step, l.rotation)
		}
		exponent := exponentAbove(lane.step) - 1
		for digits := range slices.Chunk(q, length) {
			var union uint64
			for _, x := range digits {
				union |= magnitude(x)
			}
			if bits.Len64(union)+exponent > maxSumExponent && union > 0 {
				return errChunk
			}
			addInts(t, digits, union, 1, exponent)
			exponent += digitBits
		}
		return nil
	})
}

// addRotated undoes the rotation, and adds the result on a grid that is at least 8 times finer than
// the lane's step.
func (s *scratch) addRotated(t *total, q []int64, step float64, r *rotation) error {
	x := s.floats[:len(q)]
	for k, value := range q {
		x[k] = float32(value)
	}
	r.undo(x, s.spare[:])
	above := exponentAbove(float64(kernel.MaxAbs(x)) * step)
	if above > maxSumExponent {
		return errChunk
	}
	exponent := max(exponentAbove(step)-4, above-30, finestExponent)
	ints := s.ints[:len(q)]
	kernel.ToFixed(ints, x, math.Ldexp(step, -exponent), 1<<30)
	addInts(t, ints, 1<<max(above-exponent, 0), 1, exponent)
	return nil
}
