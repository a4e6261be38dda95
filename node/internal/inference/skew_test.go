package inference

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
)

func TestSkewCheck(t *testing.T) {
	s, _ := toyServer(t)
	s.Measure(map[string]uint64{"toy": 7})
	s.token = "secret"
	reads := 0
	s.deps.TrainingSample = func(*model.Model) []schemas.Row { reads++; return nil }
	var sample schemas.Row // member is always true
	for i := range 100 {
		sample = append(sample, float64(20+i%40), float64(100+i), float64(i%3), 1)
	}
	check := func(id string, values schemas.Row, header func(*http.Request)) int {
		body := scoring.EncodeRequest(scoring.Request{Model: id}, []schemas.Row{values})
		return ask(s.handler(), "POST", "/v2/models/toy/skew", string(body), header).Code
	}
	id := describedScoring(t, s).Shared
	if code := check(id, sample, nil); code != http.StatusOK || reads != 0 {
		t.Errorf("without the token: code %d, %d reads of stored rows", code, reads)
	}
	if code := check(id, sample, s.token.show); code != http.StatusOK || reads != 1 {
		t.Errorf("with the token: code %d, %d reads of stored rows", code, reads)
	}
	if s.recent.next != 0 || s.WasAsked("toy") || s.Servings()[0].Requests != 0 {
		t.Errorf("%d predictions are remembered, and %+v counted", s.recent.next, s.Servings())
	}
	if short, old := check(id, sample[1:], nil), check("old", sample, nil); short !=
		http.StatusBadRequest || old != http.StatusConflict {
		t.Errorf("code %d for a short sample, %d for another release", short, old)
	}
}

// The two rows of each request have different colours.
func TestTheSampleOfRequestsHasNoStride(t *testing.T) {
	s, m := toyServer(t)
	const request = `{"inputs":[{"name":"income","datatype":"FP64","shape":[2],"data":[1,2]},
		{"name":"colour","datatype":"BYTES","shape":[2],"data":["red","COLOUR"]}]}`
	for i := range 200 {
		colour := []string{"green", "blue"}[i%2]
		ask(s.handler(), "POST", inferPath, strings.Replace(request, "COLOUR", colour, 1), nil)
	}
	got := s.Asked(m, []int{2}, 50, 101).Values
	if colours := slices.Compact(slices.Sorted(slices.Values(got))); len(got) != 101 ||
		len(colours) != 3 {
		t.Errorf("%d rows with the colours %v", len(got), colours)
	}
}
