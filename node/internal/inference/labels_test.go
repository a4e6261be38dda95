package inference

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/nodetest"
	"choir.example/proto/inference"
)

// questions returns a model that distinguishes three intents by single words. The name of class i,
// used as a word, makes class i likely.
func questions(t testing.TB, limits model.Thresholds) *model.Model {
	t.Helper()
	schema, err := schemas.ParseSchema([]byte(`{"name":"questions","unit":"question","label":"intent","columns":[` +
		`{"name":"question","kind":"text","length":4,"buckets":4096,"words":1},` +
		`{"name":"intent","kind":"category","categories":["card","loan","transfer"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	var rows []schemas.Row
	csv := strings.NewReader("question,intent\ncard,card\nloan,loan\ntransfer,transfer\n")
	if err := readers.ReadCSV(csv, "questions.csv", schema, func(_ int, row schemas.Row) error {
		rows = append(rows, row)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.Text(4, 4097, 3, nil, 3).Compile()
	if err != nil {
		t.Fatal(err)
	}
	x, y := stats.Matrix(rows)
	params := network.Initial(1)
	trainer, err := model.NewTrainer(network, 3)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := trainer.Train(t.Context(), params, x, y,
		model.TrainConfig{Epochs: 300, Rate: .05, Optimiser: model.Optimiser{Kind: "adam"}}); err != nil {
		t.Fatal(err)
	}
	return &model.Model{Name: "questions", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: params, Thresholds: limits}
}

// replied is a reply with outputs of any type.
type replied struct {
	Outputs []struct {
		Name     string `json:"name"`
		Datatype string `json:"datatype"`
		Shape    []int  `json:"shape"`
		Data     []any  `json:"data"`
	} `json:"outputs"`
}

func (r *replied) data(t testing.TB, name string, shape ...int) []any {
	t.Helper()
	for _, o := range r.Outputs {
		if o.Name == name {
			if !slices.Equal(o.Shape, shape) {
				t.Errorf("%s has shape %v, want %v", name, o.Shape, shape)
			}
			return o.Data
		}
	}
	t.Errorf("there is no output %s in %+v", name, r)
	return nil
}

// A multiclass model predicts a label, the shop's own reply text and all probabilities. Below the
// confidence threshold it returns no label.
func TestAnswersOfSeveralClasses(t *testing.T) {
	s := bareServer(t)
	s.deps.Replies = Replies{"loan": "See our rates.", "": "A colleague will answer."}
	m := questions(t, model.Thresholds{Unsure: .9})
	if err := s.SelfTest(m); err != nil {
		t.Fatal(err)
	}
	s.Swap(m, 1, [32]byte{})
	const path = "/v2/models/questions"
	request := `{"inputs":[{"name":"question","datatype":"BYTES","shape":[2],"data":["loan","loan card"]}]`
	w := ask(s.handler(), "POST", path+"/infer", request+"}", nil)
	var got replied
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if d := got.data(t, "label", 2); !slices.Equal(d, []any{"loan", ""}) {
		t.Errorf("labels %q", d)
	}
	if d := got.data(t, "reply", 2); !slices.Equal(d,
		[]any{"See our rates.", "A colleague will answer."}) {
		t.Errorf("replies %q", d)
	}
	if d := got.data(t, "probabilities", 2, 3); len(d) != 6 || d[1].(float64) < .9 {
		t.Errorf("probabilities %v", d)
	}
	w = ask(s.handler(), "POST", path+"/infer", request+`,"outputs":[{"name":"reasons"}]}`, nil)
	got = replied{}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(got.Outputs) != 1 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if d := got.data(t, "reasons", 2, task.ReasonsShown); d[0] != "question" || d[1] != "" {
		t.Errorf("reasons %q", d)
	}
	w = ask(s.handler(), "GET", path, "", nil)
	for _, want := range []string{`{"name":"label","datatype":"BYTES","shape":[-1]}`,
		`{"name":"probabilities","datatype":"FP64","shape":[-1,3]}`,
		`"labels":"[\"card\",\"loan\",\"transfer\"]"`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s lacks %s", w.Body, want)
		}
	}
}

// gRPC sends the same outputs, typed or raw.
func TestAnswersOfSeveralClassesOverGRPC(t *testing.T) {
	s := bareServer(t)
	s.Swap(questions(t, model.Thresholds{}), 1, [32]byte{})
	g := &grpcServer{Server: s}
	in := &inference.ModelInferRequest_InferInputTensor{Name: "question", Datatype: "BYTES",
		Shape:    []int64{1},
		Contents: &inference.InferTensorContents{BytesContents: [][]byte{[]byte("transfer")}}}
	request := &inference.ModelInferRequest{ModelName: "questions",
		Inputs: []*inference.ModelInferRequest_InferInputTensor{in}}
	got, err := g.ModelInfer(t.Context(), request)
	if err != nil || string(got.Outputs[0].Contents.BytesContents[0]) != "transfer" ||
		!slices.Equal(got.Outputs[1].Shape, []int64{1, 3}) {
		t.Errorf("%v, %v", got, err)
	}
	in.Contents = nil
	request.RawInputContents = [][]byte{[]byte("\x08\x00\x00\x00transfer")}
	got, err = g.ModelInfer(t.Context(), request)
	if err != nil || string(got.RawOutputContents[0]) != "\x08\x00\x00\x00transfer" ||
		len(got.RawOutputContents[1]) != 24 {
		t.Errorf("%v, %v", got, err)
	}
}

// A binary model with a threshold also reports whether the prediction is an alert.
func TestAlert(t *testing.T) {
	s, m := bareServer(t), nodetest.Model(t, "toy", 1)
	m.Alert = .5
	registry := prometheus.NewRegistry()
	s.deps.Metrics = NewMetrics(registry)
	s.Swap(m, 7, [32]byte{})
	w := ask(s.handler(), "POST", inferPath, nodetest.Request, nil)
	var got replied
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	rows := got.Outputs[0].Shape[0]
	alerts, sent := got.data(t, "alert", rows), 0.0
	for i, p := range got.data(t, "probability", rows) {
		if alerts[i] != (p.(float64) >= .5) {
			t.Errorf("probability %v, alert %v", p, alerts[i])
		}
		if alerts[i] == true {
			sent++
		}
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "choir_node_alerts_total" && (f.Metric[0].Counter.GetValue() != sent || sent == 0) {
			t.Errorf("counted %v alerts, sent %v", f.Metric[0].Counter.GetValue(), sent)
		}
	}
	w = ask(s.handler(), "POST", inferPath,
		`{"outputs":[{"name":"alert","parameters":{"binary_data":true}}],`+
			nodetest.Request[1:], nil)
	if text := w.Body.String(); !strings.Contains(text, `"parameters":{"binary_data_size":`) ||
		strings.Contains(text, "probability") {
		t.Errorf("%q", text)
	}
}
