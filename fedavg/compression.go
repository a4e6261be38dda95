package fedavg

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/codec"
)

// Compression says how deltas are rounded to integers.
type Compression struct {
	// adaptive (small updates and downloads, with no other setting) or none; most jobs that name no
	// compression get adaptive. See docs/explanation/compression.md
	Codec string `json:"codec,omitempty" yaml:"codec"`
	// largest magnitude of a coordinate; larger ones saturate. With the codec it holds for the
	// first round, and is 32 without masks; usually 4
	Range float64 `json:"range,omitempty" yaml:"range" usual:"4"`
	// bits of a coordinate, 2 to 24; usually 24
	Bits int `json:"bits,omitempty" yaml:"bits" usual:"24"`
	// nearest or stochastic; usually nearest
	Rounding string `json:"rounding,omitempty" yaml:"rounding"`
	// leave out the zeros of updates. Their size then reveals how many parameters a node changed
	Sparse bool `json:"sparse,omitempty" yaml:"sparse"`
	// for trees: exact, or coarse for far smaller updates; a job with the codec usually gets coarse
	Histograms string `json:"histograms,omitempty" yaml:"histograms"`
}

// WithDefaults returns c with default values in place of missing ones. The codec none becomes "".
func (c Compression) WithDefaults() Compression {
	if c.hasFixedGrid() {
		c.Codec, c.Range, c.Bits = "", cmp.Or(c.Range, 4), cmp.Or(c.Bits, 24)
	}
	return c
}

func (c Compression) hasFixedGrid() bool { return c.Codec == "" || c.Codec == "none" }

// grid is the grid that the settings describe.
func (c Compression) grid() (codec.Grid, error) {
	g := codec.Grid{Range: cmp.Or(c.Range, 4), Bits: c.Bits}
	switch {
	case !(g.Range >= 1e-6 && g.Range <= 1e6):
		return g, setting.Errorf("compression.range", " is %v, want 1e-06 to 1e+06", c.Range)
	case !c.hasFixedGrid():
		return g, c.checkCodec()
	case c.Bits != 0 && (c.Bits < 2 || c.Bits > 24):
		return g, setting.Errorf("compression.bits", " is %d, want 2 to 24", c.Bits)
	case c.Rounding != "" && c.Rounding != "nearest" && c.Rounding != "stochastic":
		return g, setting.Errorf("compression.rounding", " %.40q, want nearest or stochastic", c.Rounding)
	}
	return g, nil
}

// checkCodec refuses an unknown codec, and settings that the codec would ignore.
func (c Compression) checkCodec() error {
	const ignored = " has no effect with codec adaptive, which %s; leave one out"
	switch {
	case c.Codec != CodecAdaptive:
		return setting.Errorf("compression.codec", " is %.40q, want adaptive or none", c.Codec)
	case c.Bits != 0:
		return setting.Errorf("compression.bits", ignored, "chooses its own grids")
	case c.Rounding != "" && c.Rounding != "stochastic":
		return setting.Errorf("compression.rounding", ignored, "always rounds stochastically")
	case c.Sparse:
		return setting.Errorf("compression.sparse", ignored, "spends next to nothing on zeros")
	}
	return nil
}

// setsFixedGrid reports whether c names a key of a fixed grid.
func (c Compression) setsFixedGrid() bool {
	return c != Compression{Codec: c.Codec, Histograms: c.Histograms}
}

// usesCoarseHistograms reports whether a model learns from coarse histograms.
func (c Compression) usesCoarseHistograms(n *model.Network) (bool, error) {
	_, trees := family.Of(n.Family()).(family.Coarsening)
	switch {
	case c.Histograms == "":
	case c.Histograms != family.CoarseHistograms && c.Histograms != family.ExactHistograms:
		return false, setting.Errorf("compression.histograms", " is %.40q, want coarse or exact",
			c.Histograms)
	case !trees:
		return false, setting.Errorf("compression.histograms", " is for trees; leave it out")
	}
	return c.Histograms == family.CoarseHistograms, nil
}
