package basket

// offered sums the popularity of the items that the shelves offer, so that a request need not read
// them all to turn scores into shares.
type offered struct {
	byItem []offeredItem
	sum    offeredItem
}

type offeredItem struct{ local, shared float64 }

// set replaces an item's contribution.
func (o *offered) set(item int32, now offeredItem) {
	if int(item) >= len(o.byItem) {
		o.byItem = lengthen(o.byItem, int(item)+1)
	}
	was := o.byItem[item]
	o.sum.local += now.local - was.local
	o.sum.shared += now.shared - was.shared
	o.byItem[item] = now
}

// has reports whether the sum includes an item's popularity.
func (o *offered) has(item int32) bool {
	return int(item) < len(o.byItem) && o.byItem[item] != offeredItem{}
}

// count updates the contribution of an item of the log.
func (s *shelves) count(item int32) {
	var now offeredItem
	if s.offers(item) {
		now = offeredItem{s.recent.weights[item], float64(s.model.share(item))}
	}
	s.offered.set(item, now)
}

func (s *shelves) countAll() {
	s.offered = offered{byItem: make([]offeredItem, s.assortment.items.Len())}
	for _, item := range s.all.items {
		s.count(item)
	}
}
