package node

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/internal/platform/shred"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
)

// recalling returns the verified order that recalls a release or one of its files, nil if none does.
func (n *Node) recalling(model string, version uint64, blobs ...[32]byte) *audit.Order {
	for _, o := range n.orders.Recalls() {
		if o.Recalls(model, version, blobs...) {
			return o
		}
	}
	return nil
}

// checkNotRecalled refuses a recalled model. Coordinators offer one only if they lie, or if a
// restore has lost the recall.
func (n *Node) checkNotRecalled(model string, version uint64, blobs ...[32]byte) error {
	o := n.recalling(model, version, blobs...)
	if o == nil {
		return nil
	}
	why := fmt.Sprintf("release %d of %s was recalled", o.Version, o.Model)
	return transport.Final(refusal.New(why+" by "+o.By, why))
}

// obeyRecall stops serving a release and destroys its copies.
func (n *Node) obeyRecall(ctx context.Context, o *audit.Order, _ []byte) (string, error) {
	n.stopServing(o) // predictions must not wait for a download
	err := n.betweenDownloads(ctx, func() error {
		n.stopServing(o)
		delete(n.fetched, o.Model)
		return errors.Join(n.destroyCopies(o), n.destroyOfJob(o.Job))
	})
	if err != nil {
		return "", fmt.Errorf("recall release %d of %s: %w", o.Version, o.Model, err)
	}
	n.deps.Log.Info("a release was recalled; this node has no copy", "model", o.Model,
		"version", o.Version, "by", o.By, "reason", o.Reason)
	return audit.OutcomeDone, nil
}

// stopServing takes a recalled release out of the prediction server. The node then takes a release
// that it had refused as worse, unless that would tell something about protected rows.
func (n *Node) stopServing(o *audit.Order) {
	if n.server == nil || !n.server.Recall(o) {
		return
	}
	if n.worths.of(o.Model).Refused != nil {
		if n.trainer.hidesRows() {
			return
		}
		n.changeWorth(o.Model, func(w *savedWorth) { w.Refused = nil })
	}
	n.server.Unskip(o.Model)
	n.offers.forget(o.Model)
}

// finishRecalls runs at the start, before anything is served. A crash may have interrupted a
// recall, or an old file may be back.
func (n *Node) finishRecalls() {
	for _, o := range n.orders.Recalls() {
		n.stopServing(o)
		if err := n.destroyCopies(o); err != nil {
			n.deps.Log.Error("a recalled release is not destroyed", "model", o.Model, "error", err)
		}
		if r := n.worths.of(o.Model).Refused; r != nil && n.server != nil && n.trainer.hidesRows() {
			n.server.Skip(o.Model, r.Release)
		}
	}
}

// destroyCopies destroys the saved files of a recalled release, in any variant, and its downloads.
func (n *Node) destroyCopies(o *audit.Order) error {
	paths := slices.DeleteFunc(n.filesLike(releasePrefix+"*"), func(path string) bool {
		version, id := releaseHeader(path)
		own := filepath.Base(path)[len(releasePrefix):]
		if name := hex.EncodeToString([]byte(o.Model)) + "."; !strings.HasPrefix(own, name) {
			version = 0
		}
		return !o.Recalls(o.Model, version, id)
	})
	for _, id := range o.Blobs {
		name := hex.EncodeToString(id[:])
		paths = slices.Concat(paths, n.filesLike("transfers/*/"+name), n.filesLike("kept/*/*/"+name))
	}
	return shredAll(paths)
}

// destroyOfJob destroys what the node keeps of the job that made a recalled release: models of
// nearby rounds, and its personal tensors.
func (n *Node) destroyOfJob(job string) error {
	if job == "" {
		return nil
	}
	return shredAll(slices.Concat(n.filesLike("kept/"+jobFile(job)+"/*/*"),
		n.filesLike("carry/"+personalFile(job))))
}

// filesLike returns the files in the node's directory that match a pattern.
func (n *Node) filesLike(pattern string) (paths []string) {
	names, _ := fs.Glob(os.DirFS(n.cfg.Dir), pattern) // the patterns are well formed
	for _, name := range names {
		paths = append(paths, filepath.Join(n.cfg.Dir, name))
	}
	return paths
}

func shredAll(paths []string) (err error) {
	for _, path := range paths {
		err = errors.Join(err, shred.File(path))
	}
	return err
}

// releaseHeader returns the version and blob id with which a saved release begins.
func releaseHeader(path string) (version uint64, id [32]byte) {
	var header [40]byte
	if f, err := os.Open(path); err == nil {
		_, _ = io.ReadFull(f, header[:]) // a shorter file holds no model
		f.Close()
	}
	return binary.BigEndian.Uint64(header[:]), [32]byte(header[8:])
}

// lostRecalls returns the recalled versions of a model from before the federation's last restore,
// whose backup may have lacked them.
func (n *Node) lostRecalls(model string) (versions []uint64) {
	before := audit.NumbersAfter(audit.RestoreBefore(n.id.Roster.Version()))
	for _, o := range n.orders.Recalls() {
		if o.Model == model && o.Number <= before {
			versions = append(versions, o.Version)
		}
	}
	return versions
}
