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

// A node rejects a release that performs worse on its rows than the release in use. The cause may
// simply be that this node's rows are older than those of other nodes, and there may never be
// another release. The node therefore evaluates a rejected release again when its rows change. It
// keeps the file for this purpose, because a second download would reveal the rejection to the
// coordinators.

// retryCheckInterval is how often a node checks whether its rows have changed since it rejected a
// release.
const retryCheckInterval = 10 * time.Minute

// refusedPath returns the path of a model's rejected release. The file has the same format as a
// saved release.
func (f *Follower) refusedPath(model string) string { return f.releasePath(model) + ".refused" }

// comparison records the last evaluation of a rejected release.
type comparison struct {
	rows acceptance.TableVersion
	at   time.Time // when the evaluation ended
	// delay is the minimum time until the next evaluation. Evaluations are spaced out because they
	// can block training tasks.
	delay time.Duration
}

// isOutdated reports whether a rejected release should be evaluated again. The last evaluation must
// be at least c.delay old, and one of the following must hold:
//
//   - The node's rows have changed.
//   - The job has detected concept drift, and the last evaluation is at least a day old. Some rows
//     may have become too old to use since then.
func (c comparison) isOutdated(rows acceptance.TableVersion, b acceptance.Basis) bool {
	age := time.Since(c.at)
	return age >= c.delay && (rows != c.rows || b.FollowsDrift() && age >= 24*time.Hour)
}

// retryRefused evaluates rejected releases again if the node's rows have changed. It installs those
// that no longer perform worse than the release in use. It checks at most once per
// retryCheckInterval, and not while training is paused. However, if a recall has left a model
// without any release, the model's rejected release is installed immediately.
//
// The result is the time until retryRefused should be called again.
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
		// If a recall has left the model without a release, try the rejected release immediately.
		// This happens only once: another immediate try requires a new table version, and the table
		// version does not change while no release is in use.
		lost := used == nil && (!tried || rows != last.rows)
		if lost || due && last.isOutdated(rows, f.Evaluator.RefusedBasis(name)) && !f.Paused() {
			f.compareAgain(ctx, &choirv1.ReleaseRef{Model: name, Version: r.Release}, rows)
		}
	}
	return wait
}

// compareAgain evaluates a rejected release again by calling f.retry. It records the evaluation in
// f.compared and logs unexpected errors.
func (f *Follower) compareAgain(
	ctx context.Context, ref *choirv1.ReleaseRef, rows acceptance.TableVersion,
) {
	start := time.Now()
	err := f.retry(ctx, ref)
	if err == nil || transport.IsPermanent(err) && !isAwaiting(err) {
		f.compared[ref.Model] = comparison{comparedRows(rows, err), time.Now(),
			acceptance.RestFactor * time.Since(start)}
	}
	if err != nil && !errors.Is(err, acceptance.ErrWorse) && ctx.Err() == nil {
		f.warnOnce(ref, "cannot re-evaluate a rejected release", "error", err)
	}
}

// comparedRows returns the rows that a comparison with the given result has covered. There are none
// if the trainer failed, which makes the comparison due again.
func comparedRows(rows acceptance.TableVersion, result error) acceptance.TableVersion {
	if errors.Is(result, acceptance.ErrTrainerFailed) {
		return acceptance.TableVersion{}
	}
	return rows
}

// retry installs a previously rejected release, unless it still performs worse.
func (f *Follower) retry(ctx context.Context, ref *choirv1.ReleaseRef) error {
	path := f.refusedPath(ref.Model)
	version, id := releaseHeader(path)
	// The file of the rejected release is not on disk. Either a recall destroyed it, or the release
	// was rejected by an older version of choir that did not keep such files.
	if version != ref.Version {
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
		f.Log.Info("a release that was rejected for performing worse now passes the node's check and "+
			"is being served",
			"model", ref.Model, "version", version)
	}
	return err
}

// fetchAgain makes the node download a rejected release again after the saved copy has been lost.
// If the node has protected rows, fetchAgain returns an error instead, because a second download
// would tell the coordinators that the node rejected the release.
func (f *Follower) fetchAgain(ref *choirv1.ReleaseRef) error {
	if f.Trainer.HasProtectedRows() {
		return transport.Permanent(errors.New("the release's file is lost; the node is waiting for the " +
			"next release"))
	}
	f.Server.Unskip(ref.Model)
	f.offers.forget(ref.Model)
	return nil
}
