package releases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Served models count towards the node's memory limit, and this accounting affects what the node
// downloads, declines and reports. The node's rows determine whether it accepts a new release or
// keeps the old one. If the rows are privacy-protected, the accounting must not reveal that choice.
// Each model is therefore counted at the size of the largest release that the node might be
// serving.

type size = acceptance.Size

// sizeOf returns the memory usage of the model in a file. During loading, memory first holds the
// model and its file. It then holds the model and one predictor at a time.
func sizeOf(file []byte) (size, error) {
	m, err := model.MemoryOf(file)
	predictor := m.Predictor + m.Workspace
	return size{Served: m.Model + predictor, Loading: m.Model + max(int64(len(file)), predictor)}, err
}

// minSize returns a lower bound on the memory usage of a model file of the given size.
func minSize(bytes int64) size { return size{Served: bytes, Loading: 2 * bytes} }

// estimateSize returns an upper estimate of the memory usage of a release's variant. A pruned file
// omits its zeros, so its estimate also uses the size of the float32 variant.
func estimateSize(rel *audit.Released, v *audit.Variant) size {
	bytes := int64(v.Bytes)
	for _, whole := range rel.Variants {
		if v.Name == model.VariantPrunedInt8 && whole.Name == model.VariantFloat32 {
			bytes = max(bytes, int64(whole.Bytes)/4)
		}
	}
	bytes = 2*bytes + bytes/8 + min(16*bytes, 4<<20) // the last term covers the schema and workspace
	return size{Served: bytes, Loading: bytes}
}

func (f *Follower) pool() *examples.Pool { return f.Evaluator.Examples }

// memoryNeeded returns the total memory for all models while a release of the given model is
// loading. If the successor argument is true, the total also leaves enough memory to load the next
// release while this release is served.
func (f *Follower) memoryNeeded(model string, s size, successor bool) int64 {
	own, others := f.pool().Served(model)
	if successor {
		own = max(own, s.Served)
	}
	return others + own + s.Loading
}

func (f *Follower) fits(model string, s size, successor bool) bool {
	return f.pool().Budget().Fits(f.memoryNeeded(model, s, successor))
}

// errTooLarge indicates that a variant does not fit in the node's memory.
var errTooLarge = errors.New("the release does not fit in the node's memory")

// tryVariants passes the preferred variant of a release to the callback, and then smaller ones,
// until one fits in memory. Every variant except the smallest must also leave enough memory to load
// the next release, so that a node does not alternate between variants.
func (f *Follower) tryVariants(
	rel *audit.Released, wanted *audit.Variant, take func(v *audit.Variant, successor bool) error,
) error {
	all := []*audit.Variant{wanted}
	for i, v := range rel.Variants {
		if v.Published && v.Bytes < wanted.Bytes {
			all = append(all, &rel.Variants[i])
		}
	}
	slices.SortStableFunc(all, func(a, b *audit.Variant) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for i, v := range all {
		err := take(v, i < len(all)-1)
		switch {
		case errors.Is(err, errTooLarge):
			continue
		case err == nil && i > 0:
			f.recordFallback(rel, v, wanted)
		case err == nil:
			f.offers.setShortage(rel.Model, memoryShortage{})
		}
		return err
	}
	short := f.shortage(rel, wanted)
	f.recordShortage(rel, "does not serve", short)
	return transport.Permanent(refusal.Because(fmt.Errorf("%w: %w", errTooLarge, short),
		reasons.ReleaseTooLarge, short.Public))
}

// shortage returns an error that states how much memory the preferred variant needs.
func (f *Follower) shortage(rel *audit.Released, wanted *audit.Variant) *examples.MemoryError {
	s, measured := f.sizes[wanted.Blob]
	if !measured {
		s = estimateSize(rel, wanted)
	}
	what := "variant " + wanted.Name + " plus memory for loading the next release"
	if _, others := f.pool().Served(rel.Model); others > 0 {
		what += " and for the other models"
	}
	return f.pool().Budget().ModelMemoryError(what, f.memoryNeeded(rel.Model, s, true),
		"release a smaller model")
}

// memoryShortage describes a release or variant that the node lacks the memory to serve.
type memoryShortage struct {
	text     string // message for the node owner
	fallback string // message for operators; set only if the node serves a smaller variant
}

func (f *Follower) recordFallback(rel *audit.Released, taken, wanted *audit.Variant) {
	short := f.shortage(rel, wanted)
	f.offers.setShortage(rel.Model, memoryShortage{
		text: fmt.Sprintf("serves variant %s of release %d of %s: %v", taken.Name, rel.Version,
			rel.Model, short),
		fallback: fmt.Sprintf("serves variant %s, because %s does not fit in the node's memory: %s",
			taken.Name, wanted.Name, short.Public)})
}

func (f *Follower) recordShortage(rel *audit.Released, does string, short error) {
	text := fmt.Sprintf("%s release %d of %s: %v", does, rel.Version, rel.Model, short)
	f.offers.setShortage(rel.Model, memoryShortage{text: text})
}

// Shortages returns a message for each release that the node lacks the memory to serve, including
// how to fix it. The messages are sorted by model.
func (f *Follower) Shortages() (texts []string) {
	f.offers.mu.Lock()
	defer f.offers.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(f.offers.shortages)) {
		texts = append(texts, f.offers.shortages[name].text)
	}
	return texts
}

// maxSizes is the maximum number of entries in Follower.sizes.
const maxSizes = 256

// fetchFitting returns the file of a variant, and reserves the memory to load it until done is
// called. The exact memory usage is known only from the file, so it checks an estimate before the
// download and the exact size afterwards.
func (f *Follower) fetchFitting(
	ctx context.Context, rel *audit.Released, v *audit.Variant, successor bool,
) (body []byte, done func(), err error) {
	s, measured := f.sizes[v.Blob]
	claimed := s.Loading
	if !measured {
		s, claimed = minSize(int64(v.Bytes)), estimateSize(rel, v).Loading
	}
	if !f.fits(rel.Model, s, successor) {
		return nil, nil, errTooLarge
	}
	if body, done, err = f.fetchRelease(ctx, rel, v, claimed); err != nil {
		return nil, nil, err
	}
	if s, err = sizeOf(body); err != nil {
		return body, done, nil // install reports the error in the file
	}
	if len(f.sizes) >= maxSizes {
		clear(f.sizes)
	}
	f.sizes[v.Blob] = s
	switch {
	case !f.fits(rel.Model, s, successor):
		done()
		return nil, nil, errTooLarge
	case s.Loading > claimed:
		done()
		done, err = f.claim(ctx, s.Loading)
	}
	return body, done, err
}

// heldCheckInterval is how often claim checks whether masked rounds still hold the memory that it
// needs.
const heldCheckInterval = 100 * time.Millisecond

// claim waits for and reserves the memory to load a release. Updates that are waiting for secure
// aggregation have priority.
func (f *Follower) claim(ctx context.Context, bytes int64) (done func(), err error) {
	if done, err = f.pool().Claim(ctx, bytes, nil); err != nil {
		return nil, err
	}
	for {
		held := f.Trainer.Sessions.HeldBytes("")
		if _, served := f.pool().Served(""); held == 0 || f.pool().Budget().Fits(served+held+bytes) {
			return done, nil
		}
		if err := pause.For(ctx, heldCheckInterval); err != nil {
			done()
			return nil, err
		}
	}
}

// countCandidate charges a new release's memory to the budget before the release is evaluated on
// the node's rows. The charge must then stay the same whether the release is accepted or rejected.
// This applies only if the rows are privacy-protected and a release is already in use. Otherwise
// countCandidate does nothing and returns false.
func (f *Follower) countCandidate(name string, s size) (hidden bool) {
	own, _ := f.pool().Served(name)
	if own == 0 || !f.Trainer.ProtectsRows() {
		return false
	}
	was := f.Evaluator.Largest()[name]
	s = size{Served: max(own, s.Served), Loading: max(was.Loading, f.loading[name], s.Loading)}
	f.Evaluator.SetLargest(name, s)
	f.count(name, s)
	return true
}

func (f *Follower) count(name string, s size) {
	f.pool().Serve(name, s.Served)
	f.loading[name] = s.Loading
}

// countServed charges the memory of a model's served release to the budget, if the choice of
// release need not be hidden from the coordinators. The zero size means that no release is in use.
// If this frees memory, countServed retries other models' releases that did not fit.
func (f *Follower) countServed(name string, s size) {
	was, _ := f.pool().Served(name)
	f.count(name, s)
	f.Evaluator.SetLargest(name, size{})
	if s.Served < was && f.pool().Budget().Explicit {
		f.offers.forgetTooLarge()
		f.retryFallbacks(name)
	}
}

// countRecalled frees the accounted memory of models that are no longer served because of a recall.
func (f *Follower) countRecalled() {
	for name := range f.loading {
		if _, inUse := f.Server.Version(name); !inUse && !f.isHidden(name) {
			f.countServed(name, size{})
			f.offers.setShortage(name, memoryShortage{})
			delete(f.loading, name)
		}
	}
}

// isHidden reports whether the coordinators must not learn which release of a model is in use. That
// is the case if the choice depended on privacy-protected rows.
func (f *Follower) isHidden(name string) bool {
	_, hidden := f.Evaluator.Largest()[name]
	return hidden
}

// retryFallbacks retries the releases that are served in a smaller variant for lack of memory. It
// skips the model that the argument names. It also skips hidden releases (see isHidden), because
// requesting a release reveals that it is in use.
func (f *Follower) retryFallbacks(except string) {
	for _, m := range f.Server.InUse() {
		if m.Name != except && f.isFallback(m.Variant) && !f.isHidden(m.Name) {
			f.offers.repeat(&choirv1.ReleaseRef{Model: m.Name, Version: m.Version})
		}
	}
}

// isFallback reports whether lack of memory is the only possible reason for serving the given
// variant. It returns false for any variant that variantOf could have selected.
func (f *Follower) isFallback(variant string) bool {
	return variant != f.Variant && variant != model.VariantFloat32 &&
		(variant != model.VariantInt8 || f.Variant == model.VariantFloat32)
}

// countHidden runs at startup, and accounts for the memory of the models for which isHidden is
// true. A model that no longer fits is discarded, and is installed again from the next offer.
func (f *Follower) countHidden() {
	largest := f.Evaluator.Largest()
	for _, name := range slices.SortedFunc(maps.Keys(largest), func(a, b string) int {
		return cmp.Or(cmp.Compare(largest[b].Loading, largest[a].Loading), cmp.Compare(a, b))
	}) {
		if !f.serves(name) {
			continue
		}
		if f.fits(name, largest[name], false) {
			f.count(name, largest[name])
		} else {
			f.forgetHidden(name)
		}
	}
}

// forgetHidden removes a model's saved release and all state that could reveal which release it
// was.
func (f *Follower) forgetHidden(name string) {
	f.Log.Warn("cannot use the saved release; downloading it again",
		"model", name, "error", errTooLarge)
	f.removeSaved(name, "")
	f.Evaluator.ForgetRefused(name)
	f.Server.Unskip(name)
	f.Evaluator.SetLargest(name, size{})
}
