package schemas

import (
	"slices"
	"strings"
)

// Trees cannot multiply or extrapolate, so they forecast relative to a series' recent level. With
// binned inputs, the features "level" and "scale" therefore stay numbers, and are standardised so
// that the standardised forecast is level + (1 + scale)·trees.

const (
	levelFeature, scaleFeature = "level", "scale"
	// ScaleFloor is the fraction of a long-term mean that is added to a scale before dividing by it.
	ScaleFloor = 0.1
)

// isLevelOrScale reports whether c is a feature that trees do not split on, but forecast relative to.
func (s *Schema) isLevelOrScale(c *Column) bool {
	return c.FromHistory && s.view.bins > 0 &&
		(strings.HasSuffix(c.Name, levelFeature) || strings.HasSuffix(c.Name, scaleFeature))
}

// LevelInput returns the index of the model input that holds the level of the first entity. The next
// input holds its scale. The result is 0 unless s has binned inputs and forecasts a number.
func LevelInput(s *Schema) int {
	if s.History == nil || s.LabelColumn().Kind != Numeric {
		return 0
	}
	return max(slices.IndexFunc(s.FeatureColumns(),
		func(c Column) bool { return s.isLevelOrScale(&c) }), 0)
}

// standardiseLevels standardises a level like the label. For a scale x with mean m, it makes one plus
// the input proportional to x + ScaleFloor·m. Missing values give the label's mean and the factor 1.
func (t *Statistics) standardiseLevels() {
	for i := range t.columns {
		switch c, cs := &t.schema.Columns[i], &t.columns[i]; {
		case !t.schema.isLevelOrScale(c) || t.target.std == 0:
		case strings.HasSuffix(c.Name, levelFeature):
			cs.mean, cs.std = t.target.mean, t.target.std
		case cs.mean > 0:
			cs.std = (1 + ScaleFloor) * cs.mean
		}
	}
}
