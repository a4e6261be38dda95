package basket

// LinkVisitors numbers n events so that those of one session or one customer share a number, also
// through other events. A simulation must keep them on one node. `of` returns the zero value for a
// missing session or customer. Each number is the index of the first event that has it.
func LinkVisitors[K comparable](n int, of func(i int) (session, customer K)) []int32 {
	parent := make([]int32, n)
	root := func(i int32) int32 {
		for ; parent[i] != i; i = parent[i] {
			parent[i] = parent[parent[i]]
		}
		return i
	}
	link := func(first map[K]int32, key K, i int32) {
		var none K
		if earlier, known := first[key]; known {
			a, b := root(earlier), root(i)
			parent[max(a, b)] = min(a, b)
		} else if key != none {
			first[key] = i
		}
	}
	sessions, customers := map[K]int32{}, map[K]int32{}
	for i := range int32(n) {
		parent[i] = i
		session, customer := of(int(i))
		link(sessions, session, i)
		link(customers, customer, i)
	}
	for i := range int32(n) {
		parent[i] = root(i)
	}
	return parent
}
