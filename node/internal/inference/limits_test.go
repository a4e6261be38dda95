package inference

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"

	"choir.example/internal/predict/predictor"
	"choir.example/node/internal/nodetest"

	"google.golang.org/grpc/credentials/insecure"
)

func TestListsAndTextsAreBounded(t *testing.T) {
	s := newBrowsingShop(t)
	const tooMany = "the list has 500000 items; expected at most 262144"
	words := strings.Repeat("i1 ", 500_000)
	array := "[" + strings.Repeat(`"i1",`, 499_999) + `"i1"]`
	for _, c := range []struct{ inputs, parameters, want string }{
		{"history=" + words, "", "input history: " + tooMany},
		{"history=" + array, "", "input history: " + tooMany},
		{"term=" + words, "", "input term: the text has 1500000 bytes; expected at most 1048576"},
		{"history=i1", `"exclude":` + array, "parameter exclude: " + tooMany},
		{"history=i1", `"candidates":"` + words + `"`, "parameter candidates: " + tooMany},
		{"history=i1", `"rerank":` + array, "parameter rerank: " + tooMany},
		{strings.Repeat("term=a&", predictor.MaxInputs) + "term=a", "", "8193 inputs"},
	} {
		w := s.request(c.inputs, c.parameters)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%d %.200s; want %s", w.Code, w.Body, c.want)
		}
	}

	served, client := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0",
		RequireToken: new(false)},
		insecure.NewCredentials())
	served.current.Store(s.current.Load())
	nodetest.WantError(t, client.ask(t.Context(), t, "ModelInfer", fmt.Sprintf(`{"modelName":"toy",
		"inputs":[{"name":"history","datatype":"BYTES","shape":[1],"contents":{"bytesContents":[%q]}}]}`,
		base64.StdEncoding.EncodeToString([]byte(words))), new(struct{})), tooMany)
}

// Copying the past for each of these items would allocate gigabytes.
func TestALongHistoryIsTrimmedFirst(t *testing.T) {
	s := newBrowsingShop(t)
	newest := strings.Repeat("i2 ", 49) + "i4"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	long := s.ranking("history="+strings.Repeat("i8 ", 20_000)+newest, "")
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 100<<20 {
		t.Errorf("the request allocated %d MiB", allocated>>20)
	}
	if short := s.ranking("history="+newest, ""); long != short {
		t.Errorf("got %s, want %s", long, short)
	}
}

// readerFunc is a request body.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func TestBodiesAreReadBeforeTheScoringLock(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	for _, route := range []string{"forecast", "scores", "skew"} {
		read := false
		ask(s.handler(), "POST", "/v2/models/toy/"+route, "", func(r *http.Request) {
			s.token.show(r)
			r.Body = io.NopCloser(readerFunc(func([]byte) (int, error) {
				read = true
				if s.scoring.TryAcquire(1) {
					s.scoring.Release(1)
				} else {
					t.Errorf("%s: a slow upload would block other batches", route)
				}
				return 0, io.EOF
			}))
		})
		if !read {
			t.Errorf("%s: the body was not read", route)
		}
	}
}

func TestWorkStopsWhenTheClientHasLeft(t *testing.T) {
	left, cancel := context.WithCancel(t.Context())
	cancel()
	s, _ := toyServer(t)
	s.Measure(map[string]uint64{"toy": 7})
	s.handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(left, "POST",
		"http://localhost"+inferPath, strings.NewReader(nodetest.Request)))
	if len(s.recent.byID) != 0 || s.Servings()[0].Requests != 0 {
		t.Errorf("%d predictions were made, and %+v counted", len(s.recent.byID), s.Servings())
	}
	s.scoring.TryAcquire(1) // another batch is running
	if s.exclusively(left, func() error { return nil }) == nil {
		t.Error("a batch ran")
	}

	// The client leaves after the request has passed the first check.
	shop := newBrowsingShop(t)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	shop.deps.Rand = readerFunc(func(b []byte) (int, error) { leave(); return len(b), nil })
	w := httptest.NewRecorder()
	shop.handler().ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST",
		"http://localhost"+inferPath, strings.NewReader(offerRequest("history=i1", ""))))
	if w.Code != http.StatusRequestTimeout {
		t.Errorf("the items were ranked: %d %s", w.Code, w.Body)
	}
}
