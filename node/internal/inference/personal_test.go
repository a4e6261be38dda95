package inference

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
)

// adjustFunc is a personal model that adapts all rows but those of age 99.
type adjustFunc func(rows []schemas.Row, outputs []float32)

func (f adjustFunc) Adjust(rows []schemas.Row, outputs []float32) { f(rows, outputs) }

func (adjustFunc) Adapts(row schemas.Row) bool { return row[0] != 99 }

func TestRepliesDiscloseUnadaptedRows(t *testing.T) {
	s, m := bareServer(t), nodetest.Model(t, "toy", 1)
	_, id := nodetest.Encode(t, m)
	s.Swap(m, 1, id)
	s.deps.Personal = func(*model.Model) PersonalModel {
		return adjustFunc(func([]schemas.Row, []float32) {})
	}
	for _, c := range []struct{ ages, answer, warnings string }{
		{"30,30", "personal", ""},
		{"30,99", "personal", unadaptedNote},
		{"99,99", "shared", ""},
	} {
		w := ask(s.handler(), "POST", inferPath, `{"inputs":[
			{"name":"age","datatype":"FP64","shape":[2],"data":[`+c.ages+`]},
			{"name":"income","datatype":"FP64","shape":[2],"data":[900,900]},
			{"name":"member","datatype":"BOOL","shape":[2],"data":[true,true]},
			{"name":"colour","datatype":"BYTES","shape":[2],"data":["red","red"]}]}`, nil)
		var reply struct{ Parameters map[string]string }
		err := json.Unmarshal(w.Body.Bytes(), &reply)
		if p := reply.Parameters; err != nil || p["answer"] != c.answer || p["warnings"] != c.warnings {
			t.Errorf("ages %s: %s", c.ages, w.Body)
		}
	}

	served := s.models()["toy"]
	_, personalID := s.personalModel(served, nil)
	batch := scoring.EncodeRequest(scoring.Request{Model: personalID},
		[]schemas.Row{{99, 100, 0, 1, 0}})
	got, err := s.scoreBatch(t.Context(), served, batch, fullAccess)
	if err != nil || !slices.Contains(got.Notes, unadaptedNote) {
		t.Errorf("a batch has the notes %q: %v", got.Notes, err)
	}
}

func TestRecommendersSaySharedWhileRowsAreErased(t *testing.T) {
	s := newBrowsingShop(t)
	isPersonal := func() bool {
		var reply inferReply
		for _, served := range s.models() {
			reply.release = served
		}
		_, err := s.personalAdjuster(&reply, &inferRequest{}, []schemas.Row{{}}, nil, fullAccess, nil)
		return err == nil && reply.personal
	}
	err := s.Forget(nil, func() error {
		if isPersonal() {
			t.Error("the reply says personal during the erasure")
		}
		return nil
	})
	if err != nil || !isPersonal() {
		t.Errorf("the reply does not say personal after the erasure: %v", err)
	}
}

func TestPersonalAnswers(t *testing.T) {
	s, m := bareServer(t), nodetest.Model(t, "toy", 1)
	m.Alert = .99
	_, id := nodetest.Encode(t, m)
	s.Swap(m, 1, id)
	s.deps.Personal = func(*model.Model) PersonalModel {
		return adjustFunc(func(rows []schemas.Row, outputs []float32) {
			outputs[0] += float32(rows[0][0])
		})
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
