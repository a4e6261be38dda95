package inference

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
)

// ten is a prediction request for ten rows.
var ten = fmt.Sprintf(`{"inputs":[{"name":"age","datatype":"INT32","shape":[10],"data":[%[1]s]},
	{"name":"income","datatype":"FP64","shape":[10],"data":[%[1]s]}]}`, "30"+strings.Repeat(",30", 9))

// While a canary is running, a node collects statistics only for the release of that model that it
// serves.
func TestServings(t *testing.T) {
	s := answeringServer(t)
	version, _ := s.Version("toy")
	counts := func(canary, version uint64, requests, failed, examples int64) {
		t.Helper()
		got := s.Servings()
		if len(got) != 1 || got[0].Canary != canary || got[0].Version != version ||
			got[0].Requests != requests || got[0].Failed != failed || got[0].Examples != examples {
			t.Fatalf("%+v, want canary %d, version %d, %d requests, %d failed, %d examples",
				got, canary, version, requests, failed, examples)
		}
		var answers int64
		for _, n := range got[0].Latency {
			answers += n
		}
		if answers != requests-failed {
			t.Fatalf("%d latencies of %d answers", answers, requests-failed)
		}
	}
	predictionOf(t, s, ten)
	if got := s.Servings(); len(got) > 0 {
		t.Fatalf("counted without a canary: %+v", got)
	}
	s.Measure(map[string]uint64{"toy": 9, "other": 2})
	id, old := predictionOf(t, s, ten), predictionOf(t, s, nodetest.Request)
	ask(s.handler(), "POST", inferPath, "{}", nil)
	ask(s.handler(), "POST", "/v2/models/none/infer", ten, nil)
	counts(9, version, 3, 1, 0)

	outcome := func(id string, rows int) {
		t.Helper()
		w := ask(s.handler(), "POST", feedbackPath, fmt.Sprintf(`{"prediction_id":%q,"outcome":[true%s]}`,
			id, strings.Repeat(",true", rows-1)), s.token.show)
		if w.Code != 200 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
	}
	outcome(predictionOf(t, s, nodetest.Request), 2)
	counts(9, version, 4, 1, 0) // with only two outcomes, individual ones could be inferred
	outcome(id, 10)
	counts(9, version, 4, 1, 12)
	if got := s.Servings()[0]; got.Correct != 0 && got.Correct != 12 && got.Loss == 0 {
		t.Errorf("%+v", got)
	}

	s.Measure(map[string]uint64{"toy": 9})
	counts(9, version, 4, 1, 12)
	s.Swap(nodetest.Model(t, "toy", 2), version+1, [32]byte{})
	outcome(old, 2) // the previous release made this prediction
	predictionOf(t, s, ten)
	counts(9, version+1, 1, 0, 0)
	s.Measure(map[string]uint64{"toy": 10})
	counts(10, version+1, 0, 0, 0)
	s.Measure(nil)
	if len(s.Servings()) > 0 {
		t.Error("it goes on counting after the canary")
	}
}

// A poll reads the serving statistics while another goroutine carries out a recall.
func TestServingsDuringRecalls(t *testing.T) {
	s := answeringServer(t)
	m, version := s.Model("toy")
	s.Measure(map[string]uint64{"toy": 9})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 2000 {
			s.Recall(&audit.Order{Action: audit.OrderRecall, Model: "toy", Version: version})
			s.Swap(m, version, [32]byte{})
		}
	}()
	for {
		if got := s.Servings(); len(got) > 1 {
			t.Fatalf("%+v", got)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}
