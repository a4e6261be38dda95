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
	idleTimeout   = 10 * time.Minute // without a text, until the weights are let go
	// unusedTTL is how long a file outlasts the last thing that wanted it. A job's release comes
	// after its end, and the next job often follows soon.
	unusedTTL      = time.Hour
	verifyInterval = 24 * time.Hour
)

// Run fetches the encoders that are wanted, lets idle ones go, and removes those that nothing
// needs, until ctx ends.
func (k *Cache) Run(ctx context.Context) {
	var downloads sync.WaitGroup
	defer downloads.Wait()
	for ctx.Err() == nil {
		k.mu.Lock()
		entries := slices.Collect(maps.Values(k.entries))
		k.mu.Unlock()
		var later <-chan time.Time // most nodes have no encoder, and need no timer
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

// verifyIfDue reads a wanted file after a start, and then daily. Predictions go on meanwhile.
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
		_ = k.verify(e) // it has logged the damage
	}
}

// maintain does what is due for one encoder.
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
		_, e.reserved = k.Reserve(e.digest, 0), false // to free memory never fails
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

// drop removes an encoder that nothing needs. k.mu must be held.
func (k *Cache) drop(e *entry) {
	e.unmap()
	_, _ = os.Remove(k.path(e)), os.Remove(k.path(e)+partSuffix) // the next start finds what stays
	if e.present {
		k.Log.Info("encoder removed, because nothing needs it", "digest", e.digest)
	}
	e.present = false
	delete(k.entries, e.digest)
	k.notify()
}

// Close lets all weights go. Those in use go when they are released.
func (k *Cache) Close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.entries {
		e.unmap()
	}
}
