package dataset

import (
	"fmt"
	"sync"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
)

// featureCache caches the features computed from a data set's rows. Experiments that use the same
// input encoding (the "inputs" setting) share the cached features.
type featureCache struct {
	mu       sync.Mutex // guards byInputs
	byInputs map[string]*Dataset
}

// labelsOnly returns the examples of the training and test rows without their features.
func labelsOnly(s *schemas.Schema, parts datasets.Parts) (train, test datasets.Set, err error) {
	if len(parts.Train) == 0 {
		// There are no training rows. Call Sets only to get its usual error for that case.
		_, _, _, _, err = parts.Sets(s)
		return train, test, err
	}
	set := func(rows []schemas.Row) datasets.Set {
		y := make([]float32, len(rows))
		for i, row := range rows {
			y[i] = row.Label(s)
		}
		return datasets.Set{Y: y, Input: s.Input(), Targets: 1, Classes: s.Classes()}
	}
	return set(parts.Train), set(parts.Held), nil
}

// WithInputs returns the data set with features in the given input encoding; see
// schemas.Schema.WithInputs. The features are computed using the statistics of the training rows.
// The result is shared and read-only.
func (d *Dataset) WithInputs(inputs string) (*Dataset, error) { return d.withInputs(inputs, false) }

// WithInputsByBatch is like WithInputs, but does not precompute the features if they would use too
// much memory. In that case ByBatch reports true, and the caller computes features from the rows on
// demand.
func (d *Dataset) WithInputsByBatch(inputs string) (*Dataset, error) {
	return d.withInputs(inputs, true)
}

// ByBatch reports whether the features must be computed batch by batch, from the rows and
// d.Statistics. In that case Train.X and Test.X are nil.
func (d *Dataset) ByBatch() bool {
	return d.Train.X == nil && d.TrainRows != nil && d.Statistics != nil
}

// TestFeatures returns the features of the test examples in [from, to). They are read-only.
func (d *Dataset) TestFeatures(from, to int) []float32 {
	if d.ByBatch() {
		x, _ := d.Statistics.Matrix(d.TestRows[from:to])
		return x
	}
	return d.Test.X[from*d.Test.Values() : to*d.Test.Values()]
}

// maxFeatureBytes is the size above which features are computed per batch instead of in advance.
// The limit saves memory, because a simulation holds several copies of precomputed features.
const maxFeatureBytes = 256 << 20

func (d *Dataset) withInputs(inputs string, mayBatch bool) (*Dataset, error) {
	if d.Schema == nil {
		return d, nil
	}
	view, err := d.Schema.WithInputs(inputs)
	if err != nil {
		return nil, err
	}
	rows := len(d.TrainRows) + len(d.ValidationRows) + len(d.TestRows)
	f, large := d.features, 4*int64(rows)*int64(view.Features()) > maxFeatureBytes
	switch same := view.Inputs() == d.Schema.Inputs(); {
	case d.arrayLabels != nil:
		return d.arraysWithInputs(view)
	case same && d.ByBatch() && mayBatch:
		return d, nil
	case same && d.ByBatch():
		return d.withFeatures(view)
	case mayBatch && large && d.TrainRows != nil && (f != nil || !same || d.Train.Len() == 0):
		return d.withoutFeatures(view)
	case f == nil:
		return d.withInputsUncached(view)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if made := f.byInputs[view.Inputs()]; made != nil {
		return made, nil
	}
	made, err := d.withFeatures(view)
	if err != nil {
		return nil, err
	}
	if f.byInputs == nil {
		f.byInputs = map[string]*Dataset{}
	}
	f.byInputs[view.Inputs()] = made
	return made, nil
}

// withInputsUncached implements WithInputs for a data set without a feature cache.
func (d *Dataset) withInputsUncached(view *schemas.Schema) (*Dataset, error) {
	switch {
	case view.Inputs() == d.Schema.Inputs() && (d.Train.Len() > 0 || d.TrainRows == nil):
		return d, nil
	case d.TrainRows != nil:
		return d.withFeatures(view)
	}
	if _, plain := view.IDColumn(); plain >= 0 {
		return nil, setting.Errorf("inputs", " is %s, which requires the data set's original rows, but "+
			"they are not available",
			view.Inputs())
	}
	// All inputs are ids, which are the same in every input encoding, so the existing features can
	// be used.
	return d, nil
}

// withFeatures returns a copy of the data set with features computed from its rows.
func (d *Dataset) withFeatures(view *schemas.Schema) (_ *Dataset, err error) {
	e := *d
	e.Schema, e.features = view, nil
	e.Train, _, e.Test, e.Statistics, err = datasets.Parts{Train: d.TrainRows,
		Held: d.TestRows}.Sets(view)
	if err != nil {
		return nil, setting.In("data", fmt.Errorf("%s: %w", view.Name, err))
	}
	return &e, nil
}

// withoutFeatures returns a copy of the data set that has statistics and labels, but no features.
func (d *Dataset) withoutFeatures(view *schemas.Schema) (_ *Dataset, err error) {
	e := *d
	e.Schema, e.features = view, nil
	if e.Statistics, err = schemas.NewStatistics(view, schemas.Collect(view, d.TrainRows)); err != nil {
		return nil, setting.In("data", fmt.Errorf("%s: %w", view.Name, err))
	}
	e.Train, e.Test, err = labelsOnly(view, datasets.Parts{Train: d.TrainRows, Held: d.TestRows})
	e.Statistics.RowLabels(d.TrainRows, e.Train.Y)
	e.Statistics.RowLabels(d.TestRows, e.Test.Y)
	return &e, err
}
