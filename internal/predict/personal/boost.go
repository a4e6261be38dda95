package personal

import (
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/argsort"
)

// gradient holds the first and second derivative of the loss for one row, or their sums over
// several rows.
type gradient struct{ g, h float32 }

// treeParams holds the hyperparameters for growing trees.
type treeParams struct {
	depth   int
	penalty float32 // L2 penalty on leaf values
	columns float64 // fraction of the columns that a tree may split on
}

const (
	learningRate = .1
	// minChildWeight is the smallest sum of second derivatives in a leaf.
	minChildWeight = 1
	// maxLeafValues limits the total number of values in a tree's leaves. A leaf has one value per
	// model output, so a label with many classes gets shallower trees.
	maxLeafValues = 2048
	// maxColumns limits the number of columns that a tree may split on. maxHistograms limits the
	// tree's number of histograms, which is its number of columns times the number of raw model
	// outputs.
	maxColumns, maxHistograms = 64, 256
	// maxTreeWork limits the cost of growing one tree, measured as rows × columns × raw model
	// outputs. Above the limit, the tree is trained on a sample of the rows.
	maxTreeWork = 1 << 20
)

func (g treeParams) depthFor(l label) int {
	for g.depth > 0 && l.Margins<<g.depth > maxLeafValues {
		g.depth--
	}
	return g.depth
}

// columnsFor returns how many of a table's columns one tree may split on.
func (g treeParams) columnsFor(l label, columns int) int {
	return min(int(math.Ceil(g.columns*float64(columns))), maxColumns,
		max(maxHistograms/l.Margins, 1))
}

// bytes returns the maximum memory needed for the given number of trees and for a booster's
// histograms.
func (g treeParams) bytes(l label, columns, trees int) int64 {
	depth := g.depthFor(l)
	return int64(trees*(32+4*l.Margins)<<depth +
		max(depth, 1)*g.columnsFor(l, columns)*binCount*l.Margins*8)
}

// booster grows trees by Newton steps on histograms, like XGBoost (Chen and Guestrin, 2016), but
// with a vector in each leaf.
//
// choir's federated tree training cannot be reused here. That code works on integer sums over
// several rounds, and cannot start from another model's raw outputs (margins).
type booster struct {
	treeParams
	label     label
	columns   []column
	rows      *binned
	margins   []float32 // raw outputs for each row, including all trees grown so far
	rng       *rand.Rand
	isHeldOut func(row int) bool // reports whether a row is excluded from training; may be nil

	order          []int32    // indices of the rows sampled for the current tree
	used           []int      // columns sampled for the current tree
	gradients      []gradient // indexed by row, then by raw model output (margin)
	freeHistograms [][]gradient
	tree           tree
}

// newBooster returns a booster that continues from the given raw model outputs (margins) of the
// rows. It updates that slice in place as it adds trees.
func newBooster(g treeParams, l label, columns []column, rows *binned, margins []float32) *booster {
	g.depth = g.depthFor(l)
	return &booster{treeParams: g, label: l, columns: columns, rows: rows, margins: margins,
		rng: rand.New(rand.NewPCG(1, 2)), gradients: make([]gradient, len(margins)),
		order: make([]int32, 0, len(rows.y))}
}

// next grows one tree and adds its predictions to the raw outputs of all rows (b.margins).
func (b *booster) next() tree {
	k, n := b.label.Margins, len(b.rows.y)
	columns := b.columnsFor(b.label, len(b.columns))
	b.used = b.rng.Perm(len(b.columns))[:columns]
	slices.Sort(b.used)
	share := maxTreeWork / float64(n*k*max(columns, 1))
	sum, p := make([]gradient, k), make([]float32, k)
	b.order = b.order[:0]
	unsampled := n // the other rows fill the capacity of b.order from its end
	for i, y := range b.rows.y {
		if (b.isHeldOut == nil || !b.isHeldOut(i)) && (share >= 1 || b.rng.Float64() < share) {
			b.order = append(b.order, int32(i))
			b.label.gradients(b.gradients[i*k:][:k], b.margins[i*k:][:k], p, y)
			addGradients(sum, b.gradients[i*k:])
		} else {
			unsampled--
			b.order[:n][unsampled] = int32(i)
		}
	}
	b.tree = tree{Nodes: make([]node, 1)}
	b.grow(0, b.order, b.order[len(b.order):n], sum, b.histogram(b.order), b.depth)
	return tree{slices.Clone(b.tree.Nodes), slices.Clone(b.tree.Values)}
}

// grow builds the subtree whose root is b.tree.Nodes[at]. That node becomes a leaf if depth is 0 or
// no split reduces the loss. `histogram` is nil if depth is 0. The caller must not use `histogram`
// after the call. grow adds the leaf values to the raw outputs of the training rows `rows`, and of
// the unsampled rows that reach the node.
func (b *booster) grow(at int32, rows, unsampled []int32, sum, histogram []gradient, depth int) {
	var best split
	if depth > 0 {
		best = b.bestSplit(histogram, sum)
	}
	if best.right == 0 {
		b.tree.Nodes[at].Next = int32(len(b.tree.Values))
		for k, s := range sum {
			value := -learningRate * s.g / (s.h + b.penalty)
			b.tree.Values = append(b.tree.Values, value)
			for _, row := range rows {
				b.margins[int(row)*len(sum)+k] += value
			}
			for _, row := range unsampled {
				b.margins[int(row)*len(sum)+k] += value
			}
		}
		b.free(histogram)
		return
	}
	first := int32(len(b.tree.Nodes))
	b.tree.Nodes[at] = node{best.right, int32(best.column), first}
	b.tree.Nodes = append(b.tree.Nodes, node{}, node{})
	parts, others := b.partition(rows, best), b.partition(unsampled, best)
	subtractGradients(sum, best.sum)
	var histograms [2][]gradient
	// The children may be split again, so each needs a histogram. Compute the smaller child's
	// histogram from its rows. The larger child's histogram is the parent's minus the smaller
	// child's.
	if depth > 1 {
		small := 0
		if len(parts[1]) < len(parts[0]) {
			small = 1
		}
		histograms[small], histograms[1-small] = b.histogram(parts[small]), histogram
		subtractGradients(histogram, histograms[small])
	} else {
		b.free(histogram)
	}
	b.grow(first, parts[0], others[0], sum, histograms[0], depth-1)
	b.grow(first+1, parts[1], others[1], best.sum, histograms[1], depth-1)
}

// partition reorders rows in place and returns the rows of the left and the right child. Inlining
// would leave too few registers for the loop.
//
//go:noinline
func (b *booster) partition(rows []int32, s split) [2][]int32 {
	left, width, bins, right := 0, b.rows.width, b.rows.all[s.column:], s.right
	for i, row := range rows {
		rows[i], rows[left] = rows[left], row
		left += int(^right >> (bins[int(row)*width] % binCount) & 1)
	}
	return [2][]int32{rows[:left], rows[left:]}
}

// histogram sums the gradients of the rows in each bin. The result is indexed by sampled column,
// then by bin, then by raw model output (margin).
func (b *booster) histogram(rows []int32) (h []gradient) {
	k := b.label.Margins
	if n := len(b.freeHistograms); n > 0 {
		h, b.freeHistograms = b.freeHistograms[n-1], b.freeHistograms[:n-1]
		clear(h)
	} else {
		h = make([]gradient, len(b.used)*binCount*k)
	}
	// Most models have a single raw output. This special case for them is several times as fast.
	if k == 1 {
		b.addSingle(h, rows)
		return h
	}
	for _, row := range rows {
		bins, s := b.rows.bins(int(row)), b.gradients[int(row)*k:][:k]
		for j, c := range b.used {
			addGradients(h[(j*binCount+int(bins[c]))*k:][:k], s)
		}
	}
	return h
}

// addSingle adds rows with a single raw output to a histogram. Like partition, it is faster if it
// is not inlined.
//
//go:noinline
func (b *booster) addSingle(h []gradient, rows []int32) {
	used, all, width, gradients := b.used, b.rows.all, b.rows.width, b.gradients
	for _, row := range rows {
		bins, one := all[int(row)*width:], gradients[row]
		for j, c := range used {
			to := &h[j*binCount+int(bins[c])]
			to.g, to.h = to.g+one.g, to.h+one.h
		}
	}
}

func (b *booster) free(histogram []gradient) {
	if histogram != nil {
		b.freeHistograms = append(b.freeHistograms, histogram)
	}
}

// split divides rows by their bin in one column. `right` is a bit set of the bins that go to the
// right child.
type split struct {
	column int
	right  uint64
	sum    []gradient // gradient sums of the right child
	gain   float32
}

// bestSplit returns the split that reduces the loss most. If no split reduces the loss, it returns
// a split whose bit set (split.right) is empty.
func (b *booster) bestSplit(histogram, sum []gradient) split {
	k := b.label.Margins
	best, right := split{sum: make([]gradient, k)}, make([]gradient, k)
	for _, s := range sum {
		best.gain += s.g * s.g / (s.h + b.penalty)
	}
	// A split must beat the score of the unsplit node by more than a rounding error.
	best.gain *= 1 + 1e-5
	try := func(j int, h []gradient, order []uint8) {
		if k == 1 {
			b.trySingle(&best, b.used[j], h, order, sum[0])
			return
		}
		clear(right)
		var bins uint64
		for _, bin := range order {
			addGradients(right, h[int(bin)*k:])
			bins |= 1 << bin
			if gain := b.gain(sum, right); gain > best.gain {
				best.column, best.right, best.gain = b.used[j], bins, gain
				copy(best.sum, right)
			}
		}
	}
	var order [binCount]uint8
	for j, at := range b.used {
		c, h := &b.columns[at], histogram[j*binCount*k:][:binCount*k]
		if !c.Ordered {
			try(j, h, b.byValue(order[:0], h, len(c.Values)+1))
			continue
		}
		// Try every threshold of a numeric column. To do so, move its bins to the right child one
		// at a time, starting with the highest. Missing values (bin 0) stay in the left child. If
		// there are missing values, repeat the search with them in the right child.
		descending := append(order[:0], 0)
		for bin := len(c.Values) + 1; bin > 0; bin-- {
			descending = append(descending, uint8(bin))
		}
		try(j, h, descending[1:])
		if hessianSum(h[:k]) > 0 {
			try(j, h, descending)
		}
	}
	return best
}

// trySingle moves the bins to the right child in the given order, and records each split that beats
// the best one. It is the inner loop of bestSplit for a model with a single raw output.
func (b *booster) trySingle(best *split, column int, h []gradient, order []uint8, sum gradient) {
	var r gradient
	var bins uint64
	for _, bin := range order {
		r, bins = gradient{r.g + h[bin].g, r.h + h[bin].h}, bins|1<<(bin%binCount)
		l := gradient{sum.g - r.g, sum.h - r.h}
		gain := r.g*r.g/(r.h+b.penalty) + l.g*l.g/(l.h+b.penalty)
		if gain > best.gain && l.h >= minChildWeight && r.h >= minChildWeight {
			best.column, best.right, best.gain, best.sum[0] = column, bins, gain, r
		}
	}
}

// gain returns the score of a split, which is higher the better the two children fit their rows. It
// returns 0 if either child's sum of second derivatives is below minChildWeight.
func (b *booster) gain(sum, right []gradient) (gain float32) {
	var weights [2]float32
	for i, r := range right {
		l := gradient{sum[i].g - r.g, sum[i].h - r.h}
		gain += r.g*r.g/(r.h+b.penalty) + l.g*l.g/(l.h+b.penalty)
		weights[0], weights[1] = weights[0]+l.h, weights[1]+r.h
	}
	if weights[0] < minChildWeight || weights[1] < minChildWeight {
		return 0
	}
	return gain
}

// byValue appends the non-empty bins of a categorical column to `order`, sorted by the leaf value
// that each bin would get. The caller then needs to try only the splits between adjacent bins
// (Fisher, 1958). If the model has several raw outputs, the leaf values come from the output with
// the highest gain.
func (b *booster) byValue(order []uint8, h []gradient, bins int) []uint8 {
	k, margin, maxGain := b.label.Margins, 0, float32(0)
	for m := 0; m < k && k > 1; m++ {
		var gain float32
		for bin := range bins {
			s := h[bin*k+m]
			gain += s.g * s.g / (s.h + b.penalty)
		}
		if gain > maxGain {
			margin, maxGain = m, gain
		}
	}
	var values [binCount]float32
	for bin := range bins {
		// Skip empty bins. Their sums may not be exactly 0, because subtracting histograms leaves
		// rounding errors.
		if hessianSum(h[bin*k:][:k]) > 1e-4 {
			s := h[bin*k+margin]
			order, values[bin] = append(order, uint8(bin)), s.g/(s.h+b.penalty)
		}
	}
	var keys [binCount]uint64
	argsort.Sort(order, values[:], keys[:])
	return order
}

func hessianSum(sum []gradient) (h float32) {
	for _, s := range sum {
		h += s.h
	}
	return h
}

func addGradients(to, from []gradient) {
	for i, s := range from[:len(to)] {
		to[i].g, to[i].h = to[i].g+s.g, to[i].h+s.h
	}
}

func subtractGradients(to, from []gradient) {
	for i, s := range from[:len(to)] {
		to[i].g, to[i].h = to[i].g-s.g, to[i].h-s.h
	}
}
