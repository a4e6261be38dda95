package basket

// candidate holds the signals of an item that a request is concerned with.
type candidate struct {
	item int32
	// `bought` is positive for exactly the customer's items. It and `own` are shares, whereas
	// `related` must be multiplied by signals.relatedScale.
	bought, own, related float32
	shared               float32 // see Model.popularity
	score                float32 // the result of signals.mix
	local                float64 // see popularity.weights
	visited              bool    // the customer had the item in an earlier visit
	visible              bool    // the item may be shown to the customer; set by signals.mix
}

// candidates holds the few items that one request scores. It is cleared in proportion to their
// number.
type candidates struct {
	list []candidate
	// These hold positions in `list` plus one, for the log's ids and for the catalogue's.
	ofLog       []int32
	ofCatalogue map[int32]int32
}

// reset removes all candidates, and prepares for a log with the given Items.Len.
func (c *candidates) reset(items int) {
	for i := range c.list {
		if item := c.list[i].item; item < catalogueIDs {
			c.ofLog[item] = 0
		} else {
			delete(c.ofCatalogue, item)
		}
	}
	c.list = c.list[:0]
	c.ofLog = lengthen(c.ofLog, items)
}

// find returns an item's entry, or nil. The pointer is valid until the next call of add.
func (c *candidates) find(item int32) *candidate {
	var at int32
	if item < catalogueIDs {
		at = c.ofLog[item]
	} else {
		at = c.ofCatalogue[item]
	}
	if at == 0 {
		return nil
	}
	return &c.list[at-1]
}

// add adds an empty entry for an item that has none.
func (c *candidates) add(item int32) *candidate {
	c.list = append(c.list, candidate{})
	at := int32(len(c.list))
	switch {
	case item < catalogueIDs:
		c.ofLog[item] = at
	case c.ofCatalogue == nil:
		c.ofCatalogue = map[int32]int32{item: at}
	default:
		c.ofCatalogue[item] = at
	}
	entry := &c.list[at-1]
	entry.item = item
	return entry
}
