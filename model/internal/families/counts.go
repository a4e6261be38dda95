package families

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// Layer kinds for recommenders that use co-occurrence counts (how often items occur near each
// other). CountsKind uses only these counts. MixedKind combines the counts with the scores of a
// neural network.
const (
	CountsKind = "counts"
	MixedKind  = "mix-counts"
)

// counts is a model family that recommends the next item from co-occurrence counts. For each item,
// it stores the items that most often occur near it (its neighbours), and their relative
// frequencies.
//
// In a prediction, each item in the customer's history votes for its neighbours in proportion to
// these frequencies. Newer items have more weight. The votes are mixed with a neural network's
// scores, or with item popularity if there is no network. The outputs are log probabilities.
//
// One round collects the counts (see pairTally), and the other rounds train the network, if any.
// The network is trained without the counts. The counts include the network's training examples, so
// training with them would make the network rely on them too much.
type counts struct {
	name                 string
	items, maxNeighbours int
	positionWeights      []float32 // weight of each position in the input list of recent items
	repeats              bool      // whether an item may be recommended as a successor of itself
	// base is the neural network whose scores are mixed with the co-occurrence counts. If it is
	// nil, item popularity is used instead.
	base *nn.Network
	// offset is the index in the model's parameters at which the co-occurrence tensors start.
	offset int
	// tensors is the layout of the parameters that are computed from co-occurrence counts.
	tensors flat.Layout
}

var (
	countsPart = capability.Part{Role: capability.Family, Key: "recommend", Name: "recommend: counts",
		Offers: capability.Learning | capability.Native | capability.LocalSteps | capability.Compression,
		Rounds: 1, Instead: "use recommend: neural"}
	mixedPart = capability.Part{Role: capability.Family, Key: "recommend", Name: "recommend: both",
		Offers:   countsPart.Offers | capability.Gradients,
		Recounts: true, Instead: countsPart.Instead}
)

const (
	// MaxCountedItems is the maximum number of items in a recommender that uses co-occurrence
	// counts. The limit exists because nodes send a count for every pair of items.
	MaxCountedItems = 5000
	// These constants are the maximum weight of the co-occurrence frequencies in a prediction. With
	// standaloneWeight, the remaining weight goes to item popularity. With mixedWeight, it goes to
	// a neural network's output.
	standaloneWeight = .99
	mixedWeight      = .75
	// minProbability is a lower bound on probabilities that keeps their logarithms finite.
	minProbability = 1e-30
)

func compileSequenceCounts(s nn.Spec) (*Compiled, error) {
	last := len(s.Layers) - 1
	if items := s.Layers[last].Units - 1; items > MaxCountedItems {
		return nil, s.LayerError(last, fmt.Errorf("there are %d items, but co-occurrence counts support "+
			"at most %d; use recommend: neural", items, MaxCountedItems))
	}
	return compileCounts(s)
}

// compileCounts compiles a model with a table of neighbours, followed by any further tensors.
func compileCounts(s nn.Spec, more ...flat.Tensor) (*Compiled, error) {
	last := len(s.Layers) - 1
	f, err := newCounts(s)
	if err != nil {
		return nil, s.LayerError(last, err)
	}
	c := &Compiled{Family: f}
	if last > 0 {
		before := nn.Spec{Input: s.Input, Layers: s.Layers[:last], Loss: s.Loss}
		if c.Trained, err = networkDef.build(before); err != nil {
			return nil, err
		}
		if !slices.Equal(c.Trained.Output, []int{f.items}) {
			return nil, s.LayerError(last,
				fmt.Errorf("the previous layer's output has shape %v; expected one score for each of %d ids",
					c.Trained.Output, f.items))
		}
		c.Net, c.Tensors, c.Layers = c.Trained.Net, c.Trained.Tensors, c.Trained.Layers
		f.base, f.offset = c.Net, c.Trained.Size
	}
	table := []int{f.items, f.maxNeighbours}
	f.tensors = flat.Layout{{Name: "weight", Shape: table, Table: true},
		{Name: "neighbours", Shape: table}, {Name: "popularity", Shape: []int{f.items}}}
	f.tensors = append(f.tensors, more...)
	c.AddLast(s, []int{f.items}, int64(2*len(f.positionWeights)*f.maxNeighbours+4*f.items),
		f.tensors...)
	if size := c.Tensors.Size(); size > nn.MaxParameters {
		return nil, s.LayerError(last, fmt.Errorf("the model has %d parameters up to this layer; the "+
			"maximum is 2^28", size))
	}
	return c, nil
}

// newCounts validates the last layer of s and returns the co-occurrence recommender that this layer
// describes.
func newCounts(s nn.Spec) (*counts, error) {
	last := len(s.Layers) - 1
	l, placed := s.Layers[last], CheckSingleLayer(s) == nil
	if l.Kind == MixedKind {
		placed = last > 0 && slices.Equal(l.From, []string{"input", s.LayerName(last - 1)})
	}
	switch {
	case len(s.Input) != 1:
		return nil, fmt.Errorf("the input has shape %v; expected a single history", s.Input)
	case !placed || s.Loss != "softmax":
		return nil, errors.New("invalid counts model; check that: (1) a counts layer reads the input; " +
			"(2) a mix-counts layer reads the input and the previous layer; (3) the loss is softmax")
	}
	votes, err := nn.RecencyWeights(s.Input[0], l.Recency)
	return &counts{name: s.LayerName(last), items: l.Units, maxNeighbours: l.Dim,
			positionWeights: votes,
			repeats:         l.Repeats},
		cmp.Or(nn.CheckRange("units", l.Units, 2, nn.MaxWidth),
			nn.CheckRange("dim", l.Dim, 1, l.Units), err)
}

func (c *counts) Init(params []float32, seed uint64) {
	clear(params)
	if c.base != nil {
		c.base.Init(params, seed)
	}
}

// Tally returns a pairTally if the round collects counts, and nil otherwise. A model without a
// network collects counts in every round. A model with a network does so only in the first round of
// each run (see family.Recounts).
func (c *counts) Tally(round, period uint64) family.Tally {
	if c.base == nil || family.Recounts(round, period) {
		return pairTally{c}
	}
	return nil
}

func (c *counts) checkTables(s *schemas.Schema) error {
	if s.Problem() == schemas.Events {
		return errors.New("a schema with a session, event or search column needs recommend: events")
	}
	return c.checkInputs(s)
}

func (c *counts) checkInputs(s *schemas.Schema) error {
	columns := s.FeatureColumns()
	for _, col := range columns {
		if col.Of != s.Label || col.Name != columns[0].Name {
			return fmt.Errorf("a counts model accepts only one input, the history of the label %s; it "+
				"cannot use column %s",
				s.Label, col.Name)
		}
	}
	if c.base == nil {
		return nil
	}
	return c.base.CheckTables(s)
}

// split divides the co-occurrence parameters into three tensors. For each item, `neighbours` lists
// the items that occur near it most often, and `shares` holds their relative frequencies. The third
// tensor holds each item's popularity.
func (c *counts) split(counted []float32) (shares, neighbours, popularity []float32) {
	n := c.items * c.maxNeighbours
	return counted[:n], counted[n : 2*n], counted[2*n:][:c.items]
}

func (c *counts) mixWeight() float32 {
	if c.base != nil {
		return mixedWeight
	}
	return standaloneWeight
}

func (c *counts) Predictor(params []float32) family.Predictor {
	p := &countsPredictor{counts: c, counted: params[c.offset:]}
	if c.base != nil {
		p.scores = nn.NewPredictor(c.base, params)
	}
	return p
}

func (c *counts) int8Predictor(tensors []flat.Int8Tensor) family.Predictor {
	p := &countsPredictor{counts: c, counted: dequantised(c.tensors,
		tensors[len(tensors)-len(c.tensors):])}
	if c.base != nil {
		p.scores = nn.NewInt8Predictor(c.base, tensors)
	}
	return p
}

// countsPredictor implements family.Predictor for recommenders that use co-occurrence counts.
type countsPredictor struct {
	*counts
	counted []float32
	// scores runs the model's neural network. It is nil if the model has no network.
	scores *nn.Predictor
	free   sync.Pool // *[]float32 buffers for the softmax of one example's scores
}

func (p *countsPredictor) Predict(x, out []float32) {
	_, _, base := p.split(p.counted)
	if p.scores != nil {
		buffer, ok := p.free.Get().(*[]float32)
		if !ok {
			buffer = new(make([]float32, p.items))
		}
		defer p.free.Put(buffer)
		base = *buffer
		p.scores.Predict(x, out)
	}
	for i := range len(out) / p.items {
		row := out[i*p.items:][:p.items]
		if p.scores != nil {
			kernel.Softmax(base, row)
		}
		p.vote(row, x[i*len(p.positionWeights):][:len(p.positionWeights)])
		kernel.Axpy(row, 1-kernel.Sum(row), base)
		logInPlace(row)
	}
}

// vote writes to out a probability for each item, based on how often that item occurred near the
// items in the given history. Recent positions in the history can have more weight.
func (p *countsPredictor) vote(out, history []float32) {
	shares, neighbours, _ := p.split(p.counted)
	clear(out)
	all := float32(minProbability)
	for place, v := range history {
		item := nn.ID(v, p.items)
		if item <= 0 {
			continue
		}
		all += p.positionWeights[place]
		for k := item * p.maxNeighbours; k < (item+1)*p.maxNeighbours; k++ {
			if next := nn.ID(neighbours[k], p.items); next >= 0 {
				out[next] += p.positionWeights[place] * shares[k]
			}
		}
	}
	kernel.Scale(out, p.mixWeight()/all)
}
