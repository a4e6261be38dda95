package updatecodec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/privacy/secagg"
)

// An update may enter the sum of whoever survives, but an evaluation only that of the node's fixed
// set. So in a round with SeparateEvaluations, evaluations are a second input at the end of the
// payload. A node that has none to give leaves it out.

// evaluations returns the frame of the second inputs of a set of n nodes.
func (r Round) evaluations(n int) (*frame, error) {
	shape := fedavg.Shape{WeightCap: 1, Evaluations: r.Shape.Evaluations, Task: r.Shape.Task,
		Classes: r.Shape.Classes}
	return Round{Shape: shape, Masks: r.Masks, Outputs: r.Outputs}.frame(1, ones(n), true)
}

func ones(n int) []uint64 { return slices.Repeat([]uint64{1}, n) }

// HasSecondInput reports whether the update has a second input.
func (h *PendingUpdate) HasSecondInput() bool { return h.separateEvaluations != nil }

// maskInSet returns the second input, or nil if there is none.
func (h *PendingUpdate) maskInSet(n *secagg.Node, set secagg.Set) ([]byte, error) {
	if h.separateEvaluations == nil || set == 0 {
		return nil, nil
	}
	f, err := h.round.evaluations(set.Len())
	if err != nil {
		return nil, err
	}
	return n.MaskInSet(nil, set, f.layout, h.separateEvaluations.input(f))
}

// AddSet adds to a sum the evaluations of a whole set, without any masks.
func (r Round) AddSet(to *fedavg.Sum, set ...*PendingUpdate) error {
	var inputs []*PendingUpdate
	for _, h := range set {
		if h.separateEvaluations == nil {
			return errors.New("a member of the set has no evaluation")
		}
		inputs = append(inputs, h.separateEvaluations)
	}
	f, err := r.evaluations(len(set))
	if err != nil {
		return err
	}
	sum, err := f.round.Unmasked(1, true, inputs...)
	if err == nil {
		addEvaluations(to, sum)
	}
	return err
}

func addEvaluations(to, set *fedavg.Sum) {
	for i, e := range set.Evaluations {
		to.Evaluations[i].Add(e)
		to.Evaluated[i] += set.Evaluated[i]
	}
}

// maskedSet is a set within a group.
type maskedSet struct {
	members secagg.Set
	view    *secagg.View
	frame   *frame
}

// WithSets tells the adder of a round with SeparateEvaluations the sets within each group. Call it
// once, before any other method.
func (m *Masked) WithSets(sets [][]secagg.Set) error {
	if len(sets) != len(m.groups) {
		return fmt.Errorf("sets of %d groups, want %d", len(sets), len(m.groups))
	}
	for i, g := range m.roster.Groups {
		var all int64
		for _, set := range sets[i] {
			f, err := m.round.evaluations(set.Len())
			if err != nil {
				return err
			}
			view, err := g.SetView(set, f.layout)
			if err != nil {
				return fmt.Errorf("group %d: %w", i+1, err)
			}
			m.groups[i].sets = append(m.groups[i].sets, maskedSet{set, view, f})
			size := int64(f.layout.Size())
			all, m.setInput = all+size+1, max(m.setInput, size)
		}
		m.setSums = max(m.setSums, all)
	}
	return nil
}

// scanSecond reads a member's second input, and adds it to a sum unless that is nil.
func (g *maskedGroup) scanSecond(member int, r io.Reader, into *maskedSum) error {
	for i, set := range g.sets {
		if set.members.Has(member) {
			return set.view.ScanInput(member, r, into.setSum(i))
		}
	}
	return errors.New("the update has a second input, and the node is in no set")
}

// setSum returns the sum of the second inputs of a set; nil if s is.
func (s *maskedSum) setSum(i int) *secagg.Sum {
	if s == nil {
		return nil
	}
	for len(s.sets) <= i {
		s.sets = append(s.sets, &secagg.Sum{})
	}
	return s.sets[i]
}

// writeSets writes the sums of sets that are not empty, each after its index.
func (s *maskedSum) writeSets(w io.Writer) (size int64, err error) {
	var b []byte
	for i, sum := range s.sets {
		if sum.Members() != 0 {
			b = sum.Encode(append(b, byte(i)))
		}
	}
	if b == nil {
		return 0, nil
	}
	n, err := w.Write(b)
	return int64(n), err
}

// mergeSets adds what writeSets wrote.
func (s *maskedSum) mergeSets(r *canon.Reader) error {
	sets := s.adder.groups[s.group].sets
	for next := uint64(0); r.More(); next++ {
		i := r.Uint()
		if r.Err() != nil || i < next || i >= uint64(len(sets)) {
			return errors.New("its sets are not the group's, in their order")
		}
		if err := sets[i].view.ScanSum(r, s.setSum(int(i))); err != nil {
			return err
		}
		next = i
	}
	return nil
}

// SetSum is the evaluations of a whole set.
type SetSum struct {
	Members secagg.Set
	*fedavg.Sum
}

// Evaluations returns the evaluations of the sets of which s holds all second inputs. It needs no
// shares. A set whose masks were wrong is left out.
func (m *Masked) Evaluations(ctx context.Context, group int, s Sum) (whole []SetSum) {
	masked, ok := s.(*maskedSum)
	if !ok || masked.group != group {
		return nil
	}
	for i, set := range m.groups[group].sets {
		total, err := set.view.OpenSet(ctx, masked.setSum(i))
		if err != nil {
			continue
		}
		sum, err := set.frame.sum(ones(set.members.Len()), inputOf(total))
		if err == nil && sum.Evaluated[0] == sum.Count {
			whole = append(whole, SetSum{set.members, sum})
		}
	}
	return whole
}

// Withheld returns the members of a group's sets of whom s holds no second input.
func (m *Masked) Withheld(group int, s Sum) (members secagg.Set) {
	masked, ok := s.(*maskedSum)
	if !ok || masked.group != group {
		return 0
	}
	for i, set := range m.groups[group].sets {
		members |= set.members &^ masked.setSum(i).Members()
	}
	return members
}

// ReplaceEvaluations gives a group's sum the evaluations of its whole sets. Those that it had are
// of older nodes, and of no fixed set.
func ReplaceEvaluations(group *fedavg.Sum, whole []SetSum) {
	clear(group.Evaluations)
	clear(group.Evaluated)
	for _, set := range whole {
		addEvaluations(group, set.Sum)
	}
}
