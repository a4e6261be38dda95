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

// RandSource provides the random numbers that one node uses for differential privacy, with a
// separate stream for each purpose and round. The zero value uses crypto/rand. The numbers must not
// be derived from the job's seed, because anyone who can reproduce the sampled batches or the noise
// learns much more than epsilon allows.
type RandSource = Chance

// Chance is the type behind the alias RandSource. The public field node.Deps.Chance has this type,
// so its name must not change.
type Chance struct {
	node   string // the node's name if the source was created by Seeded; otherwise empty
	seed   uint64
	stream io.Reader // supplies the seeds in tests (see FromStream); otherwise nil
}

// Seeded returns a deterministic source for a node in an experiment or a test. It provides no
// privacy.
func Seeded(seed uint64, node string) RandSource { return RandSource{node: node, seed: seed} }

// FromStream returns a source for tests that draws its seeds from stream. Like the zero value and
// unlike Seeded, it produces new noise when a round is repeated. Reading the stream must not fail.
// The source provides no privacy.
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
	// momentShare divides the privacy budget for column statistics into two parts. This fraction is
	// spent on means and standard deviations. The rest is spent on category frequencies, which are
	// needed only to generate synthetic rows. Each part's noise variance is divided by its
	// fraction, so both parts together cost as much as a single Gaussian mechanism.
	momentShare = .8
)

// NoisedStats holds the row count and column statistics that a node reports once in a private job.
// Every value includes differential privacy noise.
type NoisedStats struct {
	// number of rows or users; noise can make it negative
	Units int64 `json:"units"`
	// noised column statistics, in the layout of schemas.Bounded
	Statistics []int64 `json:"statistics,omitempty"`
}

// NoiseStats adds differential privacy noise to a node's count of rows or users (`units`), and to
// its column statistics (`sums`). The statistics may be nil.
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

// NoiseRowStats computes column statistics from the given rows, and adds noise to them as
// NoiseStats does.
func NoiseRowStats(
	p fedavg.Privacy, s *schemas.Schema, rows []schemas.Row, random RandSource,
) NoisedStats {
	sums := NewSums(p, s)
	sums.Add(rows)
	return sums.Noised(random)
}

// Sums computes the same statistics as NoiseRowStats, but accepts the rows in batches.
type Sums struct {
	privacy fedavg.Privacy
	schema  *schemas.Schema
	units   int
	bounded *schemas.Bounded
}

// NewSums returns an empty Sums.
func NewSums(p fedavg.Privacy, s *schemas.Schema) *Sums {
	// Switch to the standard input encoding, because the other encodings also collect histograms,
	// which the noise is not calibrated to protect. The call cannot fail, because every schema
	// supports the standard encoding.
	s, _ = s.WithInputs(schemas.InputsStandard)
	return &Sums{privacy: p, schema: s, bounded: schemas.CollectBounded(s, nil, nil)}
}

// Add adds rows to the sums. All rows of one user must be passed in the same call.
func (s *Sums) Add(rows []schemas.Row) {
	users := s.schema.Users(rows, s.privacy.User)
	s.units += cmp.Or(len(users), len(rows))
	for i, v := range schemas.CollectBounded(s.schema, rows, users).Sums {
		s.bounded.Sums[i] += v
	}
}

// Noised returns the sums with noise added.
func (s *Sums) Noised(random RandSource) NoisedStats {
	return NoiseStats(s.privacy, s.units, s.bounded, random)
}

// SampleUsers implements Poisson sampling for a node that has too many users to list in memory.
// Call the returned function once per training step. It returns a predicate that reports whether a
// given user is in that step's batch.
//
// The predicate encrypts the user's id with AES, under a new secret key for each step. It reads the
// result as a number between 0 and 1, and selects the user if the number is below the sampling
// rate. These decisions are as independent as those of ConfigureDPSGD, whose random numbers also
// come from a cipher.
func SampleUsers(p fedavg.Privacy, round uint64, random RandSource) func() func(user uint64) bool {
	source, threshold := random.source("users", round), uint64(min(p.SampleRate, 1)*0x1p63)
	return func() func(uint64) bool {
		key, block := make([]byte, 32), make([]byte, aes.BlockSize)
		for _, bit := range source.Poisson(8*len(key), .5, nil) {
			key[bit/8] |= 1 << (bit % 8)
		}
		cipher, _ := aes.NewCipher(key) // cannot fail: the key length is valid
		return func(user uint64) bool {
			clear(block)
			binary.LittleEndian.PutUint64(block, user)
			cipher.Encrypt(block, block)
			return binary.LittleEndian.Uint64(block)>>1 < threshold
		}
	}
}

// CheckEnough returns an error if the node has too few privacy units (rows or users). The node
// needs at least `minimum` units, and enough for a training step to sample one unit on average. The
// check uses only the noised count, so the error text is safe to send to the coordinators.
func (e NoisedStats) CheckEnough(p fedavg.Privacy, minimum int64) error {
	if want := max(minimum, minUnits(p)); e.Units < want {
		return fmt.Errorf("the node's noised row or user count is too low: the job needs %d at "+
			"sample_rate %v", want, p.SampleRate)
	}
	return nil
}

// Update returns the node's update for a statistics round. CheckEnough must have succeeded.
func (e NoisedStats) Update(weightCap int64) *fedavg.Update {
	u := &fedavg.Update{Weight: min(e.Units, weightCap)}
	bound, scale := u.Weight*fedavg.MaxQ, float64(u.Weight)/float64(e.Units)
	for _, sum := range e.Statistics {
		u.Scalars = append(u.Scalars, min(max(int64(float64(sum)*scale), -bound), bound))
	}
	return u
}

const (
	// clipSteps is the clip norm, measured in steps of the integer grid on which noise is added to
	// gradients.
	clipSteps = 1 << 21
	// floatMargin is the fraction of the clip norm that is reserved for rounding errors in float32
	// sums.
	floatMargin = .01
)

// ConfigureDPSGD configures w to train with DP-SGD (Abadi et al. 2016, "Deep Learning with
// Differential Privacy", Algorithm 1). It differs from the paper in two ways. First, the noise is a
// discrete Gaussian, which is not vulnerable to floating-point attacks (Canonne, Kamath and Steinke
// 2020). Second, the gradient sum is divided by a noised batch size.
//
// `users` lists the rows of each user. It is nil if privacy applies to single rows. The caller must
// have validated the algorithm with a.Check.
func (e NoisedStats) ConfigureDPSGD(
	w *fedavg.Work, a *fedavg.Algorithm, users [][]int32, random RandSource,
) {
	p, noiseOf := a.Privacy, localNoise
	if mechanism.SharesNoise(p) {
		noiseOf = distributedNoise
	}
	noise, steps := noiseOf(p, a.Size(), random.source("noise", w.Round))
	// The gradient sum is rounded to a grid before noise is added. Rounding can increase one row's
	// effect on the sum by up to one grid step per coordinate. Compute that increase as a fraction
	// of the clip norm, so that the clip norm can be reduced to compensate.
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
	// maxNoiseDrift limits how far noise should move one parameter during a node's round. It is a
	// standard deviation. A node takes smaller gradient steps if it would otherwise exceed this
	// limit; see expectedBatchSize.
	maxNoiseDrift = .05
	// maxDamping is the largest factor by which a node shrinks its gradient steps to limit the
	// effect of noise (see maxNoiseDrift). Without this limit, a node with few rows would hardly
	// influence the model.
	maxDamping = 4
)

// expectedBatchSize returns the divisor of the gradient sum. This is normally the average number of
// rows or users in a batch, estimated from their noised count.
//
// With calibrated clipping, a node with few rows gets a larger divisor, which reduces the noise in
// its model. Too much noise would make the federated model's predictions too low:
//
//   - Noise spreads out the logits of the node's model, which raises the mean probability of a rare
//     class.
//   - Training compensates by lowering all logits.
//   - Averaging the nodes' models removes the spread, but the logits stay too low.
func (e NoisedStats) expectedBatchSize(p fedavg.Privacy, rate float64) float64 {
	sampled := p.SampleRate * float64(e.Units)
	if !mechanism.Calibrates(p) {
		return sampled
	}
	walk := rate * p.Clip * p.NoiseMultiplier * math.Sqrt(float64(p.Steps))
	return min(max(sampled, walk/maxNoiseDrift), maxDamping*sampled)
}

// localNoise is for jobs in which each node adds all of the differential privacy noise itself. It
// returns a function that rounds a sum of gradients to an integer grid and adds the noise. The
// second result is the clip norm, measured in steps of that grid.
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
