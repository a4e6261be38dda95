package audit

import (
	"errors"
	"fmt"
	"slices"
)

// Recalls reports whether the order recalls the given release. The order may name the release by
// model and version, or list one of the release's files (blobs). The second case covers a rollback,
// which publishes the same files under a new version.
func (r *Order) Recalls(model string, version uint64, blobs ...[32]byte) bool {
	return r.Action == OrderRecall && r.Model == model && r.Version == version ||
		slices.ContainsFunc(blobs, func(b [32]byte) bool { return slices.Contains(r.Blobs, b) })
}

// Recalling returns the first order that recalls a release, or nil if there is none.
func (all Orders) Recalling(model string, version uint64, blobs ...[32]byte) *Order {
	for _, o := range all {
		if o.Order.Recalls(model, version, blobs...) {
			return o.Order
		}
	}
	return nil
}

// RecalledBlobs returns the set of blobs that any recall order lists.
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

// CheckRecall checks that the recall order r matches the release that it names. The argument `of`
// is that release, or nil if the release is not in the log. A release may be missing only after a
// restore from a backup: nodes may still serve a release that was made after the backup was taken.
//
// If an earlier order recalled only some of the release's files, a new order may recall the
// remaining files. Coordinators accept such an order from protocol version 4 on.
func (all Orders) CheckRecall(r *Order, of *Released, restore uint64) error {
	switch {
	case of == nil && (r.Version >= NumbersAfter(restore) || r.Job != "" || len(r.Blobs) > 0):
		return fmt.Errorf("model %.64q has no release %d, and that release was not lost in a restore",
			r.Model, r.Version)
	case of != nil && (r.Job != of.Job || !slices.Equal(r.Blobs, of.Blobs())):
		return errors.New("the order's job and variants do not match the release")
	}
	recalled := all.RecalledBlobs()
	o := all.Recalling(r.Model, r.Version, r.Blobs...)
	if o != nil && !slices.ContainsFunc(r.Blobs, func(b [32]byte) bool { return !recalled[b] }) {
		return fmt.Errorf("the release was already recalled by order %d", o.Number)
	}
	return nil
}

// recall checks a recall order and records its blobs as recalled.
func (h *history) recall(r *Order) error {
	// Before protocol version 4, a release could be recalled only once. Apply that rule if the log
	// has no audit.Weights records, because such a log predates version 4.
	if o := h.orders.Recalling(r.Model, r.Version, r.Blobs...); o != nil && h.weights == nil {
		return fmt.Errorf("the release was already recalled by order %d", o.Number)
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

// checkNotRecalled rejects a record that uses a recalled model.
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
	// Reject the promotion of a recalled canary. A rollback needs no check here, because it is
	// followed by an audit.Released record, which is checked above.
	case *RolledOut:
		of(r.Model, r.Version)
	case *StartModel:
		of(r.Model, r.Version)
		used = append(used, r.Blob)
	case *Baseline:
		of(r.Model, r.Version)
		recalled = recalledFile
	// Compare a round's model with the recalled files by file digest only. Its weights cannot be
	// compared, because the coordinators store no digest of the weights of a round's model.
	case *RoundOpened:
		used, recalled = append(used, r.Model), recalledFile
	}
	if slices.ContainsFunc(used, recalled) {
		return fmt.Errorf("%v: the record uses a recalled model", record.Kind())
	}
	return nil
}

// recalledWeights reports whether a file was recalled or has the same weights as a recalled file.
func (h *history) recalledWeights(blob [32]byte) bool {
	for recalled := range h.recalled {
		if h.weights.model(recalled) == h.weights.model(blob) {
			return true
		}
	}
	return false
}
