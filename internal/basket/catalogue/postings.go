package catalogue

// posting locates the slots that have some word or value. Many have only one, such as a model
// number, so that one is stored in place.
type posting struct {
	items int32 // the number of items that have the word or value now
	list  int32 // 0 for no slot, a slot if positive, and otherwise ^index in postings.lists
}

// postings holds lists of slots, oldest first. Nothing is removed from them, so a list may have
// outdated and repeated slots.
type postings struct {
	lists    [][]Slot
	capacity int64 // of all lists
}

// add appends a slot to a list. If `keep` is positive, only that many of the newest must remain.
func (p *postings) add(to *posting, slot Slot, keep int) {
	to.items++
	if to.list == 0 {
		to.list = slot
		return
	}
	if to.list > 0 {
		p.lists = append(p.lists, []Slot{to.list})
		p.capacity++
		to.list = ^int32(len(p.lists) - 1)
	}
	list := p.lists[^to.list]
	switch n := len(list); {
	case n < cap(list):
	case keep > 0 && n > keep+keep/8:
		list = append(list[:0], list[n-keep:]...)
	default: // append would double the capacity
		list = append(make([]Slot, 0, n+n/4+3), list...)
		p.capacity += int64(cap(list) - n)
	}
	p.lists[^to.list] = append(list, slot)
}

// slots returns a list, which the caller must not modify.
func (p *postings) slots(of posting) []Slot {
	switch {
	case of.list > 0:
		return []Slot{of.list}
	case of.list < 0:
		return p.lists[^of.list]
	}
	return nil
}

func (p *postings) bytes() int64 { return 24*int64(cap(p.lists)) + 4*p.capacity }
