package basket

// support counts the distinct visitors of some items. An item with fewer than MinCustomers would
// show one visitor what another has chosen.
type support struct {
	rows     map[itemVisitor]int32
	visitors map[int32]int32 // by item
}

type itemVisitor struct {
	item    int32
	visitor float64
}

// add counts a row if sign is 1, and removes it if sign is -1.
func (s *support) add(item int32, visitor float64, sign int32) {
	if s.rows == nil {
		s.rows = map[itemVisitor]int32{}
		s.visitors = map[int32]int32{}
	}
	key := itemVisitor{item, visitor}
	before := s.rows[key]
	s.rows[key] = before + sign
	switch {
	case before == 0:
		s.visitors[item]++
	case before+sign == 0:
		s.visitors[item]--
		delete(s.rows, key)
	}
}

func (s *support) suffices(item int32) bool { return s.visitors[item] >= MinCustomers }

func (s *support) reset() {
	clear(s.rows)
	clear(s.visitors)
}

// countVisitor adds a visitor's item to the support in p, unless the release lists the item.
func (l *Log) countVisitor(p *popularity, item int32, visitor float64, sign int32) {
	if item >= l.Items.released {
		p.unlisted.add(item, visitor, sign)
	}
}

// countBasket adds a customer's basket to p if sign is 1, and removes it if sign is -1.
func (l *Log) countBasket(p *popularity, customer float64, b basket, sign int32) {
	p.add(b, &l.calendar, sign)
	for item := range b.items {
		l.countVisitor(p, item, customer, sign)
	}
}
