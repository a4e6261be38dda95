package audit

import (
	"errors"
	"fmt"
	"slices"
)

// Recalls reports whether the order recalls a release: by its version, or because one of its
// blobs is in the order, as with a rollback.
func (r *Order) Recalls(model string, version uint64, blobs ...[32]byte) bool {
	return r.Action == OrderRecall && r.Model == model && r.Version == version ||
		slices.ContainsFunc(blobs, func(b [32]byte) bool { return slices.Contains(r.Blobs, b) })
}

// Recalling returns the first order that recalls a release, nil if none does.
func (all Orders) Recalling(model string, version uint64, blobs ...[32]byte) *Order {
	for _, o := range all {
		if o.Order.Recalls(model, version, blobs...) {
			return o.Order
		}
	}
	return nil
}

// RecalledBlobs returns the blobs of all recalls.
func (all Orders) RecalledBlobs() map[[32]byte]bool {
	blobs := map[[32]byte]bool{}
	for _, o := range all {
		for _, b := range o.Order.Blobs {
			blobs[b] = true
		}
	}
	return blobs
}

// Blobs returns the blob of each variant, published or not.
func (r *Released) Blobs() (blobs [][32]byte) {
	for _, v := range r.Variants {
		blobs = append(blobs, v.Blob)
	}
	return blobs
}

// CheckRecall checks a recall against the release that it names. That is nil if the log lacks it,
// which only a restore can excuse: nodes may still serve what the backup lacked.
//
// An earlier order may have reached the release through some of its files. It is then recalled once
// more, for the others. Coordinators take such an order from protocol 4 on.
func (all Orders) CheckRecall(r *Order, of *Released, restore uint64) error {
	switch {
	case of == nil && (r.Version >= NumbersAfter(restore) || r.Job != "" || len(r.Blobs) > 0):
		return fmt.Errorf("model %.64q has no release %d, and no restore has lost it", r.Model, r.Version)
	case of != nil && (r.Job != of.Job || !slices.Equal(r.Blobs, of.Blobs())):
		return errors.New("it does not name the job and the variants of its release")
	}
	recalled := all.RecalledBlobs()
	o := all.Recalling(r.Model, r.Version, r.Blobs...)
	if o != nil && !slices.ContainsFunc(r.Blobs, func(b [32]byte) bool { return !recalled[b] }) {
		return fmt.Errorf("order %d has recalled the release already", o.Number)
	}
	return nil
}

// recall applies the rules of a recall.
func (h *history) recall(r *Order) error {
	// a log that knows no weights is from before protocol 4
	if o := h.orders.Recalling(r.Model, r.Version, r.Blobs...); o != nil && h.weights == nil {
		return fmt.Errorf("order %d has recalled the release already", o.Number)
	}
	if err := h.orders.CheckRecall(r, h.releases[releaseKey{r.Model, r.Version}],
		h.restored); err != nil {
		return err
	}
	if h.recalled == nil {
		h.recalled = map[[32]byte]bool{}
	}
	for _, b := range r.Blobs {
		h.recalled[b] = true
	}
	return nil
}

// checkNotRecalled refuses a record that uses a recalled model.
func (h *history) checkNotRecalled(record Record) error {
	if h.recalled == nil {
		return nil
	}
	var used [][32]byte
	recalled, recalledFile := h.recalledWeights, func(b [32]byte) bool { return h.recalled[b] }
	of := func(model string, version uint64) {
		if r := h.releases[releaseKey{model, version}]; r != nil {
			used = append(used, r.Blobs()...)
		}
	}
	switch r := record.(type) {
	case *Released:
		used = r.Blobs()
	case *RolledOut: // a promotion; a rollback is refused at its release
		of(r.Model, r.Version)
	case *StartModel:
		of(r.Model, r.Version)
		used = append(used, r.Blob)
	case *Baseline:
		of(r.Model, r.Version)
		recalled = recalledFile
	case *RoundOpened: // coordinators do not keep the weights of rounds in their state
		used, recalled = append(used, r.Model), recalledFile
	}
	if slices.ContainsFunc(used, recalled) {
		return fmt.Errorf("%v: it uses a model that was recalled", record.Kind())
	}
	return nil
}

// recalledWeights reports whether a file is recalled, or has the weights of one that is.
func (h *history) recalledWeights(blob [32]byte) bool {
	for recalled := range h.recalled {
		if h.weights.model(recalled) == h.weights.model(blob) {
			return true
		}
	}
	return false
}
