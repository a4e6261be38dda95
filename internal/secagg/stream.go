package secagg

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

// ScanInput is the streaming form of ReadInput. It reads Layout.Size bytes from r, and keeps only
// one chunk in memory at a time. It adds the input to the sum `into`, unless that is nil. After an
// error, the sum may contain part of the input, so the caller must call its Reset method.
func (v *View) ScanInput(member int, r io.Reader, into *Sum) error {
	s, err := v.readHeader(r)
	if err != nil {
		return fmt.Errorf("member %d: %w", member, err)
	}
	if !v.sharers.Has(member) || s.members != Set(0).With(member) {
		return fmt.Errorf("the masked input does not belong to sharer %d", member)
	}
	return s.readData(r, into)
}

// ScanSum is like ScanInput, but reads an encoded sum over any subset of the sharers.
func (v *View) ScanSum(r io.Reader, into *Sum) error {
	s, err := v.readHeader(r)
	if err != nil {
		return err
	}
	if s.members == 0 || !s.members.within(v.sharers) {
		return errors.New("the masked sum is empty or includes nodes that are not among the " +
			"group's sharers")
	}
	return s.readData(r, into)
}

// readHeader reads the header of an encoded masked sum, and checks that the sum was masked for v's
// task, group and layout. It returns a Sum that has only the header fields set.
func (v *View) readHeader(from io.Reader) (*Sum, error) {
	r := reader{rest: make([]byte, v.layout.headerSize())}
	if _, err := io.ReadFull(from, r.rest); err != nil {
		return nil, fmt.Errorf("malformed masked sum: %w", err)
	}
	r.require(r.byte() == version)
	s := &Sum{view: r.hash(), members: r.set(), check: r.uint(8), layout: v.layout}
	switch {
	case r.bad || s.check >= prime:
		return nil, errors.New("malformed masked sum")
	case s.view != v.digest || !bytes.Equal(r.rest, v.layout.append(nil)):
		return nil, errors.New("the data was masked for a different group, set of sharers or layout")
	}
	return s, nil
}

// readData reads the masked values that follow the header s. It adds them to the sum `into`, unless
// that is nil.
func (s *Sum) readData(r io.Reader, into *Sum) error {
	if into != nil {
		if err := into.admit(s); err != nil {
			return err
		}
	}
	var tops topsByWidth
	buffer := make([]byte, 8*chunkLength)
	for c := range s.layout.chunks() {
		in := buffer[:c.size()]
		if _, err := io.ReadFull(r, in); err != nil {
			return fmt.Errorf("malformed masked sum: %w", err)
		}
		if le.Uint64(in[len(in)-8:])&c.padding() != 0 {
			return errors.New("malformed masked sum")
		}
		if into != nil {
			addPacked(into.data[c.from:c.to], in, tops.of(c))
			c.trim(into.data[c.from:c.to])
		}
	}
	if into != nil {
		into.check, into.members = addCheck(into.check, s.check, false), into.members|s.members
	}
	return nil
}

// admit prepares s so that the masked sum o can be added to it. It returns an error if the two sums
// share a member or were masked with different round parameters (View). Otherwise it makes sure
// that s has a writable buffer of the right size.
func (s *Sum) admit(o *Sum) error {
	switch {
	case s.members == 0:
		s.Reset()
		size := o.layout.dataSize()
		if cap(s.data) < size {
			s.data = make([]byte, size)
		} else {
			s.data = s.data[:size]
			clear(s.data)
		}
		s.view, s.layout, s.owned = o.view, o.layout, true
	case s.members&o.members != 0:
		return errTwice
	case !o.isOf(s.view, s.layout):
		return errOtherView
	case !s.owned:
		s.data, s.owned = slices.Clone(s.data), true
	}
	return nil
}

// Reset empties the sum, but keeps its buffer for the next ScanInput or ScanSum.
func (s *Sum) Reset() {
	if !s.owned {
		s.data = nil
	}
	*s = Sum{data: s.data[:0], owned: true}
}

// WriteTo writes the same bytes as Encode to w, without copying the data.
func (s *Sum) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, io.MultiReader(bytes.NewReader(s.appendHeader(nil)), bytes.NewReader(s.data)))
}
