package inference

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/nodetest"

	"github.com/prometheus/client_golang/prometheus"
)

// testDeps returns dependencies with a log and without a store.
func testDeps(log io.Writer) Deps {
	return Deps{
		Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Now: time.Now, Rand: rand.Reader, Metrics: NewMetrics(prometheus.NewRegistry()),
	}
}

// bareServer returns a server without ports, whose predictions need no token.
func bareServer(t testing.TB) *Server {
	s := &Server{deps: testDeps(io.Discard), recent: newRecentPredictions(),
		skipped: map[string]uint64{}, scoring: semaphore.NewWeighted(1), requireToken: new(false)}
	s.current.Store(&map[string]*release{})
	return s
}

// toyServer returns a server with the toy model of seed 1 as version 7.
func toyServer(t testing.TB) (*Server, *model.Model) {
	t.Helper()
	s, m := bareServer(t), nodetest.Model(t, "toy", 1)
	_, id := nodetest.Encode(t, m)
	s.Swap(m, 7, id)
	return s, m
}

// ask sends a request to a handler, like a client on this machine.
func ask(
	h http.Handler, method, path, body string, change func(*http.Request),
) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost:8080"+path, strings.NewReader(body))
	if method == http.MethodPost {
		r.Header.Set("Content-Type", "application/json")
	}
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

const inferPath = "/v2/models/toy/infer"

// predicted returns the model's predictions, computed without the server.
func predicted(m *model.Model, rows []schemas.Row) []float64 {
	x, _ := m.Statistics.Matrix(rows)
	logits := make([]float32, len(rows))
	m.Predictor().Predict(x, logits)
	var out []float64
	for _, z := range logits {
		out = append(out, model.Probability(z))
	}
	return out
}

// readReply decodes a successful reply.
func readReply(t testing.TB, w *httptest.ResponseRecorder) wireReply {
	t.Helper()
	var reply wireReply
	if err := json.Unmarshal(w.Body.Bytes(), &reply); w.Code != http.StatusOK || err != nil ||
		len(reply.Outputs) != 1 {
		t.Fatalf("%d %s (%v)", w.Code, w.Body, err)
	}
	return reply
}

// A reply has the model's predictions, its version and digest, and a new id, whether inputs are
// columns or one tensor.
func TestInferAnswersWhatTheModelSays(t *testing.T) {
	s, m := toyServer(t)
	rows := []schemas.Row{{30, 100.5, 0, 1, 0}, {math.NaN(), 20, 2, 0, 0}}
	want := predicted(m, rows)
	_, id := nodetest.Encode(t, m)
	reply := readReply(t, ask(s.handler(), "POST", inferPath, nodetest.Request, nil))
	out := reply.Outputs[0]
	if !slices.Equal(out.Data, want) || out.Name != "probability" || out.Datatype != "FP64" ||
		!slices.Equal(out.Shape, []int{2}) {
		t.Errorf("answered %+v, want %v", out, want)
	}
	if reply.ModelName != "toy" || reply.ModelVersion != "7" || reply.ID != "mine" ||
		reply.Parameters["digest"] != hex.EncodeToString(id[:]) ||
		reply.Parameters["variant"] != "float32" {
		t.Errorf("reply is %+v", reply)
	}

	x, _ := m.Statistics.Matrix(rows)
	tensor, err := json.Marshal(map[string]any{"inputs": []map[string]any{{"name": "features",
		"datatype": "FP32", "shape": []int{2, 6}, "data": x}}})
	if err != nil {
		t.Fatal(err)
	}
	again := readReply(t, ask(s.handler(), "POST", inferPath, string(tensor), nil))
	if !slices.Equal(again.Outputs[0].Data, want) {
		t.Errorf("as a tensor: %v, want %v", again.Outputs[0].Data, want)
	}
	first, second := reply.Parameters["prediction_id"], again.Parameters["prediction_id"]
	if len(first) != 32 || len(second) != 32 || first == second {
		t.Errorf("prediction ids %q and %q", first, second)
	}
}

// one returns a request with the required input "income" and one further input.
func one(input string) string {
	return `{"inputs":[{"name":"income","datatype":"FP64","shape":[1],"data":[1]},` + input + `]}`
}

func TestBadRequestsAreRefused(t *testing.T) {
	s, _ := toyServer(t)
	h := s.handler()
	six := "[1,2,3,4,5,6]"
	for name, c := range map[string]struct {
		body string
		code int
		say  string
	}{
		"empty":     {``, 400, "body: empty; expected a JSON object"},
		"no JSON":   {`{"inputs":`, 400, "body: unexpected end of the JSON object"},
		"no object": {`[1]`, 400, "body: found array at byte 1; expected an object"},
		"an object for inputs": {`{"inputs":{}}`, 400,
			"body: inputs: found object at byte 11; expected an array"},
		"a number for a name": {`{"inputs":[{"name":7}]}`, 400,
			"body: inputs.0.name: found number at byte 20; expected a string"},
		"inputs without a name": {`{"inputs":[{}]}`, 400, "inputs[0]: name is missing"},
		"no data": {one(`{"name":"age","datatype":"FP64","shape":[1]}`), 400,
			"input age: data is empty; expected 1 to 4096 rows"},
		"NaN": {one(`{"name":"age","datatype":"FP64","shape":[1],"data":[NaN]}`), 400,
			"body: invalid character 'N'"},
		"infinite": {one(`{"name":"age","datatype":"FP64","shape":[1],"data":[1e999]}`), 400,
			"body: inputs.1.data.0: found number 1e999 at byte "},
		"text after the JSON object": {nodetest.Request + `{}`, 400, "text after the JSON object"},
		"unknown field":              {`{"inputs":[],"rows":1}`, 400, `body: unknown field "rows"`},
		"unknown field inside": {one(`{"name":"age","type":"FP64"}`), 400,
			`body: inputs: unknown field "type"`},
		"nested deep": {`{"inputs":` + strings.Repeat("[", 20_000), 400, "body: "},
		"nested in data": {one(`{"name":"age","datatype":"FP64","shape":[1],"data":[[1]]}`),
			400, "input age: value 1 is not a number, string or boolean"},
		"object in data": {one(`{"name":"age","datatype":"FP64","shape":[1],"data":[{"a":1}]}`),
			400, "not a number, string or boolean"},
		"nested in parameters": {`{"parameters":` + strings.Repeat("[", 20_000) + `}`, 400, "body: "},
		"no inputs":            {`{}`, 400, "inputs: no values were given"},
		"no rows": {`{"inputs":[{"name":"income","datatype":"FP64","shape":[0],"data":[]}]}`,
			400, "expected 1 to 4096"},
		"too many rows": {`{"inputs":[{"name":"income","datatype":"FP64","shape":[4097],"data":[0` + strings.Repeat(",0", 4096) + `]}]}`, 400, "expected 1 to 4096"},
		"unknown input": {one(`{"name":"shoe","datatype":"FP64","shape":[1],"data":[44]}`),
			400, "input shoe: the schema has no such column"},
		"required input missing": {`{"inputs":[{"name":"age","datatype":"FP64","shape":[1],"data":[1]}]}`,
			400, "input income: the value is missing"},
		"required value missing": {`{"inputs":[{"name":"income","datatype":"FP64","shape":[2],"data":[1,null]}]}`, 400, "row 2: input income: the value is missing"},
		"given twice": {one(`{"name":"income","datatype":"FP64","shape":[1],"data":[2]}`),
			400, "input income: given twice"},
		"unknown datatype": {one(`{"name":"age","datatype":"FLOAT","shape":[1],"data":[1]}`), 400,
			`input age: datatype is "FLOAT"; expected`},
		"no datatype": {one(`{"name":"age","shape":[1],"data":[1]}`), 400,
			`input age: datatype is ""; expected`},
		"string as a number": {one(`{"name":"age","datatype":"FP64","shape":[1],"data":["30"]}`),
			400, "input age: value 1 is a string, but datatype FP64 requires a number"},
		"number as a string": {one(`{"name":"colour","datatype":"BYTES","shape":[1],"data":[1]}`),
			400, "value 1 is a number, but datatype BYTES requires a string"},
		"boolean as a number": {one(`{"name":"age","datatype":"BOOL","shape":[1],"data":[true]}`),
			400, "input age: a boolean is not valid for a column of kind numeric"},
		"nested otherwise": {`{"inputs":[{"name":"income","datatype":"FP64","shape":[2,1],"data":[[1,2]]}]}`, 400, "input income: the nesting of the data does not match the shape [2 1]"},
		"nested in part":   {`{"inputs":[{"name":"income","datatype":"FP64","shape":[2,1],"data":[[1],2]}]}`, 400, "nesting of the data does not match the shape"},
		"another model's name": {`{"model_name":"tay",` + nodetest.Request[1:], 404,
			`model_name is "tay", but the request is for model "toy"`},
		"another version": {`{"model_version":"8",` + nodetest.Request[1:], 404,
			`model "toy" has no version "8" on this node; the served version is 7`},
		"unknown output": {`{"outputs":[{"name":"label"}],` + nodetest.Request[1:], 400,
			`unknown output "label"; the model's outputs are probability and reasons`},
		"output given twice": {`{"outputs":[{"name":"probability"},{"name":"probability"}],` + nodetest.Request[1:], 400, "output probability is requested twice"},
		"output as classes":  {`{"outputs":[{"name":"probability","parameters":{"classification":1}}],` + nodetest.Request[1:], 400, "classification is not supported"},
		"shared memory":      {one(`{"name":"age","datatype":"FP64","shape":[1],"parameters":{"shared_memory_region":"a"}}`), 400, "input age: shared memory is not supported"},
		"no shape": {one(`{"name":"age","datatype":"FP64","data":[1]}`), 400,
			"input age: shape is []; expected [1, 1]"},
		"another shape": {one(`{"name":"age","datatype":"FP64","shape":[2],"data":[1]}`), 400,
			"input age: shape is [2]; expected [1, 1]"},
		"another number of rows": {one(`{"name":"age","datatype":"FP64","shape":[2],"data":[1,2]}`),
			400, "input age: got 2 values, but the first input has 1 rows"},
		"negative shape": {one(`{"name":"age","datatype":"FP64","shape":[-1],"data":[1]}`), 400,
			"input age: shape is [-1]"},
		"shape no integer": {one(`{"name":"age","datatype":"FP64","shape":[1.5],"data":[1]}`),
			400, "body: inputs.1.shape.0: found number 1.5 at byte "},
		"shape that overflows": {one(`{"name":"age","datatype":"FP64","shape":[9223372036854775807,2],"data":[1]}`), 400, "input age: shape"},
		"tensor of another type": {tensorOf("INT32", "[1,6]", six), 400,
			`input features: datatype is "INT32"; expected FP32`},
		"tensor transposed": {tensorOf("FP32", "[6,1]", six), 400,
			"input features: shape is [6 1]; expected [1, 6]"},
		"tensor flat": {tensorOf("FP32", "[6]", six), 400,
			"input features: shape is [6]; expected [1, 6]"},
		"tensor of another width": {tensorOf("FP32", "[1,5]", "[1,2,3,4,5]"), 400,
			"input features: got 5 values; expected 6 for each row"},
		"tensor of a row and some": {tensorOf("FP32", "[1,6]", "[1,2,3,4,5,6,7]"), 400,
			"input features: got 7 values; expected 6 for each row"},
		"tensor with a hole": {tensorOf("FP32", "[1,6]", "[1,2,3,4,5,null]"), 400,
			"input features: value 6 is not a number within ±16777216"},
		"tensor with a string": {tensorOf("FP32", "[1,6]", `[1,2,3,4,5,"6"]`), 400,
			"value 6 is not a number"},
		"tensor beyond measure": {tensorOf("FP32", "[1,6]", "[1e30,2,3,4,5,6]"), 400,
			"value 1 is not a number within ±16777216"},
		"tensor beside others": {`{"inputs":[{"name":"features"},{"name":"age"}]}`, 400,
			"input features: cannot be combined with other inputs"},
		"huge": {`{"inputs":[` + strings.Repeat(" ", MaxBody) + `]}`, 413,
			"body: more than 8388608 bytes; send fewer rows"},
	} {
		t.Run(name, func(t *testing.T) {
			w := ask(h, "POST", inferPath, c.body, nil)
			var reply map[string]string
			if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil {
				t.Fatalf("%s: %v", w.Body, err)
			}
			if w.Code != c.code || !strings.Contains(reply["error"], c.say) || len(reply) != 1 {
				t.Errorf("%d %s, want %d and %q", w.Code, w.Body, c.code, c.say)
			}
			if words := regexp.MustCompile(`Go |interface|map\[|node\.|json: `).FindString(reply["error"]); words != "" {
				t.Errorf("%s speaks of the program: %q", w.Body, words)
			}
		})
	}
	if w := ask(h, "POST", inferPath, nodetest.Request, nil); w.Code != 200 {
		t.Errorf("after all that: %d %s", w.Code, w.Body)
	}
}

// If a model uses ids, the tensor "features" may contain only ids that are in its embedding tables,
// and the error gives the position of an invalid id. Inputs given by column are checked against
// that column.
func TestInferRefusesIDsWithoutARow(t *testing.T) {
	tier.Long.Require(t)
	schema, err := schemas.ParseSchema([]byte(`{"name":"offers","columns":[{"name":"user","kind":"id","min":1,"max":3},` +
		`{"name":"item","kind":"id","min":1,"max":2000000},{"name":"y","kind":"boolean"}],"label":"y","unit":"offer"}`))
	if err != nil {
		t.Fatal(err)
	}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, []schemas.Row{{1, 2, 0}}))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.RecommendMLP(4, 2_000_001, 2, 3, 1).Compile()
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Name: "toy", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
	tensors, err := model.Quantise(network, m.Params)
	if err != nil {
		t.Fatal(err)
	}
	small := *m
	small.Variant, small.Params, small.Quantised = "int8", nil, tensors
	for _, m := range []*model.Model{m, &small} {
		s := bareServer(t)
		s.Swap(m, 1, [32]byte{})
		reply := readReply(t,
			ask(s.handler(), "POST", inferPath, tensorOf("FP32", "[2,2]", "[3,2000000,0,0]"), nil))
		if want := predicted(m, []schemas.Row{{3, 2_000_000, 0}}); reply.Outputs[0].Data[0] != want[0] {
			t.Errorf("%s: answered %v, want %v first", m.Variant, reply.Outputs[0].Data, want)
		}
		for body, want := range map[string]string{
			tensorOf("FP32", "[2,2]",
				"[1,2,4,2]"): "input features: row 2: value 1 is 4; expected an integer id from 0 to 3",
			tensorOf("FP32", "[1,2]",
				"[1,2000001]"): "input features: row 1: value 2 is 2000001; " +
				"expected an integer id from 0 to 2000000",
			tensorOf("FP32", "[1,2]",
				"[-1,2]"): "input features: row 1: value 1 is -1; expected an integer id",
			tensorOf("FP32", "[1,2]",
				"[0.5,2]"): "input features: row 1: value 1 is 0.5; expected an integer id",
			tensorOf("FP32", "[1,2]",
				"[1e30,2]"): "input features: value 1 is not a number within ±16777216",
			`{"inputs":[{"name":"user","datatype":"INT64","shape":[1],"data":[1.5]}]}`: "input user: 1.5 is not an integer",
		} {
			if w := ask(s.handler(), "POST", inferPath, body, nil); w.Code != 400 ||
				!strings.Contains(w.Body.String(), want) {
				t.Errorf("%s: %s: %d %s, want %q", m.Variant, body, w.Code, w.Body, want)
			}
		}
	}
}

func tensorOf(datatype, shape, data string) string {
	return fmt.Sprintf(`{"inputs":[{"name":"features","datatype":%q,"shape":%s,"data":%s}]}`, datatype,
		shape, data)
}

func TestProtocolPaths(t *testing.T) {
	s, m := toyServer(t)
	_, id := nodetest.Encode(t, m)
	h := s.handler()
	for _, c := range []struct {
		method, path string
		code         int
		say          string
	}{
		{"GET", "/v2/health/live", 200, `{"live":true}`},
		{"GET", "/v2/health/ready", 200, `{"ready":true}`},
		{"GET", "/v2/models/toy/ready", 200, `"ready":true`},
		{"GET", "/v2/models/toy", 200, `"versions":["7"]`},
		{"GET", "/v2/models/toy", 200, hex.EncodeToString(id[:])},
		{"GET", "/v2/models/toy", 200, `{"name":"colour","datatype":"BYTES","shape":[-1]}`},
		{"GET", "/v2/models/toy", 200,
			`"features":"FP32 [-1,6]","ignored":"[\"note\",\"y\"]","required":"[\"income\"]"`},
		{"GET", "/v2/models/toy/versions/7", 200, `"versions":["7"]`},
		{"GET", "/v2/models/toy/versions/7/ready", 200, `"ready":true`},
		{"GET", "/v2/models/toy/versions/8", 404,
			`model \"toy\" has no version \"8\" on this node; the served version is 7`},
		{"GET", "/v2/models/toy/versions/07/ready", 404, `has no version \"07\"`},
		{"GET", "/v2/models", 200, `{"models":["toy"]}`},
		{"POST", "/v2/repository/index", 200,
			`[{"name":"toy","version":"7","state":"READY","reason":""}]`},
		{"POST", "/v2/models/toy/versions/8/infer", 404, `has no version \"8\"`},
		{"GET", "/v2/models/tay", 404, `there is no model \"tay\"`},
		{"GET", "/v2/models/tay/ready", 404, "there is no model"},
		{"POST", "/v2/models/tay/infer", 404, "there is no model"},
		{"POST", "/v2/models//infer", 404, ""},
		{"GET", "/v2", 200, `{"extensions":["binary_tensor_data"],"name":"choir","version":"`},
		{"GET", "/v2/", 200, `"name":"choir"`},
		{"GET", inferPath, 405,
			`{"error":"method GET is not allowed: /v2/models/toy/infer requires POST"}`},
		{"PUT", inferPath, 405, `{"error":"method PUT is not allowed: `},
		{"DELETE", "/v2/models/toy", 405,
			`{"error":"method DELETE is not allowed: /v2/models/toy requires GET"}`},
		{"POST", "/v2/health/live", 405, `requires GET"}`},
		{"POST", "/v2", 405, `requires GET"}`},
		{"GET", "/", 404, `{"error":"unknown path /; /v2/openapi.json lists all paths",` +
			`"reason":"UNKNOWN_PATH"}`},
		{"PATCH", "/v3/models", 404, `{"error":"unknown path /v3/models;`},
		{"GET", "/v2/models/toy/../../../etc/passwd", 404, ""},
	} {
		w := ask(h, c.method, c.path, "", nil)
		if w.Code != c.code && w.Code != http.StatusTemporaryRedirect ||
			!strings.Contains(w.Body.String(), c.say) {
			t.Errorf("%s %s: %d %s, want %d %s", c.method, c.path, w.Code, w.Body, c.code, c.say)
		}
		if allow := w.Header().Get("Allow"); (allow == "") == (w.Code == http.StatusMethodNotAllowed) {
			t.Errorf("%s %s: %d with Allow %q", c.method, c.path, w.Code, allow)
		}
	}
}

// Before the first release the server is live but not ready.
func TestNotReadyBeforeTheFirstRelease(t *testing.T) {
	h := bareServer(t).handler()
	for path, code := range map[string]int{"/v2/health/live": 200, "/v2/health/ready": 503,
		"/v2/models/toy": 404, "/v2/models/toy/ready": 404} {
		if w := ask(h, "GET", path, "", nil); w.Code != code {
			t.Errorf("%s: %d %s, want %d", path, w.Code, w.Body, code)
		}
	}
	if w := ask(h, "POST", inferPath, nodetest.Request, nil); w.Code != 404 ||
		!strings.Contains(w.Body.String(), "there is no model") {
		t.Errorf("infer: %d %s", w.Code, w.Body)
	}
}

// Web pages cannot use the server, whether through another host name, a form or a preflight
// request.
func TestWebPagesAreKeptOut(t *testing.T) {
	s, _ := toyServer(t)
	h := s.handler()
	for host, code := range map[string]int{
		"localhost": 200, "localhost:8080": 200, "LocalHost:1": 200, "127.0.0.1": 200,
		"127.0.0.1:99": 200, "127.1.2.3:99": 200, "[::1]": 200, "[::1]:80": 200,
		"": 403, "evil.example": 403, "evil.example:8080": 403, "localhost.evil.example": 403,
		"127.0.0.1.evil.example:8080": 403,
		"192.168.1.7:8080":            403, "0.0.0.0:8080": 403, "[::]:8080": 403, "[::1": 403,
		"[127.0.0.1x": 403,
		"[localhostx": 403, "localhost:8080:1": 403,
		"2130706433": 403, "0x7f000001": 403, "127.1": 403, "localhost.": 403,
	} {
		for _, path := range []string{"/v2/health/live", "/v2/models/toy"} {
			w := ask(h, "GET", path, "", func(r *http.Request) { r.Host = host })
			if w.Code != code || code == 403 &&
				!strings.Contains(w.Body.String(), "use localhost or a loopback address") {
				t.Errorf("host %q, %s: %d %s", host, path, w.Code, w.Body)
			}
		}
	}
	for name, headers := range map[string][2]string{
		"a form":            {"Origin", "https://evil.example"},
		"a file":            {"Origin", "null"},
		"nobody":            {"Origin", ""},
		"another site":      {"Sec-Fetch-Site", "cross-site"},
		"another subdomain": {"Sec-Fetch-Site", "same-site"},
	} {
		w := ask(h, "POST", inferPath, nodetest.Request,
			func(r *http.Request) { r.Header.Set(headers[0], headers[1]) })
		if w.Code != 403 || !strings.Contains(w.Body.String(), "not allowed") {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
	for _, method := range []string{"OPTIONS", "POST", "GET"} {
		w := ask(h, method, inferPath, nodetest.Request, preflight("https://evil.example"))
		for name := range w.Header() {
			if strings.HasPrefix(name, "Access-Control-") {
				t.Errorf("%s is answered with %s", method, name)
			}
		}
		if w.Code != 403 {
			t.Errorf("%s of another page: %d", method, w.Code)
		}
	}
}

// preflight makes a request look like a browser's preflight request.
func preflight(origin string) func(*http.Request) {
	return func(r *http.Request) {
		r.Header.Set("Origin", origin)
		r.Header.Set("Access-Control-Request-Method", "POST")
		r.Header.Set("Access-Control-Request-Headers", sdkHeaders)
		r.Header.Set("Access-Control-Request-Private-Network", "true")
	}
}

// sdkHeaders are some of the headers that OpenAI's JavaScript SDK sends.
const sdkHeaders = "authorization,content-type,x-stainless-os,x-stainless-retry-count"

// Pages of configured origins can send requests and read the replies.
func TestOwnPagesMayAsk(t *testing.T) {
	s, _ := toyServer(t)
	var err error
	if s.origins, err = parseOrigins("https://shop.example, http://localhost:3000"); err != nil {
		t.Fatal(err)
	}
	h := s.handler()
	for origin, ours := range map[string]bool{
		"https://shop.example": true, "http://localhost:3000": true,
		"http://shop.example": false, "https://shop.example:8443": false,
		"https://shop.example.evil.example": false, "https://www.shop.example": false,
		"https://SHOP.example": false, "https://shop.example/": false, "null": false,
		"http://localhost:8080": false,
	} {
		before, after := 403, 403
		if ours {
			before, after = 204, 200
		}
		w := ask(h, "OPTIONS", inferPath, "", preflight(origin))
		if allowed := w.Header().Get("Access-Control-Allow-Origin"); w.Code != before ||
			ours != (allowed == origin) || !ours && allowed != "" {
			t.Errorf("preflight of %s: %d, allowed %q", origin, w.Code, allowed)
		}
		if ours && (w.Header().Get("Access-Control-Allow-Private-Network") != "true" ||
			w.Header().Get("Access-Control-Allow-Headers") != sdkHeaders) {
			t.Errorf("preflight of %s: %v", origin, w.Header())
		}
		w = ask(h, "POST", inferPath, nodetest.Request,
			func(r *http.Request) { r.Header.Set("Origin", origin) })
		if allowed := w.Header().Get("Access-Control-Allow-Origin"); w.Code != after ||
			ours != (allowed == origin) || w.Header().Get("Vary") != "Origin" {
			t.Errorf("request of %s: %d, allowed %q", origin, w.Code, allowed)
		}
	}
	for _, wrong := range []string{"shop.example", "https://shop.example/", "https://Shop.example",
		"https://shop.example:443", "ftp://shop.example", "*", "https://", "https://a.example,",
		"https://u@a.example", "null"} {
		cfg := Config{Dir: t.TempDir()}
		cfg.HTTP, cfg.Origins = "127.0.0.1:0", wrong
		nodetest.WantError(t, cfg.Validate(), "Origins contains",
			"expected a scheme and host in the form that browsers send")
	}
}

// The server logs nothing of a request's contents.
func TestRequestsReachNoLog(t *testing.T) {
	var log bytes.Buffer
	s := bareServer(t)
	s.deps = testDeps(&log)
	m := nodetest.Model(t, "toy", 1)
	s.Swap(m, 1, [32]byte{})
	ask(s.handler(), "POST", inferPath, nodetest.Request, nil)
	ask(s.handler(), "POST", inferPath,
		one(`{"name":"age","datatype":"FP64","shape":[1],"data":[13579.25]}`), nil)
	if log.Len() > 0 {
		t.Errorf("logged: %s", &log)
	}
}

// Eight clients send requests while releases are replaced. Some releases fail their self-test. No
// request fails, and each reply comes from a single valid release.
func TestSwapUnderLoad(t *testing.T) {
	const swaps = 100
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP = "127.0.0.1:0"
	s, err := New(cfg, testDeps(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Start()()
	type release struct {
		m      *model.Model
		id     [32]byte
		digest string
		says   []float64
	}
	// Use many rows, so that most swaps happen in the middle of a request.
	const many = 200
	row := slices.Repeat([]schemas.Row{{30, 100.5, math.NaN(), math.NaN(), 0}}, many)
	body := fmt.Sprintf(`{"inputs":[{"name":"age","datatype":"FP64","shape":[%d],"data":[30%s]},{"name":"income","datatype":"FP64","shape":[%d],"data":[100.5%s]}]}`,
		many, strings.Repeat(",30", many-1), many, strings.Repeat(",100.5", many-1))
	releases := make([]release, swaps+1)
	for v := range releases {
		m := nodetest.Model(t, "toy", uint64(v))
		_, id := nodetest.Encode(t, m)
		releases[v] = release{m, id, hex.EncodeToString(id[:]), predicted(m, row)}
	}
	s.Swap(releases[0].m, 0, releases[0].id)
	url := "http://" + s.listener.Addr().String() + inferPath
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}
	defer client.CloseIdleConnections()
	asked := make(chan int, 1000)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for last := 0; ; {
				select {
				case <-stop:
					return
				default:
				}
				reply, err := post(client, url, body)
				if err != nil {
					t.Error(err)
					return
				}
				var v int
				if _, err := fmt.Sscan(reply.ModelVersion, &v); err != nil || v < last {
					t.Errorf("version %q after %d", reply.ModelVersion, last)
					return
				}
				if r := releases[v]; reply.Parameters["digest"] != r.digest ||
					!slices.Equal(reply.Outputs[0].Data, r.says) {
					t.Errorf("version %d answers with digest %s and %v", v, reply.Parameters["digest"],
						reply.Outputs[0].Data)
					return
				}
				last = v
				select {
				case asked <- v:
				default:
				}
			}
		})
	}
	seen := map[int]bool{}
	for v := 1; v <= swaps; v++ {
		seen[<-asked] = true
		if s.SelfTest(nodetest.OverflowingModel(t)) == nil {
			t.Error("a release that answers no numbers passes its self-test")
		}
		if err := s.SelfTest(releases[v].m); err != nil {
			t.Error(err)
		}
		s.Swap(releases[v].m, uint64(v), releases[v].id)
	}
	close(stop)
	wg.Wait()
	if len(seen) < 2 {
		t.Errorf("only %d versions were seen", len(seen))
	}
}

func post(client *http.Client, url, body string) (*wireReply, error) {
	resp, err := client.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s (%v)", resp.Status, b, err)
	}
	var reply wireReply
	if err := json.Unmarshal(b, &reply); err != nil || len(reply.Outputs) != 1 {
		return nil, fmt.Errorf("%s: %v", b, err)
	}
	return &reply, nil
}

func FuzzInfer(f *testing.F) {
	for _, body := range []string{nodetest.Request, tensorOf("FP32", "[1,6]", "[1,2,3,4,5,6]"),
		one(`{"name":"colour","datatype":"BYTES","shape":[1],"data":[null]}`), `{"inputs":[{}]}`, `{}`,
		``} {
		f.Add([]byte(body))
	}
	s, _ := toyServer(f)
	h := s.handler()
	f.Fuzz(func(t *testing.T, body []byte) {
		w := ask(h, "POST", inferPath, string(body), nil)
		switch w.Code {
		case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
			var reply map[string]string
			if json.Unmarshal(w.Body.Bytes(), &reply) != nil || reply["error"] == "" {
				t.Errorf("refused without a word: %s", w.Body)
			}
		case http.StatusOK:
			for _, p := range readReply(t, w).Outputs[0].Data {
				if !(p >= 0 && p <= 1) {
					t.Errorf("probability %v", p)
				}
			}
		default:
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

// BenchmarkInfer measures the handler for one request with inputs by column.
func BenchmarkInfer(b *testing.B) {
	s, _ := toyServer(b)
	h := s.handler()
	body := []byte(nodetest.Request)
	b.ReportAllocs()
	for b.Loop() {
		r := httptest.NewRequest("POST", "http://localhost"+inferPath, bytes.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != 200 {
			b.Fatal(w.Body)
		}
	}
}

// BenchmarkPredict measures the model alone, for one row.
func BenchmarkPredict(b *testing.B) {
	_, m := toyServer(b)
	x, _ := m.Statistics.Matrix([]schemas.Row{{30, 100.5, 0, 1, 0}})
	p, logits := m.Predictor(), make([]float32, 1)
	b.ReportAllocs()
	for b.Loop() {
		p.Predict(x, logits)
	}
}

// wireReply is a decoded reply.
type wireReply struct {
	ModelName    string            `json:"model_name"`
	ModelVersion string            `json:"model_version"`
	ID           string            `json:"id"`
	Parameters   map[string]string `json:"parameters"`
	Outputs      []struct {
		Name     string    `json:"name"`
		Datatype string    `json:"datatype"`
		Shape    []int     `json:"shape"`
		Data     []float64 `json:"data"`
	} `json:"outputs"`
}

// Replies are valid JSON for any id and model name, and for very small probabilities.
func TestAnswersAreJSON(t *testing.T) {
	m := &release{model: &model.Model{Name: `a "b" ä` + "\n", Variant: "int8"}, version: 7,
		digest: "00ff"}
	numbers := []float64{1e-300, 0, .5, 1}
	for _, id := range []string{"", "plain", `"quoted\`, "\x00\xff<&> "} {
		a := inferReply{release: m, id: id, prediction: [16]byte{1, 2}, rows: 4,
			outputs: []output{{Tensor: task.Tensor{Name: "probability", Numbers: numbers}}}}
		var got wireReply
		if err := decodeStrict(first(a.append(nil)), &got, maxParts); err != nil {
			t.Fatalf("id %q: %v", id, err)
		}
		want := strings.ToValidUTF8(id, "\ufffd")
		if got.ModelName != m.model.Name || got.ModelVersion != "7" || got.ID != want ||
			got.Parameters["variant"] != "int8" ||
			got.Parameters["digest"] != "00ff" ||
			got.Parameters["prediction_id"] != "01020000000000000000000000000000" ||
			!slices.Equal(got.Outputs[0].Data, numbers) ||
			!slices.Equal(got.Outputs[0].Shape, []int{4}) {
			t.Errorf("id %q: %+v", id, got)
		}
	}
}

func first(b []byte, _ int) []byte { return b }

// A release with the extended schema can replace the old one, and vice versa.
func TestReleaseOfAGrownSchema(t *testing.T) {
	s, _ := toyServer(t)
	newer := nodetest.ModelOf(t, nodetest.GrownSchema(t), "toy", 1)
	if err := s.SelfTest(newer); err != nil {
		t.Error(err)
	}
	s.Swap(newer, 9, [32]byte{})
	if err := s.SelfTest(nodetest.Model(t, "toy", 1)); err != nil {
		t.Error(err)
	}
}
