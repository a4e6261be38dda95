package inference

import (
	"encoding/json"
	"net/http"
	"reflect"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
)

func TestPersonalAnswers(t *testing.T) {
	s, m := bareServer(t), nodetest.Model(t, "toy", 1)
	m.Alert = .99
	_, id := nodetest.Encode(t, m)
	s.Swap(m, 1, id)
	s.deps.Personal = func(*model.Model) func([]schemas.Row, []float32) {
		return func(rows []schemas.Row, outputs []float32) { outputs[0] += float32(rows[0][0]) }
	}
	var reply struct {
		Parameters map[string]string
		Outputs    []struct{ Data []any }
	}
	infer := func(parameters string) (code int, alert, reasons any) {
		w := ask(s.handler(), "POST", inferPath, `{"parameters":`+parameters+`,
			"outputs":[{"name":"alert"},{"name":"reasons"}],
			"inputs":[{"name":"age","datatype":"FP64","shape":[1],"data":[30]},
			{"name":"income","datatype":"FP64","shape":[1],"data":[900]},
			{"name":"member","datatype":"BOOL","shape":[1],"data":[true]},
			{"name":"colour","datatype":"BYTES","shape":[1],"data":["red"]}]}`, nil)
		reply.Parameters, reply.Outputs = nil, nil
		if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &reply) != nil {
			return w.Code, w.Body.String(), nil
		}
		return w.Code, reply.Outputs[0].Data[0], reply.Outputs[1].Data
	}
	_, alert, shared := infer(`{"answer":"shared"}`)
	if p := reply.Parameters; alert != false || p["answer"] != "shared" ||
		p["reasons"]+p["warnings"] != "" {
		t.Errorf("shared: alert %v, parameters %v", alert, p)
	}
	_, alert, reasons := infer(`null`)
	if p := reply.Parameters; alert != true || p["answer"] != "personal" ||
		p["reasons"] != "shared" || !reflect.DeepEqual(reasons, shared) {
		t.Errorf("personal: alert %v, parameters %v, reasons %v for %v", alert, p, reasons, shared)
	}
	for _, bad := range []string{`"both"`, `true`, `["shared"]`} {
		if code, text, _ := infer(`{"answer":` + bad + `}`); code != http.StatusBadRequest {
			t.Errorf("answer %s: %d %v", bad, code, text)
		}
	}
}
