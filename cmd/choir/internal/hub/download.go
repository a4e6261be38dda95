package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// errInterrupted means that a response broke off within its body.
var errInterrupted = errors.New("the download was interrupted")

// download downloads a file to path. A partial download is kept for the next call, unless its hash
// turns out to be wrong.
func (m *cachedModel) download(ctx context.Context, e fileInfo, path string) error {
	// Python's huggingface_hub names its partial downloads HASH.incomplete. Use another name to
	// avoid a clash.
	partial := filepath.Join(m.dir, "blobs", e.hash+".choir.incomplete")
	if err := m.complete(ctx, &e, partial); err != nil {
		return err
	}
	hash, err := hashOf(partial, len(e.hash))
	if err != nil {
		return err
	}
	if hash != e.hash {
		return cmp.Or(os.Remove(partial), errors.New(
			"the downloaded file does not match the hash that the hub reported"))
	}
	if exists(path) { // another program downloaded the file without taking the lock
		return os.Remove(partial)
	}
	return os.Rename(partial, path)
}

// complete downloads the rest of a partial file. After a broken connection it resumes at once, and
// it gives up after maxRetries further attempts in a row that make no progress.
func (m *cachedModel) complete(ctx context.Context, e *fileInfo, partial string) error {
	isComplete := func() bool { return exists(partial) && sizeOf(partial) == e.size }
	best := sizeOf(partial)
	retries := 0
	interrupted := false
	for !isComplete() {
		err := m.resume(ctx, e, partial)
		if ctx.Err() != nil || errors.Is(err, errTooLarge) {
			return cmp.Or(ctx.Err(), err)
		}
		interrupted = interrupted || errors.Is(err, errInterrupted)
		if isComplete() || sizeOf(partial) > best {
			best = sizeOf(partial)
			retries = 0
			continue
		}
		// A server that was reachable a moment ago is worth waiting for.
		transient := errors.Is(err, errInterrupted) || interrupted && isOffline(err)
		if !transient || retries == maxRetries {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(m.backOff(retries, nil, err)):
			retries++
		}
	}
	return nil
}

// resume makes one HTTP request and appends the response to the partially downloaded file. If the
// file's total size (e.size) is unknown, resume sets it.
func (m *cachedModel) resume(ctx context.Context, e *fileInfo, partial string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	have := sizeOf(partial)
	if e.size >= 0 && have > e.size {
		have = 0
	}
	resp, err := m.request(ctx, http.MethodGet, e.file, have)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	silence := time.AfterFunc(m.IdleTimeout,
		func() { cancel(fmt.Errorf("no response within %v", m.IdleTimeout)) })
	defer silence.Stop()
	switch code := resp.StatusCode; {
	case code == http.StatusOK:
		have = 0 // The server is sending the whole file rather than a range, so write from the start.
	case code == http.StatusRequestedRangeNotSatisfiable && e.size < 0:
		// The file's size is unknown, and the server has no bytes beyond those already downloaded.
		// Assume that the download is complete; the caller verifies its hash.
		e.size = have
		return nil
	case code != http.StatusPartialContent:
		return statusError(code)
	}
	if e.size < 0 && resp.ContentLength >= 0 {
		// Check that the file's total size is within the size limit. Check ContentLength on its own
		// first, because the sum `have+resp.ContentLength` could overflow.
		if err := cmp.Or(e.checkSize(resp.ContentLength),
			e.checkSize(have+resp.ContentLength)); err != nil {
			return err
		}
		e.size = have + resp.ContentLength
	}
	return e.receive(resp.Body, partial, have, func(have int64) {
		silence.Reset(m.IdleTimeout)
		m.progress(uint64(have), uint64(max(e.size, 0)))
	})
}

// receive writes a response body to the partially downloaded file. It starts at the offset `have`,
// which is the number of bytes already downloaded. If the file's size is not known yet, receive
// assumes that the file ends where the body ends.
func (e *fileInfo) receive(body io.Reader, partial string, have int64, progress func(int64)) error {
	f, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(have); err != nil {
		return err
	}
	if e.size >= 0 {
		body = io.LimitReader(body, e.size-have)
	}
	for buffer := make([]byte, 256<<10); have != e.size; {
		n, readErr := body.Read(buffer)
		if err := e.checkSize(have + int64(n)); err != nil {
			return err
		}
		if _, err := f.WriteAt(buffer[:n], have); err != nil {
			return err
		}
		have += int64(n)
		progress(have)
		if e.size < 0 && errors.Is(readErr, io.EOF) {
			e.size = have
		}
		if readErr != nil && have != e.size {
			return fmt.Errorf("%w: %w", errInterrupted, readErr)
		}
	}
	return f.Sync()
}

// sizeOf returns the size of a file, or 0 if it does not exist.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
