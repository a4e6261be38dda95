package basket

import "sort"

// The model must have the same bits on every processor. In this file and in symmetric.go, every
// product that is added to something is therefore converted explicitly, which forbids fusing the
// two operations.

// penalty is the ridge penalty of EASE. Each item's own count is added to it, as in Steck,
// "Autoencoders that don't overfit towards the identity" (2020), so that it grows with the data.
const penalty = 150

// Rounds is the number of rounds that train a model. Further rounds change nothing.
const Rounds = 2

// Advance computes the next model from the sum of the nodes' vectors for m. It accepts any sum.
func (m Model) Advance(sum []int64) {
	customers, recent, frequent, rare := sections(sum, m.ids())
	if m.nearby != nil {
		m.setEventTables(sum)
	} else {
		m.setNeighbours(frequent, rare)
	}
	m.setItems(customers, recent)
}

func (m Model) setItems(customers, recent []int64) {
	clear(m.popularity)
	clear(m.customers)
	total := 0.0
	for item := 1; item < m.ids(); item++ {
		if customers[item] >= MinCustomers {
			m.customers[item], m.popularity[item] = float32(customers[item]), float32(max(recent[item], 1))
			total += float64(m.popularity[item])
		}
	}
	for item, n := range m.popularity {
		m.popularity[item] = float32(float64(n) * inverse(total))
	}
}

// setNeighbours solves for the item-to-item weights.
//
// Frequent items get the weights of EASE (Steck, "Embarrassingly shallow autoencoders for sparse
// data", 2019). A pair with a rare item gets its count in excess of chance, scaled to match them.
// Each item keeps its largest weights.
func (m Model) setNeighbours(frequent, rare []int64) {
	clear(m.weights)
	clear(m.neighbours)
	items := m.frequent()
	counts := newPairCounts(frequent, len(items))
	rate := counts.chanceRate()
	precision := counts.precision(rate)
	excess := func(a, b int32, count int64) float64 {
		na, nb := float64(m.customers[a]), float64(m.customers[b])
		return (float64(count) - float64(rate*na*nb)) / (na + na + penalty)
	}
	var products, squares float64
	for i, a := range items {
		for j, b := range items {
			if count := counts.at(i, j); i != j && count > 0 {
				weight, x := -precision.at(i, j)/precision.at(j, j), excess(a, b, count)
				products, squares = products+float64(weight*x), squares+float64(x*x)
				m.link(a, b, weight)
			}
		}
	}
	scale := 1.0
	if products > 0 {
		scale = min(products/squares, 1)
	}
	for _, p := range decodeSketch(rare, m.ids()) {
		if count := int64(p.count); count >= MinCustomers && excess(p.a, p.b, count) > 0 {
			m.link(p.a, p.b, scale*excess(p.a, p.b, count))
			m.link(p.b, p.a, scale*excess(p.b, p.a, count))
		}
	}
}

// link makes b a neighbour of a, if its weight is among the largest in magnitude.
func (m Model) link(a, b int32, weight float64) {
	weights, neighbours := m.weights[int(a)*m.width:], m.neighbours[int(a)*m.width:]
	w, at := float32(min(max(weight, -1), 1)), m.width-1
	if !(abs(w) > abs(weights[at])) {
		return
	}
	at = sort.Search(at, func(k int) bool { return abs(w) > abs(weights[k]) })
	copy(weights[at+1:m.width], weights[at:])
	copy(neighbours[at+1:m.width], neighbours[at:])
	weights[at], neighbours[at] = w, float32(b)
}

// pairCounts holds the summed counts of the n frequent items, as a lower triangle.
type pairCounts struct {
	sum []int64
	n   int
	own []int64 // the diagonal
}

func newPairCounts(sum []int64, n int) *pairCounts {
	c := &pairCounts{sum: sum, n: n, own: make([]int64, n)}
	for i := range c.own {
		c.own[i] = dropRare(sum[lowerAt(i, i)])
	}
	return c
}

func dropRare(count int64) int64 {
	if count < MinCustomers {
		return 0
	}
	return count
}

// at returns the customers of a pair, or 0 if there are fewer than MinCustomers. Nothing else reads
// the counts, so the model does not depend on those that are dropped.
func (c *pairCounts) at(i, j int) int64 {
	return dropRare(min(c.sum[lowerAt(i, j)], c.own[i], c.own[j]))
}

// product returns the product of two items' own counts.
func (c *pairCounts) product(i, j int) float64 {
	return float64(float64(c.own[i]) * float64(c.own[j]))
}

// fill writes the counts of the pairs of item i with all earlier items to the start of a row, with
// estimates for those that were dropped. Zeros would make the matrix indefinite, and cost a third
// of the NDCG on new items.
func (c *pairCounts) fill(row []float64, i int, rate float64) {
	var estimate float64
	for j, count := range c.sum[triangle(i):][:i] {
		if j == 0 || c.own[j] != c.own[j-1] { // the items are sorted by their counts
			estimate = droppedMean(rate * c.product(i, j))
		}
		row[j] = estimate
		if count := min(count, c.own[i], c.own[j]); count >= MinCustomers {
			row[j] = float64(count)
		}
	}
}

// droppedMean returns the mean of a Poisson variable, given that it is below MinCustomers.
func droppedMean(mean float64) float64 {
	term, weighted, total := 1.0, 0.0, 1.0
	for k := 1.0; k < MinCustomers; k++ {
		term = float64(term * mean / k)
		weighted += float64(k * term)
		total += term
	}
	return weighted / total
}

// chanceRate returns the factor that converts the product of two items' counts to the expected
// count of their pair. It is fitted by expectation maximisation.
func (c *pairCounts) chanceRate() (rate float64) {
	const iterations = 10
	products := 0.0
	for i := range c.n {
		for j := range i {
			products += c.product(i, j)
		}
	}
	row := make([]float64, c.n)
	for range iterations {
		counts := 0.0
		for i := range c.n {
			c.fill(row, i, rate)
			for _, count := range row[:i] {
				counts += count
			}
		}
		rate = counts * inverse(products)
	}
	return rate
}

// precision returns the inverse of the penalised counts. Estimated or false counts can make the
// matrix indefinite. It then raises the penalty, until at worst the diagonal dominates.
func (c *pairCounts) precision(rate float64) *symmetric {
	s := newSymmetric(c.n)
	for factor := 1.0; ; factor *= 4 {
		for i := range c.n {
			row := s.row(i)
			c.fill(row, i, rate)
			own := float64(c.own[i])
			row[i] = own + float64(factor*(own+penalty))
		}
		if s.invert(penalty / 2) {
			return s
		}
	}
}

// Fit trains a model on the logs of several nodes, as the two rounds of a job do. All logs must be
// for the same schema.
func Fit(logs ...*Log) Model {
	ids := int(logs[0].Items.released)
	width, counts, view, more := Width(ids), CountsLen(ids), View, 0
	if logs[0].events != nil {
		width, counts, view, more = EventWidth(ids), EventCountsLen(ids), ViewEvents, ids*EventWidth(ids)
	}
	m := view(make([]float32, Size(ids, width)+more), ids)
	for range Rounds {
		var sum []int64 // it is allocated late, because counting needs much memory too
		for _, l := range logs {
			vector := l.Count(m)
			sum = lengthen(sum, counts)
			for i, count := range vector {
				sum[i] += int64(count)
			}
		}
		m.Advance(sum)
	}
	return m
}
