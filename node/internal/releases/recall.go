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

// recallOrder returns the verified order that recalls a release or one of its files, or nil if
// there is none.
func (f *Follower) recallOrder(model string, version uint64, ids ...[32]byte) *audit.Order {
	for _, o := range f.Recalls() {
		if o.Recalls(model, version, ids...) {
			return o
		}
	}
	return nil
}

// checkNotRecalled returns an error if a model has been recalled. Coordinators offer such a model
// only if they are malicious, or if the recall was lost in a restore from backup.
func (f *Follower) checkNotRecalled(model string, version uint64, ids ...[32]byte) error {
	o := f.recallOrder(model, version, ids...)
	if o == nil {
		return nil
	}
	why := refusal.Public(reasons.ReleaseRecalled, o.Version, o.Model)
	why.Text += " by " + o.By
	return transport.Permanent(why)
}

// HandleRecall carries out a recall order: it stops serving the release and destroys all local
// copies.
func (f *Follower) HandleRecall(ctx context.Context, o *audit.Order, _ []byte) (string, error) {
	// Stop serving the release immediately, because interrupting a download may take a while. The
	// callback below calls stopServing again, in case the release was just being installed.
	f.stopServing(o)
	err := f.betweenDownloads(ctx, func() error {
		f.stopServing(o)
		f.countRecalled()
		delete(f.fetched, o.Model)
		return errors.Join(f.destroyCopies(o), f.destroyOfJob(o.Job), f.changed())
	})
	if err != nil {
		return "", fmt.Errorf("recall release %d of %s: %w", o.Version, o.Model, err)
	}
	f.Log.Info("a release was recalled; no copy remains on this node", "model", o.Model,
		"version", o.Version, "by", o.By, "reason", o.Reason)
	return audit.OutcomeDone, nil
}

// stopServing removes a recalled release from the prediction server.
//
// The node may earlier have rejected a newer release for performing worse. It now accepts that
// newer release, and normally downloads it again. On a node with protected rows, such a download
// would reveal the rejection to the coordinators, so retryRefused installs a saved copy instead.
func (f *Follower) stopServing(o *audit.Order) {
	if f.Server == nil || !f.Server.Recall(o) {
		return
	}
	if f.Evaluator.Refused(o.Model) != nil {
		if f.Trainer.HasProtectedRows() {
			return
		}
		f.Evaluator.ForgetRefused(o.Model)
	}
	f.Server.Unskip(o.Model)
	f.offers.forget(o.Model)
}

// FinishRecalls reapplies all recall orders. Call it at startup, before anything is served: a crash
// may have interrupted a recall, or an old file may have been restored.
func (f *Follower) FinishRecalls() {
	for _, o := range f.Recalls() {
		f.stopServing(o)
		if err := f.destroyCopies(o); err != nil {
			f.Log.Error("cannot destroy a recalled release", "model", o.Model, "error", err)
		}
		if r := f.Evaluator.Refused(o.Model); r != nil && f.Server != nil &&
			f.Trainer.HasProtectedRows() {
			f.Server.Skip(o.Model, r.Release)
		}
	}
}

// destroyCopies destroys the saved and downloaded files of all variants of a recalled release.
func (f *Follower) destroyCopies(o *audit.Order) (err error) {
	names, _ := fs.Glob(os.DirFS(f.Dir), releasePrefix+"*") // Glob fails only for a malformed pattern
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

// RefuseRecalled returns an error if the blob belongs to a recalled release. In that case it also
// destroys the local copies of the release.
func (f *Follower) RefuseRecalled(id [32]byte) error {
	o := f.recallOrder("", 0, id)
	if o == nil {
		return nil
	}
	return errors.Join(f.checkNotRecalled(o.Model, o.Version), f.destroyCopies(o))
}

// destroyOfJob destroys other data from the job that produced a recalled release. This covers the
// cached models from the job's rounds, and the personal parameters that the node trained in that
// job.
func (f *Follower) destroyOfJob(job string) error {
	if job == "" {
		return nil
	}
	return errors.Join(f.Cache.DestroyJob(job), f.Trainer.DestroyPersonal(job))
}

// lostRecalls returns the versions of a model that were recalled before the federation was last
// restored from a backup. The backup may be older than those recalls, so the coordinators may have
// no record of them.
func (f *Follower) lostRecalls(model string) (versions []uint64) {
	before := audit.NumbersAfter(audit.RestoreBefore(f.rosterVersion()))
	for _, o := range f.Recalls() {
		if o.Model == model && o.Number <= before {
			versions = append(versions, o.Version)
		}
	}
	return versions
}
