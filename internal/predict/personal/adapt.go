package personal

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
)

// docs/explanation/personal-models.md describes the method that these constants configure.
const (
	residualTrees = 20
	// The residual trees correct the federated model's output. The weight of this correction is
	// selected on the validation rows. If there are fewer than minValidationRows validation rows,
	// the selection also uses cross-validation on the training rows. `folds` is the number of
	// cross-validation folds.
	minValidationRows = 1000
	folds             = 3
)

func residualTreeParams() treeParams { return treeParams{depth: 4, penalty: 20, columns: 1} }
func localTreeParams() treeParams    { return treeParams{depth: 6, penalty: 5, columns: .7} }

// localTreeCounts returns the candidates for the number of local trees. The best candidate is
// selected on the validation rows.
func localTreeCounts() []int { return []int{20, 30, 50, 75, 100} }

// ErrNoRows is returned by Adapt if there are no training rows.
var ErrNoRows = errors.New("there are no training rows")

// Adapt trains a personal model on rows that are held in memory. If the rows exceed the row or
// memory limits, it uses only the last ones, as a node does.
func Adapt(
	ctx context.Context, release *model.Model, p task.Predictor, training, validation []schemas.Row,
) (*Model, error) {
	e := NewExamples(release, p)
	maxTraining, maxValidation := e.Capacity(maxBytes)
	e.AddTraining(training[max(len(training)-maxTraining, 0):])
	e.AddValidation(validation[max(len(validation)-maxValidation, 0):])
	return e.Adapt(ctx, func() {})
}

// Adapt trains and returns the personal model. The examples cannot be reused afterwards. The same
// rows in the same order always give the same model. Adapt calls the `pause` callback before it
// grows each tree.
func (e *Examples) Adapt(ctx context.Context, pause func()) (*Model, error) {
	if len(e.train.y) == 0 {
		return nil, ErrNoRows
	}
	if !model.Finite(e.train.margins) || !model.Finite(e.validation.margins) ||
		slices.ContainsFunc(e.validation.offsets,
			func(o [2]float32) bool { return !model.Finite(o[:]) }) {
		return nil, errors.New("the release's predictions for some rows are not finite")
	}
	e.fitBins()
	unfamiliar := e.findUnfamiliar()
	train, validation := e.train.bin(e.columns), e.validation.bin(e.columns)
	m := &Model{Label: e.label, Columns: e.columns, Groups: e.groups}
	grow := func(b *booster, trees int) (all []tree) {
		for len(all) < trees && ctx.Err() == nil {
			pause()
			all = append(all, b.next())
		}
		return all
	}
	residualBooster := func() *booster {
		return newBooster(residualTreeParams(), e.label, e.columns, train,
			slices.Clone(e.train.margins))
	}
	m.Residual.Trees = grow(residualBooster(), residualTrees)
	var outOfFold stepLosses
	effectiveRows := e.label.effectiveRows(validation.y, e.validation.countGroups())
	for fold := uint32(0); fold < folds && effectiveRows < minValidationRows; fold++ {
		b := residualBooster()
		b.isHeldOut = func(row int) bool { return e.train.groupOf(row)%folds == fold }
		grow(b, residualTrees)
		outOfFold.addOutOfFold(b, e.train.margins)
	}
	if outOfFold.rows > 0 {
		outOfFold.groups = e.train.countGroups()
	}
	// Train the local trees from scratch. Their weight in the personal model is selected on the
	// validation rows. Without such rows the weight would be 0, so training is skipped. A forecast
	// has no local trees, because they cannot follow a trend, which validation rows would not show.
	if len(e.columns) > 0 && effectiveRows > 0 && !e.release.Schema.Problem().IsForecast() {
		m.Local.Start = e.label.baselineMargins(train.y)
		m.Local.Trees = grow(newBooster(localTreeParams(), e.label, e.columns, train,
			slices.Repeat(m.Local.Start, len(train.y))), slices.Max(localTreeCounts()))
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	all := m.predictHeldOut(validation, &e.validation)
	var halves [2][]heldOut
	familiar := all[:0] // the blend does not apply to the other rows, so they must not select it
	for i, half := range e.folds {
		if !unfamiliar[i] {
			halves[half], familiar = append(halves[half], all[i]), append(familiar, all[i])
		}
	}
	selectOn := func(rows []heldOut) blend {
		slices.SortStableFunc(rows, func(a, b heldOut) int { return cmp.Compare(a.group, b.group) })
		b := m.selectBlend(rows, outOfFold)
		b.Interval = e.goal.calibrate(rows, b.prediction())
		return b
	}
	m.Served, m.ByFold = selectOn(familiar), [2]blend{selectOn(halves[1]), selectOn(halves[0])}
	return m, nil
}
