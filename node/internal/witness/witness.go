// Package witness makes a node a witness of the audit log. The node keeps the newest head that a
// majority of the coordinators signed, and accepts another only with a consistency proof. Only a
// restore that the root signed lets the log start over from a backup.
//
// One coordinator cannot fake a fork: that takes two heads with a majority each, and a valid proof
// that they differ. A proof that is wrong or missing, or a head that is merely older, is an error
// like any other failed call.
//
// A witness sees only what it is shown. Coordinators that keep each group of nodes on a history of
// its own are found when people compare the nodes' files with a bundle.
package witness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// File is the name of the kept heads in a node's directory. It is not sealed: it is evidence for
// others, and holds no secret.
const File = "heads"

// refreshInterval is the least time between two requests for a newer head. Each costs about 1 kB
// and one write.
const refreshInterval = 10 * time.Minute

// Witness follows the heads of the log. Fill in the exported fields, then call Open and Run. It is
// safe for concurrent use.
type Witness struct {
	Log    *slog.Logger
	Now    func() time.Time
	Roots  func() seal.Lineage
	Roster func() (r audit.Roster, ok bool)
	// ProveHead calls one coordinator after the other until take accepts. The reply is nil if a
	// coordinator does not know the call.
	ProveHead func(ctx context.Context, req *choirv1.ProveHeadRequest,
		take func(*choirv1.ProveHeadReply) error) error

	// IsRevoked reports whether the coordinators have revoked the node. Only Verify calls it.
	IsRevoked func() bool
	// Distrust returns the damage that makes Verify refuse a record, or nil. It may be nil itself.
	Distrust func(audit.Record) *refusal.Error

	file      sealedfile.Mirrored
	lost      error                           // neither copy of the file is sound; set by Open
	kept      atomic.Pointer[audit.KeptHeads] // nil before the first head; the value does not change
	sem       chan struct{}                   // full while somebody may replace kept
	announced chan []byte                     // buffers the head in a poll's reply
}

// Open reads the heads that the node has kept.
func (w *Witness) Open(dir string) error {
	w.sem, w.announced = make(chan struct{}, 1), make(chan []byte, 1)
	w.file = sealedfile.Mirrored{Dir: dir, Name: File, Check: func(file []byte) error {
		_, err := audit.DecodeKeptHeads(file)
		return err
	}}
	file, found, err := w.file.Read()
	if errors.Is(err, sealedfile.ErrLost) {
		w.lost, err = err, nil
	}
	if !found {
		return err
	}
	kept, _ := audit.DecodeKeptHeads(file) // Check has decoded it
	// Under an unknown root they are from before the node enrolled again.
	if _, ok := w.Roots().Find(kept.Root); ok {
		w.kept.Store(&kept)
	}
	return nil
}

// Read returns the heads in a node's directory. The node may run.
func Read(dir string) (audit.KeptHeads, error) {
	path := filepath.Join(dir, File)
	file, err := os.ReadFile(path)
	if err != nil {
		return audit.KeptHeads{}, fmt.Errorf("read heads: %w", err)
	}
	kept, err := audit.DecodeKeptHeads(file)
	if err != nil {
		return kept, fmt.Errorf("%s: %w; choir node status mends it, or names the cure", path, err)
	}
	return kept, nil
}

// Loss says that the node has lost its heads, and is nil if it has not. They may have shown a fork,
// and a new first head could be of any history. So only the owner can let the node start over.
func (w *Witness) Loss() *refusal.Error {
	if w.lost == nil {
		return nil
	}
	return refusal.New(fmt.Sprintf("%v, so the node would not notice a fork of the audit log, and "+
		"takes no tasks or releases; tell the privacy officer, then stop the node, remove %s, and "+
		"start it", w.lost, w.file.Paths()), reasons.LostHeads)
}

// Records returns the size of the newest head, 0 if there is none.
func (w *Witness) Records() uint64 {
	if kept := w.kept.Load(); kept != nil {
		return kept.Newest.Head.Size
	}
	return 0
}

// Fork describes the fork that the node has seen, and the way out. It is empty without one.
func (w *Witness) Fork() string {
	kept := w.kept.Load()
	if kept == nil || len(kept.Fork) == 0 {
		return ""
	}
	return fmt.Sprintf("the audit log forked: on %s the coordinators had signed heads of %d and %d "+
		"records of different histories. Save both with choir node head, and tell the privacy officer. "+
		"A restore by the root ends this; or stop the node, move %s elsewhere, and start it",
		time.UnixMilli(kept.Fork[1].TimeMS).UTC().Format(time.DateOnly),
		kept.Fork[0].Head.Size, kept.Fork[1].Head.Size, w.file.Paths())
}

// Admit returns nil if a head, such as the one in a proof, is signed by a majority and belongs to
// the history that the node knows. requireProof says that the proof's record exists only since
// protocol 3, so that its coordinators cannot be too old to give proofs.
func (w *Witness) Admit(ctx context.Context, h audit.Head, requireProof bool) error {
	offered, err := w.verify(h)
	if err != nil {
		return err
	}
	return w.update(ctx, func(v *view) error {
		v.Proves = v.Proves || requireProof
		if v.isEmpty() || sameHead(v.Newest.Head, h) {
			v.advance(offered)
			return nil
		}
		req := &choirv1.ProveHeadRequest{Sizes: []uint64{v.Newest.Head.Size, h.Size},
			Restore: v.restore()}
		var verdict error // what no other coordinator can change
		err := w.proveHead(ctx, req, func(reply *choirv1.ProveHeadReply) error {
			if reply == nil {
				return v.acceptUnproved(offered)
			}
			err := v.accept(reply, &offered)
			if errors.Is(err, errOtherHistory) {
				verdict, err = err, nil
			}
			return err
		})
		return errors.Join(err, verdict)
	})
}

// Notify takes the head in the reply to a poll. One coordinator signed it, so it only prompts the
// node to ask.
func (w *Witness) Notify(head []byte) {
	select {
	case <-w.announced:
	default:
	}
	select {
	case w.announced <- head:
	default:
	}
}

// Run asks for a newer head when polls tell of one, until ctx ends. It asks at most once in
// refreshInterval, and at once after a restore.
func (w *Witness) Run(ctx context.Context) {
	var (
		settled audit.Head // the last news that needs no further request
		asked   time.Time
		restore uint64 // at that time
	)
	for {
		var announced []byte
		select {
		case <-ctx.Done():
			return
		case announced = <-w.announced:
		}
		h, err := audit.DecodeHead(announced)
		roster, ok := w.Roster()
		present := audit.RestoreBefore(roster.Version)
		if err != nil || !ok || sameHead(h, settled) || time.Since(asked) < refreshInterval &&
			present == restore {
			continue
		}
		asked, restore = time.Now(), present
		if err := w.refresh(ctx); err != nil {
			w.Log.Debug("no newer head of the audit log", "error", err)
		} else if w.Records() >= h.Size {
			settled = h
		}
	}
}

// refresh takes the newest head of one coordinator.
func (w *Witness) refresh(ctx context.Context) error {
	return w.update(ctx, func(v *view) error {
		req := &choirv1.ProveHeadRequest{Newest: true, Restore: v.restore()}
		if !v.isEmpty() {
			req.Sizes = []uint64{v.Newest.Head.Size}
		}
		var verdict error // no reason to call others, or to avoid this coordinator
		err := w.ProveHead(ctx, req, func(reply *choirv1.ProveHeadReply) error {
			if reply != nil {
				verdict = v.accept(reply, nil)
			}
			if errors.Is(verdict, errBehind) {
				return nil
			}
			return verdict
		})
		if err != nil {
			return err
		}
		return verdict
	})
}

// update lets f change the kept heads, and saves them if it did, whatever it returns.
func (w *Witness) update(ctx context.Context, f func(*view) error) error {
	select {
	case w.sem <- struct{}{}:
		defer func() { <-w.sem }()
	case <-ctx.Done():
		return ctx.Err()
	}
	v, was := &view{w: w}, audit.KeptHeads{}
	if kept := w.kept.Load(); kept != nil {
		was = *kept
	}
	v.KeptHeads = was
	err := f(v)
	file := v.Encode()
	if v.isEmpty() || string(file) == string(was.Encode()) {
		return err
	}
	w.kept.Store(&v.KeptHeads)
	if len(v.Fork) > len(was.Fork) {
		w.Log.Error("this node stops training, and refuses the other history", "error", w.Fork())
	}
	// A full disk must not hold up a recall. The head in memory guards until the next write.
	if w.lost != nil { // the next start must know of the loss, too
		return err
	}
	if err := w.file.Write(file); err != nil {
		w.Log.Warn("head of the audit log not saved", "error", err)
	}
	return err
}

// verify checks that a majority of the node's roster signed a head.
func (w *Witness) verify(h audit.Head) (audit.KeptHead, error) {
	roster, ok := w.Roster()
	if !ok {
		return audit.KeptHead{}, errors.New("there is no roster yet to verify a head")
	}
	k := audit.KeptHead{Head: h, Roster: roster, TimeMS: w.Now().UnixMilli()}
	return k, k.Verify(w.Roots().Present())
}

func sameHead(a, b audit.Head) bool { return a.Size == b.Size && a.Root == b.Root }
