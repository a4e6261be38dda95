package families

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
)

// BasketsKind is the layer kind of the counts model that treats baskets as sets.
const BasketsKind = "basket-counts"

var basketsPart = capability.Part{Role: capability.Family, Key: "recommend",
	Name: "recommend: baskets", Offers: capability.Learning | capability.Native,
	Rounds: basket.Rounds, Sparse: true, UsesLog: true,
	Instead: countsPart.Instead}

// basketCounts is the counts model for baskets; see package basket. It has the same table of
// neighbours, but counts pairs by customer and solves for the weights. Its predictor scores the
// items that go with those in the input. The next basket needs a node's log.
type basketCounts struct{ table *counts }

func compileBaskets(s nn.Spec) (*Compiled, error) {
	c, err := compileWithCustomers(s)
	if err == nil {
		c.Family = basketCounts{c.Family.(*counts)}
	}
	return c, err
}

// compileWithCustomers compiles the parameters of basket.View, followed by any further tensors.
func compileWithCustomers(s nn.Spec, more ...flat.Tensor) (*Compiled, error) {
	last := len(s.Layers) - 1
	if items := s.Layers[last].Units - 1; items > basket.MaxItems {
		return nil, s.LayerError(last, fmt.Errorf("the item ids go up to %d, but the maximum is %d; "+
			"list the items under categories", items, basket.MaxItems))
	}
	customers := flat.Tensor{Name: "customers", Shape: []int{s.Layers[last].Units}}
	return compileCounts(s, append([]flat.Tensor{customers}, more...)...)
}

func (b basketCounts) Init(params []float32, _ uint64)      { clear(params) }
func (b basketCounts) itemTable(params []float32) itemTable { return b.table.itemTable(params) }

func (b basketCounts) checkTables(s *schemas.Schema) (err error) {
	if schemas.PurchaseHistory(s) == nil {
		err = errors.New("recommend: baskets needs a time column, and a history column with of and by")
	}
	return cmp.Or(err, b.table.checkTables(s))
}

func (b basketCounts) checkParams(params []float32) error {
	return checkNeighbours(basket.View(params, b.table.items))
}

func checkNeighbours(m basket.Model) error {
	if !m.Valid() {
		return errors.New("a neighbour is not an item of the model")
	}
	return nil
}

func (b basketCounts) Tally(_, _ uint64) family.Tally {
	return basketTally{logTally{b.table.items, basket.CountsLen(b.table.items), basket.View}}
}

// logTally counts a node's purchase log or event log.
type logTally struct {
	ids, length int
	view        func(params []float32, ids int) basket.Model
}

func (t logTally) Len() int { return t.length }

func (t logTally) Bounds(int64) []family.Span {
	return []family.Span{{Len: t.Len(), Stride: 1, Max: basket.MaxCount}}
}

func (logTally) Examples([]int32) int64 { return 0 }

func (logTally) Contribute(_, _, _ []float32, _ *family.Cache) ([]int32, error) {
	return nil, basket.ErrNeedsLog
}

func (t logTally) ContributeFrom(
	params []float32, from family.Source, _ *family.Cache,
) ([]int32, error) {
	source, ok := from.(basket.Source)
	if !ok {
		return nil, basket.ErrNeedsLog
	}
	return source.Log.Count(t.view(params, t.ids)), nil
}

func (t logTally) Advance(params []float32, sum []int64) { t.view(params, t.ids).Advance(sum) }

// basketTally also counts on devices.
type basketTally struct{ logTally }

func (t basketTally) CountInto(
	vector *sparse.Builder, params, _, _ []float32, from family.Source,
) error {
	source, ok := from.(basket.Source)
	if !ok {
		return basket.ErrNeedsLog
	}
	if source.Day == 0 {
		source.Log.CountDevice(vector, basket.View(params, t.ids))
	} else {
		source.Log.CountBounded(vector, basket.View(params, t.ids), source.Day)
	}
	return nil
}

func (t basketTally) DeviceBound(int) *family.DeviceBound {
	return &family.DeviceBound{Values: basket.MaxDeviceValues,
		Check: func(indexes, values []int32) error { return basket.CheckBounded(t.ids, indexes, values) }}
}

func (b basketCounts) Predictor(params []float32) family.Predictor {
	return basketPredictor{b.table, basket.View(params, b.table.items)}
}

type basketPredictor struct {
	table *counts
	model basket.Model
}

func (p basketPredictor) Predict(x, out []float32) {
	width := len(p.table.positionWeights)
	items := make([]int32, width)
	for scores := range slices.Chunk(out, p.table.items) {
		for i, v := range x[:width] {
			items[i] = int32(max(nn.ID(v, p.table.items), 0))
		}
		slices.Sort(items)
		p.model.Related(scores, slices.Compact(items))
		logInPlace(scores)
		x = x[width:]
	}
}

// onnx adds the computation of basket.Model.Related to a graph.
func (b basketCounts) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	c := b.table
	there, spread := c.onnxNeighbours(g, weights, input)
	// An item that is listed n times gets 1/n of a vote each time.
	places, ids := len(c.positionWeights), g.CastIDs(input)
	same := g.CastFloat(g.Binary("Equal", g.Reshape(ids, places, 1), g.Reshape(ids, 1, places)))
	votes := g.Binary("Div", g.Reshape(there, 1, places), onnxRowSums(g, same))
	voted := g.Reshape(g.Binary("MatMul", votes, spread), c.items)
	voted = g.Unary("Relu", voted)
	shares := g.Binary("Div", voted, g.Binary("Max", onnxRowSums(g, voted), g.Scalar(minProbability)))
	return c.onnxLog(g, g.Binary("Add", g.Binary("Mul", shares, g.Scalar(1-basket.PopularShare)),
		g.Binary("Mul", g.AddWeight(g.LayerWeights[2]), g.Scalar(basket.PopularShare))))
}
