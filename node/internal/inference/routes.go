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
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/names"
	"choir.example/internal/reasons"
	"choir.example/node/internal/openai"
)

// openAPI is the OpenAPI description of all routes.
//
//go:embed openapi.json
var openAPI []byte

// route is one endpoint of the server. The path uses the pattern syntax of http.ServeMux.
type route struct {
	method, path string
	handler      http.HandlerFunc
}

// routes returns all endpoints of the prediction server.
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
		{"GET", "/v2/models/{name}/forecast", s.withModel(s.forecast)},
		{"POST", "/v2/models/{name}/forecast", s.withModel(s.forecast)},
		{"POST", "/v2/models/{name}/skew", s.withModel(s.checkSkew)},
		{"POST", "/v2/tables/{table}/rows", s.handleRows},
		{"GET", "/v2/tables/{table}/catalogue", s.describeCatalogue},
		{"POST", "/v2/tables/{table}/catalogue", s.handleProducts},
		{"GET", "/v2/tables/{table}/unavailable", s.handleUnavailable},
		{"POST", "/v2/tables/{table}/unavailable", s.handleUnavailable},
		{"GET", "/v1/models", s.chatModels},
		{"GET", "/v1/models/{name}", s.withModel(s.chatModel)},
		{"POST", chatPath, s.chat},
	}
	for _, model := range []string{"/v2/models/{name}", "/v2/models/{name}/versions/{version}"} {
		all = append(all,
			route{"GET", model, s.withModel(s.metadata)},
			route{"GET", model + "/ready", s.withModel(modelReady)},
			route{"POST", model + "/infer", s.withModel(s.infer)})
	}
	return all
}

// handler returns an HTTP handler that checks access and then dispatches to the routes.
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

// notFound handles requests that match no pattern of mux, either because the path is unknown or
// because it requires a different method.
func notFound(mux *http.ServeMux) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var allowed []string
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			other := r.Clone(r.Context())
			other.Method = method
			if _, pattern := mux.Handler(other); pattern != "/" {
				allowed = append(allowed, method)
			}
		}
		switch {
		case allowed != nil:
			w.Header().Set("Allow", strings.Join(allowed, ", "))
			err := fmt.Errorf("method %s is not allowed: %s requires %s", r.Method, r.URL.Path,
				strings.Join(allowed, " or "))
			if isOpenAIPath(r.URL.Path) {
				openai.WriteError(w, http.StatusMethodNotAllowed, "method", err)
			} else {
				ReplyError(w, http.StatusMethodNotAllowed, err)
			}
		case isOpenAIPath(r.URL.Path):
			openai.WriteError(w, http.StatusNotFound, "path",
				fmt.Errorf("%.100q is not supported; use %s or /v1/models", r.URL.Path, chatPath))
		default:
			ReplyError(w, http.StatusNotFound, reasons.New(reasons.UnknownPath, r.URL.Path).Err())
		}
	}
}

// extensions lists the Open Inference Protocol extensions that the server supports, under the names
// that NVIDIA's Triton Inference Server uses.
var extensions = []string{"binary_tensor_data"}

func serverMetadata(w http.ResponseWriter, _ *http.Request) {
	Reply(w, http.StatusOK,
		map[string]any{"name": "choir", "version": programVersion(), "extensions": extensions})
}

// programVersion returns the version of the main module, or "unknown".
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

// find returns the served release of a model. An empty version matches any version.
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

// withModel wraps a handler and passes it the release of the model named in the URL path.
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

// list handles GET /v2/models. It returns the names of the served models in the same format as the
// KServe model server.
func (s *Server) list(w http.ResponseWriter, _ *http.Request) {
	names := slices.AppendSeq([]string{}, maps.Keys(s.models()))
	slices.Sort(names)
	Reply(w, http.StatusOK, map[string][]string{"models": names})
}

// indexEntry describes one served model in the response to POST /v2/repository/index.
type indexEntry struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	State   string `json:"state"`
	Reason  string `json:"reason"`
}

// modelIsReady is the state that the server reports for a served model. NVIDIA's Triton Inference
// Server uses the same value.
const modelIsReady = "READY"

// index handles POST /v2/repository/index, which lists the served models. A request can ask for
// only the models that are ready. That option is ignored, because every listed model is ready.
func (s *Server) index(w http.ResponseWriter, _ *http.Request) {
	out := []indexEntry{}
	for _, m := range s.InUse() {
		out = append(out, indexEntry{Name: m.Name, Version: strconv.FormatUint(m.Version, 10),
			State: modelIsReady})
	}
	Reply(w, http.StatusOK, out)
}

// platform is the value of the "platform" field in a model's Open Inference Protocol metadata.
const platform = "choir_mlp"

// datatypes maps each kind of column to an Open Inference Protocol datatype. A sequence column has
// the datatype BYTES, because it is sent as one string of ids separated by spaces.
var datatypes = map[schemas.Kind]string{
	schemas.Numeric: "FP64", schemas.Category: "BYTES", schemas.Boolean: "BOOL",
	schemas.ID: "INT64", schemas.Text: "BYTES", schemas.Sequence: "BYTES", schemas.Time: "FP64",
	schemas.Key: "BYTES", schemas.Image: "BYTES",
}

// inputs describes the model's inputs for its metadata, with one input for each column except the
// label and the history features. A client may send all of the listed inputs in one request.
//
// A time input is normally declared as a number of Unix seconds. If the model uses components of
// the time, such as the hour, it needs the time zone too. The input is then declared as a string
// like 2026-03-04T20:15:00+01:00, although Unix seconds are still accepted.
func (m *release) inputs() (inputs []Tensor) {
	columns := m.model.Schema.Columns
	zoned := slices.ContainsFunc(columns,
		func(c schemas.Column) bool { return c.Part != "" || c.Since != "" || c.TimeOfDay != nil })
	for _, c := range columns {
		if c.Name == m.model.Schema.Label || c.FromHistory {
			continue
		}
		in := Tensor{Name: c.Name, Datatype: datatypes[c.Kind], Shape: []int{-1}}
		// Declare the input as a string if it is a time that needs a time zone, or if its values,
		// such as ids and the cells of derived columns, may be strings.
		if zoned && c.Kind == schemas.Time || c.Hashed || len(c.Categories) > 0 ||
			schemas.IsDerived(&c) {
			in.Datatype = "BYTES"
		}
		inputs = append(inputs, in)
		if len(c.TimeOfDay) > 0 {
			inputs = append(inputs, Tensor{Name: c.TimeOfDay[0], Datatype: "BYTES", Shape: []int{-1}})
		}
	}
	return inputs
}

// properties returns the model metadata for which the protocol has no field. Lists are JSON arrays.
// Besides "digest" and "variant", the keys are:
//
//   - "required": the required inputs
//   - "labels": the class names, in the order of the probabilities
//   - "identity": the table's key and owner columns, which a request may add
//   - "computed": the history features, which the node looks up unless a request adds them
//   - "ignored": the inputs that have no effect
//   - "time": the input that also accepts dates
//   - "item", "history": a recommender's label, and the input that lists items
//   - "session", "customer", "search": those inputs of an event recommender
//   - "image": the input that accepts PNG or JPEG files, which are resized to "image_shape"
//   - "features": the datatype and shape of the tensor that can replace all inputs
func (s *Server) properties(m *release) map[string]string {
	required, computed := []string{}, []string{}
	for _, c := range m.model.Schema.Columns {
		if c.Required && c.Feature() && c.Name != m.model.Schema.Label {
			required = append(required, c.Name)
		}
		if c.FromHistory {
			computed = append(computed, c.Name)
		}
	}
	names, _ := json.Marshal(required) // marshalling a slice of strings cannot fail
	p := map[string]string{"digest": m.digest, "variant": m.model.Variant, "required": string(names)}
	if len(computed) > 0 {
		names, _ = json.Marshal(computed)
		p["computed"] = string(names)
	}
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
	if history := schemas.PurchaseHistory(m.model.Schema); history != nil {
		p["item"], p["history"] = history.Of, history.Name
	}
	for _, c := range m.model.Schema.Columns {
		switch {
		case c.Session:
			p["session"] = c.Name
		case c.Search:
			p["search"] = c.Name
		case c.Owner && m.model.Schema.Problem() == schemas.Events:
			p["customer"] = c.Name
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

// outputMetadata returns the names, datatypes and shapes of the model's outputs.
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

// Reply sends v as a JSON response with the given status code.
func Reply(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		code, b = http.StatusInternalServerError, []byte(`{"error":"the reply cannot be encoded"}`)
	}
	respond(w, code, b)
}

// Header values that all replies share. Sharing is safe because net/http does not modify them.
var (
	jsonType   = []string{"application/json"}
	binaryType = []string{"application/octet-stream"}
	noSniff    = []string{"nosniff"}
)

func respond(w http.ResponseWriter, code int, body []byte) {
	h := w.Header()
	h["Content-Type"], h["X-Content-Type-Options"] = jsonType, noSniff
	w.WriteHeader(code)
	_, _ = w.Write(body) // A write error means that the client has disconnected, so it is ignored.
}

// respondBinary sends a body that consists of JSON followed by binary data. The last argument is
// the length of the JSON part.
func respondBinary(w http.ResponseWriter, body []byte, text int) {
	h := w.Header()
	h["Content-Type"], h["X-Content-Type-Options"] = binaryType, noSniff
	h.Set(binaryHeader, strconv.Itoa(text))
	_, _ = w.Write(body)
}

// ReplyError sends err as an ErrorReply with the given status code.
func ReplyError(w http.ResponseWriter, code int, err error) {
	Reply(w, code, newErrorReply(err))
}
