package basket

import "choir.example/internal/basket/journal"

// Half-lives of a purchase in days: in its customer's history, in its node's popularity, and in the
// federated popularity. The last two differ, so that the mixture's weights can follow a trend or
// average out noise.
const ownHalfLife, localHalfLife, sharedHalfLife = 90, 14, 60

// popularity counts a node's recent baskets of each item.
type popularity struct {
	weights []float64 // by item; each basket counts by its age
	baskets []int32   // by item; without decay
	total   float64   // sum of weights

	unlisted []support // of the items that the release lacks, by their ids minus Items.released
	// changes lists the items whose counts have changed. It is nil until shelves follow it.
	changes  *journal.Journal
	scalings int // how often all weights were scaled, which `changes` omits
}

func (p *popularity) grow(items int) {
	p.weights = lengthen(p.weights, items)
	p.baskets = lengthen(p.baskets, items)
}

// weight returns an item's weight, which is 0 if only the catalogue has the item.
func (p *popularity) weight(item int32) float64 {
	if item >= catalogueIDs {
		return 0
	}
	return p.weights[item]
}

// add adds a basket if sign is 1, and removes it if sign is -1.
func (p *popularity) add(b basket, c *calendar, sign int32) {
	weight := c.weight(b.time())
	for item := range b.items {
		p.addItem(item, weight, sign)
	}
}

func (p *popularity) addItem(item int32, weight float64, sign int32) {
	weight *= float64(sign)
	p.baskets[item] += sign
	p.weights[item] = max(p.weights[item]+weight, 0)
	p.total += weight
	p.changes.Add(item)
}
