package inference

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Values outside the schema are treated as missing or clamped to the range, and the reply has a
// warning. If the job had "unseen: refuse", the reply is an error, and the failure is counted.
func TestUnseenValuesGiveWarnings(t *testing.T) {
	s, m := toyServer(t)
	strange := `{"inputs":[{"name":"age","datatype":"FP64","shape":[3],"data":[500,30,-1]},{"name":"income","datatype":"FP64","shape":[3],"data":[1,1,1]},
		{"name":"colour","datatype":"BYTES","shape":[3],"data":["violet","red","blue"]}]}`
	known := strings.NewReplacer("500", "120", "-1", "0", `"violet"`, "null").Replace(strange)
	reply := readReply(t, ask(s.handler(), "POST", inferPath, strange, nil))
	want := readReply(t, ask(s.handler(), "POST", inferPath, known, nil))
	if !slices.Equal(reply.Outputs[0].Data, want.Outputs[0].Data) {
		t.Errorf("%v, want %v", reply.Outputs[0].Data, want.Outputs[0].Data)
	}
	const warnings = "row 1: input age: 500 is outside [0, 120]; treated as 120 (2 rows affected)\n" +
		`row 1: input colour: "violet" is not one of the column's 3 categories; treated as missing`
	if reply.Parameters["warnings"] != warnings || want.Parameters["warnings"] != "" {
		t.Errorf("warnings %q and %q, want %q and none", reply.Parameters["warnings"],
			want.Parameters["warnings"], warnings)
	}

	strict := *m
	strict.Unseen = model.UnseenRefuse
	s.Swap(&strict, 8, [32]byte{})
	w := ask(s.handler(), "POST", inferPath, strange, nil)
	if w.Code != 400 ||
		!strings.Contains(w.Body.String(), "row 1: input age: 500 is outside [0, 120]") {
		t.Errorf("refusing: %d %s", w.Code, w.Body)
	}
	readReply(t, ask(s.handler(), "POST", inferPath, known, nil))
	if n := failuresOf(s); n[failedInputs] != "1" {
		t.Errorf("failures are %v, want 1 of inputs", n)
	}
}

// Feedback with a new category in a required column is rejected. A number outside its range is
// clamped.
func TestFeedbackOfUnseenValues(t *testing.T) {
	schema := nodetest.Schema(t)
	schema.Columns[2].Required = true
	s := answeringServer(t)
	s.deps.Store = storetest.Open(t, t.TempDir())
	if err := s.deps.Store.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	s.Swap(nodetest.ModelOf(t, schema, "toy", 1), 8, [32]byte{})
	for colour, c := range map[string]struct {
		code int
		say  string
	}{"violet": {400, "the row is not a valid training example: column colour: the value is missing"},
		"red": {200, `"examples":1`}} {
		id := predictionOf(t, s,
			one(`{"name":"age","datatype":"FP64","shape":[1],"data":[500]},{"name":"colour","datatype":"BYTES","shape":[1],"data":["`+colour+`"]}`))
		w := ask(s.handler(), "POST", feedbackPath, `{"prediction_id":"`+id+`","outcome":true}`,
			s.token.show)
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.say) {
			t.Errorf("%s: %d %s, want %d %s", colour, w.Code, w.Body, c.code, c.say)
		}
	}
	rows, err := storetest.Rows(s.deps.Store, nil)
	if err != nil || len(rows) != 1 || rows[0][0] != 120 {
		t.Errorf("the store holds %v, %v; want one row of age 120", rows, err)
	}
}

// failuresOf returns the number of failed requests by reason, as Prometheus reads them.
func failuresOf(s *Server) map[string]string {
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.deps.Metrics.failures)
	page, out := ask(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), "GET", "/metrics", "",
		nil).Body.String(), map[string]string{}
	for line := range strings.Lines(page) {
		if rest, ok := strings.CutPrefix(line, `choir_node_prediction_failures_total{reason="`); ok {
			reason, n, _ := strings.Cut(rest, `"} `)
			out[reason] = strings.TrimSpace(n)
		}
	}
	return out
}

func setHeader(name, value string) func(*http.Request) {
	return func(r *http.Request) {
		if name != "" {
			r.Header.Set(name, value)
		}
	}
}

// Each failed prediction counts once, under its reason. Other requests do not count.
func TestFailuresAreCounted(t *testing.T) {
	s, _ := toyServer(t)
	h := s.handler()
	for reason, c := range map[string]struct {
		path, body, header, value string
	}{
		failedBody:     {inferPath, "{", "", ""},
		failedInputs:   {inferPath, "{}", "", ""},
		failedOutputs:  {inferPath, `{"outputs":[{"name":"label"}],` + nodetest.Request[1:], "", ""},
		failedModel:    {"/v2/models/tay/infer", nodetest.Request, "", ""},
		failedEncoding: {inferPath, nodetest.Request, "Content-Encoding", "br"},
		failedSize:     {inferPath, strings.Repeat(" ", MaxBody+1), "", ""},
		failedOrigin:   {inferPath, nodetest.Request, "Origin", "https://evil.example"},
	} {
		ask(h, "POST", c.path, c.body, setHeader(c.header, c.value))
		ask(h, "GET", "/v2/models/tay", "", setHeader(c.header, c.value))
		if n := failuresOf(s); n[reason] != "1" {
			t.Errorf("%s: failures are %v, want 1", reason, n)
		}
	}
	ask(h, "POST", inferPath, nodetest.Request, func(r *http.Request) { r.Host = "evil.example" })
	s.remote = true // simulate a non-loopback address
	ask(h, "POST", inferPath, nodetest.Request, nil)
	if n := failuresOf(s); len(n) != len(failureReasons) || n[failedHost] != "1" || n[failedToken] != "1" ||
		n[failedOther] != "0" {
		t.Errorf("failures are %v, want a number for each of %v", n, failureReasons)
	}
}
