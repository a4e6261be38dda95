package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	sweepInterval = 5 * time.Second // how often a coordinator looks for blobs that nothing needs
	// obsoleteBlobGrace is how long nothing must have needed a blob before it is deleted. A command
	// that is not applied yet may name the same bytes again; commands take at most
	// cluster.CommitTimeout.
	obsoleteBlobGrace = cluster.CommitTimeout + 15*time.Second
	// orphanBlobAge is the age at which a blob is deleted that no entry names. It may belong to a
	// release that is still being measured.
	orphanBlobAge = time.Hour
)

// obsoleteBlobs are the blobs that only finished rounds needed, with the time when they ended.
type obsoleteBlobs struct {
	mu    sync.Mutex // guards the fields below
	since map[state.Digest]time.Time
	held  map[state.Digest]int // number of backups under way that need it
}

// hold keeps blobs from being deleted until release is called.
func (p *obsoleteBlobs) hold(ids []state.Digest) (release func()) {
	count := func(by int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, id := range ids {
			if p.held[id] += by; p.held[id] == 0 {
				delete(p.held, id)
			}
		}
	}
	p.mu.Lock()
	if p.held == nil {
		p.held = map[state.Digest]int{}
	}
	p.mu.Unlock()
	count(1)
	return func() { count(-1) }
}

func (p *obsoleteBlobs) isHeld(id state.Digest) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.held[id] > 0
}

func (p *obsoleteBlobs) add(now time.Time, ids ...state.Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since == nil {
		p.since = map[state.Digest]time.Time{}
	}
	for _, id := range ids {
		if _, known := p.since[id]; !known {
			p.since[id] = now
		}
	}
}

// forget drops a blob that is gone, or needed again.
func (p *obsoleteBlobs) forget(id state.Digest) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.since, id)
}

func (p *obsoleteBlobs) isExpired(id state.Digest, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, known := p.since[id]
	return known && now.Sub(since) >= obsoleteBlobGrace
}

// collectGarbage deletes blobs that nothing needs any more: models, batches and strategy state of
// past rounds, files of deleted jobs and releases, and blobs that no entry ever named.
func (u *blobKeeper) collectGarbage(ctx context.Context) {
	lastReported := ""
	for ctx.Err() == nil {
		began := time.Now()
		legacyJob, err := u.sweepBlobs(u.now())
		if err != nil && !errors.Is(err, disk.ErrKilled) {
			u.log.Warn("blobs that nothing needs are not deleted", "error", err)
		}
		if legacyJob != lastReported && legacyJob != "" {
			u.log.Info("a job from before retention existed keeps all models, so none are deleted",
				"job", legacyJob, "cure", "choir job keep "+legacyJob+" --models 8")
		}
		lastReported = legacyJob
		// a directory with many files is read less often
		pause.For(ctx, max(sweepInterval, 50*time.Since(began)))
	}
}

// sweepBlobs deletes blobs that have not been needed for long enough. While a job keeps everything,
// it deletes only the secrets of orders and returns the job's name, because nobody knows which
// batches were that job's.
func (u *blobKeeper) sweepBlobs(now time.Time) (legacyJob string, err error) {
	u.blobs.ForgetOlder(obsoleteBlobGrace)
	if !u.freshness.hasChecked() { // the log is still being replayed
		return "", nil
	}
	s := u.replica.State()
	if err := errors.Join(u.shredSecrets(s, now), u.removeRecalled(s)); err != nil {
		return "", err
	}
	needed, legacyJob := neededBlobs(s)
	if legacyJob != "" {
		return legacyJob, nil
	}
	for _, j := range s.Jobs {
		for _, r := range j.Rounds {
			if !needed[r.Next] && !r.Next.IsZero() {
				u.obsolete.add(now, r.Next)
			}
		}
	}
	ahead := time.Until(u.now()) // of the clock that dates files, in a simulation
	err = u.blobs.Each(func(id state.Digest, written time.Time) error {
		// A run anew may make the bytes of a past round again, before any entry names them.
		switch recent := u.blobs.StoredWithin(id, obsoleteBlobGrace); {
		case needed[id]:
			u.obsolete.forget(id)
		case recent, u.obsolete.isHeld(id):
		case u.obsolete.isExpired(id, now), now.Sub(written)-ahead > orphanBlobAge:
			return u.blobs.Remove(id)
		}
		return nil
	})
	return "", err
}

// shredSecrets overwrites and removes the customers' ids of erasures that all members have
// answered.
func (u *blobKeeper) shredSecrets(s *state.State, now time.Time) (failed error) {
	needed := s.OrderSecrets()
	for _, o := range s.Orders {
		id := state.Digest(o.Order.Secret)
		if id.IsZero() || slices.Contains(needed, id) {
			continue
		}
		u.obsolete.add(now, id)
		if u.obsolete.isExpired(id, now) && !u.obsolete.isHeld(id) && u.blobs.Has(id) {
			failed = errors.Join(failed,
				u.blobs.Write(func() error { return disk.Shred(u.blobs.Path(id)) }))
		}
	}
	return failed
}

// removeRecalled deletes recalled models. Nothing can need them again, so they go at once, whatever
// jobs keep.
func (u *blobKeeper) removeRecalled(s *state.State) (failed error) {
	for id := range s.Orders.RecalledBlobs() {
		if u.blobs.Has(id) && !u.obsolete.isHeld(id) {
			failed = errors.Join(failed, u.blobs.Remove(id))
			u.blobs.DropCache()
		}
	}
	return failed
}

// neededBlobs returns the blobs that stay: live ones, and models that jobs keep. If a job from
// before retention existed keeps all, it returns that job's name.
func neededBlobs(s *state.State) (needed map[state.Digest]bool, legacyJob string) {
	needed = map[state.Digest]bool{}
	for _, j := range s.Jobs {
		for _, id := range idleBlobs(j) {
			needed[id] = true
		}
	}
	for _, id := range liveBlobs(s) {
		needed[id] = true
	}
	for _, j := range s.Jobs {
		if j.Keep == 0 {
			return nil, j.Name
		}
		for _, r := range j.Kept() {
			needed[r.Next] = true
		}
	}
	return needed, ""
}

// idleBlobs returns what a job needs if it is resumed, approved or continued: its public sets, and
// the variants that it has measured. They are not live, because older versions have deleted them.
// Nor are differences: a node that cannot get them fetches the shadow whole.
func idleBlobs(j *state.Job) (ids []state.Digest) {
	ids = j.Shadow.Blobs()
	for _, spec := range j.Specs() {
		ids = append(ids, publicSets(spec)...)
	}
	if r := j.Current(); r != nil && r.Phase == state.PhaseClosed && j.State != state.JobFinished {
		ids = append(ids, r.Candidates...)
	}
	return ids
}

// publicSets returns the blobs of a job's public rows.
func publicSets(spec *choirv1.JobSpec) (ids []state.Digest) {
	for _, id := range [][]byte{spec.Validation, spec.Public} {
		if len(id) == len(state.Digest{}) {
			ids = append(ids, state.Digest(id))
		}
	}
	return ids
}
