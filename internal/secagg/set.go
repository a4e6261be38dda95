package secagg

import (
	"iter"
	"math/bits"
)

// Set is a bit set of the members of one group. Bit i represents Group.Members[i].
type Set uint64

// fullSet returns the set of all members of a group of size n.
func fullSet(n int) Set { return 1<<uint(n) - 1 }

// Has reports whether member i is in the set.
func (s Set) Has(i int) bool { return s>>uint(i)&1 != 0 }

// With returns the set with member i added.
func (s Set) With(i int) Set { return s | 1<<uint(i) }

// Len returns the number of members.
func (s Set) Len() int { return bits.OnesCount64(uint64(s)) }

// All yields the members in ascending order.
func (s Set) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := uint64(s); rest != 0; rest &= rest - 1 {
			if !yield(bits.TrailingZeros64(rest)) {
				return
			}
		}
	}
}

func (s Set) without(i int) Set { return s &^ (1 << uint(i)) }

func (s Set) within(other Set) bool { return s&^other == 0 }

// rank returns the number of members of s whose index is less than i.
func (s Set) rank(i int) int { return (s & fullSet(i)).Len() }

// first returns the n members of s with the lowest indices.
func (s Set) first(n int) Set {
	for s.Len() > n {
		s = s.without(bits.Len64(uint64(s)) - 1)
	}
	return s
}
