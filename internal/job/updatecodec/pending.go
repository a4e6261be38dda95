package updatecodec

import (
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/secagg"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// PendingUpdate is an update that a node has computed but cannot mask yet, because the node has not
// been assigned to a secure aggregation group.
type PendingUpdate struct {
	round   Round
	update  *fedavg.Update
	rotated [][]float32 // if not nil, the randomly rotated vectors to send instead of update.Vectors
	held    *tiles.Held // the update's tiles, or nil
	seed    uint64
	// separateEvaluations holds the node's evaluations if they are masked separately from the rest
	// of the update; see Round.SeparateEvaluations. It is nil otherwise, or if the node evaluated
	// no examples.
	separateEvaluations *PendingUpdate
}

// NewPending validates and copies an update. `seed` is the node's random seed for this round. The
// seed is the same in every attempt, so that a retry gives the same model.
func (r Round) NewPending(u *fedavg.Update, seed uint64) (_ *PendingUpdate, err error) {
	if err := checkExceptTiles(u, r.Shape); err != nil {
		return nil, err
	}
	h, rest := &PendingUpdate{round: r, seed: seed}, *u
	if r.Shape.Tiles != nil {
		if h.held, err = r.Shape.Tiles.ReadHeld(u.Tiles); err != nil {
			return nil, err
		}
	}
	if r.narrow() {
		h.rotated, rest.Vectors = r.rotate(u), nil
	}
	h.update = rest.Clone()
	for i := range h.update.Evaluations {
		e := &h.update.Evaluations[i]
		if n := r.extraSums(); len(e.Sums) > 0 && len(e.Sums) != n {
			return nil, fmt.Errorf("evaluation %d has %d task-specific sums; expected %d", i, len(e.Sums), n)
		}
		e.Positives, e.Negatives = slices.Clone(e.Positives), slices.Clone(e.Negatives)
		e.Sums = slices.Clone(e.Sums)
	}
	if n := len(u.Differences); n > 0 && n != r.Differences {
		return nil, fmt.Errorf("the update has %d differences; expected %d", n, r.Differences)
	}
	if r.SeparateEvaluations {
		h.separate()
	}
	return h, nil
}

// separate moves what only a fixed set may sum from the update to its second input. A review also
// describes the training rows, so a node sends it even if it has no validation rows.
func (h *PendingUpdate) separate() {
	u := h.update
	second := &PendingUpdate{update: &fedavg.Update{Weight: 1, Evaluations: u.Evaluations}}
	if h.round.Shape.Review != nil {
		second.update.Scalars = u.Scalars
		u.Scalars = nil
	}
	if h.round.Shape.Review != nil || second.Evaluated() {
		h.separateEvaluations = second
	}
	u.Evaluations = make([]model.Evaluation, len(u.Evaluations))
}

// Weight returns the aggregation weight that the node publishes during the key exchange of a masked
// round.
func (h *PendingUpdate) Weight() uint64 { return h.round.announcedWeight(h.update) }

// Evaluated reports whether the update has differences, or evaluations of which none is empty.
func (h *PendingUpdate) Evaluated() bool {
	if h.round.Differences > 0 {
		return len(h.update.Differences) > 0
	}
	empty := func(e model.Evaluation) bool { return e.Examples == 0 }
	return len(h.update.Evaluations) > 0 && !slices.ContainsFunc(h.update.Evaluations, empty)
}

// Encode masks the update and returns the payload that the node signs. n is the node's secure
// aggregation session, which must already have decrypted its peers' secret shares. A session can
// mask only one update.
func (h *PendingUpdate) Encode(
	head fedavg.Header, n *secagg.Node, sharers secagg.Set,
) ([]byte, error) {
	return h.EncodeIn(head, n, sharers, 0)
}

// EncodeIn is like Encode, but also appends the node's evaluations. The evaluations are masked
// separately, so that coordinators can unmask only their sum over the node's fixed set. `set` lists
// the group members that belong to that fixed set. It is 0 if the node has no fixed set.
func (h *PendingUpdate) EncodeIn(
	head fedavg.Header, n *secagg.Node, sharers, set secagg.Set,
) ([]byte, error) {
	second, err := h.maskInSet(n, set)
	if err != nil {
		return nil, fmt.Errorf("mask evaluation: %w", err)
	}
	g := n.Group()
	f, err := h.round.ForRosterGroup(g).frame(g.Unit, g.Weights(sharers), g.Evaluates(sharers))
	if err != nil {
		return nil, fmt.Errorf("mask update: %w", err)
	}
	payload := slices.Grow(appendMaskedHeader(nil, head, h.update.Weight), f.layout.Size()+len(second))
	if payload, err = n.Mask(payload, f.layout, h.input(f)); err != nil {
		return nil, err
	}
	return append(payload, second...), nil
}

// input returns the callback through which secure aggregation reads the update's numbers. The
// callback may be used for only one pass from start to end. It returns an error for any number that
// could make the group's sum overflow.
func (h *PendingUpdate) input(f *frame) secagg.Input {
	u, weight := &updatePass{Update: h.update, rotated: h.rotated, seed: h.seed}, h.Weight()
	u.held = h.held
	return func(section, offset int, dst []int64) error {
		if section >= len(f.fields) {
			u.fillTile(f.lanes, section-len(f.fields), dst)
			return nil
		}
		field := &f.fields[section]
		field.read(u, offset, dst)
		minN, maxN := field.bounds(weight)
		return field.check(offset, dst, minN, maxN)
	}
}

// Unmasked computes the sum of one group's updates without masking them. The result is
// bit-identical to that of secure aggregation.
//
// The weighted values are rounded to multiples of `unit` (see secagg.Group.Unit). If `evaluates` is
// true, the sum includes the nodes' evaluations. If members of the group have dropped out, call
// Round.ForGroup before this method. The error is secagg.ErrWrapped if a sum of compressed vectors
// overflows.
func (r Round) Unmasked(unit uint64, evaluates bool, group ...*PendingUpdate) (*fedavg.Sum, error) {
	var weights []uint64
	for _, h := range group {
		weights = append(weights, h.Weight())
	}
	f, err := r.frame(unit, weights, evaluates)
	if err != nil {
		return nil, err
	}
	var inputs []secagg.Input
	for _, h := range group {
		inputs = append(inputs, h.input(f))
	}
	return f.sum(weights, func(section, offset int, dst []int64) error {
		clear(dst)
		one := make([]int64, len(dst))
		for _, input := range inputs {
			clear(one)
			if err := input(section, offset, one); err != nil {
				return err
			}
			for k := range dst {
				dst[k] += one[k]
			}
		}
		return nil
	})
}
