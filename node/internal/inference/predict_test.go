package inference

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/model/predict"
	"choir.example/node/internal/nodetest"
)

// Package predict returns exactly the same from a release's file as a node serves: bit-identical
// outputs, and the same warnings and errors.
func TestPredictAnswersLikeTheNode(t *testing.T) {
	const id int64 = 1234567890123456789 // as a float64 it equals id+1
	type row = map[string]any
	visits := []row{
		{"pages": 3, "city": "Ulm", "shop": id, "user": id, "member": true},
		{"pages": 3, "city": "Ulm", "shop": id + 1, "user": uint64(id + 1), "member": true},
		{"pages": 17.5, "city": "Köln", "at": "2026-03-14T09:30:00+01:00"},
		{"pages": "8", "city": "Ko\u0308ln", "shop": json.Number(fmt.Sprint(id)), "member": nil},
		{"pages": 900, "city": "Bonn", "shop": id + 2}, // unseen values
		{"pages": 3, "user": float64(id)},
		{"pages": "many"}, {"city": "Ulm"}, {"pages": 1, "colour": "red"}, {},
	}
	visit := func(label string, head model.Head, change func(m *model.Model)) *model.Model {
		m := visitModel(t, label, head)
		change(m)
		return m
	}
	const (
		yesNo   = `"kind":"boolean"`
		classes = `"kind":"category","categories":["0","1","2"]`
		number  = `"kind":"numeric","max":10`
	)
	var plain model.Head
	same := func(*model.Model) {}
	small, err := compress.Int8(visitModel(t, classes, plain))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		model *model.Model
		rows  []row
		shows []string // each must appear in some result, to prove that the case covers it
	}{
		"boolean": {visit(yesNo, plain, same), visits, []string{"probability [0.",
			`"Bonn" is not one`, "treated as 100", `"1234567890123456791" is not one`, "lost digits"}},
		"alert": {visit(yesNo, plain, func(m *model.Model) { m.Alert = .3 }), visits,
			[]string{"alert [true]", "alert [false]"}},
		"refuse": {visit(yesNo, plain, func(m *model.Model) { m.Unseen = model.UnseenRefuse }), visits,
			[]string{`error row 1: input city: "Bonn"`}},
		"category": {visit(classes, plain, same), visits, []string{"probabilities [0."}},
		"int8":     {small, visits, []string{"probabilities [0."}},
		"unsure": {questions(t, model.Thresholds{Unsure: .9}),
			[]row{{"question": "Loan?"}, {"question": "loan card"}}, []string{"label [loan]", "label []"}},
		"numeric": {visit(number, plain, same), visits, []string{"value ["}},
		"interval": {visit(number, model.Head{Quantiles: []float64{.1, .9}}, same), visits,
			[]string{"window ["}},
		"id": {shopServer(t).models()["toy"].model,
			[]row{{"history": "b"}, {"history": "c new"}, {"customer": 7, "history": "a"}},
			[]string{"items [c a]", `"new" is not one of the column's 5 ids`, "error k is"}},
	} {
		t.Run(name, func(t *testing.T) {
			file, digest := nodetest.Encode(t, c.model)
			release, err := predict.Load(file)
			if err != nil {
				t.Fatal(err)
			}
			s, all := bareServer(t), ""
			s.Swap(c.model, 1, digest)
			for _, values := range c.rows {
				for _, o := range []predict.Options{{}, {Items: 2, Reasons: true}, {Items: 101}} {
					got, want := fromFile(release, values, o), fromNode(t, s, c.model.Name, values, o)
					all += got
					if got != want {
						t.Errorf("%v, %+v:\n%s\nbut the node answers\n%s", values, o, got, want)
					}
				}
			}
			for _, text := range c.shows {
				if !strings.Contains(all, text) {
					t.Errorf("no answer has %s:\n%s", text, all)
				}
			}
		})
	}
}

// visitModel returns an untrained model with many kinds of inputs. Its label has the values 0 and
// 1.
func visitModel(t *testing.T, label string, head model.Head) *model.Model {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema, err := schemas.ParseSchema([]byte(`{"name":"visits","unit":"visit","label":"y","columns":[
		{"name":"pages","kind":"numeric","max":100,"required":true},
		{"name":"city","kind":"category","categories":["Ulm","Köln"]},
		{"name":"shop","kind":"category","categories":["1234567890123456789","1234567890123456790"]},
		{"name":"user","kind":"id","hashed":true,"min":1,"max":1000},
		{"name":"member","kind":"boolean"}, {"name":"at","kind":"time"},
		{"name":"day","kind":"category","part":"weekday","of":"at","categories":
			["monday","tuesday","wednesday","thursday","friday","saturday","sunday"]},
		{"name":"y",` + label + `}]}`))
	check(err)
	m := &model.Model{Name: "visits", Variant: "float32", Schema: schema}
	m.Statistics, err = schemas.NewStatistics(schema, schemas.Collect(schema,
		[]schemas.Row{{2, 0, 0, 1, 0, 0, 0, 0}, {20, 1, 1, 2, 1, 0, 1, 1}}))
	check(err)
	spec, err := head.Spec(model.DefaultArchitecture(schema), schema.Input(), schema.Classes(),
		schema.Tables()...)
	check(err)
	m.Network, err = spec.Compile()
	check(err)
	m.Params = m.Network.Initial(1)
	return m
}

// fromFile returns the prediction of package predict as text.
func fromFile(r *predict.Release, values map[string]any, o predict.Options) (text string) {
	answer, err := r.Predict(values, o)
	if err != nil {
		return fmt.Sprintln("error", err)
	}
	for _, out := range answer.Outputs {
		var all []any
		for i := range out.Len() {
			all = append(all, out.Value(i))
		}
		text += fmt.Sprintln(out.Name, all, out.Datatype(), shape(&out, 1))
	}
	return text + fmt.Sprintln(strings.Join(answer.Warnings, "\n"))
}

// fromNode requests a prediction over HTTP, and returns it in the same format as fromFile.
func fromNode(
	t *testing.T, s *Server, name string, values map[string]any, o predict.Options,
) (text string) {
	t.Helper()
	request := inferRequest{Inputs: []Tensor{}}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		in := Tensor{Name: key, Datatype: "INT64", Shape: []int{1}, Data: []any{values[key]}}
		switch v := values[key].(type) {
		case string:
			in.Datatype = "BYTES"
		case bool:
			in.Datatype = "BOOL"
		case float64:
			in.Datatype, in.Data[0] = "FP64", json.Number(fmt.Sprintf("%.17e", v))
		}
		request.Inputs = append(request.Inputs, in)
	}
	if o.Items != 0 {
		request.Parameters = map[string]int{"k": o.Items}
	}
	if o.Reasons {
		for _, out := range s.models()[name].outputSpecs {
			request.Outputs = append(request.Outputs, requestedOutput{Name: out.Name})
		}
		request.Outputs = append(request.Outputs, requestedOutput{Name: "reasons"})
	}
	body, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	w := ask(s.handler(), "POST", "/v2/models/"+name+"/infer", string(body), nil)
	var reply struct {
		replied
		Parameters map[string]string
		Error      string
	}
	if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil {
		t.Fatal(err)
	}
	if w.Code == http.StatusBadRequest {
		return fmt.Sprintln("error", reply.Error)
	}
	for _, out := range reply.Outputs {
		text += fmt.Sprintln(out.Name, out.Data, out.Datatype, out.Shape)
	}
	return text + fmt.Sprintln(reply.Parameters["warnings"])
}
