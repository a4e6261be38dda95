package parity

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// recommender returns a model of nine items, and rows with the model's top three items that are not
// in the history.
func recommender(t *testing.T) Config {
	t.Helper()
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"h","kind":"sequence","length":1,"max":9},{"name":"y","kind":"id","min":1,"max":9}]}`))
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Schema: s}
	r := Config{Model: m}
	for id := range 9 {
		r.Rows, r.Lines = append(r.Rows, schemas.Row{float64(id + 1), 1}), append(r.Lines, id+2)
	}
	m.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, r.Rows))
	spec, err2 := model.DefaultArchitecture(s).Spec(s.Input(), s.Classes(), s.Tables()...)
	if err := cmp.Or(err, err2); err != nil {
		t.Fatal(err)
	}
	if m.Network, err = spec.Compile(); err != nil {
		t.Fatal(err)
	}
	m.Params = m.Network.Initial(1)
	for i := range m.Params {
		m.Params[i] = float32(math.Sin(float64(i*i))) / 2
	}
	for _, row := range r.Rows {
		z := make([]float32, 10)
		m.Predictor().Predict([]float32{float32(row[0])}, z)
		ids := slices.Delete([]int32{1, 2, 3, 4, 5, 6, 7, 8, 9}, int(row[0])-1, int(row[0]))
		slices.SortFunc(ids, func(a, b int32) int { return cmp.Compare(z[b], z[a]) })
		r.Rankings = append(r.Rankings, matrixfile.Ranking{Items: ids[:3],
			Scores: []float32{z[ids[0]], z[ids[1]], z[ids[2]]}})
	}
	return r
}

func TestItemsAgreeInEachKindOfScore(t *testing.T) {
	for name, c := range map[string]struct {
		score func(logit float64) float64
		same  bool
	}{
		"logits":        {func(z float64) float64 { return z }, true},
		"log softmax":   {func(z float64) float64 { return z - 7 }, true},
		"softmax":       {func(z float64) float64 { return math.Exp(z - 4) }, true},
		"rounded":       {func(z float64) float64 { return math.Round(1e3*math.Exp(z-4)) / 1e3 }, true},
		"sigmoids":      {func(z float64) float64 { return 1 / (1 + math.Exp(-z)) }, true},
		"other logits":  {func(z float64) float64 { return 1.05 * z }, false},
		"other softmax": {func(z float64) float64 { return math.Exp(1.05*z - 9) }, false},
	} {
		r := recommender(t)
		for _, best := range r.Rankings {
			for k, z := range best.Scores {
				best.Scores[k] = float32(c.score(float64(z)))
			}
		}
		if got, err := Check(r); err != nil || (got.Mismatches == 0) != c.same {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestOnlyTheOwnersItemsMayBeLeftOut(t *testing.T) {
	r := recommender(t)
	first := r.Rankings[4].Items[0]
	r.Rankings[4] = matrixfile.Ranking{Items: r.Rankings[4].Items[1:],
		Scores: r.Rankings[4].Scores[1:]}
	if got := failure(Check(r)); !strings.HasPrefix(got, "1 of 9: line 6") {
		t.Errorf("without the best item: %s", got)
	}
	owned := make([][]int32, len(r.Rows))
	owned[4] = []int32{first}
	if got, err := compareRankings(r, owned); err != nil || got.Mismatches > 0 {
		t.Errorf("without an item that the owner has: %+v, %v", got, err)
	}
}
