package inference

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/node/internal/nodetest"

	"google.golang.org/grpc/credentials/insecure"
)

const longID = "1234567890123456789"

var groceries = []string{"tea", "oat milk", "oat", "milk", "oat milk bar", longID}

func historyRequest(history, parameters string) string {
	return fmt.Sprintf(`{"inputs":[{"name":"history","datatype":"BYTES","shape":[1],"data":[%q]}],
		"parameters":%s}`, history, parameters)
}

func TestItemsInRequests(t *testing.T) {
	s := shopOf(t, 3, groceries...)
	for _, c := range []struct{ history, parameters, items, warning string }{
		{"tea", `null`, "oat milk,oat,milk,oat milk bar," + longID, ""},
		{"tea oat milk", `[]`, "oat,milk,oat milk bar," + longID, ""},
		{"oat milk bar  tea milk", `{}`, "oat," + "oat milk," + longID, ""},
		{`["oat", "milk"]`, `{"k":1}`, "oat milk bar", ""},
		{"oat milky", `{"k":1}`, "milk", `"milky" is not one of the column's 6 ids; skipped`},
		{"tea", `{"exclude":"oat milk milk"}`, "oat,oat milk bar," + longID, ""},
		{"tea", `{"exclude":["oat", ` + longID + `]}`, "oat milk,milk,oat milk bar", ""},
		{"tea", `{"candidates":"[\"milk\", \"oat milk\"]"}`, "oat milk,milk", ""},
		{"tea", `{"candidates":["tea","oat","milk"],"exclude":"oat"}`, "milk", ""},
		{"tea", `{"candidates":[]}`, "", ""},
		{"tea", `{"candidates":""}`, "", ""},
		{"tea", `{"candidates":null,"exclude":[],"k":1}`, "oat milk", ""},
		{"tea", `{"candidates":["new","milk","old"]}`, "milk",
			`parameter candidates: "new" is not a known item, ` +
				`so the model never recommends it (2 unknown items in total)`},
		{"tea", `{"exclude":"new","k":1}`, "oat milk", `parameter exclude: "new" is not a known item`},
		{"tea", `{"content_type":"np","k":1}`, "oat milk", ""},
	} {
		w := ask(s.handler(), "POST", inferPath, historyRequest(c.history, c.parameters), nil)
		var got struct {
			Parameters struct{ Warnings string }
			Outputs    []struct{ Data []any }
		}
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
			t.Fatalf("%+v: %s", c, w.Body)
		}
		var items []string
		sum := 0.0
		for i, item := range got.Outputs[0].Data {
			sum += got.Outputs[1].Data[i].(float64)
			if item != "" {
				items = append(items, item.(string))
			}
		}
		if errReply := got.Parameters.Warnings; strings.Join(items, ",") != c.items ||
			!strings.Contains(errReply, c.warning) || c.warning == "" && errReply != "" ||
			len(items) > 1 && math.Abs(sum-1) > 1e-9 {
			t.Errorf("%+v: %s", c, w.Body)
		}
	}
	for _, bad := range []string{`{"exclude":{"a":1}}`, `{"candidates":[["tea"]]}`,
		`{"exclude":1e30}`} {
		w := ask(s.handler(), "POST", inferPath, historyRequest("tea", bad), nil)
		if w.Code != 400 || !strings.Contains(w.Body.String(), ": id 1: ") {
			t.Errorf("%s: %d %s", bad, w.Code, w.Body)
		}
	}
}

func TestParametersWithoutEffect(t *testing.T) {
	s, _ := toyServer(t)
	for parameters, want := range map[string]string{
		`{"exclude":"a"}`: "the model is not a recommender",
		`[]`:              "",
		`{"lang":"en"}`:   "is unknown and was ignored",
		`{"a":1,"b":2}`:   "(2 unknown parameters in total)",
		`{"k":10}`:        ""} {
		w := ask(s.handler(), "POST", inferPath,
			strings.Replace(nodetest.Request, "{", `{"parameters":`+parameters+",", 1), nil)
		if body := w.Body.String(); w.Code != 200 || !strings.Contains(body, want) ||
			strings.Contains(body, "warnings") != (want != "") {
			t.Errorf("%s: %d %s", parameters, w.Code, body)
		}
	}
}

func TestMistakenParametersAreRefused(t *testing.T) {
	s := shopOf(t, 3, groceries...)
	for parameters, want := range map[string]string{`"exclude"`: "expected an object",
		`{"exlude":"milk"}`: "did you mean exclude?", `{"K":1}`: "did you mean k?"} {
		w := ask(s.handler(), "POST", inferPath, historyRequest("tea", parameters), nil)
		if w.Code != 400 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s", parameters, w.Code, w.Body)
		}
	}
}

// A release that rejects unknown values still predicts if they appear only in the lists of items.
func TestListsOfItemsOverGRPCAndFromAFile(t *testing.T) {
	m := shopOf(t, 3, groceries...).models()["toy"].model
	m.Unseen = model.UnseenRefuse
	s, c := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0"},
		insecure.NewCredentials())
	s.Swap(m, 1, [32]byte{})
	var reply struct {
		Parameters map[string]struct{ StringParam string }
		Outputs    []struct {
			Contents struct{ BytesContents [][]byte }
		}
	}
	err := c.ask(t.Context(), t, "ModelInfer", `{"modelName":"toy","parameters":{"k":{"int64Param":3},
		"exclude":{"int64Param":"`+longID+`"},
		"candidates":{"stringParam":"new oat milk milk `+longID+`"}},
		"inputs":[{"name":"history","datatype":"BYTES","shape":[1],
		"contents":{"bytesContents":["dGVh"]}}]}`,
		&reply)
	const want = `["oat milk" "milk" ""]`
	if err != nil || fmt.Sprintf("%q", reply.Outputs[0].Contents.BytesContents) != want {
		t.Fatalf("%+v, %v", reply, err)
	}
	file, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	release, err := predict.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	got, err := release.Predict(map[string]any{"history": "tea"}, predict.Options{Items: 3,
		Filter: &predict.Filter{Exclude: []string{longID},
			Candidates: []string{"new", "oat milk", "milk", longID}}})
	if err != nil || fmt.Sprintf("%q", got.Outputs[0].Texts) != want || len(got.Warnings) != 1 ||
		got.Warnings[0] != reply.Parameters["warnings"].StringParam {
		t.Errorf("%+v, %v; the node said %+v", got, err, reply.Parameters)
	}
}

// BenchmarkRecommend uses a history of 20 items out of 3,659, without a list of items and with
// lists of 100 and 1,000.
func BenchmarkRecommend(b *testing.B) {
	var items []string
	for i := range 3659 {
		items = append(items, fmt.Sprint(20000+i))
	}
	h := shopOf(b, 20, items...).handler()
	for _, c := range [][2]string{{"plain", `{}`},
		{"exclude", fmt.Sprintf(`{"exclude":%q}`, strings.Join(items[3559:], " "))},
		{"candidates", fmt.Sprintf(`{"candidates":%q}`, strings.Join(items[2659:], " "))}} {
		request := historyRequest(strings.Join(items[1800:1820], " "), c[1])
		b.Run(c[0], func(b *testing.B) {
			start := processorTime(b)
			for b.Loop() {
				if w := ask(h, "POST", inferPath, request, nil); w.Code != 200 {
					b.Fatal(w.Body)
				}
			}
			b.ReportMetric(float64((processorTime(b)-start).Microseconds())/float64(b.N), "cpu-µs/op")
		})
	}
}
