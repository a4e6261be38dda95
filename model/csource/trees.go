package csource

import (
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/internal/families"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/trees"
)

// flatTrees holds the nodes of boosted trees in pre-order, so each left child directly follows its
// parent.
type flatTrees struct {
	rightOffsets []int // distance to the right child; 0 for a leaf
	// `inputs` packs two values for each split. The lowest bit is 1 if missing values go to the
	// right child. The other bits hold the index of the input that the split tests.
	inputs []int
	// conditions holds one number for each tree node. Its meaning depends on the kind of node:
	//
	//   - For a split on a threshold, it is the last bin that goes to the left child.
	//   - For a split on a set of bins, it is firstSet plus the offset of that set in the sets
	//     field.
	//   - For a leaf, it is the leaf's row in the values field.
	conditions []int
	values     []float32
	sets       []byte         // concatenated bit sets; a split's set marks the bins that go right
	setOffsets map[string]int // maps each distinct bit set to its offset in the `sets` field
}

const firstSet = trees.MaxBins + 1

func (g *flatTrees) add(n *trees.Node) {
	at, read, test := len(g.rightOffsets), 2*n.Input, n.Threshold
	switch {
	case n.Left == nil:
		test, g.values = len(g.values)/len(n.Values), append(g.values, n.Values...)
	case n.Set != nil:
		test = firstSet + g.setOffset(packBits(n.Set))
	case n.MissingRight:
		read++
	}
	g.rightOffsets, g.inputs, g.conditions = append(g.rightOffsets, 0), append(g.inputs,
		read), append(g.conditions, test)
	if n.Left != nil {
		g.add(n.Left)
		g.rightOffsets[at] = len(g.rightOffsets) - at
		g.add(n.Right)
	}
}

func (g *flatTrees) setOffset(set []byte) int {
	if _, ok := g.setOffsets[string(set)]; !ok {
		g.setOffsets[string(set)], g.sets = len(g.sets), append(g.sets, set...)
	}
	return g.setOffsets[string(set)]
}

// paramsOf returns the parameters of a tree model. They are floats even in the int8 variant.
func paramsOf(m *model.Model) (params []float32) {
	for _, t := range tensorsOf(m) {
		params = append(params, t.Floats...)
	}
	return params
}

const walkBoosted = `for (long tree = 0; tree < %[1]d; tree++) {
  long at = %[2]s[tree];
  while (%[3]s[at]) {
    long read = %[4]s[at], test = %[5]s[at], bin = (long)%[6]s[read / 2];
    int right = test >= %[7]d ? $bit(%[8]s, 8 * (test - %[7]d) + bin)
      : bin ? bin > test : read %% 2 == 1;
    at += right ? %[3]s[at] : 1;
  }
  $add(%[9]s, %[10]s + %[5]s[at] * %[11]dL, %[11]d);
}`

// boosted emits the C code for boosted trees that choir trained. These trees take bin numbers as
// input.
func (p *program) boosted(m *model.Model, x vector) (vector, error) {
	c, err := families.Compile(nn.Spec(m.Network.Spec()))
	if err != nil {
		return vector{}, err
	}
	g, roots := flatTrees{setOffsets: map[string]int{}}, []int{}
	ensemble := c.Family.(interface{ Roots([]float32) []*trees.Node })
	for _, root := range ensemble.Roots(paramsOf(m)) {
		roots = append(roots, len(g.rightOffsets))
		g.add(root)
	}
	y := p.zeros(m.Network.Outputs())
	p.emit(walkBoosted, len(roots), indices(p, roots), indices(p, g.rightOffsets),
		indices(p, g.inputs),
		indices(p, g.conditions), x.name, firstSet, p.bytes(g.sets), y.name, p.floats(g.values), y.len)
	if level := schemas.LevelInput(m.Schema); level > 0 {
		p.emit("for (long i = 0; i < %d; i++) %[2]s[i] = %[3]s[%[4]d] + (1 + %[3]s[%[5]d]) * %[2]s[i];",
			y.len, y.name, x.name, level, level+1)
	}
	return y, nil
}

const walkForest = `for (long tree = 0; tree < %[1]d; tree++) {
  long at = %[2]s[tree];
  while (%[3]s[at]) {
    float v = %[4]s[%[5]s[at] / 2];
    at += %[3]s[at] + (v != v ? %[5]s[at] %% 2 : v > %[6]s[at]);
  }
  for (long i = 0; i < %[7]d; i++) sums[%[8]s[tree] + i] += (double)%[9]s[%[5]s[at] * %[7]dL + i];
}`

// forest emits imported trees. See forest.Forest for the layout of the tables.
func (p *program) forest(m *model.Model, x vector) (vector, error) {
	f := families.ForestShape(nn.Spec(m.Network.Spec())).View(paramsOf(m))
	if _, err := f.Depths(); err != nil { // validate indices, which the C code does not check
		return vector{}, err
	}
	p.stack += 8 * f.Sums
	p.emit("double sums[%d];", f.Sums)
	p.emit("for (long i = 0; i < %d; i++) sums[i] = %s[i];", f.Sums, p.floats(f.Base))
	p.emit(walkForest, f.Trees, indices(p, f.Roots), indices(p, f.Children), x.name,
		indices(p, f.SplitInputs),
		p.floats(f.Thresholds), f.Width, indices(p, f.Targets), p.floats(f.Values))
	if f.Link == forest.MeanLogit {
		p.emit("double mean = 0;")
		p.emit("for (long i = 0; i < %[1]d; i++) mean += $sigmoid(sums[i]) / %[1]d;", f.Sums)
		p.emit("for (long i = 0; i < %d; i++) sums[i] = $link_logit(mean);", f.Sums)
	} else if f.Link != "" {
		p.emit("for (long i = 0; i < %d; i++) sums[i] = $link_%s(sums[i]);", f.Sums,
			strings.ReplaceAll(f.Link, "-", "_"))
	}
	y := p.vector(f.Outputs)
	p.emit("$mix(%s, %d, sums, %d, %s, %s);", y.name, y.len, f.Sums, p.floats(f.Mix),
		p.floats(f.Shift))
	return y, nil
}
