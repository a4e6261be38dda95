package protect

import (
	"cmp"
	"crypto/aes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
	"choir.example/privacy/dp"
)

// RandSource gives one node a source for each purpose and round. The zero value draws from
// crypto/rand. Whoever knows the batches or the noise knows much more than epsilon allows, so
// neither may follow from a job's seed.
type RandSource = Chance

// Chance is RandSource. The struct keeps this name because a public field of node.Deps has it.
//
// The public field node.Deps.Chance has this type, so its name is permanent.
type Chance struct {
	node   string // empty unless seeded
	seed   uint64
	stream io.Reader // nil except in tests
}

// Seeded returns a node's source in an experiment or a test. It protects nothing.
func Seeded(seed uint64, node string) RandSource { return RandSource{node: node, seed: seed} }

// FromStream returns a test's source. Like the zero value and unlike Seeded, it draws new noise when
// a round is repeated. The stream must not fail. It protects nothing.
func FromStream(stream io.Reader) RandSource { return RandSource{stream: stream} }

func (c RandSource) source(purpose string, round uint64) *dp.Source {
	if c.stream != nil {
		var seed uint64
		if err := binary.Read(c.stream, binary.LittleEndian, &seed); err != nil {
			panic(err)
		}
		return dp.Seeded(seed)
	}
	if c.node == "" {
		return dp.Secret()
	}
	return dp.Seeded(seeds.Derive("choir/"+purpose+"/v1", c.seed, c.node, round))
}

const (
	// momentShare is the part of the statistics' budget for means and deviations. The rest is for
	// shares, which only synthetic rows need. Gaussians compose by adding their inverse variances.
	momentShare = .8
)

// NoisedStats is what a node says of its rows once in a job. All of it is noised.
type NoisedStats struct {
	Units      int64   `json:"units"`                // may be below 0
	Statistics []int64 `json:"statistics,omitempty"` // see schemas.Bounded
}

// NoiseStats noises a node's number of units, and its statistics if there are any.
func NoiseStats(p fedavg.Privacy, units int, sums *schemas.Bounded, random RandSource) NoisedStats {
	source, count := random.source("entry", 0), []int64{int64(units)}
	source.AddGaussian(count, mechanism.CountNoise)
	e := NoisedStats{Units: count[0]}
	if p.Window > 0 {
		e.Units = max(e.Units, minUnits(p))
	}
	if sums == nil {
		return e
	}
	e.Statistics = slices.Clone(sums.Sums)
	for i, part := range []schemas.BoundedPart{sums.Moments, sums.Shares} {
		share, noise := []float64{momentShare, 1 - momentShare}[i], make([]int64, len(part.Places))
		source.AddGaussian(noise, int64(part.Norm*p.StatisticsNoise/math.Sqrt(share))+1)
		for k, at := range part.Places {
			e.Statistics[at] += noise[k]
		}
	}
	return e
}

// NoiseRowStats is NoiseStats for rows of a schema.
func NoiseRowStats(
	p fedavg.Privacy, s *schemas.Schema, rows []schemas.Row, random RandSource,
) NoisedStats {
	sums := NewSums(p, s)
	sums.Add(rows)
	return sums.Noised(random)
}

// Sums adds up what NoiseRowStats noises, for rows that come a part at a time.
type Sums struct {
	privacy fedavg.Privacy
	schema  *schemas.Schema
	units   int
	bounded *schemas.Bounded
}

// NewSums returns the sums of no rows.
func NewSums(p fedavg.Privacy, s *schemas.Schema) *Sums {
	// Never histograms: the noise is not made for them. Standard inputs suit every schema.
	s, _ = s.WithInputs(schemas.InputsStandard)
	return &Sums{privacy: p, schema: s, bounded: schemas.CollectBounded(s, nil, nil)}
}

// Add adds whole units: all rows of a user must come in one call.
func (s *Sums) Add(rows []schemas.Row) {
	users := s.schema.Users(rows, s.privacy.User)
	s.units += cmp.Or(len(users), len(rows))
	for i, v := range schemas.CollectBounded(s.schema, rows, users).Sums {
		s.bounded.Sums[i] += v
	}
}

// Noised noises the sums.
func (s *Sums) Noised(random RandSource) NoisedStats {
	return NoiseStats(s.privacy, s.units, s.bounded, random)
}

// SampleUsers is Poisson sampling of users who are too many to be numbered. Each call of the result
// begins a step, and returns who is in it. A user is in it if AES of the user's id, under a secret
// key of that step, is below the rate. So the draws are as independent as those of ConfigureDPSGD,
// which come from a cipher, too.
func SampleUsers(p fedavg.Privacy, round uint64, random RandSource) func() func(user uint64) bool {
	source, threshold := random.source("users", round), uint64(min(p.SampleRate, 1)*0x1p63)
	return func() func(uint64) bool {
		key, block := make([]byte, 32), make([]byte, aes.BlockSize)
		for _, bit := range source.Poisson(8*len(key), .5, nil) {
			key[bit/8] |= 1 << (bit % 8)
		}
		cipher, _ := aes.NewCipher(key) // the length is valid
		return func(user uint64) bool {
			clear(block)
			binary.LittleEndian.PutUint64(block, user)
			cipher.Encrypt(block, block)
			return binary.LittleEndian.Uint64(block)>>1 < threshold
		}
	}
}

// CheckEnough returns an error if a step would have less than one unit on average, or the node
// fewer than minimum. It reads only the noised count, so its text may leave the node.
func (e NoisedStats) CheckEnough(p fedavg.Privacy, minimum int64) error {
	if want := max(minimum, minUnits(p)); e.Units < want {
		return fmt.Errorf("by its noised count it has fewer than the %d rows or users that the job "+
			"needs at sample_rate %v", want, p.SampleRate)
	}
	return nil
}

// Update returns the update of a statistics round. The entry must have enough units.
func (e NoisedStats) Update(weightCap int64) *fedavg.Update {
	u := &fedavg.Update{Weight: min(e.Units, weightCap)}
	bound, scale := u.Weight*fedavg.MaxQ, float64(u.Weight)/float64(e.Units)
	for _, sum := range e.Statistics {
		u.Scalars = append(u.Scalars, min(max(int64(float64(sum)*scale), -bound), bound))
	}
	return u
}

const (
	// clipSteps is the clip norm in steps of the grid on which gradients are noised.
	clipSteps = 1 << 21
	// floatMargin is the share of the clip norm that is left for the rounding of float32 sums.
	floatMargin = .01
)

// ConfigureDPSGD makes the work that of DP-SGD (Abadi et al. 2016, "Deep Learning with Differential
// Privacy", Algorithm 1). Unlike there the noise is a discrete Gaussian, which floating-point
// numbers cannot betray (Canonne, Kamath and Steinke 2020), and the divisor is noised, too. users
// is nil if each row is a unit. The algorithm must have been checked.
func (e NoisedStats) ConfigureDPSGD(
	w *fedavg.Work, a *fedavg.Algorithm, users [][]int32, random RandSource,
) {
	p, noiseOf := a.Privacy, localNoise
	if mechanism.SharesNoise(p) {
		noiseOf = distributedNoise
	}
	noise, steps := noiseOf(p, a.Size(), random.source("noise", w.Round))
	// rounding moves two sums apart by up to one step in each coordinate
	rounding := math.Sqrt(float64(a.Size())) / steps
	batches := random.source("batches", w.Round)
	var drawn []int32
	w.Examples = int(min(e.Units, math.MaxInt32))
	w.Private = &model.Private{
		Steps: p.Steps, Clip: p.Clip * (1 - rounding - floatMargin), Units: users,
		Calibrated: mechanism.Calibrates(p), Divisor: e.expectedBatchSize(p, a.Local.Rate), Noise: noise,
		Sample: func(units int) []int32 {
			drawn = batches.Poisson(units, p.SampleRate, drawn[:0])
			return drawn
		},
	}
}

const (
	// maxNoiseDrift is how far noise should move a parameter in a node's round, as a deviation.
	maxNoiseDrift = .05
	// maxDamping bounds how much shorter a node's steps get for that, so that it keeps its say.
	maxDamping = 4
)

// expectedBatchSize returns the number of units that a step samples on average, by the noised
// count.
//
// With calibrated clipping a small node divides by more. Noise spreads the logits of its own model,
// which raises the mean probability of a rare class, so it lowers them all. The average of the
// nodes' models keeps that drop and loses the spread, so its answers would be too low.
func (e NoisedStats) expectedBatchSize(p fedavg.Privacy, rate float64) float64 {
	sampled := p.SampleRate * float64(e.Units)
	if !mechanism.Calibrates(p) {
		return sampled
	}
	walk := rate * p.Clip * p.NoiseMultiplier * math.Sqrt(float64(p.Steps))
	return min(max(sampled, walk/maxNoiseDrift), maxDamping*sampled)
}

// localNoise returns the noise of a node that relies on nobody, and the clip norm in steps of its
// grid.
func localNoise(p fedavg.Privacy, parameters int, source *dp.Source) (func([]float32), float64) {
	step, deviation := p.Clip/clipSteps, int64(math.Ceil(p.NoiseMultiplier*clipSteps))
	grid := make([]int64, parameters)
	return func(sum []float32) {
		for i, v := range sum {
			grid[i] = int64(math.RoundToEven(float64(v) / step))
		}
		source.AddGaussian(grid, deviation)
		for i, q := range grid {
			sum[i] = float32(float64(q) * step)
		}
	}, clipSteps
}
