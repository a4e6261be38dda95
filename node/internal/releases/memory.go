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

// Served models count against the node's memory. What a node then downloads, declines and reports
// follows from that count. So if its rows are protected, the count must not tell which release they
// made it keep: each model counts as the largest release that it may be serving.

type size = acceptance.Size

// sizeOf returns the memory of the model in a file. Loading holds the model beside its file, and
// then beside one predictor at a time.
func sizeOf(file []byte) (size, error) {
	m, err := model.MemoryOf(file)
	predictor := m.Predictor + m.Workspace
	return size{Served: m.Model + predictor, Loading: m.Model + max(int64(len(file)), predictor)}, err
}

// minSize is what a file of so many bytes takes at least.
func minSize(bytes int64) size { return size{Served: bytes, Loading: 2 * bytes} }

// estimateSize estimates a variant of a release from above. A pruned file lacks its zeros.
func estimateSize(rel *audit.Released, v *audit.Variant) size {
	bytes := int64(v.Bytes)
	for _, whole := range rel.Variants {
		if v.Name == model.VariantPrunedInt8 && whole.Name == model.VariantFloat32 {
			bytes = max(bytes, int64(whole.Bytes)/4)
		}
	}
	bytes = 2*bytes + bytes/8 + min(16*bytes, 4<<20) // the last is for schema and workspace
	return size{Served: bytes, Loading: bytes}
}

func (f *Follower) pool() *examples.Pool { return f.Evaluator.Examples }

// memoryNeeded returns the memory of all models while a release of one loads. With successor it
// also has room for the release after that, which will load beside it.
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

// errTooLarge says that a variant does not fit.
var errTooLarge = errors.New("it does not fit into the node's memory")

// tryVariants calls take with the wanted variant of a release, and then with smaller ones, until
// one fits. Only the smallest may leave no room for its successor, so that a node does not change
// between variants with each release.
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

// shortage says which memory would do for the wanted variant.
func (f *Follower) shortage(rel *audit.Released, wanted *audit.Variant) *examples.MemoryError {
	s, measured := f.sizes[wanted.Blob]
	if !measured {
		s = estimateSize(rel, wanted)
	}
	what := "variant " + wanted.Name + " with room for the next release"
	if _, others := f.pool().Served(rel.Model); others > 0 {
		what += " and for the other models"
	}
	return f.pool().Budget().ModelMemoryError(what, f.memoryNeeded(rel.Model, s, true),
		"release a smaller model")
}

// memoryShortage says what the node lacks memory for.
type memoryShortage struct {
	text     string // for the owner
	fallback string // for operators, if the node serves a smaller variant
}

func (f *Follower) recordFallback(rel *audit.Released, taken, wanted *audit.Variant) {
	short := f.shortage(rel, wanted)
	f.offers.setShortage(rel.Model, memoryShortage{
		text: fmt.Sprintf("serves variant %s of release %d of %s: %v", taken.Name, rel.Version,
			rel.Model, short),
		fallback: fmt.Sprintf("serves variant %s, because %s does not fit into its memory: %s",
			taken.Name, wanted.Name, short.Public)})
}

func (f *Follower) recordShortage(rel *audit.Released, does string, short error) {
	text := fmt.Sprintf("%s release %d of %s: %v", does, rel.Version, rel.Model, short)
	f.offers.setShortage(rel.Model, memoryShortage{text: text})
}

// Shortages says which releases the node lacks memory for, and what would do, sorted by model.
func (f *Follower) Shortages() (texts []string) {
	f.offers.mu.Lock()
	defer f.offers.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(f.offers.shortages)) {
		texts = append(texts, f.offers.shortages[name].text)
	}
	return texts
}

// maxSizes is the maximum number of remembered sizes of files.
const maxSizes = 256

// fetchFitting returns the file of a variant, and claims the memory to load it until done is
// called. Only the file tells its exact size, so that is checked before and after the download.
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
		return body, done, nil // install says what is wrong with the file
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

// heldCheckInterval is how often a release looks whether masked rounds still hold its memory.
const heldCheckInterval = 100 * time.Millisecond

// claim waits for the memory to load a release. Updates that wait for their masks go first.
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

// countCandidate counts a release before the node's rows decide whether it replaces the one in use.
// It reports whether they are protected, so that the count must stay as it is.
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

// countServed counts the release of a model that is known to be in use, or none. If memory becomes
// free, the releases of other models that lacked it are tried again.
func (f *Follower) countServed(name string, s size) {
	was, _ := f.pool().Served(name)
	f.count(name, s)
	f.Evaluator.SetLargest(name, size{})
	if s.Served < was && f.pool().Budget().Explicit {
		f.offers.forgetTooLarge()
		f.retryFallbacks(name)
	}
}

// countRecalled frees the memory of the models that recalls have taken out of use.
func (f *Follower) countRecalled() {
	for name := range f.loading {
		if _, inUse := f.Server.Version(name); !inUse && !f.isHidden(name) {
			f.countServed(name, size{})
			f.offers.setShortage(name, memoryShortage{})
			delete(f.loading, name)
		}
	}
}

// isHidden reports whether protected rows chose the release of a model that is in use.
func (f *Follower) isHidden(name string) bool {
	_, hidden := f.Evaluator.Largest()[name]
	return hidden
}

// retryFallbacks looks again at the releases that are in use in a smaller variant for lack of
// memory, except for one model's. To ask for a release tells that it is in use, so hidden ones
// stay.
func (f *Follower) retryFallbacks(except string) {
	for _, m := range f.Server.InUse() {
		if m.Name != except && f.isFallback(m.Variant) && !f.isHidden(m.Name) {
			f.offers.repeat(&choirv1.ReleaseRef{Model: m.Name, Version: m.Version})
		}
	}
}

// isFallback reports whether only a lack of memory explains a variant; variantOf has the others.
func (f *Follower) isFallback(variant string) bool {
	return variant != f.Variant && variant != model.VariantFloat32 &&
		(variant != model.VariantInt8 || f.Variant == model.VariantFloat32)
}

// countHidden counts, at the start, the models whose release protected rows chose. One that no
// longer fits begins again with the next offer.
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

// forgetHidden removes the saved release of a model and all that tells which one it was.
func (f *Follower) forgetHidden(name string) {
	f.Log.Warn("saved release not used; fetching it again", "model", name, "error", errTooLarge)
	f.removeSaved(name, "")
	f.Evaluator.ForgetRefused(name)
	f.Server.Unskip(name)
	f.Evaluator.SetLargest(name, size{})
}
