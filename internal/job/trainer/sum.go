package trainer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// Sum receives the updates of one round of an experiment, without encoding them. A trainer may add
// up the large tensors of its updates itself, so that they stay on its GPU. The result is the same.
type Sum struct {
	total     *tiles.Accumulator
	start     *SharedModel
	maxWeight int64
	tensors   []string // those that a trainer may sum, in order
}

// NewSum returns a Sum that adds to total. An update's weight is its number of examples, up to
// maxWeight.
func NewSum(total *tiles.Accumulator, start *SharedModel, maxWeight int64) (*Sum, error) {
	heads, err := parseHeader(start.parts[0])
	if err != nil {
		return nil, err
	}
	byIndex := map[int]string{} // of the tensor's first value
	for name, head := range heads {
		if head.size() > 0 {
			byIndex[int(head.Offsets[0]/4)] = name
		}
	}
	sum := &Sum{total: total, start: start, maxWeight: maxWeight}
	for _, i := range total.Rounded {
		if name, ok := byIndex[total.Plan.Tile(i).From]; ok {
			sum.tensors = append(sum.tensors, name)
		}
	}
	mayBeTied := func(name string) bool { return start.digests[name] != "" }
	if slices.ContainsFunc(sum.tensors, mayBeTied) {
		sum.tensors = nil // checkUntied must see them
	}
	return sum, nil
}

// TrainInto is like Train, but adds the update to a sum that starts from the session's model. It
// also returns the sizes that the update's chunks would have. Call Program.Collect to complete the
// sum. After an error, the sum is unusable.
func (s *Session) TrainInto(
	ctx context.Context, l fedavg.LocalConfig, sum *Sum,
) (steps, examples int, sizes []int, err error) {
	q := s.request("train", s.examples(l.Seed).rows)
	if sum.tensors != nil {
		q.Summed = sum.tensors
		q.MaxWeight = sum.maxWeight
	}
	var outside *tiles.RangeError
	steps, examples, err = s.train(ctx, q, l, func(r *reply, examples int) (err error) {
		d := tiles.Delta{Base: sum.start.model.Params, Read: s.readTrained,
			Weight: min(int64(examples), sum.maxWeight), OnlyExact: r.SummedWeight != 0}
		if d.OnlyExact {
			if !q.Reset || q.Summed == nil || r.SummedWeight != d.Weight {
				return fmt.Errorf("the process summed its update with weight %d, which was not "+
					"requested", r.SummedWeight)
			}
			s.program.summed++
			s.program.process.summed++
		}
		if sizes, err = sum.total.Add(d); errors.As(err, &outside) {
			return nil // not a failure of the process
		}
		return err
	})
	if outside != nil { // worded as on a node
		err = fmt.Errorf("the update: vector 0: %w: %w", outside, model.ErrDiverged)
	}
	return steps, examples, sizes, err
}

// sumArgs selects tiles of a trainer's sum.
type sumArgs struct {
	From  int `json:"from"`
	Count int `json:"count"`
}

// Collect moves the part of a sum that the trainer holds, if any, to that sum. It must not be
// called concurrently with TrainInto for the same Program.
func (p *Program) Collect(ctx context.Context, sum *Sum, who Caller) error {
	summed := p.summed
	if summed == 0 {
		return nil
	}
	p.summed = 0
	return p.do(ctx, who, nil, func(c *process) error {
		if c.summed != summed {
			return errors.New("the process exited, and lost the sum of the round's updates")
		}
		c.summed = 0

		// The trainer has its own copy of the model, so the file can carry the sum, piece by piece.
		const tileBytes = 8 * tiles.Size
		f := c.sharedFile
		body := int64(len(sum.start.parts[0]))
		capacity := int((f.size - body) / tileBytes)
		for from := 0; from < len(sum.total.Rounded); from += capacity {
			count := min(capacity, len(sum.total.Rounded)-from)
			q := &request{Do: "sum", Args: sumArgs{from, count}, maxReplyBytes: 4 * count}
			if err := p.attach(ctx, c, f, q); err != nil {
				return err
			}
			r, err := c.roundTrip(ctx, q, nil)
			if err != nil {
				return err
			}
			exponents := make([]float32, count)
			if copy(raw.Bytes(exponents), r.body) != q.maxReplyBytes {
				return fmt.Errorf("the process sent %d exponents; expected %d", len(r.body)/4, count)
			}
			err = sum.total.AddSummed(from, exponents, func(k int, dst []int64) error {
				_, err := f.ReadAt(raw.Bytes(dst), body+int64(k)*tileBytes)
				return err
			})
			if err != nil {
				return fmt.Errorf("read the sum of the updates: %w", err)
			}
		}
		return nil
	})
}
