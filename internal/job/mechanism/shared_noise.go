package mechanism

import (
	"fmt"
	"math"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/capability"
)

// With shared noise each node adds the variance σ²/hide_among to its sum of clipped gradients, and
// masks the result. Every sum that is unmasked holds hide_among honest nodes, and so the whole σ²
// (Kairouz, Liu and Steinke 2021, "The Distributed Discrete Gaussian Mechanism for Federated
// Learning with Secure Aggregation"). Unlike there, a node rounds its whole sum once and to the
// nearest step, and the ring is wide enough that nothing wraps.
//
// A round has one step, so no other node's gradients depend on a unit. Its node draws the sample in
// secret, and Poisson sampling amplifies as it does with a node's own noise.

// SharedRounds is the length of a job with shared noise that names none.
const SharedRounds = 100

var sharedNoiseKind = Kind{Noise: "gaussian", Start: WarmStartCaveat, Guarantee: sharedGuarantee,
	Part: capability.Part{Role: capability.Protection, Key: "privacy.noise", Name: "shared noise",
		Needs:   capability.ExampleGradients | capability.Rounds | capability.OneGradient,
		Instead: "leave privacy.noise out", UsualRounds: SharedRounds}}

// SharesNoise reports whether each node adds only a share of the noise.
func SharesNoise(p Privacy) bool { return p.Protect == Example && p.Noise == SharedNoise }

// WithoutPeers returns the settings whose epsilon holds if every peer is dishonest: only the node's
// own share of the noise is left. Without shared noise they are p.
func WithoutPeers(p Privacy) Privacy {
	if SharesNoise(p) {
		p.Noise, p.NoiseMultiplier = "", p.NoiseMultiplier/math.Sqrt(float64(MasksOf(p).HideAmong))
	}
	return p
}

func sharedGuarantee(p Privacy) string {
	return fmt.Sprintf("%s if each sum has %d honest nodes", guarantee(p), MasksOf(p).HideAmong)
}

// checkShared refuses settings under which shares of the noise do not give the epsilon.
func checkShared(p Privacy) error {
	switch {
	case !SharesNoise(p):
	case !MasksOf(p).On:
		return setting.Errorf("privacy.noise",
			" is shared, which needs updates: masked; without masks each share is seen alone")
	case p.Steps != 1:
		return setting.Errorf("privacy.steps", " is %d, and shared noise allows 1: with more, the "+
			"later gradients of other nodes can cancel their earlier noise; raise rounds instead", p.Steps)
	default:
		return CheckMasks(p)
	}
	return nil
}

// A Grid holds a node's noised sum of gradients as integers. Its fields count steps.
type Grid struct {
	Clip      int64 // the clip norm
	Deviation int64 // of one node's noise
	// Limits of a coordinate of the sum, and of the noise. Each is limited by itself, before they
	// are added. Together they fill MaxCoordinate, so no wrap, refusal or check word depends on the
	// rows.
	Sum, Noise int64
}

const (
	// MaxCoordinate is the largest magnitude of a coordinate in an update.
	MaxCoordinate = 1 << 23
	// MaxSampled bounds the units that a node's step has on average. A larger node scales its sum
	// down, as under a weight cap. The grid then holds coordinates of four times the size that a
	// sum has on average if all its gradients point the same way.
	MaxSampled = 1 << 15
	// tailDeviations is where the noise is cut, in deviations. A draw is beyond with a chance of
	// 1e-57.
	tailDeviations = 16
	// minClip keeps a deviation above 25 steps. A sum of h discrete Gaussians then differs from
	// one discrete Gaussian by less than 10·h·exp(−π²·25²), by the paper's bound: by nothing.
	minClip = 1 << 11
)

// SharedGrid returns the grid for a model of so many parameters. Rounding moves two sums apart by
// up to √parameters steps, which comes off the clip. So the grid is as coarse as a loss of 1/32
// allows, and coarser if the noise needs the room.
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
			"multiplier of %v do not fit its grid; use a smaller model, a larger epsilon or noise: own",
			parameters, p.NoiseMultiplier)
	}
	g.Deviation = deviation(g.Clip)
	g.Sum, g.Noise = MaxCoordinate-tailDeviations*g.Deviation, tailDeviations*g.Deviation
	return g, nil
}
