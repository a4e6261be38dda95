package families

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/trees"
)

// TreesKind is the name of the gradient-boosted trees architecture and the kind of its only layer.
const TreesKind = "trees"

var treesPart = capability.Part{Role: capability.Family, Key: "architecture", Name: "architecture trees",
	Offers: capability.Native | capability.Learning,
	Inputs: schemas.InputsBins, Sparse: true, FixedGroups: true, DefaultRounds: 400, Patience: 20,
	Instead: "use a neural network"}

// Defaults and limits for boosted trees. Space for the full number of trees is reserved in memory,
// but trees that have not been grown yet take no space in model files.
const (
	defaultTrees = 1000
	defaultDepth = 6
	// Validation days lie between training days, so early stopping does not notice if deep trees
	// recognise an item and a month. Corrections to a smoothed forecast need few interactions.
	totalsDepth = 3
	defaultBins = 32
	defaultRate = .12
	maxTrees    = 10_000
	// defaultLeafValues limits the total number of leaf values when a job does not set the number
	// of trees. Each leaf has one value per class, so a label with many classes gets fewer trees by
	// default.
	defaultLeafValues = 1 << 22
	maxLeaves         = 1 << 24
)

// TreesLayer fills in the defaults and the schema-dependent fields of a trees layer, and returns
// the layer and its loss. The schema must use binned inputs.
func TreesLayer(l nn.LayerSpec, s *schemas.Schema) (_ nn.LayerSpec, loss string) {
	l.Name, l.Kind, l.Units = TreesKind, TreesKind, s.Classes()
	if s.Problem() == schemas.Totals {
		l.Depth = cmp.Or(l.Depth, totalsDepth)
	}
	l.Depth, l.Bins = cmp.Or(l.Depth, defaultDepth), cmp.Or(l.Bins, defaultBins)
	l.Trees = cmp.Or(l.Trees, min(defaultTrees, defaultLeafValues>>l.Depth/l.Units))
	l.Rate = cmp.Or(l.Rate, defaultRate)
	l.Rows, l.Columns = binsOf(s)
	l.Level, l.Tails = schemas.LevelInput(s), schemas.OuterBins(s)
	switch {
	case s.LabelColumn().Kind == schemas.Numeric:
		return l, "squared"
	case l.Units > 1:
		return l, "softmax"
	}
	return l, "logistic"
}

// binsOf returns the number of bins of each input and the indices of the categorical inputs.
func binsOf(s *schemas.Schema) (counts, categories []int) {
	for i, b := range s.Bins() {
		counts = append(counts, b.Count)
		if b.Count > 0 && !b.Ordered {
			categories = append(categories, i)
		}
	}
	return counts, categories
}

// CheckTrees validates the tree settings that a job may specify. A value of 0 means the default.
func CheckTrees(l nn.LayerSpec) error {
	if !(l.Rate >= 0 && l.Rate <= 1) {
		return setting.Errorf("rate", " is %v; expected a value above 0 and at most 1", l.Rate)
	}
	return cmp.Or(nn.CheckRange("trees", cmp.Or(l.Trees, defaultTrees), 2, maxTrees),
		nn.CheckRange("depth", cmp.Or(l.Depth, defaultDepth), 1, trees.MaxDepth),
		nn.CheckRange("leaf_rows", cmp.Or(l.LeafRows, 1), 1, 1_000_000),
		nn.CheckRange("bins", cmp.Or(l.Bins, defaultBins), 2, trees.MaxBins))
}

// boostedTrees is the model family of gradient-boosted trees. Package `trees` implements the
// training, and each round runs one step of it.
type boostedTrees struct {
	*trees.Ensemble
	layer   nn.LayerSpec
	coarse  *trees.Ensemble
	tensors flat.Layout
}

func compileTrees(s nn.Spec) (*Compiled, error) {
	last := len(s.Layers) - 1
	shape, err := treesShape(s, s.Layers[last])
	if err != nil {
		return nil, s.LayerError(last, err)
	}
	exact := trees.New(shape)
	f := boostedTrees{Ensemble: exact, layer: s.Layers[last], coarse: exact.Coarse()}
	state, splits, leaves, sets := f.Sizes()
	c, outputs := &Compiled{}, shape.Objective.Outputs()
	c.AddLast(s, []int{outputs}, int64(shape.Trees*(shape.Depth+outputs)),
		flat.Tensor{Name: "state", Shape: []int{state}},
		flat.Tensor{Name: "splits", Shape: []int{splits}, Grows: true},
		flat.Tensor{Name: "leaves", Shape: []int{leaves}, Grows: true},
		flat.Tensor{Name: "sets", Shape: []int{sets}, Grows: true})
	f.tensors = c.Tensors
	c.Family = f
	return c, nil
}

func treesShape(s nn.Spec, l nn.LayerSpec) (shape trees.Shape, err error) {
	shape = trees.Shape{Trees: l.Trees, Depth: l.Depth, Bins: l.Bins, Rate: l.Rate,
		LeafRows: l.LeafRows, Level: l.Level, Tails: l.Tails}
	if err := cmp.Or(CheckSingleLayer(s), CheckTrees(l),
		nn.CheckRange("tails", l.Tails, 0, trees.MaxBins/2),
		nn.CheckRange("level", l.Level, 0, max(len(l.Rows)-2, 0))); err != nil {
		return shape, err
	}
	if l.Trees == 0 || l.Depth == 0 || l.Bins == 0 || l.Rate == 0 ||
		!slices.Equal(s.Input, []int{len(l.Rows)}) {
		return shape, errors.New("a trees layer needs settings that choir derives from the schema; use " +
			"architecture: {name: trees} instead of listing the layer")
	}
	if shape.Objective, err = treesObjective(s.Loss, l.Units); err != nil {
		return shape, err
	}
	if limit := maxLeaves >> l.Depth / shape.Objective.Outputs(); l.Trees > limit {
		return shape, fmt.Errorf("%d trees of depth %d are too many for %d classes; use at most %d "+
			"trees or a lower depth",
			l.Trees, l.Depth, l.Units, limit)
	}
	shape.Inputs, err = treesInputs(l)
	return shape, err
}

func treesObjective(loss string, outputs int) (trees.Objective, error) {
	q, window := losses.Quantiles(loss)
	switch {
	case outputs > trees.MaxClasses:
		return nil, fmt.Errorf("the label has %d classes, but trees support at most %d; use a "+
			"neural network",
			outputs, trees.MaxClasses)
	case loss == "softmax" && outputs > 1:
		return trees.Softmax(outputs), nil
	case loss == "logistic" && outputs == 1:
		return trees.Logistic{}, nil
	case loss == "squared" && outputs == 1:
		return trees.Squared{}, nil
	case window && outputs == 1:
		return trees.Interval(q[0], q[1]), losses.CheckQuantiles(q)
	}
	return nil, fmt.Errorf("trees do not support loss %.40q with %d outputs; omit loss, which is "+
		"derived from the label",
		loss, outputs)
}

func treesInputs(l nn.LayerSpec) (inputs []trees.Input, err error) {
	switch {
	case len(l.Rows) > trees.MaxInputs:
		return nil, fmt.Errorf("there are %d inputs, but trees support at most %d; add text columns to "+
			"the schema's ignore list",
			len(l.Rows), trees.MaxInputs)
	case slices.Max(l.Rows) < 1:
		return nil, errors.New("trees need a numeric, category or boolean column, but the schema has " +
			"none; use a neural network")
	}
	for i, bins := range l.Rows {
		in, limit := trees.Input{Bins: bins, Ordered: true}, trees.MaxBins
		if slices.Contains(l.Columns, i) {
			in.Ordered, limit = false, trees.MaxCategories
		}
		inputs, err = append(inputs, in), cmp.Or(err, nn.CheckRange("rows", bins, 0, limit))
	}
	return inputs, err
}

func (b boostedTrees) checkTables(s *schemas.Schema) error {
	counts, categories := binsOf(s)
	switch {
	case s.LabelColumn().Kind == schemas.ID:
		return fmt.Errorf("label %s is an id column, but trees cannot recommend items; remove the "+
			"architecture setting",
			s.Label)
	case !slices.Equal(counts, b.layer.Rows) || !slices.Equal(categories, b.layer.Columns) ||
		b.Level != schemas.LevelInput(s) || b.Tails != schemas.OuterBins(s):
		return errors.New("the schema's columns do not match the columns that the trees were built for")
	}
	return nil
}

var _ family.Growing = boostedTrees{}

// TypicalBytes estimates the sizes in bytes of a model and of an update. It assumes that the model
// has at most 100 trees, and that each summed statistic in the update takes two bytes.
func (b boostedTrees) TypicalBytes() (model, update int64) {
	_, splits, leaves, _ := b.Sizes()
	return 4 * int64((splits+leaves)/b.Trees*min(b.Trees, 100)), int64(b.Len())
}

func (b boostedTrees) Refill(
	params []float32, used []int, tensors []safetensors.Tensor,
) ([]int, error) {
	return b.tensors.Refill(params, used, tensors)
}

func (b boostedTrees) Tally(_, _ uint64) family.Tally { return b }

func (b boostedTrees) Coarse() family.Family {
	b.Ensemble = b.coarse
	return b
}

func (b boostedTrees) Contribute(
	params, x, y []float32, cache *family.Cache,
) (_ []int32, err error) {
	if len(y) == 0 {
		return nil, flat.ErrEmpty
	}
	cache = cmp.Or(cache, &family.Cache{})
	rows, ok := family.LoadCache(cache).(*trees.Rows)
	if !ok || !rows.PreparedBy(b.Ensemble) {
		if rows, err = b.Prepare(x, y); err != nil {
			return nil, err
		}
		rows.Reserve(family.Calibration(cache), 0)
		family.StoreCache(cache, rows)
	}
	return b.Ensemble.Contribute(params, rows)
}

func (b boostedTrees) ContributeFrom(
	params []float32, from family.Source, cache *family.Cache,
) ([]int32, error) {
	if from.Len() == 0 {
		return nil, flat.ErrEmpty
	}
	cache = cmp.Or(cache, &family.Cache{})
	scores, ok := family.LoadCache(cache).(*trees.Scores)
	if !ok || !scores.MadeBy(b.Ensemble) {
		scores = b.NewScores()
		family.StoreCache(cache, scores)
	}
	scores.Calibration = family.Calibration(cache)
	return scores.Contribute(params, from)
}

func (b boostedTrees) Predictor(params []float32) family.Predictor {
	return treesPredictor{b.NewPredictor(params), b.Ensemble, params}
}

// treesPredictor implements family.Incremental for boosted trees.
type treesPredictor struct {
	*trees.Predictor
	trees  *trees.Ensemble
	params []float32
}

func (s treesPredictor) WithCache(cache *family.Cache) family.Predictor {
	known, ok := family.LoadCache(cache).(*trees.Predictions)
	if !ok || !known.MadeBy(s.trees) {
		known = s.trees.NewPredictions()
		family.StoreCache(cache, known)
	}
	known.Begin()
	return cachingPredictor{known, s.params}
}

// cachingPredictor evaluates only the trees that were added since its previous pass.
type cachingPredictor struct {
	known  *trees.Predictions
	params []float32
}

func (c cachingPredictor) Predict(x, out []float32) { c.known.Predict(c.params, x, out) }

func (b boostedTrees) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	var params []float32
	for _, w := range weights {
		params = append(params, w.Floats...)
	}
	// The ONNX graph stores the trees' splits as lookup tables, not as the model's original
	// tensors. Store those tensors in the metadata, so that choir can import the file again.
	state, splits, leaves, sets := weights[0], weights[1], weights[2], weights[3]
	g.StoreInMetadata(state.Name, state.Floats)
	g.StoreInMetadata(splits.Name, flat.TrimTrailingZeros(splits.Floats))
	g.StoreInMetadata(sets.Name, flat.TrimTrailingZeros(sets.Floats))
	g.Layer = TreesKind
	return b.ONNX(g, params, leaves.Name, input)
}
