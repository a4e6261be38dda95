// Package witness lets a node detect forks and rollbacks of the audit log. The node stores the
// newest log head that a majority of the coordinators signed. It accepts another head only with a
// proof that the two are consistent. The one permitted rollback is a restore from a backup, which
// must be signed with the federation's root key. [Witness] is the entry point.
//
// A single coordinator cannot fake a fork. Evidence of a fork needs two heads that are each signed
// by a majority, and a valid proof that they conflict. An invalid proof, a missing proof or an
// outdated head is treated as an ordinary failed call.
//
// A node can check only the heads that it receives, so it cannot tell if the coordinators show
// other nodes a different history. To detect that, people must compare the nodes' stored heads with
// an audit bundle.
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

	"choir.example/internal/alerts"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/refusal"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// File is the name of the file in a node's directory that holds the audit log heads. It is not
// encrypted, because it contains no secrets and other people may need it as evidence of a fork.
const File = "heads"

// refreshInterval is the minimum interval between requests for a newer log head. Each request costs
// about 1 kB of traffic and one disk write.
const refreshInterval = 10 * time.Minute

// Witness tracks and verifies the heads of the audit log. Set the exported fields, then call Open
// and Run. It is safe for concurrent use.
type Witness struct {
	Log    *slog.Logger
	Now    func() time.Time
	Roots  func() seal.Lineage
	Roster func() (r audit.Roster, ok bool)
	// ProveHead requests a log head and its consistency proofs. It asks one coordinator after
	// another, until the `take` callback accepts a reply by returning nil.
	ProveHead func(ctx context.Context, req *choirv1.ProveHeadRequest,
		take func(*choirv1.ProveHeadReply) error) error

	// IsRevoked reports whether the coordinators have revoked the node. Only Verify calls it.
	IsRevoked func() bool
	// Distrust is an optional callback. Verify calls it for each audit record that has a valid
	// proof. It returns an error if damage to the node's own files makes the record unsafe to
	// accept.
	Distrust func(audit.Record) *refusal.Error

	file sealedfile.Mirrored
	// `lost` holds the error from Open if neither the file of log heads nor its spare copy could be
	// loaded. See Witness.Loss.
	lost error
	// kept holds the stored log heads, or nil if the node has none yet. The value is replaced as a
	// whole and never modified in place.
	kept atomic.Pointer[audit.KeptHeads]
	// sem is a semaphore that allows only one update of the stored log heads at a time.
	sem chan struct{}
	// announced passes the log head in the latest poll reply from Notify to Run.
	announced chan []byte
}

// Open loads the log heads that the node has saved in dir.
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
	// This cannot fail, because the Check callback above has already decoded the same data.
	kept, _ := audit.DecodeKeptHeads(file)
	// The saved log heads name a root certificate. Use them only if the node knows that
	// certificate. Otherwise they are left over from an earlier enrolment.
	if _, ok := w.Roots().Find(kept.Root); ok {
		w.kept.Store(&kept)
	}
	return nil
}

// Read returns the log heads stored in a node's directory. It may be called while the node is
// running.
func Read(dir string) (audit.KeptHeads, error) {
	path := filepath.Join(dir, File)
	file, err := os.ReadFile(path)
	if err != nil {
		return audit.KeptHeads{}, fmt.Errorf("read log heads: %w", err)
	}
	kept, err := audit.DecodeKeptHeads(file)
	if err != nil {
		return kept, fmt.Errorf("%s: %w; run choir node status, which repairs the file or shows the fix",
			path, err)
	}
	return kept, nil
}

// Loss returns an error if the node has lost its stored audit log heads, and nil otherwise. After
// such a loss, the node accepts no tasks or releases until its owner intervenes. The lost heads may
// have been evidence of a fork, and without them the node cannot detect a rewritten log.
func (w *Witness) Loss() *refusal.Error {
	if w.lost == nil {
		return nil
	}
	return refusal.New(fmt.Sprintf("%v; without its saved log heads, the node cannot detect a fork "+
		"of the audit log, so it accepts no tasks or releases. To recover: (1) notify the privacy "+
		"officer; (2) stop the node, remove %s, and start the node again",
		w.lost, w.file.Paths()), reasons.LostHeads)
}

// Records returns the number of audit log records that the newest stored log head covers, or 0 if
// the node has no head.
func (w *Witness) Records() uint64 {
	if kept := w.kept.Load(); kept != nil {
		return kept.Newest.Head.Size
	}
	return 0
}

// Fork describes the fork that the node has seen and how to recover from it. It returns "" if the
// node has seen no fork.
func (w *Witness) Fork() string {
	if a, ok := w.ForkAlert(); ok {
		return a.Text + "; " + a.Fix
	}
	return ""
}

// ForkAlert is like Fork, but returns an alert.
func (w *Witness) ForkAlert() (a alerts.Alert, forked bool) {
	kept := w.kept.Load()
	if kept == nil || len(kept.Fork) == 0 {
		return a, false
	}
	a.Code = overview.Fork
	a.Text = fmt.Sprintf("the audit log has forked: on %s the node saw two signed log heads, of %d "+
		"and %d records, that belong to different histories",
		time.UnixMilli(kept.Fork[1].TimeMS).UTC().Format(time.DateOnly),
		kept.Fork[0].Head.Size, kept.Fork[1].Head.Size)
	return a.WithFix("save both with ", advice.Choir("node head FILE"), ", and notify the privacy ",
		"officer. A restore signed with the root key clears this error; alternatively, stop the node, ",
		"move ", w.file.Paths(), " elsewhere, and start the node again"), true
}

// Admit returns nil if a log head is signed by a majority of the coordinators and is consistent
// with the heads that the node has seen before.
func (w *Witness) Admit(ctx context.Context, h audit.Head) error {
	offered, err := w.verify(h)
	if err != nil {
		return err
	}
	return w.update(ctx, func(v *view) error {
		if v.isEmpty() || sameHead(v.Newest.Head, h) {
			v.advance(offered)
			return nil
		}
		req := &choirv1.ProveHeadRequest{Sizes: []uint64{v.Newest.Head.Size, h.Size},
			Restore: v.restore()}
		// `verdict` holds the error if the log head conflicts with the node's stored heads. Asking
		// another coordinator would not change that result, so the callback returns nil to prevent
		// a retry.
		var verdict error
		err := w.proveHead(ctx, req, func(reply *choirv1.ProveHeadReply) error {
			err := v.accept(reply, &offered)
			if errors.Is(err, errOtherHistory) {
				verdict, err = err, nil
			}
			return err
		})
		return errors.Join(err, verdict)
	})
}

// Notify tells the Run method about the log head in a poll reply. Only one coordinator has signed
// that head, so it is not stored. Instead, Run requests a head that a majority has signed.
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

// Run keeps the stored log head up to date until ctx is done. When a poll reply announces a new
// head, Run requests a verified one from the coordinators. It makes at most one request per
// refreshInterval, unless the federation has just been restored from a backup.
func (w *Witness) Run(ctx context.Context) {
	var (
		// `settled` is the latest log head from a poll reply that the node has already caught up
		// with. If another poll reply has the same head, the node need not request a newer one.
		settled audit.Head
		asked   time.Time
		// `restore` identifies the federation's most recent restore from a backup. It is updated
		// each time the node requests a log head.
		restore uint64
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
			w.Log.Debug("failed to fetch a newer audit log head", "error", err)
		} else if w.Records() >= h.Size {
			settled = h
		}
	}
}

// refresh fetches and verifies the newest log head from one coordinator.
func (w *Witness) refresh(ctx context.Context) error {
	return w.update(ctx, func(v *view) error {
		req := &choirv1.ProveHeadRequest{Newest: true, Restore: v.restore()}
		if !v.isEmpty() {
			req.Sizes = []uint64{v.Newest.Head.Size}
		}
		// `verdict` is the result of checking the last reply. The callback below cannot always
		// return this result. If a coordinator's log is merely out of date, the callback returns
		// nil, so that the call does not count as failed.
		var verdict error
		err := w.ProveHead(ctx, req, func(reply *choirv1.ProveHeadReply) error {
			verdict = v.accept(reply, nil)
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

// update calls f on a copy of the stored log heads, and saves any changes, even if f returns an
// error.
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
		w.Log.Error("audit log fork detected; this node stops training and rejects the other history",
			"error", w.Fork())
	}
	// The stored heads were lost. Leave the damaged file as it is, so that the node detects the
	// loss again after a restart.
	if w.lost != nil {
		return err
	}
	// Log a write error instead of returning it, because a full disk must not stop the node from
	// accepting a recall order. The node still has its newest log head in memory, and checks later
	// heads against that copy.
	if err := w.file.Write(file); err != nil {
		w.Log.Warn("failed to save the audit log head", "error", err)
	}
	return err
}

// verify checks that a majority of the node's roster signed a log head.
func (w *Witness) verify(h audit.Head) (audit.KeptHead, error) {
	roster, ok := w.Roster()
	if !ok {
		return audit.KeptHead{}, errors.New("the node has no roster yet with which to verify the " +
			"log head")
	}
	k := audit.KeptHead{Head: h, Roster: roster, TimeMS: w.Now().UnixMilli()}
	return k, k.Verify(w.Roots().Present())
}

func sameHead(a, b audit.Head) bool { return a.Size == b.Size && a.Root == b.Root }
