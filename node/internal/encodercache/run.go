package encodercache

import (
	"context"
	"maps"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	checkInterval = time.Minute
	idleTimeout   = 10 * time.Minute // an encoder that is idle for this long is unmapped
	// unusedTTL is how long an encoder's file is kept once no job or release needs it. A new
	// release or job often needs the same encoder soon afterwards, so keeping the file avoids a
	// second download.
	unusedTTL      = time.Hour
	verifyInterval = 24 * time.Hour
)

// Run downloads needed encoders, unmaps idle ones and removes unused ones. It returns when ctx is
// done.
func (k *Cache) Run(ctx context.Context) {
	var downloads sync.WaitGroup
	defer downloads.Wait()
	for ctx.Err() == nil {
		k.mu.Lock()
		entries := slices.Collect(maps.Values(k.entries))
		k.mu.Unlock()
		// Most nodes have no encoders. The channel then stays nil, so that Run does not wake up
		// periodically.
		var later <-chan time.Time
		for _, e := range entries {
			k.verifyIfDue(e)
			k.maintain(ctx, e, &downloads)
			later = time.After(checkInterval)
		}
		select {
		case <-ctx.Done():
		case <-k.wake:
		case <-later:
		}
	}
}

// verifyIfDue verifies the file of a needed encoder after startup and then daily. The daily check
// does not block predictions.
func (k *Cache) verifyIfDue(e *entry) {
	k.mu.Lock()
	first := e.verified == nil
	due := e.present && len(k.owners(e.digest)) > 0 &&
		(first || k.Now().Sub(e.checked) >= verifyInterval)
	k.mu.Unlock()
	if !due {
		return
	}
	if !first {
		if _, err := verifyDigest(k.path(e), e.digest); err == nil {
			k.mu.Lock()
			defer k.mu.Unlock()
			e.checked = k.Now()
			return
		}
	}
	e.loading.Lock()
	defer e.loading.Unlock()
	if k.Have(e.digest) {
		_ = k.verify(e) // The error is ignored because verify logs and discards a damaged file.
	}
}

// maintain unmaps an encoder if it is idle, downloads it if it is needed, and removes it if it has
// been unused for unusedTTL.
func (k *Cache) maintain(ctx context.Context, e *entry, downloads *sync.WaitGroup) {
	e.loading.Lock()
	defer e.loading.Unlock()
	k.mu.Lock()
	defer k.mu.Unlock()
	now, inUse := k.Now(), e.mapped != nil && e.mapped.users > 0
	if !inUse && now.Sub(e.used) >= idleTimeout {
		e.unmap()
	}
	if len(k.owners(e.digest)) > 0 {
		if !e.present && e.stop == nil {
			k.startDownload(ctx, e, downloads)
		}
		return
	}
	if e.unwantedSince.IsZero() {
		e.unwantedSince = now
	}
	if e.reserved && !inUse {
		// Reserving 0 bytes frees the encoder's memory reservation, which cannot fail.
		_, e.reserved = k.Reserve(e.digest, 0), false
		k.notify()
	}
	switch {
	case e.stop != nil:
		e.stop()
	case !inUse && now.Sub(e.unwantedSince) >= unusedTTL:
		k.drop(e)
	}
}

// startDownload fetches an encoder in the background. k.mu must be held.
func (k *Cache) startDownload(ctx context.Context, e *entry, downloads *sync.WaitGroup) {
	ctx, e.stop = context.WithCancel(ctx)
	downloads.Go(func() {
		k.fetch(ctx, e)
		k.mu.Lock()
		defer k.mu.Unlock()
		e.stop()
		e.stop = nil
		k.notify()
	})
}

// drop removes an unused encoder. k.mu must be held.
func (k *Cache) drop(e *entry) {
	e.unmap()
	// If a file cannot be removed, the cache finds it again after a restart and retries.
	_, _ = os.Remove(k.path(e)), os.Remove(k.path(e)+partSuffix)
	if e.present {
		k.Log.Info("removed unused encoder", "digest", e.digest)
	}
	e.present = false
	delete(k.entries, e.digest)
	k.notify()
}

// Close unmaps all encoders. An encoder that is in use is unmapped when its last user releases it.
func (k *Cache) Close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		e.unmap()
	}
}
