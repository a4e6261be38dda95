package internal_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/hub"
)

// withoutSize makes the hub serve a file itself. HEAD responses omit the size, and GET requests go
// to get.
func (m *mirror) withoutSize(file string, get http.HandlerFunc) {
	m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if path.Base(r.URL.Path) != file {
			return false
		}
		w.Header().Set("X-Repo-Commit", commit)
		w.Header().Set("Etag", fmt.Sprintf(`"%x"`, sha256.Sum256(m.files[file].Data)))
		if r.Method == http.MethodGet {
			m.note(&m.ranges, r.Header.Get("Range"))
			get(w, r)
		}
		return true
	}
}

func TestTheSizeMayComeWithTheFile(t *testing.T) {
	m := newMirror(t)
	body := string(m.files[weights].Data)
	for _, have := range []int{0, 1000, len(body)} {
		m.Cache, m.ranges = t.TempDir(), nil
		write(t, m.weightsBlob()+".choir.incomplete", body[:have])
		m.withoutSize(weights, m.whole)
		m.mustFetch(t)
		if len(m.ranges) != 1 || have > 0 && m.ranges[0] != fmt.Sprintf("bytes=%d-", have) {
			t.Errorf("with %d bytes, it asked for %q", have, m.ranges)
		}
	}
	m.Cache = t.TempDir()
	m.withoutSize(weights, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	m.mustFetch(t) // chunked, so no response states a size
}

func TestFilesWithoutASizeHaveLimits(t *testing.T) {
	for _, stated := range []bool{true, false} {
		m := newMirror(t)
		m.withoutSize("modules.json", func(w http.ResponseWriter, _ *http.Request) {
			if stated {
				w.Header().Set("Content-Length", fmt.Sprint(2<<20))
			}
			_, _ = w.Write(make([]byte, 2<<20))
		})
		err := m.mustFail(t, "the limit is 1 MiB")
		if errors.Is(err, hub.ErrUnreachable) || len(m.ranges) != 1 {
			t.Errorf("%v, after requests for %q", err, m.ranges)
		}
	}
}

// busy makes the hub reject its first requests with the given method.
func (m *mirror) busy(method string, times, code int, header string) {
	m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		if r.Method != method || times == 0 {
			return false
		}
		times--
		if key, value, found := strings.Cut(header, ": "); found {
			w.Header().Set(key, value)
		}
		w.WriteHeader(code)
		return true
	}
}

func TestABusyHubIsAskedAgain(t *testing.T) {
	for _, c := range []struct {
		times, code int
		header      string
		waits       []time.Duration // in seconds
		failure     string
	}{
		{1, 429, `RateLimit: "resolvers";r=0;t=55`, []time.Duration{55}, ""},
		{1, 503, `RateLimit: "resolvers";r=99;t=55`, []time.Duration{1}, ""},
		{2, 503, "Retry-After: 7", []time.Duration{7, 7}, ""},
		{2, 500, "Retry-After: -3", []time.Duration{1, 2}, ""},
		{1, 503, "Retry-After: Mon, 01 Jan 1990 00:00:00 GMT", []time.Duration{1}, ""},
		{1, 503, "Retry-After: Mon, 01 Jan 2190 00:00:00 GMT", nil, "try again in"},
		{1, 429, "Retry-After: 999999999", nil, "try again in"},
		{1, 429, "Retry-After: 99999999999999999999", []time.Duration{1}, ""},
		{3, 429, "Retry-After: 300", []time.Duration{300, 300}, "try again in 5m0s"},
		{6, 502, "", []time.Duration{1, 2, 4, 8, 16}, "502"},
		{1, 400, "", nil, "400"},
	} {
		for _, method := range []string{http.MethodHead, http.MethodGet} {
			m := newMirror(t)
			m.busy(method, c.times, c.code, c.header)
			if c.failure == "" {
				m.mustFetch(t)
			} else if err := m.mustFail(t, c.failure); !errors.Is(err, hub.ErrUnreachable) {
				t.Error(err)
			}
			inSeconds := func(got, want time.Duration) bool { return got == want*time.Second }
			if !slices.EqualFunc(m.waits, c.waits, inSeconds) {
				t.Errorf("%s, %d, %s: waited %v, want %d seconds", method, c.code, c.header, m.waits,
					c.waits)
			}
		}
	}
}

func TestAResetConnectionIsRetried(t *testing.T) {
	for _, method := range []string{http.MethodHead, http.MethodGet} {
		m := newMirror(t)
		var reset atomic.Bool
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			// net/http itself repeats a request that fails on a reused connection.
			w.Header().Set("Connection", "close")
			if r.Method != method || reset.Swap(true) {
				return false
			}
			conn, _, err := http.NewResponseController(w).Hijack()
			if err == nil {
				err = errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close())
			}
			if err != nil {
				t.Error(err)
			}
			return true
		}
		m.mustFetch(t)
		if !slices.Equal(m.waits, []time.Duration{time.Second}) {
			t.Errorf("%s: waited %v, want 1s", method, m.waits)
		}
	}
}

// sendPart promises the rest of the weights, but sends only n bytes of them.
func (m *mirror) sendPart(w http.ResponseWriter, r *http.Request, n int) {
	whole := httptest.NewRecorder()
	m.whole(whole, r)
	maps.Copy(w.Header(), whole.Header())
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Next(n))
}

func TestABrokenBodyIsResumed(t *testing.T) {
	for _, c := range []struct {
		parts   []int           // bytes that the first responses deliver
		waits   []time.Duration // in seconds
		last    string          // the last range requested
		failure string
	}{
		{[]int{100, 100, 100, 100, 100, 100, 100}, nil, "bytes=700-", ""},
		{[]int{0}, []time.Duration{1}, "", ""},
		{[]int{100, 0, 0, 100, 0}, []time.Duration{1, 2, 1}, "bytes=200-", ""},
		{[]int{0, 0, 0, 0, 0, 0}, []time.Duration{1, 2, 4, 8, 16}, "", "interrupted"},
	} {
		m := newMirror(t)
		var requests atomic.Int64
		m.serve = func(w http.ResponseWriter, r *http.Request) {
			if i := int(requests.Add(1)) - 1; i < len(c.parts) {
				m.sendPart(w, r, c.parts[i])
			} else {
				m.whole(w, r)
			}
		}
		if c.failure == "" {
			m.mustFetch(t)
		} else {
			m.mustFail(t, c.failure)
		}
		inSeconds := func(got, want time.Duration) bool { return got == want*time.Second }
		if !slices.EqualFunc(m.waits, c.waits, inSeconds) || m.ranges[len(m.ranges)-1] != c.last {
			t.Errorf("parts of %d bytes: waited %v, and asked for %q", c.parts, m.waits, m.ranges)
		}
	}
}

func TestADownloadOutlastsAShortOutage(t *testing.T) {
	m := newMirror(t)
	closed := httptest.NewServer(nil)
	closed.Close()
	var requests atomic.Int64
	m.serve = func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			m.sendPart(w, r, 100)
		case 2, 3:
			http.Redirect(w, r, closed.URL, http.StatusFound)
		default:
			m.whole(w, r)
		}
	}
	m.mustFetch(t)
	if want := []time.Duration{time.Second, 2 * time.Second}; !slices.Equal(m.waits, want) {
		t.Errorf("waited %v, want %v", m.waits, want)
	}
}

func TestAnUnreachableHubIsNotRetried(t *testing.T) {
	m := newMirror(t)
	closed := httptest.NewServer(nil)
	closed.Close()
	m.Endpoint = closed.URL
	if _, err := m.fetch(t); !errors.Is(err, hub.ErrUnreachable) || len(m.waits) > 0 {
		t.Errorf("%v, after waiting %v", err, m.waits)
	}
}

func TestCancellingEndsAWait(t *testing.T) {
	m := newMirror(t)
	m.busy(http.MethodHead, 1, http.StatusTooManyRequests, "Retry-After: 500")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m.BeforeRetry = func(time.Duration, error) time.Duration {
		cancel()
		return 24 * time.Hour
	}
	if _, err := hub.Fetch(ctx, m.Config, name, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("%v, want %v", err, context.Canceled)
	}
}
