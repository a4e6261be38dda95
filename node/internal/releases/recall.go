package releases

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"choir.example/internal/platform/shred"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
)

// recallOrder returns the verified order that recalls a release or one of its files, nil if none
// does.
func (f *Follower) recallOrder(model string, version uint64, ids ...[32]byte) *audit.Order {
	for _, o := range f.Recalls() {
		if o.Recalls(model, version, ids...) {
			return o
		}
	}
	return nil
}

// checkNotRecalled refuses a recalled model. Coordinators offer one only if they lie, or if a
// restore has lost the recall.
func (f *Follower) checkNotRecalled(model string, version uint64, ids ...[32]byte) error {
	o := f.recallOrder(model, version, ids...)
	if o == nil {
		return nil
	}
	why := refusal.Public(reasons.ReleaseRecalled, o.Version, o.Model)
	why.Text += " by " + o.By
	return transport.Permanent(why)
}

// HandleRecall stops serving a release and destroys its copies.
func (f *Follower) HandleRecall(ctx context.Context, o *audit.Order, _ []byte) (string, error) {
	f.stopServing(o) // predictions must not wait for a download
	err := f.betweenDownloads(ctx, func() error {
		f.stopServing(o)
		f.countRecalled()
		delete(f.fetched, o.Model)
		return errors.Join(f.destroyCopies(o), f.destroyOfJob(o.Job), f.changed())
	})
	if err != nil {
		return "", fmt.Errorf("recall release %d of %s: %w", o.Version, o.Model, err)
	}
	f.Log.Info("a release was recalled; this node has no copy", "model", o.Model,
		"version", o.Version, "by", o.By, "reason", o.Reason)
	return audit.OutcomeDone, nil
}

// stopServing takes a recalled release out of the prediction server. The node then takes a release
// that it had refused as worse. It asks for that again, unless that would tell something about
// protected rows; then retryRefused has its file.
func (f *Follower) stopServing(o *audit.Order) {
	if f.Server == nil || !f.Server.Recall(o) {
		return
	}
	if f.Evaluator.Refused(o.Model) != nil {
		if f.Trainer.ProtectsRows() {
			return
		}
		f.Evaluator.ForgetRefused(o.Model)
	}
	f.Server.Unskip(o.Model)
	f.offers.forget(o.Model)
}

// FinishRecalls runs at the start, before anything is served. A crash may have interrupted a
// recall, or an old file may be back.
func (f *Follower) FinishRecalls() {
	for _, o := range f.Recalls() {
		f.stopServing(o)
		if err := f.destroyCopies(o); err != nil {
			f.Log.Error("a recalled release is not destroyed", "model", o.Model, "error", err)
		}
		if r := f.Evaluator.Refused(o.Model); r != nil && f.Server != nil && f.Trainer.ProtectsRows() {
			f.Server.Skip(o.Model, r.Release)
		}
	}
}

// destroyCopies destroys the saved files of a recalled release, in any variant, and its downloads.
func (f *Follower) destroyCopies(o *audit.Order) (err error) {
	names, _ := fs.Glob(os.DirFS(f.Dir), releasePrefix+"*") // the pattern is well formed
	for _, name := range names {
		path := filepath.Join(f.Dir, name)
		version, id := releaseHeader(path)
		if !strings.HasPrefix(name, releasePrefix+hex.EncodeToString([]byte(o.Model))+".") {
			version = 0
		}
		if o.Recalls(o.Model, version, id) {
			err = errors.Join(err, shred.File(path))
		}
	}
	for _, id := range o.Blobs {
		err = errors.Join(err, f.Cache.DestroyBlob(id))
	}
	return err
}

// RefuseRecalled returns an error for a blob of a recalled release, and destroys the release's
// copies.
func (f *Follower) RefuseRecalled(id [32]byte) error {
	o := f.recallOrder("", 0, id)
	if o == nil {
		return nil
	}
	return errors.Join(f.checkNotRecalled(o.Model, o.Version), f.destroyCopies(o))
}

// destroyOfJob destroys what the node keeps of the job that made a recalled release: models of
// nearby rounds, and its personal tensors.
func (f *Follower) destroyOfJob(job string) error {
	if job == "" {
		return nil
	}
	return errors.Join(f.Cache.DestroyJob(job), f.Trainer.DestroyPersonal(job))
}

// lostRecalls returns the recalled versions of a model from before the federation's last restore,
// whose backup may have lacked them.
func (f *Follower) lostRecalls(model string) (versions []uint64) {
	before := audit.NumbersAfter(audit.RestoreBefore(f.rosterVersion()))
	for _, o := range f.Recalls() {
		if o.Model == model && o.Number <= before {
			versions = append(versions, o.Version)
		}
	}
	return versions
}
