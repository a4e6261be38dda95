package schemas

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
)

// Pieces divides a numeric column at its quantiles, into either bins or ramps (the segments of a
// piecewise linear encoding). A model stores only the Pieces, not the histogram from which they
// were computed.
type Pieces struct {
	Origin float64 // subtracted from a value before it is compared with Edges
	// Edges holds the boundaries of the bins or linear segments (ramps), in increasing order.
	//
	// Bins are numbered from 1, so Edges[k] is the start of bin k+1. Bin 1 also holds all values
	// below Edges[0]. Ramps are numbered from 0. Ramp k is a model input that rises linearly
	// between Edges[k] and Edges[k+1]. InputsTailBins skips some bin numbers; see BinStarts.
	Edges []float32
	// Centres and Slopes define the segments (ramps) of a piecewise linear encoding. Each segment
	// gives one model input, (x − centre)·slope, where the value x is first clamped to the
	// segment's edges.
	Centres, Slopes []float32
	// Missing is the value of the model input that flags a missing value. Only the piecewise linear
	// encoding has such an input.
	//
	// If the column had no missing values in training, that input's weights are untrained. The
	// Missing field is then 0, so a missing value is treated as an average value.
	Missing float32

	// shares holds two numbers per edge: the fraction of values that equal the edge, and the
	// fraction that lie between it and the next edge.
	shares []float32
	// atEdges caches the model inputs that the piecewise linear encoding gives for each edge. For a
	// value between two edges, only one input differs from the cached inputs of the lower edge.
	atEdges []float32
}

// binsOf returns at most n quantile bins for the distribution that the weighted points describe.
func binsOf(atoms []atom, n int) *Pieces {
	p := &Pieces{}
	for _, group := range divide(atoms, n) {
		p.Edges = append(p.Edges, group[0].at)
	}
	p.share(atoms)
	return p
}

const (
	// outerShare is the fraction of the values in the first or last segment of a piecewise linear
	// encoding that count as outliers. These values are ignored when the segment's slope is chosen.
	// A single outlier could otherwise make the segment almost flat.
	outerShare = 1.0 / 16
	// outerHeight limits the height of the first and last segments of a piecewise linear encoding,
	// as a multiple of the normal height. These segments are extended to cover extreme values,
	// because such values may still affect the label.
	outerHeight = 4
	// maxSlope keeps the slope finite when two edges are extremely close.
	maxSlope = 0x1p100
)

// rampsOf returns a piecewise linear encoding with at most n segments (ramps). `atoms` holds the
// column's distribution as weighted points. Each ramp is one model input with mean 0. `height` is
// how much a ramp rises from one quantile to the next.
func rampsOf(atoms []atom, n int, height float64) *Pieces {
	groups := divide(atoms, n)
	// If the column has exactly n+1 distinct values, use each of them as an edge. That gives n
	// segments.
	if len(atoms) == n+1 {
		groups = divide(atoms, n+1)
	}
	edges := []float32{quantile(groups[0], outerShare)}
	for _, group := range groups[1:] {
		edges = append(edges, group[0].at)
	}
	if top := quantile(groups[len(groups)-1], 1-outerShare); top > edges[len(edges)-1] {
		edges = append(edges, top)
	}
	p, last := &Pieces{Edges: slices.Clone(edges)}, len(edges)-1
	if last > 1 {
		p.Edges[0] = max(atoms[0].at, stretched(edges[1], edges[0]))
		p.Edges[last] = min(atoms[len(atoms)-1].at, stretched(edges[last-1], edges[last]))
	}
	all := countOf(atoms)
	for k := range last {
		from, to, sum := p.Edges[k], p.Edges[k+1], 0.0
		for _, a := range atoms {
			sum += float64(a.count * float64(min(max(a.at, from), to)))
		}
		p.Centres = append(p.Centres, min(max(float32(sum/all), from), to))
		p.Slopes = append(p.Slopes, float32(min(height/float64(edges[k+1]-edges[k]), maxSlope)))
	}
	p.share(atoms)
	p.tabulate()
	return p
}

// tabulate computes the piecewise linear encoding of every edge and caches it in p.atEdges.
func (p *Pieces) tabulate() {
	for _, edge := range p.Edges {
		for k := range p.Slopes {
			p.atEdges = append(p.atEdges, p.ramp(k, edge))
		}
	}
}

// ramp returns model input k of the piecewise linear encoding of a value. The value must already
// have p.Origin subtracted.
func (p *Pieces) ramp(k int, at float32) float32 {
	return (min(max(at, p.Edges[k]), p.Edges[k+1]) - p.Centres[k]) * p.Slopes[k]
}

// stretched widens the first or last segment of a piecewise linear encoding by the factor
// outerHeight. It takes the segment's two edges and returns the new outer edge.
func stretched(inner, outer float32) float32 {
	return position(float64(inner)+float64(outerHeight*(float64(outer)-float64(inner))), 0)
}

// rampHeight returns how much each segment (ramp) of the piecewise linear encoding rises. The more
// numeric columns a table has, the less each segment rises. This limits the total variance of the
// model's inputs, so that the same learning rate suits all tables. For example, a column with 16
// segments of height 1 has a variance of about 3.
func rampHeight(numbers, ramps int) float64 {
	return min(1, math.Sqrt(16*maxRamps/float64(numbers*ramps)))
}

// share computes the distribution of the column's values and stores it in p.shares. For each edge,
// it stores two numbers: the fraction of values that equal the edge, and the fraction that lie
// between that edge and the next.
func (p *Pieces) share(atoms []atom) {
	counts := make([]float64, 2*len(p.Edges))
	for _, a := range atoms {
		k := p.bin(a.at)
		if a.at > p.Edges[k] {
			counts[2*k+1] += a.count
		} else {
			counts[2*k] += a.count
		}
	}
	all := countOf(atoms)
	for _, n := range counts {
		p.shares = append(p.shares, float32(n/all))
	}
}

// bin returns the index of the last edge that is at most x, or 0 if there is none.
func (p *Pieces) bin(x float32) int {
	k := 0
	for n := len(p.Edges); n > 1; n -= n / 2 {
		if p.Edges[k+n/2] <= x {
			k += n / 2
		}
	}
	return k
}

// writeRows encodes one numeric column for a chunk of rows (at most chunkRows), and writes the
// result to x. Each value becomes a bin number or piecewise linear inputs. Values may be missing.
// The bins of all rows are found together in one branch-free binary search, which is several times
// faster than one search per row.
func (p *Pieces) writeRows(v view, rows []Row, from int, x []float32, width int) {
	var at [chunkRows]float32
	var found [chunkRows]uint8
	for i, row := range rows {
		at[i] = position(row[from], p.Origin)
	}
	for n := len(p.Edges); n > 1; n -= n / 2 {
		half, edges := uint8(n/2), p.Edges[n/2:]
		for i, v := range at[:len(rows)] {
			var step uint8
			if edges[found[i]] <= v {
				step = 1
			}
			found[i] += half & -step
		}
	}
	ramps := len(p.Slopes)
	for i, value := range at[:len(rows)] {
		switch k, x := int(found[i]), x[i*width:]; {
		case value != value:
			if v.ramps > 0 {
				x[v.ramps] = p.Missing
			}
		case v.bins > 0:
			x[0] = float32(p.binNumber(v, k))
		default:
			copy(x, p.atEdges[k*ramps:][:ramps])
			if k < ramps {
				x[k] = p.ramp(k, value)
			}
		}
	}
}

// write encodes one value as a bin number or as piecewise linear inputs, and writes the result to
// x, which must be zeroed. The value must already have p.Origin subtracted.
func (p *Pieces) write(v view, at float32, x []float32) {
	if v.bins > 0 {
		x[0] = float32(p.binNumber(v, p.bin(at)))
		return
	}
	for k := range p.Slopes {
		x[k] = p.ramp(k, at)
	}
}

// draw samples a random value from the column's distribution. The value is relative to p.Origin. It
// is either one of p.Edges, or is drawn uniformly from the interval between two adjacent edges.
// p.shares gives the probability of each edge and each interval.
func (p *Pieces) draw(rng *rand.Rand) float32 {
	u := rng.Float32()
	for i, share := range p.shares[:len(p.shares)-2] {
		if u -= share; u >= 0 {
			continue
		}
		from, to := p.Edges[i/2], p.Edges[i/2+1]
		if i%2 == 0 {
			return from
		}
		return from + float32(rng.Float32()*(to-from))
	}
	return p.Edges[len(p.Edges)-1]
}

// check validates Pieces that have been decoded. It returns an error if they do not match the input
// encoding v, or if they could produce excessively large model inputs.
func (p *Pieces) check(v view) error {
	n, ramps := len(p.Edges), 0
	if v.ramps > 0 {
		ramps = n - 1
	}
	if n < 1 || n > max(v.bins, v.ramps+1) || len(p.shares) != 2*n || len(p.Centres) != ramps ||
		len(p.Slopes) != ramps {
		return errors.New("invalid bins for a numeric column: the numbers of bin edges, linear " +
			"segments and bin frequencies are inconsistent")
	}
	for k, edge := range p.Edges {
		if !(edge >= -maxMagnitude && edge <= maxMagnitude) || k > 0 && edge <= p.Edges[k-1] {
			return errors.New("the bin edges are out of range or not strictly increasing")
		}
	}
	for k, slope := range p.Slopes {
		from, to := p.Edges[k], p.Edges[k+1]
		if !(p.Centres[k] >= from && p.Centres[k] <= to && slope >= 0 &&
			(to-from)*slope <= 2*outerHeight) {
			return errors.New("invalid piecewise-linear encoding: a segment is too steep, or its centre " +
				"is not between its edges")
		}
	}
	if slices.ContainsFunc(p.shares, func(share float32) bool { return !(share >= 0 && share <= 1) }) {
		return errors.New("the fraction of values in a bin is not between 0 and 1")
	}
	return nil
}
