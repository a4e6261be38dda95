package inference

import (
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"weak"

	"choir.example/node/internal/nodetest"
)

func TestRequestsStayWithinTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := toyServer(t)
		s.bodies, s.batches = newMemoryLimiters(256 << 10)
		rows := func(n int) string {
			return `{"inputs":[{"name":"age","data":[` + strings.Repeat("30,", n-1) + `30]}]}`
		}
		for body, say := range map[string]string{
			rows(4000):  "4000 rows, but this node has memory for",
			rows(20000): "more than this node's limit of 1MiB per request",
			nodetest.Request + strings.Repeat(" ", 1<<20): "more than this node's limit of 1MiB",
		} {
			w := ask(s.handler(), "POST", inferPath, body, nil)
			if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), say) {
				t.Errorf("%d %s, want %s", w.Code, w.Body, say)
			}
		}
		post := func(body string) chan int {
			code := make(chan int, 1)
			go func() { code <- ask(s.handler(), "POST", inferPath, body, nil).Code }()
			synctest.Wait()
			return code
		}
		padded := nodetest.Request + strings.Repeat(" ", smallBody)
		done := s.bodies.acquire(s.bodies.bytes)
		large, small := post(padded), post(nodetest.Request)
		if len(large) > 0 || <-small != http.StatusOK {
			t.Error("only a large body must wait for other bodies")
		}
		done()
		if code := <-large; code != http.StatusOK {
			t.Errorf("after its wait: %d", code)
		}
		<-post(rows(2))                           // this request fails because columns are missing
		done = s.batches.acquire(s.batches.bytes) // all batches have released their memory
		if small = post(nodetest.Request); len(small) > 0 {
			t.Error("a batch does not wait for the others")
		}
		done()
		<-small
	})
}

// Predictions are remembered for a day, during which many releases may be installed.
func TestRememberedPredictionsKeepNoWeights(t *testing.T) {
	s, m := toyServer(t)
	old := weak.Make(&m.Params[0])
	w := ask(s.handler(), "POST", inferPath, nodetest.Request, nil)
	if len(s.recent.byID) != 1 {
		t.Fatal(w.Body)
	}
	s.Swap(nodetest.Model(t, "toy", 2), 2, [32]byte{2})
	for range 3 { // pools keep their content for two collections
		runtime.GC()
	}
	if old.Value() != nil {
		t.Error("the weights of a replaced release stay in memory")
	}
	runtime.KeepAlive(s)
}

func TestRecommendersShareTheirHistoryRows(t *testing.T) {
	s := shopServer(t)
	s.deps.HistoryRows = func() int { return 1000 }
	m, _ := s.Model("toy")
	second := *m
	second.Name = "second"
	for version := range uint64(2) { // a new release does not count as another recommender
		s.Swap(&second, version+1, [32]byte{})
	}
	for name, r := range s.models() {
		if r.histories.limit != 500 {
			t.Errorf("%s has the histories of %d rows", name, r.histories.limit)
		}
	}
}
