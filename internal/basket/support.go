package basket

import "math"

// support tells whether an item has MinCustomers distinct visitors. An item with fewer would show
// one visitor what another has chosen.
//
// A set of visitors would take memory for every row. Instead, element k is the sum of the k-th
// powers of the rows' hashed visitors, modulo 2^64, so rows can also be removed. The Hankel matrix
// of these sums has one outer product for each visitor (as in Prony's method). Its determinant is
// therefore exactly 0 with fewer than three. With more, it is 0 for about one item in a million,
// which then waits for another row.
type support [2*MinCustomers - 1]uint64

// add counts a row if sign is 1, and removes it if sign is -1.
func (s *support) add(visitor float64, sign int32) {
	hash := mix(math.Float64bits(visitor))
	power := uint64(int64(sign))
	for k := range s {
		s[k] += power
		power *= hash
	}
}

func (s support) suffices() bool {
	m := [5]uint64(s) // the formula is for three visitors, and compiles for no other number
	return m[0]*(m[2]*m[4]-m[3]*m[3])-m[1]*(m[1]*m[4]-m[2]*m[3])+m[2]*(m[1]*m[3]-m[2]*m[2]) != 0
}

// supports finds which of a few items have MinCustomers visitors. A request counts thousands of
// votes, for which a map would be too slow.
type supports struct {
	suffices []bool  // by item
	at       []int32 // by item: its position in `items` plus one
	items    []int32
	list     []support // for each of `items`
}

// reset removes all items, and prepares for a log with the given Items.Len.
func (s *supports) reset(items int) {
	for _, item := range s.items {
		s.suffices[item] = false
		s.at[item] = 0
	}
	s.items = s.items[:0]
	s.list = s.list[:0]
	s.suffices = lengthen(s.suffices, items)
	s.at = lengthen(s.at, items)
}

func (s *supports) add(item int32, visitor float64) {
	if s.at[item] == 0 {
		s.items = append(s.items, item)
		s.list = append(s.list, support{})
		s.at[item] = int32(len(s.items))
	}
	visitors := &s.list[s.at[item]-1]
	visitors.add(visitor, 1)
	s.suffices[item] = visitors.suffices()
}

// countVisitor adds a visitor's item to the support in p, unless the release lists the item.
func (l *Log) countVisitor(p *popularity, item int32, visitor float64, sign int32) {
	at := int(item - l.Items.released)
	if at < 0 {
		return
	}
	if at >= len(p.unlisted) {
		p.unlisted = lengthen(p.unlisted, l.Items.Len()-int(l.Items.released))
	}
	p.unlisted[at].add(visitor, sign)
	p.changes.Add(item)
}

// countBasket adds a customer's basket to p if sign is 1, and removes it if sign is -1.
func (l *Log) countBasket(p *popularity, customer float64, b basket, sign int32) {
	p.add(b, &l.calendar, sign)
	for item := range b.items {
		l.countVisitor(p, item, customer, sign)
	}
}
