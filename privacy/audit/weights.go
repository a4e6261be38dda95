package audit

import (
	"errors"
	"fmt"
)

// KindWeights is the kind of a Weights record.
const KindWeights Kind = 60

// Weights says which weights some model files hold. A file also holds a name and thresholds, so its
// own digest changes with them, and that of its weights does not. Coordinators write the record
// from protocol 4 on: before the first record that names a file, and later for older files.
type Weights struct{ Files []FileWeights }

// FileWeights ties a model file to the digest of its weights.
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
		return errors.New("weights of no file")
	}
	if h.weights == nil {
		h.weights = weightsIndex{}
	}
	for _, f := range r.Files {
		switch {
		case f.Blob == [32]byte{} || f.Weights == [32]byte{}:
			return errors.New("weights with a digest of zeros")
		case h.weights.knows(f.Blob) && h.weights[f.Blob] != f.Weights:
			return fmt.Errorf("model file %x had other weights before", f.Blob)
		}
		h.weights[f.Blob] = f.Weights
	}
	return nil
}

// weightsIndex has the weights of model files, by blob.
type weightsIndex map[[32]byte][32]byte

// weightsOf reads a whole log, since the weights of an old file may come long after it.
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

// model returns what identifies the model in a file: its weights, or else the file itself.
func (w weightsIndex) model(blob [32]byte) [32]byte {
	if weights, ok := w[blob]; ok {
		return weights
	}
	return blob
}
