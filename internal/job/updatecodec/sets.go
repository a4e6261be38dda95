package updatecodec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/secagg"
)

// A node's training update may be summed with the updates of any members of its group. Its
// evaluations, however, may be summed only over its fixed set of nodes. Otherwise, comparing two
// sums over different nodes could reveal one node's evaluations.
//
// If a round sets SeparateEvaluations, each node therefore masks its evaluations separately and
// appends them to its payload. The code calls this optional part of the payload the "second input".

// evaluations returns the layout of the separately masked evaluations for a fixed set of n nodes.
func (r Round) evaluations(n int) (*frame, error) {
	shape := fedavg.Shape{WeightCap: 1, Evaluations: r.Shape.Evaluations, Task: r.Shape.Task,
		Classes: r.Shape.Classes}
	if r.Shape.Review != nil {
		shape.Scalars = r.Shape.Scalars
		shape.Review = r.Shape.Review
	}
	return Round{Shape: shape, Masks: r.Masks, Outputs: r.Outputs}.frame(1, ones(n), true)
}

func ones(n int) []uint64 { return slices.Repeat([]uint64{1}, n) }

// HasSecondInput reports whether the update has separately masked evaluations.
func (h *PendingUpdate) HasSecondInput() bool { return h.separateEvaluations != nil }

// maskInSet masks the node's evaluations so that the masks cancel only in the sum over its fixed
// set. It returns nil if the node has no evaluations or no fixed set.
func (h *PendingUpdate) maskInSet(n *secagg.Node, set secagg.Set) ([]byte, error) {
	if h.separateEvaluations == nil || set == 0 {
		return nil, nil
	}
	if h.round.Shape.Review != nil && !n.Group().SetEvaluates(set) {
		return nil, nil
	}
	f, err := h.round.evaluations(set.Len())
	if err != nil {
		return nil, err
	}
	return n.MaskInSet(nil, set, f.layout, h.separateEvaluations.input(f))
}

// AddSet adds the evaluations of all members of a fixed set to a sum. It gives the same result as
// secure aggregation, but without masking. It returns an error if a member has no evaluations.
func (r Round) AddSet(to *fedavg.Sum, set ...*PendingUpdate) error {
	var inputs []*PendingUpdate
	for _, h := range set {
		if h.separateEvaluations == nil {
			return errors.New("cannot sum the evaluations of a fixed set of nodes: one member has no " +
				"evaluation")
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
	for i, x := range set.Scalars { // a review
		to.Scalars[i] += x
	}
}

// maskedSet holds what a coordinator needs to sum and unmask the evaluations of one fixed set of
// nodes.
type maskedSet struct {
	members secagg.Set
	view    *secagg.View
	frame   *frame
}

// WithSets registers the fixed sets within each group, for a round with SeparateEvaluations. Call
// it once, before any other method.
func (m *Masked) WithSets(sets [][]secagg.Set) error {
	if len(sets) != len(m.groups) {
		return fmt.Errorf("fixed sets of nodes are listed for %d groups; expected %d groups",
			len(sets), len(m.groups))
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

// scanSecond reads the separately masked evaluations at the end of a group member's payload. It
// adds them to the running sum for the member's fixed set, unless the destination (into) is nil.
func (g *maskedGroup) scanSecond(member int, r io.Reader, into *maskedSum) error {
	for i, set := range g.sets {
		if set.members.Has(member) {
			return set.view.ScanInput(member, r, into.setSum(i))
		}
	}
	return errors.New("the update has separately masked evaluations, but the node is not in a " +
		"fixed set")
}

// setSum returns the sum of the masked evaluations of the group's i-th fixed set, and allocates it
// if necessary. It returns nil if s is nil.
func (s *maskedSum) setSum(i int) *secagg.Sum {
	if s == nil {
		return nil
	}
	for len(s.sets) <= i {
		s.sets = append(s.sets, &secagg.Sum{})
	}
	return s.sets[i]
}

// writeSets encodes the sums of the masked evaluations. It writes the index and the sum of each
// fixed set, skipping sets that have sent no evaluations.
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

// mergeSets reads the output of writeSets and adds it to s.
func (s *maskedSum) mergeSets(r *canon.Reader) error {
	sets := s.adder.groups[s.group].sets
	for next := uint64(0); r.More(); next++ {
		i := r.Uint()
		if r.Err() != nil || i < next || i >= uint64(len(sets)) {
			return errors.New("the index of a fixed set is out of range or out of order")
		}
		if err := sets[i].view.ScanSum(r, s.setSum(int(i))); err != nil {
			return err
		}
		next = i
	}
	return nil
}

// SetSum is the sum of the evaluations of all members of a fixed set.
type SetSum struct {
	Members secagg.Set
	*fedavg.Sum
}

// Evaluations returns the summed evaluations of each fixed set in a group. It includes a set only
// if s contains the evaluations of all the set's members. The members' masks cancel in such a sum,
// so it can be read without secret shares. A set with an invalid sum is skipped.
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
		if err == nil && (sum.Evaluated[0] == sum.Count || m.round.Shape.Review != nil) {
			whole = append(whole, SetSum{set.members, sum})
		}
	}
	return whole
}

// Withheld returns the nodes whose evaluations are missing from a group's sum s. It considers only
// nodes that belong to a fixed set.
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

// ReplaceEvaluations replaces the evaluations in a group's sum with the total over the given fixed
// sets. Only nodes that run an older version of choir add evaluations directly to the group's sum.
// Their evaluations must be discarded, because they were not summed over a fixed set.
func ReplaceEvaluations(group *fedavg.Sum, whole []SetSum) {
	clear(group.Evaluations)
	clear(group.Evaluated)
	for _, set := range whole {
		addEvaluations(group, set.Sum)
	}
}
