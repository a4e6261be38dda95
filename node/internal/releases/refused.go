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

// A release may perform worse on this node only because the node's rows are older than other nodes'
// rows, and there may never be another release. The node therefore keeps the file of a rejected
// release, and evaluates it again when its rows change. Downloading it again would reveal the
// rejection.

// retryCheckInterval is how often a node checks whether its rows have changed since it rejected a
// release.
const retryCheckInterval = 10 * time.Minute

// refusedPath returns the path of a model's rejected release. The file has the same format as a
// saved release.
func (f *Follower) refusedPath(model string) string { return f.releasePath(model) + ".refused" }

// comparison records the last evaluation of a rejected release.
type comparison struct {
	rows  acceptance.TableVersion
	at    time.Time     // when the evaluation ended
	delay time.Duration // minimum time until the next evaluation, which can block tasks
}

// isOutdated reports whether repeating the comparison could give a different result. That is the
// case if the rows have changed. After concept drift, it is also the case once a day has passed,
// because old rows may have aged out.
func (c comparison) isOutdated(rows acceptance.TableVersion, b acceptance.Basis) bool {
	age := time.Since(c.at)
	return age >= c.delay && (rows != c.rows || b.FollowsDrift() && age >= 24*time.Hour)
}

// retryRefused re-evaluates rejected releases whose rows have changed. It does so at most once per
// retryCheckInterval, and not while training is paused. If a recall has left the node without a
// release, it installs the rejected one immediately. It returns the time until it should be called
// again.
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
		// If no release is in use, the table version never changes, so the node tries only once.
		lost := used == nil && (!tried || rows != last.rows)
		if lost || due && last.isOutdated(rows, f.Evaluator.RefusedBasis(name)) && !f.Paused() {
			f.compareAgain(ctx, &choirv1.ReleaseRef{Model: name, Version: r.Release}, rows)
		}
	}
	return wait
}

// compareAgain calls retry, records the attempt and logs unexpected errors.
func (f *Follower) compareAgain(
	ctx context.Context, ref *choirv1.ReleaseRef, rows acceptance.TableVersion,
) {
	start := time.Now()
	err := f.retry(ctx, ref)
	if err == nil || transport.IsPermanent(err) && !isAwaiting(err) {
		f.compared[ref.Model] = comparison{rows, time.Now(), acceptance.RestFactor * time.Since(start)}
	}
	if err != nil && !errors.Is(err, acceptance.ErrWorse) && ctx.Err() == nil {
		f.warnOnce(ref, "cannot re-evaluate a rejected release", "error", err)
	}
}

// retry installs a previously rejected release, unless it still performs worse.
func (f *Follower) retry(ctx context.Context, ref *choirv1.ReleaseRef) error {
	path := f.refusedPath(ref.Model)
	version, id := releaseHeader(path)
	if version != ref.Version { // recalled, or an older version of choir kept no file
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

// fetchAgain asks the coordinators to offer a rejected release again because its file is lost. It
// returns an error instead if the request would reveal information about protected rows.
func (f *Follower) fetchAgain(ref *choirv1.ReleaseRef) error {
	if f.Trainer.ProtectsRows() {
		return transport.Permanent(errors.New("the release's file is lost; the node is waiting for the " +
			"next release"))
	}
	f.Server.Unskip(ref.Model)
	f.offers.forget(ref.Model)
	return nil
}
