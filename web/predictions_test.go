package web

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model/predict"
)

// example is a release file and the prediction requests that testdata/ask.mjs makes with it.
type example struct {
	File      string     `json:"file"`
	Questions []question `json:"questions"`
	release   *predict.Release
}

type question struct {
	Values  map[string]any `json:"values"`
	Options options        `json:"options"`
}

type options struct {
	Items      int      `json:"items,omitzero"`
	Reasons    bool     `json:"reasons,omitzero"`
	Exclude    []string `json:"exclude,omitzero"`
	Candidates []string `json:"candidates,omitzero"`
}

// examples returns the variants of the five demos, each with 50 rows of raw values.
func examples() (all []example) {
	for _, name := range []string{"purchase", "recommend", "questions", "risk", "delivery"} {
		for _, variant := range []string{"float32", "int8"} {
			if name == "recommend" && variant == "int8" {
				continue
			}
			file := name + "-" + variant + ".safetensors"
			r := must(predict.Load(must(os.ReadFile(filepath.Join(tier.Setting("MODELS"), file)))))
			questions := baskets()
			if name != "recommend" {
				questions = shopRows(name, r.Inputs)
			}
			all = append(all, example{"models/" + file, questions, r})
		}
	}
	return all
}

// shopRows reads rows of examples/shop.
func shopRows(name string, inputs []string) (all []question) {
	text := must(os.ReadFile(filepath.Join("..", "examples", "shop", name, "sample.csv")))
	rows := must(csv.NewReader(bytes.NewReader(text)).ReadAll())
	for _, row := range rows[1:51] {
		values := map[string]any{}
		for i, column := range rows[0] {
			if !slices.Contains(inputs, column) {
				continue
			}
			values[column] = row[i]
			if x, err := strconv.ParseFloat(row[i], 64); err == nil {
				values[column] = x
			}
		}
		all = append(all, question{Values: values})
	}
	return all
}

// baskets returns requests with 0 to 24 items.
func baskets() (all []question) {
	for i := range 50 {
		history := []int{}
		for j := range i % 25 {
			history = append(history, 1+(i*331+j*97)%3659)
		}
		all = append(all, question{Values: map[string]any{"history": history}})
	}
	return all
}

// withOptions returns the examples with extra requests: some with options, and one that is
// rejected.
func withOptions(all []example) []example {
	for i, e := range all {
		for _, o := range []options{{Reasons: true}, {Items: 1}, {Items: 101},
			{Exclude: []string{"1", "new"}, Candidates: []string{"1", "2"}}, {Candidates: []string{}}} {
			all[i].Questions = append(all[i].Questions, question{e.Questions[1].Values, o})
		}
		all[i].Questions = append(all[i].Questions, question{Values: map[string]any{"unknown": 1}})
	}
	return all
}

// compare checks that the predictions of ask.mjs match those of model/predict.
func compare(t *testing.T, all []example, text []byte) {
	t.Helper()
	var predictions [][]map[string]any
	check(t, json.Unmarshal(text, &predictions))
	for i, e := range all {
		refused := 0
		for j, q := range e.Questions {
			got, want := predictions[i][j], expected(e.release, q)
			if want["error"] != nil {
				refused++
			}
			for name := range want {
				if len(got) != len(want) || !alike(got[name], want[name]) {
					t.Fatalf("%s, %v: %s differs:\n%v, want\n%v", e.File, q, name, got, want)
				}
			}
		}
		if refused == 0 || refused > 3 {
			t.Errorf("%s refuses %d questions", e.File, refused)
		}
	}
}

// expected returns the prediction of model/predict, as decoded JSON.
func expected(r *predict.Release, q question) map[string]any {
	o := q.Options
	a, err := r.Predict(q.Values, predict.Options{Items: o.Items, Reasons: o.Reasons,
		Filter: &predict.Filter{Exclude: o.Exclude, Candidates: o.Candidates}})
	if err != nil {
		return map[string]any{"error": err.Error()}
	}
	want := map[string]any{"warnings": fmt.Sprint(a.Warnings)}
	for _, output := range a.Outputs {
		var values []any
		for i := range output.Len() {
			values = append(values, output.Value(i))
		}
		want[output.Name] = values
		if slices.Contains([]string{"probability", "alert", "label", "value"}, output.Name) {
			want[output.Name] = values[0]
		}
	}
	return want
}

func alike(got, want any) bool {
	switch want := want.(type) {
	case float64:
		x, ok := got.(float64)
		return ok && math.Abs(x-want) <= 1e-5*max(1, math.Abs(want))
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, alike)
	}
	return fmt.Sprint(got) == fmt.Sprint(want)
}

func TestAnswersInNode(t *testing.T) {
	tier.Web.Require(t)
	compareInNode(t, install(t), withOptions(examples()))
}

// compareInNode sets the global fs, as node -e does. The module then deadlocks if it opens a file.
func compareInNode(t *testing.T, dir string, all []example) {
	t.Helper()
	script := fmt.Sprintf(`globalThis.fs = await import("node:fs");
		const { answers } = await import("./ask.mjs");
		console.log(JSON.stringify(await answers(%s)));`, must(json.Marshal(all)))
	compare(t, all, run(t, dir, script, "node", "--input-type=module"))
}
