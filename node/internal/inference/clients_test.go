package inference

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// askRaw parses a raw HTTP request and passes it to a handler.
func askRaw(t testing.TB, h http.Handler, raw []byte) *httptest.ResponseRecorder {
	t.Helper()
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(raw)))
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// numbers returns the output of a successful reply, whether it is JSON or binary.
func numbers(t testing.TB, w *httptest.ResponseRecorder) []float64 {
	t.Helper()
	body := w.Body.Bytes()
	text, tail := body, []byte{}
	if header := w.Header().Get(binaryHeader); header != "" {
		n, err := strconv.Atoi(header)
		if err != nil {
			t.Fatal(err)
		}
		text, tail = body[:n], body[n:]
	}
	var reply inferBody
	if err := json.Unmarshal(text, &reply); w.Code != http.StatusOK || err != nil ||
		len(reply.Outputs) != 1 {
		t.Fatalf("%d %s (%v)", w.Code, body, err)
	}
	out := reply.Outputs[0]
	if len(tail) == 0 {
		return out.Data
	}
	if out.Parameters.Size != len(tail) || out.Datatype != "FP64" || out.Data != nil ||
		w.Header().Get("Content-Type") != "application/octet-stream" {
		t.Errorf("%s with %d bytes behind it", text, len(tail))
	}
	v, err := unpack(out.Datatype, tail, new(scratch))
	if err != nil {
		t.Fatal(err)
	}
	return v.Numbers
}

// inferBody is a reply whose output may be binary.
type inferBody struct {
	Outputs []struct {
		Datatype   string
		Shape      []int
		Data       []float64
		Parameters struct {
			Size int `json:"binary_data_size"`
		}
	}
}

// Requests captured from common clients get the same predictions as one from curl.
// testdata/clients/README.md says where they come from.
func TestStockClients(t *testing.T) {
	s, _ := toyServer(t)
	curl := `{"inputs":[{"name":"age","datatype":"FP64","shape":[2],"data":[30,40]},{"name":"income","datatype":"FP64","shape":[2],"data":[100.5,20]},` +
		`{"name":"colour","datatype":"BYTES","shape":[2],"data":["red","blue"]},{"name":"member","datatype":"BOOL","shape":[2],"data":[true,false]}]}`
	want := numbers(t, ask(s.handler(), "POST", inferPath, curl, nil))
	files, err := filepath.Glob("testdata/clients/*.http")
	if err != nil || len(files) < 10 {
		t.Fatalf("%d requests, error %v", len(files), err)
	}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		w := askRaw(t, s.handler(), raw)
		if got := numbers(t, w); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", file, got, want)
		}
		binary := strings.Contains(file, "tritonclient") && !strings.Contains(file, "version")
		if (w.Header().Get(binaryHeader) != "") != binary {
			t.Errorf("%s: %s is %q", file, binaryHeader, w.Header().Get(binaryHeader))
		}
	}
}
