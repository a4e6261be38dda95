package inference

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/historycache"
	"choir.example/node/internal/storetest"
)

// useForecast makes the server's model a forecast from the given lines of item, at, offer and n.
func useForecast(t *testing.T, s *Server, lines string, plans ...string) {
	useForecastWithLoss(t, s, "squared", lines, plans...)
}

func useForecastWithLoss(t *testing.T, s *Server, loss, lines string, plans ...string) {
	own := &schemas.Schema{Name: "toy", Unit: "line", Label: "n", History: &schemas.History{
		By: []string{"item"}, Horizon: "3d", Step: "1d", Totals: true, Plans: plans},
		Columns: []schemas.Column{{Name: "item", Entity: true}, {Name: "at", Kind: schemas.Time},
			{Name: "offer", Kind: schemas.Boolean}, {Name: "n", Kind: schemas.Numeric, Max: 99}}}
	own.Complete()
	s.deps.Store, s.deps.Histories = storetest.Open(t, t.TempDir()), &historycache.Cache{}
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	if lines != "" {
		storetest.Import(t, s.deps.Store, "", "item,at,offer,n\n"+lines)
	}
	job := own.WithoutKeys()
	stats, err := schemas.NewStatistics(job, schemas.Collect(job,
		[]schemas.Row{make(schemas.Row, job.Values()), slices.Repeat(schemas.Row{1}, job.Values())}))
	if err != nil {
		t.Fatal(err)
	}
	spec := model.MLP(job.Features(), 4)
	spec.Loss = loss
	if loss != "squared" {
		spec.Layers[len(spec.Layers)-1].Units = model.WindowOutputs
	}
	network, err := spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	s.Swap(&model.Model{Name: "toy", Variant: "float32", Network: network, Schema: job,
		Statistics: stats, Params: network.Initial(1)}, 8, [32]byte{8})
}

const teaLines = "tea,2024-01-01,no,2\njam,2024-01-02,no,1\ntea,2024-01-03,yes,4\n"

func TestForecastRequests(t *testing.T) {
	s, path := answeringServer(t), "/v2/models/toy/forecast"
	useForecast(t, s, teaLines, "offer")
	const plan = `[{"item": "tea", "at": "2024-01-04", "offer": true}]`
	if w := ask(s.handler(), "POST", path, plan, nil); w.Code != 401 {
		t.Errorf("without the token: %d %s", w.Code, w.Body)
	}
	for _, c := range []struct {
		query, body string
		code        int
		want        string
	}{
		{"?next=2", plan, 200, `"steps":["2024-01-04","2024-01-05"],"series":[{"id":{"item":"jam"}`},
		{"", plan, 200, "lack values for 5 forecasts"},
		{"", strings.Replace(plan, "01-04", "04-01", 1), 400, "no row of the plans"},
		{"?as_is=true", strings.Replace(plan, "01-04", "04-01", 1), 200, "lack values for 6"},
		{"", "", 400, "needs plans"},
		{"?next=4", plan, 400, "expected 1 to 3 steps"},
		{"?nxet=2", plan, 400, "expected next=N"},
	} {
		w := ask(s.handler(), "POST", path+c.query, c.body, s.token.show)
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%q with %q: %d %s", c.query, c.body, w.Code, w.Body)
		}
	}
}

func TestASeriesAboveTheMaxGetsNoForecast(t *testing.T) {
	s := answeringServer(t)
	lines := teaLines
	for day := range 3 {
		lines += fmt.Sprintf("hit,2024-01-0%d,no,98\nhit,2024-01-0%[1]d,no,99\n", day+1)
	}
	useForecast(t, s, lines)
	w := ask(s.handler(), "GET", "/v2/models/toy/forecast", "", s.token.show)
	var f scoring.Forecast
	if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil || len(f.Series) != 2 || !f.Has(3) ||
		len(f.Refused) != 1 || f.Refused[0].ID["item"] != "hit" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	for item, code := range map[string]int{"tea": 200, "hit": 400} {
		w := ask(s.handler(), "POST", inferPath,
			`{"inputs":[{"name":"item","datatype":"BYTES","shape":[1],"data":["`+item+`"]}]}`, s.token.show)
		if w.Code != code || strings.Contains(w.Body.String(), "raise max") != (code == 400) {
			t.Errorf("%s: %d %s", item, w.Code, w.Body)
		}
	}
}

func TestAnUnknownItemIsForecastOnlyOnRequest(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	m := s.models()["toy"]
	for asIs, want := range map[bool]string{false: "check its id", true: "predicted without them"} {
		w := ask(s.handler(), "POST", inferPath, fmt.Sprintf(`{"parameters":{"as_is":%t},"inputs":[
			{"name":"item","datatype":"BYTES","shape":[1],"data":["tae"]}]}`, asIs), s.token.show)
		if (w.Code == 200) != asIs || !strings.Contains(w.Body.String(), want) {
			t.Errorf("as_is %t: %d %s", asIs, w.Code, w.Body)
		}
		row := slices.Repeat(schemas.Row{math.NaN()}, m.model.Schema.Values())
		from, to := m.model.Schema.Place("item")
		if err := schemas.FromText(&m.model.Schema.Columns[0], "tae", row[from:to]); err != nil {
			t.Fatal(err)
		}
		body := scoring.EncodeRequest(scoring.Request{Model: m.digest, AsIs: asIs}, []schemas.Row{row})
		w = ask(s.handler(), "POST", "/v2/models/toy/scores", string(body), s.token.show)
		a, err := scoring.DecodePredictions(w.Body.Bytes(), 1)
		if err != nil || (len(a.Refused) == 0) != asIs ||
			!strings.Contains(fmt.Sprint(a.Refused, a.Notes), want) {
			t.Errorf("a file with as_is %t: %+v, %v", asIs, a, err)
		}
	}
}

func TestRefusedRowsAreNotLogged(t *testing.T) {
	var r recording
	for i := range 4 {
		r.Entries = append(r.Entries, predictionlog.Entry{At: int64(i)})
		r.Rows = append(r.Rows, schemas.Row{float64(i)})
	}
	r.omit(map[int]string{0: "too high", 2: "too high"})
	if fmt.Sprint(r.Rows) != "[[1] [3]]" || len(r.Entries) != 2 || r.Entries[1].At != 3 {
		t.Errorf("kept %v and %+v", r.Rows, r.Entries)
	}
}

func TestForecastsNeedAllFeaturesOrNone(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	schema := s.models()["toy"].model.Schema
	feature := schema.Columns[len(schema.Columns)-1].Name
	w := ask(s.handler(), "POST", inferPath, `{"inputs":[{"name":"`+feature+
		`","datatype":"FP64","shape":[1],"data":[1]}]}`, s.token.show)
	if w.Code != 400 || !strings.Contains(w.Body.String(), "all history features or none") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestForecastsFailWithoutTheirRows(t *testing.T) {
	s := answeringServer(t)
	useForecast(t, s, teaLines)
	if err := s.deps.Store.Close(); err != nil {
		t.Fatal(err)
	}
	w := ask(s.handler(), "POST", inferPath,
		`{"inputs":[{"name":"item","datatype":"BYTES","shape":[1],"data":["tea"]}]}`, s.token.show)
	if w.Code != 503 || !strings.Contains(w.Body.String(), "cannot read its rows") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
