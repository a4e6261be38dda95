package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A recall order must cover every file that contains the recalled weights, even under another model
// name. Apply cannot read files to compare their weights. Each command that introduces a model file
// therefore carries a digest of the file's weights. The audit log records all of these digests. The
// state keeps only those that recall orders need, so that the state does not grow with every round.

// WeightsOf returns the digest of the weights in a release's model file or a job's initial model.
// It returns zero if the digest is unknown.
func (s *State) WeightsOf(blob [32]byte) Digest { return s.Weights[Digest(blob).String()] }

// RecallOfWeights returns the first order that recalled a file with these weights, or nil if there
// is none.
func (s *State) RecallOfWeights(weights Digest) *audit.Order {
	for _, o := range s.Orders {
		if s.recallsWeights(o.Order, weights) {
			return o.Order
		}
	}
	return nil
}

// recallOfCopy returns a recall order that covers the weights in any of the given model files, even
// if the order names a different file. It returns nil if there is none.
func (s *State) recallOfCopy(blobs ...[32]byte) (o *audit.Order) {
	for _, blob := range blobs {
		o = cmp.Or(o, s.RecallOfWeights(s.WeightsOf(blob)))
	}
	return o
}

// sharesWeights reports whether a recall order covers a file with the same weights as blob.
func (s *State) sharesWeights(o *audit.Order, blob Digest) bool {
	return s.recallsWeights(o, s.WeightsOf(blob))
}

func (s *State) recallsWeights(o *audit.Order, weights Digest) bool {
	return !weights.IsZero() &&
		slices.ContainsFunc(o.Blobs, func(b [32]byte) bool { return s.WeightsOf(b) == weights })
}

// recordWeights writes the digests of model weights in c to the audit log. It skips digests that
// the state already has. If `keep` is true, it also stores the new digests in the state. c may be
// nil.
func (t *transition) recordWeights(c *choirv1.Weights, keep bool) error {
	if c == nil {
		return nil
	}
	if len(c.Files) == 0 {
		return fmt.Errorf("%w: the list of weight digests is empty", ErrFormat)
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
			return fmt.Errorf("%w: model file %v was recorded with different weights before",
				ErrFormat, blob)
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
