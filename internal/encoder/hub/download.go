package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
)

// entry is what the hub says of a file.
type entry struct {
	file, commit, hash string
	size               int64
}

// newClient returns a client that sends the token only to the scheme, host and port of the first
// request. Go's own rule also trusts other ports and subdomains.
func newClient() *http.Client {
	return &http.Client{CheckRedirect: func(next *http.Request, via []*http.Request) error {
		if first := via[0].URL; next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
			next.Header.Del("Authorization")
		}
		switch {
		case next.Method == http.MethodHead && next.Response.Header.Get("X-Linked-Size") != "":
			return http.ErrUseLastResponse // this answer describes the file; its storage does not
		case len(via) >= 10:
			return errors.New("too many redirects")
		}
		return nil
	}}
}

func (m *model) request(
	ctx context.Context, method, file string, from int64,
) (*http.Response, error) {
	address, err := url.JoinPath(m.Endpoint, m.name, "resolve", cmp.Or(m.commit, "main"), file)
	if err != nil {
		return nil, errors.New("HF_ENDPOINT is no address")
	}
	r, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("User-Agent", "choir")
	r.Header.Set("Accept-Encoding", "identity")
	if m.Token != "" {
		r.Header.Set("Authorization", "Bearer "+m.Token)
	}
	if from > 0 {
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-", from))
	}
	answer, err := m.client.Do(r)
	var failed *url.Error
	if errors.As(err, &failed) {
		err = failed.Err // the address of a redirect may be signed, and is long
	}
	return answer, err
}

// ask returns a file's entry. The error is fs.ErrNotExist if the model has no such file.
func (m *model) ask(ctx context.Context, file string) (entry, error) {
	ctx, cancel := context.WithTimeout(ctx, m.Patience)
	defer cancel()
	answer, err := m.request(ctx, http.MethodHead, file, 0)
	if err != nil {
		return entry{}, fmt.Errorf("%w of %s: %w", ErrUnreachable, file, err)
	}
	answer.Body.Close()
	switch code := answer.StatusCode; {
	case code == http.StatusNotFound && m.commit != "" && // and not the revision or the model
		cmp.Or(answer.Header.Get("X-Error-Code"), "EntryNotFound") == "EntryNotFound":
		return entry{}, &fs.PathError{Op: "fetch", Path: file, Err: fs.ErrNotExist}
	case code == http.StatusNotFound, code == http.StatusUnauthorized, code == http.StatusForbidden:
		return entry{}, fmt.Errorf("there is no such folder, and the hub has no such model or wants "+
			"an HF_TOKEN that may read it (%d %s)", code, http.StatusText(code))
	case code >= 400:
		return entry{}, fmt.Errorf("%w of %s: the hub answers %d %s", ErrUnreachable, file, code,
			http.StatusText(code))
	}
	return readEntry(file, answer)
}

func readEntry(file string, answer *http.Response) (entry, error) {
	e, h := entry{file: file, size: answer.ContentLength}, answer.Header
	e.hash = strings.Trim(strings.TrimPrefix(cmp.Or(h.Get("X-Linked-Etag"), h.Get("Etag")), "W/"), `"`)
	if linked, err := strconv.ParseInt(h.Get("X-Linked-Size"), 10, 64); err == nil {
		e.size = linked
	}
	for hop := answer; hop != nil && e.commit == ""; hop = hop.Request.Response {
		e.commit = hop.Header.Get("X-Repo-Commit")
	}
	switch {
	case !commitPattern.MatchString(e.commit) || !hashPattern.MatchString(e.hash) || e.size < 0:
		return e, fmt.Errorf("%w of %s: the answer lacks its commit, hash or size, so it is no hub's",
			ErrUnreachable, file)
	case e.size > limitOf(file):
		return e, fmt.Errorf("its %s has %d MiB, want at most %d", file, e.size>>20, limitOf(file)>>20)
	}
	return e, nil
}

// download fetches a file to blob. It goes on after a broken connection as long as each try brings
// it further. What has come stays for the next call, unless the hash is wrong.
func (m *model) download(ctx context.Context, e entry, blob string) error {
	partial := blob + ".incomplete"
	for best := sizeOf(partial); best != e.size || !exists(partial); {
		err := m.resume(ctx, e, partial)
		have := sizeOf(partial)
		if have != e.size && have <= best || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err, io.ErrUnexpectedEOF)
		}
		best = have
	}
	hash, err := hashOf(partial, len(e.hash))
	if err != nil {
		return err
	}
	if hash != e.hash {
		return cmp.Or(os.Remove(partial), errors.New("it does not have the hash that the hub states"))
	}
	return os.Rename(partial, blob)
}

// resume appends to a partial file what one request brings.
func (m *model) resume(ctx context.Context, e entry, partial string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(m.Patience, func() { cancel(fmt.Errorf("no answer in %v", m.Patience)) })
	defer silence.Stop()
	have := sizeOf(partial)
	if have > e.size {
		have = 0
	}
	answer, err := m.request(ctx, http.MethodGet, e.file, have)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch code := answer.StatusCode; {
	case code == http.StatusOK:
		have = 0 // this server knows no ranges
	case code != http.StatusPartialContent:
		return fmt.Errorf("the hub answers %d %s", code, http.StatusText(code))
	}
	f, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(have); err != nil {
		return err
	}
	for buffer := make([]byte, 256<<10); have < e.size; {
		n, readErr := answer.Body.Read(buffer[:min(int64(len(buffer)), e.size-have)])
		if _, err := f.WriteAt(buffer[:n], have); err != nil {
			return err
		}
		have += int64(n)
		silence.Reset(m.Patience)
		m.progress(uint64(have), uint64(e.size))
		if readErr != nil && have < e.size {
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
