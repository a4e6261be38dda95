package mechanism

import (
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// With shared noise, each node of a masked job adds only part of the differential privacy noise.
// Let σ² be the required variance, and h the job's hide_among setting. Each node adds noise of
// variance σ²/h to its sum of clipped gradients, and masks the result. Every unmasked sum includes
// at least h honest nodes, so its noise has the full variance σ² (Kairouz, Liu and Steinke 2021,
// "The Distributed Discrete Gaussian Mechanism for Federated Learning with Secure Aggregation").
//
// There are two differences from the paper. First, a node rounds its whole sum once, to the nearest
// point of the quantisation grid. Second, the modulus is so large that sums never wrap around.
//
// A round has a single training step, so a row or user affects only the gradients of its own node.
// That node samples its batch in secret, so Poisson sampling amplifies privacy just as it does when
// each node adds the full noise.

// SharedRounds is the default number of rounds of a job with shared noise.
const SharedRounds = 100

var sharedNoiseKind = Kind{Noise: "gaussian", Start: WarmStartCaveat, Guarantee: sharedGuarantee,
	Part: capability.Part{Role: capability.Protection, Key: "privacy.noise", Name: "shared noise",
		Needs:   capability.ExampleGradients | capability.Rounds | capability.OneGradient,
		Instead: "remove privacy.noise", DefaultRounds: SharedRounds}}

// SharesNoise reports whether the job uses shared noise, in which each node adds only part of the
// noise that differential privacy requires.
func SharesNoise(p Privacy) bool { return p.Protect == Example && p.Noise == SharedNoise }

// WithoutPeers returns the privacy settings for the worst case of shared noise, in which every
// other node is dishonest. A node is then protected only by the noise that it adds itself, so the
// result has a smaller noise multiplier. If the job does not use shared noise, WithoutPeers returns
// p unchanged.
func WithoutPeers(p Privacy) Privacy {
	if SharesNoise(p) {
		p.Noise, p.NoiseMultiplier = "", p.NoiseMultiplier/math.Sqrt(float64(MasksOf(p).HideAmong))
	}
	return p
}

func sharedGuarantee(p Privacy) string {
	return fmt.Sprintf("%s if each sum has %d honest nodes", guarantee(p), MasksOf(p).HideAmong)
}

// checkShared rejects settings under which shared noise would not achieve the stated epsilon.
func checkShared(p Privacy) error {
	switch {
	case !SharesNoise(p):
	case !MasksOf(p).On:
		return setting.Errorf("privacy.noise",
			" is shared, which requires updates: masked; without secure aggregation, the coordinators "+
				"would see each node's update with only a fraction of the required noise")
	case p.Steps != 1:
		return setting.Errorf("privacy.steps", " is %d, but shared noise allows only 1 step per round; "+
			"raise rounds instead (with more steps, the gradients of other nodes could cancel the noise "+
			"that those nodes added earlier)",
			p.Steps)
	default:
		return CheckMasks(p)
	}
	return nil
}

// A Grid is the quantisation grid on which a node's noised sum of gradients is stored as integers.
// All fields are measured in grid steps.
type Grid struct {
	Clip      int64 // the clip norm
	Deviation int64 // the standard deviation of one node's noise
	// A node clamps each coordinate of its gradient sum to ±Sum, and each coordinate of its noise
	// to ±Noise, before adding the two. Sum + Noise equals MaxCoordinate, so the result is always
	// in range. A node's data therefore cannot cause an overflow, get the node's update rejected,
	// or affect the update's checksums.
	Sum, Noise int64
}

const (
	// MaxCoordinate is the largest magnitude of a coordinate in an update.
	MaxCoordinate = 1 << 23
	// MaxSampled limits the expected number of rows or users in one node's training step with
	// shared noise. A node that exceeds this limit scales its gradient sum down, as it does when it
	// exceeds the `weight_cap` setting. This keeps the sum within the range of the quantisation
	// grid. Even if all gradients point in the same direction, the sum's average coordinate uses
	// only a quarter of that range.
	MaxSampled = 1 << 15
	// tailDeviations is the number of standard deviations at which the noise is truncated. A sample
	// exceeds it with probability 1e-57.
	tailDeviations = 16
	// minClip is the smallest clip norm, in steps of the quantisation grid. It keeps the standard
	// deviation of each node's noise above 25 steps. The sum of several nodes' noise is then almost
	// exactly a discrete Gaussian. For h nodes, the error is below 10·h·exp(−π²·25²), which is
	// negligible (Kairouz, Liu and Steinke 2021).
	minClip = 1 << 11
)

// SharedGrid returns the quantisation grid for a job with shared noise, given the model's number of
// parameters.
//
// Rounding to the grid can increase one row's effect on the gradient sum by up to sqrt(parameters)
// grid steps. Nodes compensate by reducing the clip norm by that amount. SharedGrid refines the
// grid until this reduction is at most 1/32 of the clip norm. It stops earlier if the noise would
// overflow a finer grid.
func SharedGrid(p Privacy, parameters int) (Grid, error) {
	if err := Check(p); err != nil {
		return Grid{}, err
	}
	root, share := math.Sqrt(float64(parameters)), WithoutPeers(p).NoiseMultiplier
	deviation := func(clip int64) int64 { return int64(share*float64(clip)) + 1 }
	g := Grid{Clip: minClip}
	for float64(g.Clip) < 32*root && tailDeviations*deviation(2*g.Clip) <= MaxCoordinate/2 {
		g.Clip *= 2
	}
	if float64(g.Clip) < 4*root {
		return g, setting.Errorf("privacy.noise", " is shared, but %d parameters with a noise "+
			"multiplier of %v do not fit the quantisation grid; use a smaller model, a larger epsilon or "+
			"noise: own",
			parameters, p.NoiseMultiplier)
	}
	g.Deviation = deviation(g.Clip)
	g.Sum, g.Noise = MaxCoordinate-tailDeviations*g.Deviation, tailDeviations*g.Deviation
	return g, nil
}
