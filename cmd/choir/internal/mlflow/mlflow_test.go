package mlflow

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// faulty is a fake MLflow server with one run. It injects failures that a real server cannot
// produce on demand. The tests in cmd/choir use a real server.
type faulty struct {
	// fault runs after a request has taken effect, and may replace the response.
	fault   func(*http.Request) (*http.Response, error)
	created int
	status  Status
	metrics []metric
}

func reply(status int, body string) *http.Response {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}
}

func (f *faulty) RoundTrip(req *http.Request) (*http.Response, error) {
	var body struct {
		Metrics []metric
		Status  Status
	}
	_ = json.NewDecoder(req.Body).Decode(&body) // a GET request has no body
	switch path.Base(req.URL.Path) {
	case "create":
		f.created, f.status = f.created+1, running
	case "log-batch":
		f.metrics = append(f.metrics, body.Metrics...)
	case "update":
		f.status = body.Status
	}
	if resp, err := f.fault(req); resp != nil || err != nil {
		return resp, err
	}
	run := object{"info": object{"run_id": "r", "status": f.status},
		"data": object{"metrics": f.metrics}}
	text, err := json.Marshal(object{"run": run, "runs": slices.Repeat([]object{run}, f.created)})
	return reply(http.StatusOK, string(text)), err
}

// train reports rounds that take one second each. It returns the printed messages and how long End
// took.
func train(t *testing.T, url string, f *faulty, rounds int) (string, time.Duration) {
	s, err := Flag{&url}.Server()
	if err != nil {
		t.Fatal(err)
	}
	s.client.Transport = f
	var stderr strings.Builder
	r, start := s.Start("name", "identity", &stderr), time.Now()
	for round := range rounds {
		time.Sleep(time.Second)
		r.Metrics("loss", int64(round), time.Now(), 0.5)
		r.Metrics("auc", int64(round), time.Now(), math.NaN())
	}
	if took := time.Since(start); took != time.Duration(rounds)*time.Second {
		t.Errorf("%d rounds took %v", rounds, took)
	}
	start = time.Now()
	r.End(Finished)
	return stderr.String(), time.Since(start)
}

func TestAServerThatHangsDelaysNoRound(t *testing.T) {
	hangs := func(req *http.Request) (*http.Response, error) {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	for rounds, limit := range map[int]time.Duration{1: responseTimeout, 10: minEndWait,
		33:  minEndWait,
		100: minEndWait} {
		synctest.Test(t, func(t *testing.T) {
			said, took := train(t, "http://tracker.invalid", &faulty{fault: hangs}, rounds)
			if took > limit || !strings.Contains(said, "is missing some or all") ||
				!strings.Contains(said, "--resume") {
				t.Errorf("after %d rounds the end took %v: %s", rounds, took, said)
			}
		})
	}
}

func TestLostAnswersDoubleNothing(t *testing.T) {
	for lost := range 12 {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			f := &faulty{fault: func(*http.Request) (*http.Response, error) {
				calls++
				if calls == lost+1 || calls == lost+3 {
					return nil, errors.New("reset")
				}
				return nil, nil
			}}
			said, _ := train(t, "http://tracker.invalid", f, 40)
			if f.created != 1 || len(f.metrics) != 40 || f.status != Finished ||
				strings.Count(said, "warning") != 1 || !strings.Contains(said, "reported to MLflow") {
				t.Errorf("%d: %d runs, %d metrics, %s: %s", lost, f.created, len(f.metrics), f.status, said)
			}
		})
	}
}

func TestTheEndSurvivesOneError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := false
		f := &faulty{fault: func(r *http.Request) (*http.Response, error) {
			if path.Base(r.URL.Path) == "update" && !failed {
				failed = true
				return reply(http.StatusBadGateway, ""), nil
			}
			return nil, nil
		}}
		said, _ := train(t, "http://tracker.invalid", f, 2)
		if !failed || !strings.HasPrefix(said, "reported to MLflow") || len(f.metrics) != 2 {
			t.Errorf("%d metrics: %s", len(f.metrics), said)
		}
	})
}

func TestCredentialsAreSentAndNeverPrinted(t *testing.T) {
	const basic = "Basic YWRhOnNlY3JldA==" // ada:secret
	ownHome(t)
	for _, c := range []struct{ url, user, password, token, want string }{
		{"http://tracker.invalid", "", "", "", ""},
		{"http://tracker.invalid", "", "", "secret\n", "Bearer secret"},
		{"http://tracker.invalid", "ada", "secret", "other", basic},
		{"http://ada:secret@tracker.invalid/", "", "", "", basic},
	} {
		t.Setenv("MLFLOW_TRACKING_USERNAME", c.user)
		t.Setenv("MLFLOW_TRACKING_PASSWORD", c.password)
		t.Setenv("MLFLOW_TRACKING_TOKEN", c.token)
		synctest.Test(t, func(t *testing.T) {
			said, took := train(t, c.url, &faulty{fault: func(r *http.Request) (*http.Response, error) {
				if got := r.Header.Get("Authorization"); got != c.want {
					t.Errorf("sent %q, want %q", got, c.want)
				}
				return reply(http.StatusUnauthorized, `{"message": "secret is wrong"}`), nil
			}}, 3)
			if strings.Contains(said, "secret") || !strings.Contains(said, "401") || took > 0 {
				t.Errorf("after %v: %s", took, said)
			}
		})
	}
	for _, url := range []string{"ada:secret@x", "http://ada:secret%@x", "http://ada:1/secret@x",
		"http://x?token=secret", "file:///secret", "http://", ""} {
		if _, err := (Flag{&url}).Server(); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// A server without workspaces ignores the workspace header, so the run would be visible outside its
// workspace.
func TestAServerWithoutWorkspacesGetsNoRun(t *testing.T) {
	t.Setenv("MLFLOW_WORKSPACE", "risk")
	for _, status := range []int{http.StatusNotFound, http.StatusOK} {
		synctest.Test(t, func(t *testing.T) {
			f := &faulty{fault: func(r *http.Request) (*http.Response, error) {
				if strings.HasPrefix(r.URL.Path, "/api/3.0/") {
					return reply(status, `{"workspaces_enabled": false}`), nil
				}
				return nil, nil
			}}
			said, _ := train(t, "http://tracker.invalid", f, 2)
			if f.created != 0 || !strings.Contains(said, "--enable-workspaces") {
				t.Errorf("%d runs: %s", f.created, said)
			}
		})
	}
}

func TestFlatten(t *testing.T) {
	got := flatten("", object{"a": object{"b@5": uint64(math.MaxUint64), "c": []int{1, 2}, "d": nil,
		"e": ""}, "x/../y": "null", "z": strings.Repeat("é", 300)})
	want := fmt.Sprintf("[{a.b_5 18446744073709551615} {a.c [1,2]} {x____y null} {z %s…}]",
		strings.Repeat("é", 248))
	if fmt.Sprint(got) != want {
		t.Error(got)
	}
}
