package inference

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
)

// described holds the parts of the OpenAPI document that the tests need.
type described struct {
	Paths      map[string]map[string]operation
	Components map[string]map[string]map[string]any
}

type operation struct {
	Responses map[string]map[string]any
}

func openAPIPage(t testing.TB) *described {
	t.Helper()
	s, _ := toyServer(t)
	w := ask(s.handler(), "GET", "/v2/openapi.json", "", nil)
	var page described
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%d, %v", w.Code, err)
	}
	return &page
}

// follow resolves a reference.
func (d *described) follow(v map[string]any) map[string]any {
	path, refers := v["$ref"].(string)
	if !refers {
		return v
	}
	parts := strings.Split(path, "/") // #/components/KIND/NAME
	return d.Components[parts[2]][parts[3]]
}

// fits checks a value against a schema. It supports only the keywords in the document, and rejects
// unknown properties.
func (d *described) fits(schema map[string]any, v any) error {
	schema = d.follow(schema)
	if schema == nil {
		return fmt.Errorf("the schema is not there")
	}
	if v == nil && schema["nullable"] == true {
		return nil
	}
	if allowed, ok := schema["enum"].([]any); ok && !slices.Contains(allowed, v) {
		return fmt.Errorf("%v is none of %v", v, allowed)
	}
	is := false
	switch schema["type"] {
	case nil:
		return nil
	case "boolean":
		_, is = v.(bool)
	case "number":
		_, is = v.(float64)
	case "integer":
		x, number := v.(float64)
		is = number && x == math.Trunc(x)
	case "string":
		var text string
		text, is = v.(string)
		if pattern, ok := schema["pattern"].(string); ok &&
			!regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("%q does not match %s", text, pattern)
		}
	case "array":
		return d.fitsArray(schema, v)
	case "object":
		return d.fitsObject(schema, v)
	}
	if !is {
		return fmt.Errorf("%v is no %v", v, schema["type"])
	}
	return nil
}

func (d *described) fitsArray(schema map[string]any, v any) error {
	elements, ok := v.([]any)
	if !ok {
		return fmt.Errorf("%v is no array", v)
	}
	for i, e := range elements {
		if err := d.fits(schema["items"].(map[string]any), e); err != nil {
			return fmt.Errorf("[%d]: %w", i, err)
		}
	}
	return nil
}

func (d *described) fitsObject(schema map[string]any, v any) error {
	object, ok := v.(map[string]any)
	if !ok {
		return fmt.Errorf("%v is no object", v)
	}
	properties, ok := schema["properties"].(map[string]any)
	if !ok {
		return nil
	}
	required, _ := schema["required"].([]any)
	for _, name := range required {
		if _, ok := object[name.(string)]; !ok {
			return fmt.Errorf("%s is missing", name)
		}
	}
	for name, value := range object {
		property, ok := properties[name].(map[string]any)
		if !ok {
			return fmt.Errorf("%s is not described", name)
		}
		if err := d.fits(property, value); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// fitsReply checks a reply against the description of an operation.
func (d *described) fitsReply(o operation, w *httptest.ResponseRecorder) error {
	response, ok := o.Responses[strconv.Itoa(w.Code)]
	if !ok {
		return fmt.Errorf("the code is not described")
	}
	content, _ := d.follow(response)["content"].(map[string]any)
	kind := w.Header().Get("Content-Type")
	media, ok := content[kind].(map[string]any)
	if !ok {
		return fmt.Errorf("the type %q is not described", kind)
	}
	if kind != "application/json" {
		return nil
	}
	var v any
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil {
		return err
	}
	return d.fits(media["schema"].(map[string]any), v)
}

// call is a request that a test can make invalid.
type call struct {
	path, body string
	header     http.Header
	host       string
}

// spoils holds changes that each make a valid request produce a different response.
var spoils = map[string]func(s *Server, c *call){
	"nothing": func(*Server, *call) {},
	"binary": func(_ *Server, c *call) {
		c.body = strings.Replace(c.body, `{"id"`, `{"parameters":{"binary_data_output":true},"id"`, 1)
	},
	"unseen":       func(_ *Server, c *call) { c.body = strings.Replace(c.body, "red", "violet", 1) },
	"no release":   func(s *Server, _ *call) { s.current.Store(&map[string]*release{}) },
	"no token":     func(s *Server, c *call) { s.remote = true; c.header.Del("Authorization") },
	"a page":       func(_ *Server, c *call) { c.header.Set("Origin", "https://evil.example") },
	"another host": func(_ *Server, c *call) { c.host = "evil.example" },
	"no model":     func(_ *Server, c *call) { c.path = strings.Replace(c.path, "/toy", "/tay", 1) },
	"no JSON":      func(_ *Server, c *call) { c.body = "{" },
	"large":        func(_ *Server, c *call) { c.body = strings.Repeat(" ", MaxBody+1) },
	"compressed":   func(_ *Server, c *call) { c.header.Set("Content-Encoding", "br") },
	"another release": func(_ *Server, c *call) {
		c.body = strings.Replace(c.body, `{"model":"`, `{"model":"0`, 1)
	},
	"no store": func(s *Server, c *call) {
		if strings.HasPrefix(c.path, "/v2/tables/") {
			_ = s.deps.Store.Close()
		}
	},
	"again": func(s *Server, c *call) {
		if strings.HasSuffix(c.path, "/feedback") {
			ask(s.handler(), "POST", c.path, c.body, s.token.show)
		}
		c.header.Set("Idempotency-Key", "1")
		if strings.HasSuffix(c.path, "/rows") {
			ask(s.handler(), "POST", c.path, nodetest.CSV(1), func(r *http.Request) { r.Header = c.header })
		}
	},
}

// The document describes exactly the existing routes. Each reply matches its description, and each
// described status code occurs.
func TestOpenAPIIsWhatIsServed(t *testing.T) {
	tier.Long.Require(t)
	page := openAPIPage(t)
	s, _ := toyServer(t)
	var routes, described []string
	for _, r := range s.routes() {
		routes = append(routes, r.method+" "+strings.TrimSuffix(r.path, "{$}"))
	}
	for path, operations := range page.Paths {
		for method, o := range operations {
			method = strings.ToUpper(method)
			described = append(described, method+" "+path)
			t.Run(method+path, func(t *testing.T) { checkOperation(t, page, o, method, path) })
		}
	}
	slices.Sort(routes)
	slices.Sort(described)
	if !slices.Equal(routes, described) {
		t.Errorf("described are\n%s\nand served are\n%s", strings.Join(described, "\n"),
			strings.Join(routes, "\n"))
	}
}

// checkOperation sends every kind of request to a route and checks the replies.
func checkOperation(t *testing.T, page *described, o operation, method, path string) {
	seen := map[string]bool{}
	for name, spoil := range spoils {
		s := answeringServer(t)
		c := call{path: strings.NewReplacer("{name}", "toy", "{table}", "toy", "{version}", "7").Replace(path),
			header: http.Header{}, host: "localhost"}
		switch {
		case strings.HasSuffix(path, "/infer"):
			c.body = nodetest.Request
		case path == "/v1/models/{name}":
			serveTexts(t, s, echo)
		case path == chatPath:
			c.body = chatBody(name, "")
			serveTexts(t, s, echo)
			if name == "again" {
				s.generations.length = maxGenerations
			} else if name == "no store" {
				s.models()["toy"].model.External.Generate = nil
			}
		case strings.HasSuffix(path, "/scores"):
			c.body = fmt.Sprintf(`{"model":%q}`, s.models()["toy"].digest)
		case strings.HasSuffix(path, "/skew"):
			c.body = string(scoring.EncodeRequest(scoring.Request{Model: s.models()["toy"].digest},
				[]schemas.Row{{30, 100, 1, 1}}))
		case strings.HasSuffix(path, "/unavailable"), strings.HasSuffix(path, "/catalogue"):
			c.body = `{"add":["a"]}`
			if strings.HasSuffix(path, "/catalogue") {
				c.body = `{"id":"a","title":"Apple"}`
			}
			if name != "unseen" { // that case keeps the table without items
				useItemTable(t, s)
			}
		case strings.HasSuffix(path, "/forecast") && name == "no store":
			useForecast(t, s, "")
		case strings.HasSuffix(path, "/forecast"):
			useForecast(t, s, teaLines)
		case strings.HasSuffix(path, "/rows"):
			c.body = nodetest.CSV(2)
		case strings.HasSuffix(path, "/feedback"):
			c.body = fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,false]}`,
				predictionOf(t, s, nodetest.Request))
		}
		s.token.show(&http.Request{Header: c.header})
		spoil(s, &c)
		w := ask(s.handler(), method, c.path, c.body, func(r *http.Request) {
			r.Header, r.Host = c.header,
				c.host
		})
		if err := page.fitsReply(o, w); err != nil {
			t.Errorf("%s: %d %.300s: %v", name, w.Code, w.Body, err)
		}
		seen[strconv.Itoa(w.Code)] = true
	}
	for code := range o.Responses {
		if !seen[code] {
			t.Errorf("%d ways to ask, and none is answered with %s", len(spoils), code)
		}
	}
}

// useItemTable gives the server a table whose unavailable items must be read from the disk.
func useItemTable(t *testing.T, s *Server) {
	schema := salesSchema([]string{"a", "b"})
	schema.Name, s.deps.Store = "toy", storetest.Open(t, t.TempDir())
	if err := s.deps.Store.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, "toy/unavailable", "", `{"add":["`+strings.Repeat("b", 200)+`"]}`, 200, "b")
}

// The document's schemas accept the requests that the server accepts, including those of common
// clients.
func TestOpenAPITakesRequests(t *testing.T) {
	page := openAPIPage(t)
	bodies := map[string]string{
		"Request":  nodetest.Request,
		"Feedback": fmt.Sprintf(`{"prediction_id":%q,"outcome":true,"inputs":[{"name":"income","datatype":"FP64","shape":[1],"data":[5]}]}`, otherID),
	}
	files, err := filepath.Glob("testdata/clients/*.http")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if !strings.Contains(file, "gzip") && !strings.Contains(file, "deflate") {
			bodies["Request of "+file] = jsonIn(t, file)
		}
	}
	if len(bodies) < 10 {
		t.Errorf("only %v", slices.Collect(maps.Keys(bodies)))
	}
	for name, body := range bodies {
		var v any
		if err := json.Unmarshal([]byte(body), &v); err != nil {
			t.Fatal(err)
		}
		schema, _, _ := strings.Cut(name, " ")
		if err := page.fits(page.Components["schemas"][schema], v); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// jsonIn returns the JSON of a captured request, without binary data.
func jsonIn(t *testing.T, file string) string {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(raw)))
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := splitBody(body, r.Header.Get(binaryHeader))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The metadata are enough to build a valid request, with all inputs or only the required ones.
func TestRequestFromMetadata(t *testing.T) {
	s, _ := toyServer(t)
	var meta struct {
		Inputs     []Tensor
		Properties map[string]string
	}
	if err := json.Unmarshal(ask(s.handler(), "GET", "/v2/models/toy", "", nil).Body.Bytes(),
		&meta); err != nil {
		t.Fatal(err)
	}
	var names []string
	if err := json.Unmarshal([]byte(meta.Properties["required"]), &names); err != nil ||
		len(names) == 0 || len(names) >= len(meta.Inputs) {
		t.Fatalf("required are %q of %d inputs, %v", names, len(meta.Inputs), err)
	}
	values := map[string]any{"FP64": 1.0, "BYTES": "some", "BOOL": true, "INT64": 1}
	var all, required []Tensor
	for _, in := range meta.Inputs {
		in.Shape, in.Data = []int{1}, []any{values[in.Datatype]}
		all = append(all, in)
		if slices.Contains(names, in.Name) {
			required = append(required, in)
		}
	}
	for _, inputs := range [][]Tensor{all, required} {
		body, err := json.Marshal(inferRequest{Inputs: inputs})
		if err != nil {
			t.Fatal(err)
		}
		readReply(t, ask(s.handler(), "POST", inferPath, string(body), nil))
	}
}
