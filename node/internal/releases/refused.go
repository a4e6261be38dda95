package releases

import (
	"context"
	"errors"
	"os"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/transport"
	choirv1 "choir.example/proto/choir/v1"
)

// A release may do worse here only because the node's rows are behind those of the others, and no
// further release may come. So the node keeps its file, and compares it again when the rows have
// changed. To fetch it again would tell of the refusal.

// retryCheckInterval is how often a node looks whether its rows have changed since it refused a
// release.
const retryCheckInterval = 10 * time.Minute

// refusedPath is where the refused release of a model is kept, in the form of a saved one.
func (f *Follower) refusedPath(model string) string { return f.releasePath(model) + ".refused" }

// comparison is a try of a refused release.
type comparison struct {
	rows  acceptance.TableVersion
	at    time.Time     // when it ended
	delay time.Duration // before the next; tasks may wait for the memory of each
}

// isOutdated reports whether a comparison on some rows may end otherwise now. After a change, rows
// also cease to count as they age.
func (c comparison) isOutdated(rows acceptance.TableVersion, b acceptance.Basis) bool {
	age := time.Since(c.at)
	return age >= c.delay && (rows != c.rows || b.FollowsDrift() && age >= 24*time.Hour)
}

// retryRefused compares the refused releases again whose rows have changed, unless it has looked a
// moment ago, or rests. If a recall has left the node without a release, it takes the refused one
// at once. It returns when to call it again.
func (f *Follower) retryRefused(ctx context.Context) (wait time.Duration) {
	wait = maxRefetchDelay
	due := time.Since(f.retried) >= retryCheckInterval
	if due {
		f.retried = time.Now()
	}
	for _, known := range f.Evaluator.Results() {
		name, r := known.Model, known.Refused
		used, version := f.Server.Model(name)
		if r == nil || r.Release <= version || f.Evaluator.ServeWorse || !f.serves(name) {
			continue
		}
		wait = retryCheckInterval - time.Since(f.retried)
		last, tried := f.compared[name]
		rows := f.Evaluator.TableVersion(name)
		lost := used == nil && (!tried || rows != last.rows) // once: no rows belong to no release
		if lost || due && last.isOutdated(rows, f.Evaluator.RefusedBasis(name)) && !f.Paused() {
			f.compareAgain(ctx, &choirv1.ReleaseRef{Model: name, Version: r.Release}, rows)
		}
	}
	return wait
}

// compareAgain is retry, with its record and its warning.
func (f *Follower) compareAgain(
	ctx context.Context, ref *choirv1.ReleaseRef, rows acceptance.TableVersion,
) {
	start := time.Now()
	err := f.retry(ctx, ref)
	if err == nil || transport.IsPermanent(err) && !isAwaiting(err) {
		f.compared[ref.Model] = comparison{rows, time.Now(), acceptance.RestFactor * time.Since(start)}
	}
	if err != nil && !errors.Is(err, acceptance.ErrWorse) && ctx.Err() == nil {
		f.warnOnce(ref, "a refused release was not compared again", "error", err)
	}
}

// retry serves a refused release unless it still does worse.
func (f *Follower) retry(ctx context.Context, ref *choirv1.ReleaseRef) error {
	path := f.refusedPath(ref.Model)
	version, id := releaseHeader(path)
	if version != ref.Version { // it was recalled, or refused by an older program
		return f.fetchAgain(ref)
	}
	s, measured := f.sizes[id]
	if !measured {
		s = minSize(fileSize(path))
	}
	if !f.fits(ref.Model, s, false) {
		return errTooLarge
	}
	done, err := f.claim(ctx, s.Loading)
	if err != nil {
		return err
	}
	defer done()
	file, err := os.ReadFile(path)
	if err != nil || len(file) < 40 || blob.ID(file[40:]) != id {
		return f.fetchAgain(ref)
	}
	if s, err = sizeOf(file[40:]); err == nil && !f.fits(ref.Model, s, false) {
		return errTooLarge
	}
	err = f.install(ctx, candidate{ReleaseRef: ref, body: file[40:], kept: true,
		basis: f.Evaluator.RefusedBasis(ref.Model)})
	if err == nil {
		f.Log.Info("a refused release no longer does worse", "model", ref.Model, "version", version)
	}
	return err
}

// fetchAgain has coordinators offer a refused release whose file is lost, unless that would tell
// something about protected rows.
func (f *Follower) fetchAgain(ref *choirv1.ReleaseRef) error {
	if f.Trainer.ProtectsRows() {
		return transport.Permanent(errors.New("its file is lost; the node waits for the next release"))
	}
	f.Server.Unskip(ref.Model)
	f.offers.forget(ref.Model)
	return nil
}
