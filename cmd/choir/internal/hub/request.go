package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
)

// fileInfo holds the metadata that the hub reports for a file.
type fileInfo struct {
	file, commit, hash string
	size               int64 // negative if unknown
}

var errTooLarge = errors.New("is too large")

func (e *fileInfo) checkSize(size int64) error {
	if limit := maxBytesOf(e.file); size > limit {
		return fmt.Errorf("the model's %s %w; the limit is %d MiB", e.file, errTooLarge, limit>>20)
	}
	return nil
}

// newClient returns an HTTP client that protects the access token on redirects. It sends the token
// only to the scheme, host and port of the first request. Go's default policy would also send it to
// other ports and to subdomains.
func newClient(timeout time.Duration) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = (&net.Dialer{Timeout: timeout}).DialContext
	transport.ResponseHeaderTimeout = timeout
	redirect := func(next *http.Request, via []*http.Request) error {
		if first := via[0].URL; next.URL.Scheme != first.Scheme || next.URL.Host != first.Host {
			next.Header.Del("Authorization")
		}
		switch {
		case next.Method == http.MethodHead && next.Response.Header.Get("X-Linked-Size") != "":
			// Do not follow this redirect. The redirect response has the file's metadata in its
			// headers, and the response from the new location would not.
			return http.ErrUseLastResponse
		case len(via) >= 10:
			return errors.New("stopped after 10 redirects") // retryablehttp recognises this text
		}
		return nil
	}
	return &http.Client{Transport: transport, CheckRedirect: redirect}
}

func (m *cachedModel) request(
	ctx context.Context, method, file string, from int64,
) (*http.Response, error) {
	revision := url.PathEscape(cmp.Or(m.commit, m.revision))
	address, err := url.JoinPath(m.Endpoint, m.name, "resolve", revision, file)
	if err != nil {
		return nil, errors.New("HF_ENDPOINT is not a valid URL")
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
	return m.send(r)
}

// statusError describes an HTTP response with an unexpected status code.
func statusError(code int) error {
	return fmt.Errorf("the hub returned %d %s", code, http.StatusText(code))
}

// stat requests a file's metadata from the hub. The error matches fs.ErrNotExist if the model has
// no such file.
func (m *cachedModel) stat(ctx context.Context, file string) (fileInfo, error) {
	resp, err := m.head(ctx, file)
	if err != nil {
		return fileInfo{}, fmt.Errorf("%w for %s: %w", ErrUnreachable, file, err)
	}
	switch code := resp.StatusCode; {
	// The model and the revision exist, but they have no such file.
	case code == http.StatusNotFound && m.hasSnapshot() &&
		cmp.Or(resp.Header.Get("X-Error-Code"), "EntryNotFound") == "EntryNotFound":
		return fileInfo{}, &fs.PathError{Op: "fetch", Path: file, Err: fs.ErrNotExist}
	case code >= 400:
		if err := m.loadToken(code); err != nil {
			return fileInfo{}, err
		}
		return m.stat(ctx, file)
	}
	e, err := parseFileInfo(file, resp)
	if err == nil && m.commit != "" && e.commit != m.commit {
		err = fmt.Errorf("%w for %s: the hub returned revision %.12s; expected %.12s", ErrUnreachable,
			file, e.commit, m.commit)
	}
	return e, err
}

// head sends a HEAD request for a file. Status 401, 403 and 404 are returned as responses, and
// other error statuses as errors.
func (m *cachedModel) head(ctx context.Context, file string) (*http.Response, error) {
	resp, err := m.request(ctx, http.MethodHead, file, 0)
	if err != nil {
		return nil, err
	}
	resp.Body.Close()
	switch code := resp.StatusCode; {
	case code == http.StatusNotFound, code == http.StatusUnauthorized, code == http.StatusForbidden:
	case code >= 400:
		return nil, statusError(code)
	}
	return resp, nil
}

// loadToken reads the access token from TokenFile after the hub has rejected a request. If there is
// no new token to try, it returns an error that describes the rejection.
//
// The token is loaded this late so that it is not sent for public models. A mirror of public models
// then never sees the token, and an expired token cannot block their download.
func (m *cachedModel) loadToken(code int) error {
	if m.Token == "" && m.TokenFile != "" {
		token, err := os.ReadFile(m.TokenFile)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read the Hugging Face token: %w", err)
		}
		m.Token = strings.TrimSpace(string(token))
		if m.Token != "" {
			return nil
		}
	}
	return fmt.Errorf("the model was not found in a local directory or on the hub at revision "+
		"%.40s; check the name, and if the model is private or gated, set HF_TOKEN to a token with "+
		"access to it (%d %s)",
		cmp.Or(m.commit, m.revision), code,
		http.StatusText(code))
}

func parseFileInfo(file string, resp *http.Response) (fileInfo, error) {
	e, h := fileInfo{file: file, size: resp.ContentLength}, resp.Header
	e.hash = strings.Trim(strings.TrimPrefix(cmp.Or(h.Get("X-Linked-Etag"), h.Get("Etag")), "W/"), `"`)
	if linked, err := strconv.ParseInt(h.Get("X-Linked-Size"), 10, 64); err == nil {
		e.size = linked
	}
	// Treat a reported size of 0 as unknown, because an encoder's files are never empty. A proxy
	// may have reported the length of the empty HEAD response instead of the file's length.
	if e.size == 0 {
		e.size = -1
	}
	for hop := resp; hop != nil && e.commit == ""; hop = hop.Request.Response {
		e.commit = hop.Header.Get("X-Repo-Commit")
	}
	if !commitPattern.MatchString(e.commit) || !hashPattern.MatchString(e.hash) {
		return e, fmt.Errorf("%w for %s: the response has no commit or file hash, so the server is not "+
			"a model hub", ErrUnreachable, file)
	}
	return e, e.checkSize(e.size)
}
