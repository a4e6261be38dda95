package inference

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/historycache"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// The requests have no time. Each day's feedback is the next day's history, and the canary's loss
// must be that of the stored rows with their history.
func TestFeedbackBecomesHistoryAndCanariesUseIt(t *testing.T) {
	s, own, now := answeringServer(t), nodetest.Payments(t), time.Now().AddDate(0, 0, -20)
	s.deps.Store, s.deps.Now = storetest.Open(t, t.TempDir()), func() time.Time { return now }
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	s.deps.Histories = &historycache.Cache{}
	job := own.WithoutKeys()
	storedRows := func() []schemas.Row {
		rows := fedtest.Must(storetest.Rows(s.deps.Store, job))
		history.NewRecipe(job).FillAll(rows)
		return rows
	}
	storetest.Import(t, s.deps.Store, store.Train, "n,customer,at,y,terminal\n"+
		"1,c,2024-01-01,0,a\n2,c,2024-01-02,1,a\n3,c,2024-01-03,0,a\n")
	network := fedtest.Must(model.MLP(job.Features(), 4).Compile())
	m := &model.Model{Name: "toy", Variant: "float32", Network: network, Params: network.Initial(1),
		Schema: job, Statistics: fedtest.Must(schemas.NewStatistics(job, schemas.Collect(job, storedRows())))}
	fedtest.Must(s.deps.Store.Delete(s.deps.Store.List()[0].ID))
	s.Swap(m, 8, [32]byte{})
	s.Measure(map[string]uint64{"toy": 8})
	for day := range minFeedbackBatch {
		now = now.Add(24 * time.Hour)
		w := ask(s.handler(), "POST", inferPath, `{"parameters":{"as_is":true},"inputs":[
			{"name":"n","datatype":"FP64","shape":[1],"data":[2]},
			{"name":"customer","datatype":"BYTES","shape":[1],"data":["c"]},
			{"name":"terminal","datatype":"BYTES","shape":[1],"data":["b"]}]}`, nil)
		if strings.Contains(w.Body.String(), "no earlier rows") != (day == 0) {
			t.Fatalf("day %d: %s", day, w.Body)
		}
		ask(s.handler(), "POST", feedbackPath, fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`,
			readReply(t, w).Parameters["prediction_id"]), s.token.show)
	}
	got := s.Servings()[0]
	want := s.models()["toy"].predictor.Evaluate(m.Statistics.Matrix(storedRows()))
	if got.Examples != minFeedbackBatch || max(got.Loss-want.Loss, want.Loss-got.Loss) > 100 {
		t.Errorf("the canary has %+v, want the loss %d", got, want.Loss)
	}
}

func TestFeedbackForAnEventNeedsTheKey(t *testing.T) {
	s := answeringServer(t)
	own := withKey(nodetest.Payments(t, nodetest.PaymentHistory,
		`"labelDelay":"7d","history":{"by":["terminal"]},`))
	s.deps.Store, s.deps.Histories = storetest.Open(t, t.TempDir()), &historycache.Cache{}
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	job := own.WithoutKeys()
	network := fedtest.Must(model.MLP(job.Features(), 4).Compile())
	sums := schemas.Collect(job, []schemas.Row{make(schemas.Row, job.Values())})
	s.Swap(&model.Model{Name: "toy", Variant: "float32", Network: network, Params: network.Initial(1),
		Schema: job, Statistics: fedtest.Must(schemas.NewStatistics(job, sums))}, 8, [32]byte{})
	for _, key := range []string{"", `{"name":"id","datatype":"INT64","shape":[1],"data":[7]},`} {
		id := predictionOf(t, s,
			`{"inputs":[`+key+`{"name":"customer","datatype":"BYTES","shape":[1],"data":["c"]}]}`)
		taken, err := s.addFeedback(Feedback{PredictionID: id, Outcome: true})
		if strings.Contains(fmt.Sprint(err), "lacks id") != (key == "") ||
			key != "" && (err != nil || taken.Examples != 1) {
			t.Errorf("with the key %q: %+v, %v", key, taken, err)
		}
	}
}
