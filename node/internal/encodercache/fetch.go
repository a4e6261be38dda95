package encodercache

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/pause"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
)

// Minimum and maximum delay before a failed download is retried. The delay doubles after each
// failure, because every attempt may transfer the whole file.
const (
	minBackoff = time.Second
	maxBackoff = time.Hour
)

// fetch downloads an encoder, retrying until it succeeds or ctx is done.
func (k *Cache) fetch(ctx context.Context, e *entry) {
	for wait := minBackoff; ; wait = min(2*wait, maxBackoff) {
		info, err := k.download(ctx, e)
		if err != nil && ctx.Err() != nil {
			return
		}
		if diskspace.IsFull(err) {
			err, wait = refusal.Because(err, reasons.EncoderDiskFull), min(wait, checkInterval)
		}
		k.mu.Lock()
		e.present, e.verified, e.checked, e.failure = err == nil, info, k.Now(), err
		k.notify()
		k.mu.Unlock()
		if err == nil {
			k.Log.Info("encoder downloaded", "digest", e.digest, "bytes", info.Size())
			return
		}
		k.Log.Warn("encoder download failed; retrying", "digest", e.digest, "error", err)
		if pause.For(ctx, wait) != nil {
			return
		}
	}
}

// download continues the download of an encoder into a partial file. It then verifies the file and
// gives it its final name.
func (k *Cache) download(ctx context.Context, e *entry) (os.FileInfo, error) {
	if err := osfile.MkdirAll(k.dir); err != nil {
		return nil, err
	}
	part := k.path(e) + partSuffix
	if err := k.copyRest(ctx, e, part); err != nil {
		return nil, err
	}
	if _, err := verifyDigest(part, e.digest); err != nil {
		return nil, errors.Join(err, os.Remove(part))
	}
	if err := osfile.Rename(part, k.path(e)); err != nil {
		return nil, err
	}
	return os.Stat(k.path(e))
}

func (k *Cache) copyRest(ctx context.Context, e *entry, path string) error {
	f, err := osfile.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	defer f.Close()
	// Want has already checked that the digest is valid hexadecimal.
	id, _ := hex.DecodeString(e.digest)
	c, admitted := &transport.Copy{ID: id, To: f}, false
	if c.Written, err = f.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	c.Progress = func(done, total int64) error {
		if total > textencoder.MaxBytes {
			return fmt.Errorf("the encoder has %d bytes; the maximum is %d", total, textencoder.MaxBytes)
		}
		k.mu.Lock()
		e.done, e.total = done, total
		if admitted {
			e.failure = nil
		}
		k.mu.Unlock()
		if admitted {
			return nil
		}
		admitted = true
		return diskspace.Check(k.dir, uint64(total-done))
	}
	if err := k.Copy(ctx, c); err != nil {
		return err
	}
	return errors.Join(f.Truncate(c.Written), f.Sync())
}

var errDigestMismatch = errors.New("the file does not match its digest")

// verifyDigest checks that a file matches digest. It returns the file's metadata from before the
// check, so that callers can detect any later change to the file.
func verifyDigest(path, digest string) (os.FileInfo, error) {
	f, err := osfile.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	var leaves blob.Leaves
	leaf := make([]byte, min(info.Size(), blob.LeafBytes))
	for left := info.Size(); left > 0; left -= int64(len(leaf)) {
		leaf = leaf[:min(left, blob.LeafBytes)]
		if _, err := io.ReadFull(f, leaf); err != nil {
			return nil, err
		}
		leaves.Add(leaf)
	}
	if id := leaves.ID(); hex.EncodeToString(id[:]) != digest {
		return nil, errDigestMismatch
	}
	return info, nil
}

// verify checks the digest of a file, and discards a damaged one. e.loading must be held.
func (k *Cache) verify(e *entry) error {
	info, err := verifyDigest(k.path(e), e.digest)
	if err != nil {
		return k.discard(e, err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	// The file has changed since it was last verified, so an existing memory mapping may refer to
	// the old file. Unmap it.
	if !isSame(info, e.verified) {
		e.unmap()
	}
	e.verified, e.checked = info, k.Now()
	return nil
}

// discard removes a damaged file, so that Run fetches it again, and returns ErrMissing. e.loading
// must be held.
func (k *Cache) discard(e *entry, why error) error {
	k.Log.Warn("encoder file is damaged; downloading it again", "file", k.path(e), "error", why)
	k.mu.Lock()
	defer k.mu.Unlock()
	e.unmap()
	_ = os.Remove(k.path(e)) // An error is harmless, because the new download replaces the file.
	e.present, e.verified, e.done = false, nil, 0
	k.notify()
	return ErrMissing
}

// Progress returns the number of bytes downloaded so far and the total size of the given encoders.
// Sizes that are not known yet count as 0.
func (k *Cache) Progress(digests ...string) (done, total int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, digest := range digests {
		if e := k.entries[digest]; e != nil {
			done, total = done+e.done, total+e.total
		}
	}
	return done, total
}
