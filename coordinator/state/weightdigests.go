package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A model is known by its weights, whatever its name. Apply reads no files, so a command that names
// a new model file says which weights it holds. The audit log gets them all. The state keeps those
// that recalls need, and so does not grow by the models of rounds.

// WeightsOf returns the digest of the weights in the file of a release, or in a job's first model.
// It is zero if they are not known.
func (s *State) WeightsOf(blob [32]byte) Digest { return s.Weights[Digest(blob).String()] }

// RecallOfWeights returns the first order that recalled a file with these weights, nil if none did.
func (s *State) RecallOfWeights(weights Digest) *audit.Order {
	for _, o := range s.Orders {
		if s.recallsWeights(o.Order, weights) {
			return o.Order
		}
	}
	return nil
}

// recallOfCopy returns an order that recalled the weights of one of the files, nil if none did.
func (s *State) recallOfCopy(blobs ...[32]byte) (o *audit.Order) {
	for _, blob := range blobs {
		o = cmp.Or(o, s.RecallOfWeights(s.WeightsOf(blob)))
	}
	return o
}

// sharesWeights reports whether an order recalls the weights of a file.
func (s *State) sharesWeights(o *audit.Order, blob Digest) bool {
	return s.recallsWeights(o, s.WeightsOf(blob))
}

func (s *State) recallsWeights(o *audit.Order, weights Digest) bool {
	return !weights.IsZero() &&
		slices.ContainsFunc(o.Blobs, func(b [32]byte) bool { return s.WeightsOf(b) == weights })
}

// recordWeights records those weights that the state does not have. With keep it has them
// afterwards. c may be nil.
func (t *transition) recordWeights(c *choirv1.Weights, keep bool) error {
	if c == nil {
		return nil
	}
	if len(c.Files) == 0 {
		return fmt.Errorf("%w: weights of no file", ErrFormat)
	}
	record, fresh := &audit.Weights{}, map[string]Digest{}
	for _, f := range c.Files {
		blob, noBlob := digest("blob", f.Blob)
		weights, noWeights := digest("weights", f.Weights)
		if err := cmp.Or(noBlob, noWeights); err != nil {
			return err
		}
		switch known := cmp.Or(t.WeightsOf(blob), fresh[blob.String()]); {
		case known.IsZero():
			fresh[blob.String()] = weights
			record.Files = append(record.Files, audit.FileWeights{Blob: blob, Weights: weights})
		case known != weights:
			return fmt.Errorf("%w: model file %v had other weights before", ErrFormat, blob)
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	t.record(record)
	if keep {
		maps.Copy(fresh, t.Weights)
		t.Weights = fresh
	}
	return nil
}
