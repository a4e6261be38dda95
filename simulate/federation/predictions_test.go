package federation

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
)

// input is one column of a prediction request.
type input struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     any    `json:"data"`
}

func numbers(column string, values ...float64) input {
	return input{column, "FP64", []int{len(values)}, values}
}

func history(items ...string) input {
	return input{"history", "BYTES", []int{1}, []string{strings.Join(items, " ")}}
}

// ask requests a prediction from a node's model "job" and returns the response.
func (s *shops) ask(name string, inputs ...input) string {
	s.t.Helper()
	body, err := json.Marshal(map[string]any{"inputs": inputs})
	s.must(err)
	w := httptest.NewRecorder()
	s.Node(name).Handler().ServeHTTP(w,
		httptest.NewRequest("POST", "/v2/models/job/infer", bytes.NewReader(body)))
	if w.Code != http.StatusOK {
		s.t.Fatalf("%s answers %d: %s", name, w.Code, w.Body)
	}
	return w.Body.String()
}

// output returns the values of one output in a prediction response.
func output[T any](s *shops, answer string, index int) (values []T) {
	s.t.Helper()
	var reply struct {
		Outputs []struct{ Data json.RawMessage }
	}
	s.must(json.Unmarshal([]byte(answer), &reply))
	s.must(json.Unmarshal(reply.Outputs[index].Data, &values))
	return values
}
