package inference

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/names"
	"choir.example/internal/reasons"
)

// openAPI describes every route below.
//
// openAPI describes all routes.
//
//go:embed openapi.json
var openAPI []byte

// route is a path of the server, in the syntax of http.ServeMux.
type route struct {
	method, path string
	handler      http.HandlerFunc
}

// routes returns all paths of the prediction server.
func (s *Server) routes() []route {
	all := []route{
		{"GET", "/v2/health/live",
			func(w http.ResponseWriter,
				_ *http.Request) {
				Reply(w, http.StatusOK, map[string]bool{"live": true})
			}},
		{"GET", "/v2/health/ready", s.ready},
		{"GET", "/v2", serverMetadata},
		{"GET", "/v2/{$}", serverMetadata},
		{"GET", "/v2/openapi.json",
			func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusOK, openAPI) }},
		{"GET", "/v2/models", s.list},
		{"POST", "/v2/repository/index", s.index},
		{"POST", "/v2/models/{name}/feedback", s.withModel(s.feedback)},
		{"GET", "/v2/models/{name}/scores", s.withModel(s.describeScoring)},
		{"POST", "/v2/models/{name}/scores", s.withModel(s.score)},
		{"POST", "/v2/tables/{table}/rows", s.handleRows},
	}
	for _, model := range []string{"/v2/models/{name}", "/v2/models/{name}/versions/{version}"} {
		all = append(all,
			route{"GET", model, s.withModel(s.metadata)},
			route{"GET", model + "/ready", s.withModel(modelReady)},
			route{"POST", model + "/infer", s.withModel(s.infer)})
	}
	return all
}

// handler serves the routes to callers with access.
func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	for _, r := range s.routes() {
		mux.HandleFunc(r.method+" "+r.path, r.handler)
	}
	mux.HandleFunc("/", notFound(mux))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.admit(w, r) {
			mux.ServeHTTP(w, r)
		}
	})
}

// notFound replies to requests that match no pattern of mux: the path is unknown, or needs another
// method.
func notFound(mux *http.ServeMux) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			other := r.Clone(r.Context())
			other.Method = method
			if _, pattern := mux.Handler(other); pattern != "/" {
				w.Header().Set("Allow", method)
				ReplyError(w, http.StatusMethodNotAllowed,
					fmt.Errorf("method %s is not allowed: %s takes %s", r.Method, r.URL.Path, method))
				return
			}
		}
		ReplyError(w, http.StatusNotFound, reasons.New(reasons.UnknownPath, r.URL.Path).Err())
	}
}

// extensions are the server's extensions of the protocol, in Triton's terms.
var extensions = []string{"binary_tensor_data"}

func serverMetadata(w http.ResponseWriter, _ *http.Request) {
	Reply(w, http.StatusOK,
		map[string]any{"name": "choir", "version": programVersion(), "extensions": extensions})
}

// programVersion is the version of this program.
func programVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "unknown"
}

var errNoRelease = errors.New("the server has no release yet")

func (s *Server) ready(w http.ResponseWriter, _ *http.Request) {
	if len(s.models()) == 0 {
		ReplyError(w, http.StatusServiceUnavailable, errNoRelease)
		return
	}
	Reply(w, http.StatusOK, map[string]bool{"ready": true})
}

// find returns the release of a model. version may be empty.
func (s *Server) find(name, version string) (*release, error) {
	m, ok := s.models()[name]
	if !ok {
		m, ok = s.models()[names.Resolve(name)]
	}
	if !ok {
		return nil, newRequestError(failedModel, s.missingModelError(name))
	}
	return m, m.checkVersion(version)
}

// withModel looks up the model in the path.
func (s *Server) withModel(f func(http.ResponseWriter, *http.Request, *release)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m, err := s.find(r.PathValue("name"), r.PathValue("version"))
		if err != nil {
			s.fail(w, r, err)
			return
		}
		f(w, r, m)
	}
}

func modelReady(w http.ResponseWriter, _ *http.Request, m *release) {
	Reply(w, http.StatusOK, map[string]any{"name": m.model.Name, "ready": true})
}

// list handles GET /v2/models, as in KServe.
func (s *Server) list(w http.ResponseWriter, _ *http.Request) {
	names := slices.AppendSeq([]string{}, maps.Keys(s.models()))
	slices.Sort(names)
	Reply(w, http.StatusOK, map[string][]string{"models": names})
}

// indexEntry is a model in the repository index.
type indexEntry struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	State   string `json:"state"`
	Reason  string `json:"reason"`
}

// modelIsReady is the state of a served model, in Triton's terms.
const modelIsReady = "READY"

// index handles POST /v2/repository/index. All models are ready, so it can ignore a request for
// ready ones only.
func (s *Server) index(w http.ResponseWriter, _ *http.Request) {
	out := []indexEntry{}
	for _, m := range s.InUse() {
		out = append(out, indexEntry{Name: m.Name, Version: strconv.FormatUint(m.Version, 10),
			State: modelIsReady})
	}
	Reply(w, http.StatusOK, out)
}

// platform is the protocol's name for the kind of our models.
const platform = "choir_mlp"

// datatypes are the protocol's datatypes by kind of column. A sequence is a text of ids separated
// by spaces.
var datatypes = map[schemas.Kind]string{
	schemas.Numeric: "FP64", schemas.Category: "BYTES", schemas.Boolean: "BOOL",
	schemas.ID: "INT64", schemas.Text: "BYTES", schemas.Sequence: "BYTES", schemas.Time: "FP64",
	schemas.Key: "BYTES", schemas.Image: "BYTES",
}

// inputs returns the model's inputs, one for each column. Together they make a valid request. If
// the model uses parts of a time, such as the hour, a time is a text like
// 2026-03-04T20:15:00+01:00, because seconds have no time zone. Seconds are accepted, too.
func (m *release) inputs() (inputs []Tensor) {
	columns := m.model.Schema.Columns
	parts := slices.ContainsFunc(columns, func(c schemas.Column) bool { return c.Part != "" })
	for _, c := range columns {
		if c.Name == m.model.Schema.Label {
			continue
		}
		in := Tensor{Name: c.Name, Datatype: datatypes[c.Kind], Shape: []int{-1}}
		if parts && c.Kind == schemas.Time || c.Hashed || len(c.Categories) > 0 { // ids may be texts
			in.Datatype = "BYTES"
		}
		inputs = append(inputs, in)
	}
	return inputs
}

// properties returns what the protocol has no field for: the required inputs as a JSON array, and
// the labels that probabilities belong to, and the shape of the tensor that can replace all inputs.
// "identity" lists further inputs that a request may have: the table's keys and owners. "image"
// names the input that takes PNG or JPEG files, which are resized to "image_shape".
// "ignored" lists inputs that have no effect, and "time" names the one that also takes dates.
func (s *Server) properties(m *release) map[string]string {
	required := []string{}
	for _, c := range m.model.Schema.Columns {
		if c.Required && c.Feature() && c.Name != m.model.Schema.Label {
			required = append(required, c.Name)
		}
	}
	names, _ := json.Marshal(required) // strings always encode
	p := map[string]string{"digest": m.digest, "variant": m.model.Variant, "required": string(names)}
	if labels := m.labels(); labels != nil {
		names, _ = json.Marshal(labels)
		p["labels"] = string(names)
	}
	if further := s.extraInputs(m); further != nil {
		names, _ = json.Marshal(further)
		p["identity"] = string(names)
	}
	names, _ = json.Marshal(s.ignored(m))
	p["ignored"] = string(names)
	for _, c := range m.model.Schema.Columns {
		if c.Kind == schemas.Time {
			p["time"] = c.Name
		}
	}
	if name := m.model.Schema.ImageInput(); name != "" {
		shape, _ := json.Marshal(m.model.Schema.Input())
		p["image"], p["image_shape"] = name, string(shape)
	}
	if !hasColumn(m.model.Schema, featuresInput) {
		p[featuresInput] = fmt.Sprintf("FP32 [-1,%d]", m.model.Network.Inputs())
	}
	return p
}

// outputMetadata returns the model's outputs without data.
func (m *release) outputMetadata() (outputs []Tensor) {
	for _, t := range m.outputSpecs {
		outputs = append(outputs, Tensor{Name: t.Name, Datatype: t.Datatype(), Shape: shape(&t, -1)})
	}
	return outputs
}

func (s *Server) metadata(w http.ResponseWriter, _ *http.Request, m *release) {
	Reply(w, http.StatusOK, map[string]any{
		"name": m.model.Name, "versions": []string{strconv.FormatUint(m.version, 10)},
		"platform":   platform,
		"inputs":     m.inputs(),
		"outputs":    m.outputMetadata(),
		"parameters": map[string]string{"digest": m.digest, "variant": m.model.Variant},
		"properties": s.properties(m),
	})
}

func Reply(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		code, b = http.StatusInternalServerError, []byte(`{"error":"the reply cannot be encoded"}`)
	}
	respond(w, code, b)
}

// Header values of all replies; net/http does not change them.
var (
	jsonType   = []string{"application/json"}
	binaryType = []string{"application/octet-stream"}
	noSniff    = []string{"nosniff"}
)

func respond(w http.ResponseWriter, code int, body []byte) {
	h := w.Header()
	h["Content-Type"], h["X-Content-Type-Options"] = jsonType, noSniff
	w.WriteHeader(code)
	_, _ = w.Write(body) // the caller may be gone
}

// respondBinary sends a body that starts with text bytes of JSON.
func respondBinary(w http.ResponseWriter, body []byte, text int) {
	h := w.Header()
	h["Content-Type"], h["X-Content-Type-Options"] = binaryType, noSniff
	h.Set(binaryHeader, strconv.Itoa(text))
	_, _ = w.Write(body)
}

func ReplyError(w http.ResponseWriter, code int, err error) {
	Reply(w, code, NewErrorReply(err))
}
