package fedavg

import (
	"math"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/kernel"
	"choir.example/model"
)

// With protect: node, every update has weight one and a norm of at most mechanism.ClipSteps. The
// server must add the noise to their sum before it calls Combine.
const centralClipSquared = mechanism.ClipSteps * mechanism.ClipSteps

// applyCentral sets up the clipping of whole updates.
func (s *Settings) applyCentral(a *Algorithm) error {
	if err := mechanism.Check(s.Privacy); err != nil {
		return err
	}
	network := family.Part(a.Network.Family()).Has(capability.Deltas | capability.Native)
	switch {
	case !a.devices:
		return setting.Errorf("privacy.protect", " is node, which needs population: devices; use "+
			"protect: example for shops")
	case !network && s.Recommend != model.RecommendCounts:
		return setting.Errorf("privacy.protect", " is node, which supports only built-in networks "+
			"and recommend: counts; choose one of these")
	case s.Compression.WithDefaults() != Compression{Sparse: s.Compression.Sparse}.WithDefaults():
		return mechanism.NotCentral("compression", "the clip norm determines the grid")
	}
	a.Privacy = s.Privacy
	if network {
		a.Clip = s.Privacy.Clip
		a.Grid = codec.Grid{Range: a.Clip * (MaxQ / mechanism.ClipSteps)}
	}
	return nil
}

// checkCentral rejects algorithms whose server reads anything but the noised sum of the deltas.
func (a *Algorithm) checkCentral() error {
	if !mechanism.Central(a.Privacy) {
		return nil
	}
	if a.Rule != nil {
		return mechanism.NotCentral("robust", "the noise covers only the sum of the updates")
	}
	switch a.Strategy.(type) {
	case FedAvg, FedSGD, FedProx, fedAvgM, fedAdagrad, fedAdam, fedYogi:
		return nil
	}
	return setting.Errorf("strategy.name", " cannot be used with protect: node; expected fedavg, "+
		"fedsgd, fedprox, fedavgm, fedadagrad, fedadam or fedyogi")
}

// scaleToClip shrinks a delta to the clip norm, so that the grid's range does not change its
// direction. The bound that privacy relies on is enforced after rounding.
func (c *Client) scaleToClip(v []float32) {
	if norm := normWithin(v, c.changed); norm > c.a.Clip {
		for _, r := range c.changed {
			kernel.Scale(v[r.From:r.To], float32(c.a.Clip/norm))
		}
	}
}

// clippedTally scales each device's counts to exactly the clip norm, which gives the most signal
// for the same noise.
type clippedTally struct{ tallyLearner }

func (t clippedTally) shape() Shape {
	s := t.tallyLearner.shape()
	s.ClipSquared = centralClipSquared
	return s
}

func (t clippedTally) clientUpdate(c *Client, w *Work) (*Update, error) {
	u, err := t.tallyLearner.clientUpdate(c, w)
	if err != nil {
		return nil, err
	}
	counts, squared := u.Vectors[0], 0.0
	for _, n := range counts {
		squared += float64(int64(n) * int64(n))
	}
	scale := mechanism.ClipSteps / math.Sqrt(max(squared, 1))
	for i, n := range counts {
		counts[i] = int32(float64(n) * scale)
	}
	codec.Clip(counts, centralClipSquared)
	return u, nil
}
