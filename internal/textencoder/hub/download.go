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

// download fetches a file to a path. It goes on after a broken connection as long as each try
// brings it further. What has come stays for the next call, unless the hash is wrong.
func (m *cachedModel) download(ctx context.Context, e fileInfo, path string) error {
	// HASH.incomplete belongs to Python.
	partial := filepath.Join(m.dir, "blobs", e.hash+".choir.incomplete")
	isComplete := func() bool { return exists(partial) && sizeOf(partial) == e.size }
	for best := sizeOf(partial); !isComplete(); best = sizeOf(partial) {
		err := m.retry(ctx, func() error { return m.resume(ctx, &e, partial) })
		stuck := !isComplete() && sizeOf(partial) <= best
		if stuck || ctx.Err() != nil || errors.Is(err, errTooLarge) {
			return cmp.Or(ctx.Err(), err, io.ErrUnexpectedEOF)
		}
	}
	hash, err := hashOf(partial, len(e.hash))
	if err != nil {
		return err
	}
	if hash != e.hash {
		return cmp.Or(os.Remove(partial), errors.New("it does not have the hash that the hub states"))
	}
	if exists(path) { // another program did not see the lock
		return os.Remove(partial)
	}
	return os.Rename(partial, path)
}

// resume appends to a partial file what one request brings. It sets an unknown size.
func (m *cachedModel) resume(ctx context.Context, e *fileInfo, partial string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(m.IdleTimeout,
		func() { cancel(fmt.Errorf("no answer in %v", m.IdleTimeout)) })
	defer silence.Stop()
	have := sizeOf(partial)
	if e.size >= 0 && have > e.size {
		have = 0
	}
	resp, err := m.request(ctx, http.MethodGet, e.file, have)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch code := resp.StatusCode; {
	case code == http.StatusOK:
		have = 0 // this server knows no ranges
	case code == http.StatusRequestedRangeNotSatisfiable && e.size < 0:
		e.size = have // nothing is missing, if the hash agrees
		return nil
	case code != http.StatusPartialContent:
		return &statusError{code, resp.Header}
	}
	if e.size < 0 && resp.ContentLength >= 0 {
		if err := cmp.Or(e.checkSize(resp.ContentLength), // the sum could overflow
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

// receive writes a body to a partial file, after the bytes that it has. A file of unknown size ends
// with the body.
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
			return readErr
		}
	}
	return f.Sync()
}

// sizeOf returns 0 if there is no such file.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}
