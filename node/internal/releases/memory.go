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

// Served models count towards the node's memory limit. This accounting can leak information to the
// coordinators, because it affects what the node downloads, declines and reports. In particular, it
// could reveal whether the node accepted a new release, which depends on the node's rows. A node
// with privacy-protected rows therefore does not record a model's actual size. It records the size
// of the largest release that it might be serving.

type size = acceptance.Size

// sizeOf returns the memory needed to serve the model in a file, and the peak memory needed to load
// it. During loading, the decoded model is in memory first with the file, and then with one
// predictor.
func sizeOf(file []byte) (size, error) {
	m, err := model.MemoryOf(file)
	predictor := m.Predictor + m.Workspace
	return size{Served: m.Model + predictor, Loading: m.Model + max(int64(len(file)), predictor)}, err
}

// minSize returns a lower bound on the memory usage of a model file of the given size.
func minSize(bytes int64) size { return size{Served: bytes, Loading: 2 * bytes} }

// estimateSize returns an upper estimate of the memory that a release's variant needs, without
// downloading it. The estimate is based on the variant's file size. A pruned variant's file omits
// zero weights, which still occupy memory, so its estimate also uses the float32 variant's file
// size.
func estimateSize(rel *audit.Released, v *audit.Variant) size {
	bytes := int64(v.Bytes)
	for _, whole := range rel.Variants {
		if v.Name == model.VariantPrunedInt8 && whole.Name == model.VariantFloat32 {
			bytes = max(bytes, int64(whole.Bytes)/4)
		}
	}
	// The last term allows for the model's schema and for the scratch memory that predictions need.
	bytes = 2*bytes + bytes/8 + min(16*bytes, 4<<20)
	return size{Served: bytes, Loading: bytes}
}

func (f *Follower) pool() *examples.Pool { return f.Evaluator.Examples }

// memoryNeeded returns the memory needed to load a release of size s for the named model, while all
// current models are still served. If `successor` is true, the result also leaves room to load the
// model's following release, which is assumed to have the same size.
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

// tryVariants finds a variant of a release that fits in memory. It first passes the preferred
// variant to the callback `take`. While the callback returns errTooLarge, it tries the smaller
// variants, from largest to smallest.
//
// Every variant except the smallest must leave enough free memory to load the next release as well.
// Without this rule, the node would switch between variants with every release.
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
	text string // message for the node owner
	// fallback is the message for operators if the node serves a smaller variant than it prefers.
	// Otherwise it is empty.
	fallback string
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

// Shortages returns a message for each release that does not fit in the node's memory. Each message
// includes a fix. The messages are sorted by model.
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

// fetchFitting returns the file of a variant, or errTooLarge if the variant does not fit in memory.
// It reserves the memory to load the file until the caller calls done. The exact memory usage is
// known only from the file's contents, so fetchFitting checks a lower bound before the download and
// the exact size afterwards.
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
		// The file is malformed. Return it without an error, because Follower.install detects and
		// reports the problem.
		return body, done, nil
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

// heldCheckInterval is the polling interval while Follower.claim waits for masked rounds to free
// enough memory to load a release.
const heldCheckInterval = 100 * time.Millisecond

// claim reserves the memory to load a release. Call the returned function to free it. If the node's
// updates for masked rounds occupy too much memory, claim waits until enough of that memory is
// freed.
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

// countCandidate updates the node's memory accounting before a new release is evaluated. The
// accounting must not reveal whether the node accepts that release. countCandidate therefore
// records the larger of the old and the new release's sizes, whichever release the node goes on to
// serve.
//
// It does nothing and returns false if the node has no protected rows, or serves no release of the
// model yet.
func (f *Follower) countCandidate(name string, s size) (hidden bool) {
	own, _ := f.pool().Served(name)
	if own == 0 || !f.Trainer.HasProtectedRows() {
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

// countServed records the actual memory usage of a model's served release. A size of zero means
// that no release is served. If the usage has decreased, the node retries the releases of other
// models that did not fit in memory.
//
// Do not call countServed if the served release must be kept secret from the coordinators.
func (f *Follower) countServed(name string, s size) {
	was, _ := f.pool().Served(name)
	f.count(name, s)
	f.Evaluator.SetLargest(name, size{})
	if s.Served < was && f.pool().Budget().Explicit {
		f.offers.forgetTooLarge()
		f.retryFallbacks(name)
	}
}

// countRecalled updates the memory accounting after a recall, so that models that are no longer
// served do not count towards the memory limit.
func (f *Follower) countRecalled() {
	for name := range f.loading {
		if _, inUse := f.Server.Version(name); !inUse && !f.isHidden(name) {
			f.countServed(name, size{})
			f.offers.setShortage(name, memoryShortage{})
			delete(f.loading, name)
		}
	}
}

// isHidden reports whether the node must conceal from the coordinators which release of a model it
// serves. This is required if the node used privacy-protected rows to choose the release.
func (f *Follower) isHidden(name string) bool {
	_, hidden := f.Evaluator.Largest()[name]
	return hidden
}

// retryFallbacks tries again to install the preferred variant of each release for which the node
// had too little memory. It skips the model named by `except`. It also skips models whose served
// release must be kept secret (see isHidden), because the download would reveal that release to the
// coordinators.
func (f *Follower) retryFallbacks(except string) {
	for _, m := range f.Server.InUse() {
		if m.Name != except && f.isFallback(m.Variant) && !f.isHidden(m.Name) {
			f.offers.repeat(&choirv1.ReleaseRef{Model: m.Name, Version: m.Version})
		}
	}
}

// isFallback reports whether the node would serve the given variant only for lack of memory. This
// is false for the variant that the node is configured to serve. It is also false for a variant
// (int8 or float32) that variantOf may choose when the configured one is not published.
func (f *Follower) isFallback(variant string) bool {
	return variant != f.Variant && variant != model.VariantFloat32 &&
		(variant != model.VariantInt8 || f.Variant == model.VariantFloat32)
}

// countHidden restores the memory accounting at startup, for each model whose served release is
// kept secret from the coordinators (see isHidden). It records the size of the largest release that
// the node might be serving.
//
// If that size exceeds the memory limit, countHidden removes the saved release instead. The node
// downloads the model again when the coordinators next announce it.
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

// forgetHidden makes the node forget which release of a model it chose to serve, so that its
// requests cannot reveal the choice. It removes the saved release and the record of any rejected
// release.
func (f *Follower) forgetHidden(name string) {
	f.Log.Warn("cannot use the saved release; downloading it again",
		"model", name, "error", errTooLarge)
	f.removeSaved(name, "")
	f.Evaluator.ForgetRefused(name)
	f.Server.Unskip(name)
	f.Evaluator.SetLargest(name, size{})
}
