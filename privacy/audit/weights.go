package audit

import (
	"errors"
	"fmt"
)

// KindWeights is the kind of a Weights record.
const KindWeights Kind = 60

// Weights is an audit record that lists model files with the digests of their weights. Besides
// weights, a model file contains a name and thresholds, so two different files can have the same
// weights digest.
//
// From protocol version 4 on, coordinators write this record before any other record refers to the
// file. For a file from before version 4, this record comes later in the log.
type Weights struct{ Files []FileWeights }

// FileWeights maps a model file to the digest of its weights.
type FileWeights struct{ Blob, Weights [32]byte }

// Kind returns KindWeights.
func (*Weights) Kind() Kind { return KindWeights }

func (r *Weights) visit(v visitor) {
	list(v, &r.Files, func(f *FileWeights) {
		v.digest(&f.Blob)
		v.digest(&f.Weights)
	})
}

func (h *history) recordWeights(r *Weights) error {
	if len(r.Files) == 0 {
		return errors.New("the weights record lists no files")
	}
	if h.weights == nil {
		h.weights = weightsIndex{}
	}
	for _, f := range r.Files {
		switch {
		case f.Blob == [32]byte{} || f.Weights == [32]byte{}:
			return errors.New("the weights record contains a zero digest")
		case h.weights.knows(f.Blob) && h.weights[f.Blob] != f.Weights:
			return fmt.Errorf("model file %x was already recorded with different weights", f.Blob)
		}
		h.weights[f.Blob] = f.Weights
	}
	return nil
}

// weightsIndex maps the blob digest of a model file to the digest of its weights.
type weightsIndex map[[32]byte][32]byte

// weightsOf maps each model file in an audit log to the digest of its weights. Pass the whole log,
// because the Weights record of an old file may come long after the first record that refers to the
// file.
func weightsOf(records []Record) weightsIndex {
	w := weightsIndex{}
	for _, record := range records {
		if r, ok := record.(*Weights); ok {
			for _, f := range r.Files {
				w[f.Blob] = f.Weights
			}
		}
	}
	return w
}

func (w weightsIndex) knows(blob [32]byte) bool {
	_, ok := w[blob]
	return ok
}

// model returns the digest that identifies the model in a file: the weights digest if it is known,
// and otherwise the blob digest.
func (w weightsIndex) model(blob [32]byte) [32]byte {
	if weights, ok := w[blob]; ok {
		return weights
	}
	return blob
}
