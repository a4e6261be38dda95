package secagg

import (
	"bytes"
	"errors"
	"slices"
)

// Sum is the sum of the masked inputs of some members of a group. A single masked input is also a
// Sum. All inputs must have been masked with the same round parameters (View). The zero value is an
// empty sum, which takes its View from the first sum that is added to it.
type Sum struct {
	view    [32]byte
	members Set
	check   uint64
	layout  Layout
	data    []byte
	owned   bool // false if data is the caller's buffer, and must be copied before writing
}

var (
	errTwice     = errors.New("both masked sums contain the input of the same node")
	errOtherView = errors.New("the masked sums have different groups, sharers or layouts")
)

// DecodeSum decodes the result of Sum.Encode or Node.Mask. The sum retains b, but never modifies
// it.
func DecodeSum(b []byte) (*Sum, error) {
	r := reader{rest: b}
	r.require(r.byte() == version)
	s := &Sum{view: r.hash(), members: r.set(), check: r.uint(8), layout: r.layout()}
	r.require(s.check < prime)
	if !r.bad {
		s.data = r.take(s.layout.dataSize())
	}
	for i, end := 0, 0; i < len(s.layout.Sections) && !r.bad; i++ {
		section := s.layout.Sections[i]
		end += section.size()
		r.require(section.Length == 0 || le.Uint64(s.data[end-8:])&section.padding() == 0)
	}
	if err := r.end("masked sum"); err != nil {
		return nil, err
	}
	return s, nil
}

// Encode appends the encoded sum to dst.
func (s *Sum) Encode(dst []byte) []byte {
	return append(s.appendHeader(slices.Grow(dst, s.layout.Size())), s.data...)
}

func (s *Sum) appendHeader(b []byte) []byte {
	b = append(append(b, version), s.view[:]...)
	return s.layout.append(le.AppendUint64(le.AppendUint64(b, uint64(s.members)), s.check))
}

// Members returns the members whose inputs are in the sum.
func (s *Sum) Members() Set { return s.members }

// Add adds o to s. Both sums must have been masked with the same View, and must have no members in
// common. Add does not retain o. On error, s is unchanged.
func (s *Sum) Add(o *Sum) error {
	switch {
	case o.members == 0:
		return nil
	case s.members == 0:
		*s = *o
		s.data, s.owned = bytes.Clone(o.data), true
		return nil
	case s.members&o.members != 0:
		return errTwice
	}
	return s.combine(o, false)
}

// Sub subtracts a sum that was previously added to s. On error, s is unchanged.
func (s *Sum) Sub(o *Sum) error {
	switch {
	case o.members == 0:
		return nil
	case !o.members.within(s.members):
		return errors.New("the masked sum does not contain the inputs to subtract")
	}
	return s.combine(o, true)
}

func (s *Sum) combine(o *Sum, subtract bool) error {
	if !o.isOf(s.view, s.layout) {
		return errOtherView
	}
	if !s.owned {
		s.data, s.owned = bytes.Clone(s.data), true
	}
	var tops topsByWidth
	for c := range s.layout.chunks() {
		packed := s.data[c.from:c.to]
		if subtract {
			subPacked(packed, o.data[c.from:c.to], tops.of(c))
		} else {
			addPacked(packed, o.data[c.from:c.to], tops.of(c))
		}
		c.trim(packed)
	}
	s.check = addCheck(s.check, o.check, subtract)
	s.members ^= o.members
	return nil
}

func (s *Sum) isOf(view [32]byte, l Layout) bool {
	return s.view == view && s.layout.Cipher == l.Cipher &&
		slices.Equal(s.layout.Sections, l.Sections)
}
