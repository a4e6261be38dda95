package inference

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/predict/scoring"
	"choir.example/node/internal/storetest"
)

// januaryLines has 30 days on which tea sells 18 to 22.
func januaryLines() (lines string) {
	for day := 1; day <= 30; day++ {
		lines += fmt.Sprintf("tea,2024-01-%02d,no,%d\n", day, 18+day*day%5)
	}
	return lines
}

func askForecast(t *testing.T, s *Server, query string) (f scoring.Forecast) {
	t.Helper()
	w := ask(s.handler(), "GET", "/v2/models/toy/forecast"+query, "", s.token.show)
	if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil || len(f.Series) == 0 {
		t.Fatalf("%s: %d %s", query, w.Code, w.Body)
	}
	return f
}

// askTea returns the kind of answer, and the value and interval for tea on the next day. It
// accepts a forecast without earlier sales.
func askTea(t *testing.T, s *Server, answer string) (kind string, numbers []float32) {
	t.Helper()
	w := ask(s.handler(), "POST", inferPath, `{"parameters":{"answer":"`+answer+`","as_is":true},
		"inputs":[{"name":"item","datatype":"BYTES","shape":[1],"data":["tea"]}]}`, s.token.show)
	var reply struct {
		Parameters map[string]string
		Outputs    []struct{ Data []float32 }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil || len(reply.Outputs) != 2 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return reply.Parameters["answer"], slices.Concat(reply.Outputs[0].Data, reply.Outputs[1].Data)
}

// scoreTea is askTea for the scoring of a file.
func scoreTea(t *testing.T, s *Server, answer string) []float32 {
	t.Helper()
	const path = "/v2/models/toy/scores"
	var about scoring.Model
	w := ask(s.handler(), "GET", path, "", s.token.show)
	if err := json.Unmarshal(w.Body.Bytes(), &about); err != nil {
		t.Fatal(err)
	}
	row := slices.Repeat(schemas.Row{math.NaN()}, about.Schema.Values())
	from, to := about.Schema.Place("item")
	if err := schemas.FromText(&about.Schema.Columns[0], "tea", row[from:to]); err != nil {
		t.Fatal(err)
	}
	id := map[string]string{sharedAnswer: about.Shared, personalAnswer: about.Personal}[answer]
	body := scoring.EncodeRequest(scoring.Request{Model: id}, []schemas.Row{row})
	w = ask(s.handler(), "POST", path, string(body), s.token.show)
	a, err := scoring.DecodePredictions(w.Body.Bytes(), 1)
	if err != nil {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	var series scoring.Series
	series.Add(a, 0)
	return slices.Concat(series.Value, series.Low, series.High)
}

// The untrained model is far off, so only the mix can be near 20.
func TestAllPathsServeTheMix(t *testing.T) {
	for _, loss := range []string{"squared", "window 0.1 0.9"} {
		s := answeringServer(t)
		useForecastWithLoss(t, s, loss, januaryLines())
		for _, answer := range []string{personalAnswer, sharedAnswer} {
			f := askForecast(t, s, "?next=1&answer="+answer)
			want := slices.Concat(f.Series[0].Value, f.Series[0].Low, f.Series[0].High)
			mixed := answer == personalAnswer
			if len(want) != 3 || f.Answer != answer || (f.Weights != nil) != mixed ||
				(want[0] > 18 && want[0] < 22) != mixed || mixed && !(want[1] < 20 && want[2] > 20) {
				t.Errorf("%s, %s: %+v", loss, answer, f)
			}
			if kind, got := askTea(t, s, answer); kind != answer || !slices.Equal(got, want) {
				t.Errorf("%s, %s: predicted %s %v, want %v", loss, answer, kind, got, want)
			}
			if got := scoreTea(t, s, answer); !slices.Equal(got, want) {
				t.Errorf("%s, %s: scored %v, want %v", loss, answer, got, want)
			}
		}
		w := ask(s.handler(), "GET", "/v2/models/toy", "", s.token.show)
		if strings.Count(w.Body.String(), `"name":"window","datatype":"FP64"`) != 1 {
			t.Errorf("%s: %s", loss, w.Body)
		}
	}
}

func TestWithoutTotalsTheModelServesAlone(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, "")
	kind, got := askTea(t, s, personalAnswer)
	_, want := askTea(t, s, sharedAnswer)
	if weights, err := s.MixWeights("toy"); kind != sharedAnswer || !slices.Equal(got, want) ||
		weights != nil || err != nil {
		t.Errorf("%s %v, want %v; weights %v, %v", kind, got, want, weights, err)
	}
}

func TestEncodedFeaturesGetNoInterval(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	n := s.models()["toy"].model.Network.Inputs()
	inputs := fmt.Sprintf(`"inputs":[{"name":"features","datatype":"FP32","shape":[1,%d],
		"data":[%s0]}]}`, n, strings.Repeat("0,", n-1))
	for start, code := range map[string]int{"{": 200, `{"outputs":[{"name":"window"}],`: 400} {
		w := ask(s.handler(), "POST", inferPath, start+inputs, s.token.show)
		if w.Code != code || strings.Contains(w.Body.String(), "window") != (code == 400) {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}
}

func TestTheMixLastsAsLongAsItsTotalsAndRelease(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, januaryLines())
	seen := map[*forecast.Mix]bool{}
	wantNew := func(after string) {
		t.Helper()
		var all [4]*servedMix
		var wg sync.WaitGroup
		for i := range all {
			wg.Go(func() { all[i], _ = s.models()["toy"].mix() })
		}
		wg.Wait()
		differs := func(x *servedMix) bool { return x.Mix != all[0].Mix }
		if seen[all[0].Mix] || slices.ContainsFunc(all[:], differs) {
			t.Errorf("after %s: want one new mix, got %v", after, all)
		}
		seen[all[0].Mix] = true
	}
	wantNew("the start")
	storetest.Import(t, s.deps.Store, "", "item,at,offer,n\ntea,2024-01-31,no,9\n")
	wantNew("an import")
	s.Swap(new(*s.models()["toy"].model), 9, [32]byte{9})
	wantNew("a release")
}

func TestStockCoversThePeriod(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, januaryLines())
	if tea := askForecast(t, s, "").Series[0]; tea.Expected != nil || tea.Stock != nil {
		t.Errorf("without cover: %+v", tea)
	}
	low := askForecast(t, s, "?cover=0.1").Series[0]
	high := askForecast(t, s, "?cover=99%25").Series[0]
	sum := high.Value[0] + high.Value[1] + high.Value[2]
	if math.Abs(float64(*high.Expected-sum)) > 1e-4 || *low.Stock >= sum || *high.Stock <= sum {
		t.Errorf("sum %v, expected %v, stock %v to %v", sum, *high.Expected, *low.Stock, *high.Stock)
	}
	for _, query := range []string{"90%", "90", "0", "1", "100%25", "NaN", "", "0.9&answer=shared"} {
		w := ask(s.handler(), "GET", "/v2/models/toy/forecast?cover="+query, "", s.token.show)
		if w.Code != 400 || !strings.Contains(w.Body.String(), "cover ") {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
	}
}

func TestOnlyAYoungShopGetsNoStock(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	w := ask(s.handler(), "GET", "/v2/models/toy/forecast?cover=0.9", "", s.token.show)
	var f scoring.Forecast
	if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil || len(f.Series) > 0 ||
		len(f.Refused) != 2 || !strings.Contains(f.Refused[0].Error, "only 3 steps") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	f = askForecast(t, s, "?cover=0.9&as_is=true")
	if f.Series[0].Stock == nil || !strings.Contains(fmt.Sprint(f.Warnings), "only 3 steps") {
		t.Errorf("with as_is: %+v", f)
	}
	s = answeringServer(t)
	useForecast(t, s, januaryLines()+"jam,2024-01-29,no,1\n")
	if f := askForecast(t, s, "?cover=0.9"); len(f.Series) != 2 || f.Series[0].Stock == nil {
		t.Errorf("with a young item: %+v", f)
	}
}

func TestTheMixOverGRPC(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0"}
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	useForecast(t, s, januaryLines())
	var reply struct {
		Outputs []struct {
			Contents struct{ Fp64Contents []float32 }
		}
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+string(s.token))
	err := c.ask(ctx, t, "ModelInfer", `{"modelName":"toy","inputs":[
		{"name":"item","datatype":"BYTES","shape":[1],"contents":{"bytesContents":["dGVh"]}}]}`, &reply)
	var got []float32
	for _, o := range reply.Outputs {
		got = append(got, o.Contents.Fp64Contents...)
	}
	if _, want := askTea(t, s, personalAnswer); err != nil || !slices.Equal(got, want) {
		t.Errorf("%v (%v), want %v", got, err, want)
	}
}

func TestAnOwnerCanFixTheWeights(t *testing.T) {
	s := answeringServer(t)
	s.deps.FixedMix = true
	useForecast(t, s, januaryLines())
	if got := askForecast(t, s, "?next=1").Weights; *got != (forecast.Weights{Model: .5,
		Smoothing: .5}) {
		t.Errorf("the weights are %v", got)
	}
}
