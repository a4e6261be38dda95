package basket

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/kernel"
)

const (
	// MaxItems is the maximum number of items in a model.
	MaxItems = 1 << 16
	// MinCustomers is the number of distinct customers, summed over nodes, that an item or a pair of
	// items needs to enter a model. Rarer pairs would show individual baskets to every node.
	MinCustomers = 3
	// maxFrequent is the number of items that EASE is solved for. The counts grow with its square,
	// and the time with its cube.
	maxFrequent = 1536
)

// Model is a view of the parameters of the federated item-to-item model. Items are indexed by id.
type Model struct {
	width int // neighbours per item
	// Buying item a adds weights[a*width+k] to the score of item neighbours[a*width+k]. A row's
	// unused entries come last, and are 0.
	weights, neighbours []float32
	popularity          []float32 // each item's share of recent purchases
	customers           []float32 // each item's number of customers
	// nearby is nil unless the model is for an event log. There, `weights` holds the shares of the
	// items that directly follow an item, and `nearby` those of the same neighbours near it.
	nearby []float32
}

// Width returns how many neighbours to keep per item, so that a model stays below 17 MiB. Here and
// in Size and View, `ids` is the largest item id plus one.
func Width(ids int) int { return max(min(128, ids, 1<<21/max(ids, 1)), 1) }

// Size returns the number of parameters of a model.
func Size(ids, width int) int { return ids * (2*width + 2) }

// View returns the model that is stored in params, without copying them.
func View(params []float32, ids int) Model {
	width := len(params)/ids/2 - 1
	n := ids * width
	return Model{width, params[:n], params[n : 2*n], params[2*n:][:ids], params[2*n+ids:], nil}
}

func (m Model) ids() int { return len(m.popularity) }

// share returns an item's popularity, which is 0 if the model lacks the item.
func (m Model) share(item int32) float32 {
	if int(item) >= m.ids() {
		return 0
	}
	return m.popularity[item]
}

// allCustomers returns the sum of the items' numbers of customers.
func (m Model) allCustomers() (sum float64) {
	for _, n := range m.customers {
		sum += float64(n)
	}
	return sum
}

// frequent returns the items for which all pairs are counted, most frequent first.
func (m Model) frequent() (items []int32) {
	for item, n := range m.customers {
		if n > 0 {
			items = append(items, int32(item))
		}
	}
	slices.SortStableFunc(items, func(a, b int32) int {
		return cmp.Compare(m.customers[b], m.customers[a])
	})
	if m.nearby != nil {
		return items[:min(len(items), maxFrequentEvents)]
	}
	return items[:min(len(items), maxFrequent)]
}

// ranks returns each item's position in m.frequent, or -1.
func (m Model) ranks() []int {
	rank := slices.Repeat([]int{-1}, m.ids())
	for i, item := range m.frequent() {
		rank[item] = i
	}
	return rank
}

// shareOf returns a node's part of a sketch's capacity. `own` is its part of m.allCustomers.
func (m Model) shareOf(capacity int, own float64) int {
	return int(float64(capacity) * min(own*inverse(m.allCustomers()), 1))
}

// row returns an item's neighbours and their weights, which are empty if the model lacks the item.
func (m Model) row(item int32) (neighbours, weights []float32) {
	if int(item) >= m.ids() {
		return nil, nil
	}
	from := int(item) * m.width
	return m.neighbours[from:][:m.width], m.weights[from:][:m.width]
}

// vote adds an item's neighbours to the scores, multiplied by the given weight.
func (m Model) vote(scores []float32, item int32, weight float32) {
	neighbours, weights := m.row(item)
	for k, neighbour := range neighbours {
		if neighbour == 0 {
			return
		}
		scores[int(neighbour)] += weight * weights[k]
	}
}

// Valid reports whether every neighbour is an item. Other methods may panic if it is false.
func (m Model) Valid() bool {
	return !slices.ContainsFunc(m.neighbours, func(id float32) bool {
		return !(id >= 0 && id < float32(m.ids()))
	})
}

// PopularShare is the weight of popularity in the scores for a list of items. The item-to-item
// model has the rest.
const PopularShare = .1

// Related writes to `scores` how well each item goes with the given ones. It needs no log.
func (m Model) Related(scores []float32, items []int32) {
	clear(scores)
	for _, item := range items {
		m.vote(scores, item, 1)
	}
	scale := (1 - PopularShare) * inverse(clampAndSum(scores))
	for item, share := range m.popularity {
		scores[item] = float32(scale)*scores[item] + PopularShare*share
	}
}

// clampAndSum sets negative scores to 0, and returns the sum of the rest.
func clampAndSum(scores []float32) float64 {
	kernel.Activate(scores, scores, kernel.ReLU)
	return float64(kernel.Sum(scores))
}

func abs(x float32) float32 { return math.Float32frombits(math.Float32bits(x) &^ (1 << 31)) }

func inverse(total float64) float64 {
	if total <= 0 {
		return 0
	}
	return 1 / total
}
