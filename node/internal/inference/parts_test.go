package inference

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/predict/predictor"
	"choir.example/node/internal/nodetest"
	"choir.example/proto/inference"

	"google.golang.org/grpc/credentials/insecure"
)

func TestPartsAreCountedBeforeDecoding(t *testing.T) {
	s := newBasketShop(t)
	nulls := strings.Repeat("null,", 300_000) + "null"
	objects := strings.Repeat("{},", maxParts) + "{}"
	for _, c := range []struct{ path, body string }{
		{inferPath, `{"inputs":[` + nulls + `]}`},
		{inferPath, `{"id":"\\","inputs":[{"data":[` + objects + `]}]}`},
		{inferPath, `{"parameters":{"a":{` + strings.Repeat(`"b":0,`, maxParts) + `"b":0}}}`},
		{"/v2/models/toy/feedback", `{"inputs":[` + nulls + `]}`},
		{"/v2/tables/sales/unavailable", `{"add":[` + nulls + `]}`},
		{"/v1/chat/completions", `{"messages":[` + nulls + `]}`},
	} {
		w := ask(s.handler(), "POST", c.path, c.body, s.token.show)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "list entries") {
			t.Errorf("%s %.30s: %d %.200s", c.path, c.body, w.Code, w.Body)
		}
	}

	_, client := startGRPC(t, Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0"},
		insecure.NewCredentials())
	request := &inference.ModelInferRequest{RawInputContents: make([][]byte, maxParts+1)}
	nodetest.WantError(t, client.conn.Invoke(t.Context(), "/inference.GRPCInferenceService/ModelInfer",
		request, &inference.ModelInferResponse{}), "more than 131072 objects")
}

func TestTheLargestValidRequestsHaveFewEnoughParts(t *testing.T) {
	parameters := map[string]any{"binary_data_size": 8}
	input := Tensor{Name: "a", Shape: []int{1, 1}, Data: []any{0}, Parameters: parameters}
	for name, request := range map[string]inferRequest{
		"tensors": {Inputs: slices.Repeat([]Tensor{input}, predictor.MaxInputs),
			Outputs: slices.Repeat([]requestedOutput{{"a", parameters}}, predictor.MaxInputs)},
		"values":     {Inputs: []Tensor{{Data: make([]any, 2*maxParts)}}},
		"parameters": {Parameters: map[string]any{"exclude": make([]any, 2*maxParts)}},
		"text":       {ID: strings.Repeat(`"{:,`, 2*maxParts)},
	} {
		body, err := json.Marshal(request)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkParts(body, maxParts); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
