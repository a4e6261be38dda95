package fedavg

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// Compression configures how deltas are quantised to integers.
type Compression struct {
	// adaptive (reduces the size of updates and downloads; needs no tuning) or none. Most jobs
	// without compression settings use adaptive. See docs/explanation/compression.md
	Codec string `json:"codec,omitempty" yaml:"codec"`
	// maximum magnitude of a coordinate in rounds with one grid; larger values are clamped. A value
	// other than the default selects one grid; see docs/explanation/compression.md#one-grid. With the
	// adaptive codec it applies to the first round, and defaults to 32 unless secure aggregation is
	// on; default: 4
	Range float64 `json:"range,omitempty" yaml:"range" usual:"4"`
	// bits per coordinate, 2 to 24; default: 24
	Bits int `json:"bits,omitempty" yaml:"bits" usual:"24"`
	// rounding mode: nearest or stochastic; default: nearest
	Rounding string `json:"rounding,omitempty" yaml:"rounding"`
	// omit zeros from updates. The size of an update then reveals how many parameters the node
	// changed
	Sparse bool `json:"sparse,omitempty" yaml:"sparse"`
	// for trees: exact, or coarse for much smaller updates. Jobs with the adaptive codec normally
	// use coarse
	Histograms string `json:"histograms,omitempty" yaml:"histograms"`
}

// WithDefaults returns c with unset fields set to their defaults. It replaces the codec "none" with
// "".
func (c Compression) WithDefaults() Compression {
	if c.hasFixedGrid() {
		c.Codec, c.Range, c.Bits = "", cmp.Or(c.Range, 4), cmp.Or(c.Bits, 24)
	}
	return c
}

func (c Compression) hasFixedGrid() bool { return c.Codec == "" || c.Codec == "none" }

// grid validates the settings and returns the quantisation grid that they describe.
func (c Compression) grid() (codec.Grid, error) {
	g := codec.Grid{Range: cmp.Or(c.Range, 4), Bits: c.Bits}
	switch {
	case !(g.Range >= 1e-6 && g.Range <= 1e6):
		return g, setting.Errorf("compression.range", " is %v; expected 1e-06 to 1e+06", c.Range)
	case !c.hasFixedGrid():
		return g, c.checkCodec()
	case c.Bits != 0 && (c.Bits < 2 || c.Bits > 24):
		return g, setting.Errorf("compression.bits", " is %d; expected 2 to 24", c.Bits)
	case c.Rounding != "" && c.Rounding != "nearest" && c.Rounding != "stochastic":
		return g, setting.Errorf("compression.rounding", " is %.40q; expected nearest or stochastic",
			c.Rounding)
	}
	return g, nil
}

// checkCodec rejects an unknown codec, and settings that the codec would ignore.
func (c Compression) checkCodec() error {
	const ignored = " has no effect with codec adaptive, which %s; remove one of the two settings"
	switch {
	case c.Codec != CodecAdaptive:
		return setting.Errorf("compression.codec", " is %.40q; expected adaptive or none", c.Codec)
	case c.Bits != 0:
		return setting.Errorf("compression.bits", ignored, "chooses the precision automatically")
	case c.Rounding != "" && c.Rounding != "stochastic":
		return setting.Errorf("compression.rounding", ignored, "always rounds stochastically")
	case c.Sparse:
		return setting.Errorf("compression.sparse", ignored, "already compresses zeros")
	}
	return nil
}

// setsFixedGrid reports whether c sets any field other than Codec and Histograms.
func (c Compression) setsFixedGrid() bool {
	return c != Compression{Codec: c.Codec, Histograms: c.Histograms}
}

// usesCoarseHistograms reports whether nodes send smaller, less detailed histograms to train a tree
// model. It returns an error if compression.histograms is invalid, or is set for another kind of
// model.
func (c Compression) usesCoarseHistograms(n *model.Network) (bool, error) {
	_, trees := family.Of(n.Family()).(family.Coarsening)
	switch {
	case c.Histograms == "":
	case c.Histograms != family.CoarseHistograms && c.Histograms != family.ExactHistograms:
		return false, setting.Errorf("compression.histograms", " is %.40q; expected coarse or exact",
			c.Histograms)
	case !trees:
		return false, setting.Errorf("compression.histograms", " applies only to tree models; remove it")
	}
	return c.Histograms == family.CoarseHistograms, nil
}
