package forecast

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/model"
)

// release reads and writes the outputs of a model of totals.
type release struct {
	model  *model.Model
	recipe *totals.Recipe
	width  int
	// An output y stands for the value y·unit + shift.
	shift, unit float64
	floor       float64 // what training adds to the scale of each series
}

func releaseOf(m *model.Model) release {
	r := release{model: m, recipe: totals.NewRecipe(m.Schema), width: m.Network.Outputs()}
	r.shift, r.unit = m.Statistics.TargetScale()
	meanScale, _ := m.Statistics.Standardisation(r.recipe.ScaleColumn())
	r.floor = schemas.ScaleFloor * meanScale
	return r
}

// corrected returns the model's forecast for a row that has a level. The model corrects that level
// in units of the series' scale plus a floor, which is a mean over all series. The floor steadies
// training, but would let a best seller inflate the correction of a slow item, so it is removed
// here.
func (r release) corrected(row schemas.Row, output float32) float64 {
	level, scale := r.recipe.Level(row)
	if scale == 0 {
		return level
	}
	share := min((1+schemas.ScaleFloor)*scale/(scale+r.floor), 1)
	return r.clamp(level + share*(float64(output)*r.unit+r.shift-level))
}

func (r release) clamp(value float64) float64 {
	label := r.model.Schema.LabelColumn()
	return min(max(value, label.Min), label.Max)
}

// output is the inverse of Statistics.Value. The label's minimum survives its rounding.
func (r release) output(value float64) float32 {
	y := float32((value - r.shift) / r.unit)
	if value <= r.model.Schema.LabelColumn().Min {
		return math.Nextafter32(y, -math.MaxFloat32)
	}
	return y
}

// startingShare returns the model's weight before any replay. Only the model knows planned inputs.
func (r release) startingShare() float64 {
	if len(r.model.Schema.History.Plans) > 0 {
		return 1
	}
	return .5
}

// Public is like Mix.Adjust, but mixes only the model and smoothing, with the starting weights.
// These are the same on all nodes, so its results may leave a node. It changes nothing unless m
// forecasts totals.
func Public(m *model.Model) func(rows []schemas.Row, outputs []float32) {
	if m.Schema.Problem() != schemas.Totals {
		return func([]schemas.Row, []float32) {}
	}
	r := releaseOf(m)
	share := r.startingShare()
	return func(rows []schemas.Row, outputs []float32) {
		for i, row := range rows {
			if level, _ := r.recipe.Level(row); !math.IsNaN(level) {
				out := &outputs[i*r.width]
				*out = r.output(share*r.corrected(row, *out) + (1-share)*level)
			}
		}
	}
}
