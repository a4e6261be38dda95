package protect

import (
	"math"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/mechanism"
)

// Under central noise, a device sends the means of its rows as one vector with the norm of an
// update. The last coordinate marks that it has rows, so that empty devices do not bias the means.
// The parts of the vector get these shares of its squared norm.
const (
	deviceMomentShare    = .65
	deviceFrequencyShare = .3
	devicePresenceShare  = .05
)

// HasStatistics reports whether a schema's statistics hold more than the number of rows. Those of a
// next-item model do not. The schema may be nil.
func HasStatistics(s *schemas.Schema) bool { return s != nil && s.StatLen() > 1 }

// StatisticsShape describes the updates of a statistics round under central noise.
func StatisticsShape(s *schemas.Schema) fedavg.Shape {
	shape := fedavg.Shape{WeightCap: 1, ClipSquared: mechanism.ClipSteps * mechanism.ClipSteps}
	if HasStatistics(s) {
		shape.Vectors = []int{s.StatLen() + 1}
	}
	return shape
}

// statisticsScales returns the factor from each of a device's bounded sums to its coordinate.
func statisticsScales(s *schemas.Schema) []float64 {
	b, scales := schemas.CollectBounded(s, nil, nil), make([]float64, s.StatLen()+1)
	set := func(part schemas.BoundedPart, share float64) {
		for _, at := range part.Places {
			scales[at] = mechanism.ClipSteps * math.Sqrt(share) / part.Norm
		}
	}
	set(b.Moments, deviceMomentShare)
	set(b.Shares, deviceFrequencyShare)
	set(schemas.BoundedPart{Places: []int{s.StatLen()}, Norm: 1}, devicePresenceShare)
	return scales
}

// DeviceStatistics returns a device's update for a statistics round under central noise.
func DeviceStatistics(s *schemas.Schema, rows []schemas.Row) *fedavg.Update {
	shape := StatisticsShape(s)
	u := Zeros(shape)
	if len(rows) == 0 || !HasStatistics(s) {
		return u
	}
	all := make([]int32, len(rows))
	for i := range all {
		all[i] = int32(i)
	}
	sums := append(schemas.CollectBounded(s, rows, [][]int32{all}).Sums, 1)
	for i, scale := range statisticsScales(s) {
		u.Vectors[0][i] = int32(float64(sums[i]) * scale)
	}
	codec.Clip(u.Vectors[0], shape.ClipSquared)
	return u
}

// Statistics takes a result of NoiseSum.
func (p central) Statistics(s *schemas.Schema, sum *fedavg.Sum) (*schemas.Statistics, error) {
	n := s.StatLen()
	sums := make([]int64, n+1)
	for i, scale := range statisticsScales(s) {
		if scale > 0 && HasStatistics(s) {
			sums[i] = int64(math.Round(float64(sum.Vectors[0][i]) / scale))
		}
	}
	devices := max(min(sums[n], sum.Count), 2)
	if s.LabelColumn().Kind == schemas.Boolean { // noise must not remove a class
		const one = mechanism.StatisticsGrid
		sums[n-1] = min(max(sums[n-1], one), (devices-1)*one)
	}
	return schemas.NoisedStatistics(s, sums[:n], devices)
}
