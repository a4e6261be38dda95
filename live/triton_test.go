//go:build linux

package live_test

import (
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// tritonClient is a script that requests predictions from a node in every supported way, for two
// rows: the row given by the arguments, and the same row with pages=1. It prints the probabilities
// for each way.
const tritonClient = `
import json, sys, numpy, tritonclient.grpc, tritonclient.http
from tritonclient.utils import InferenceServerException, triton_to_np_dtype
token = {"authorization": "Bearer " + open(sys.argv[3]).read().strip()}
row = dict(argument.split("=") for argument in sys.argv[4:])
rows, read = [row, {**row, "pages": "1"}], {"FP64": float, "BOOL": json.loads, "BYTES": str}
http = tritonclient.http.InferenceServerClient(sys.argv[1])
grpc = tritonclient.grpc.InferenceServerClient(sys.argv[2])
metadata = http.get_model_metadata("visit", headers=token)
kinds = {i["name"]: i["datatype"] for i in metadata["inputs"]}
assert kinds == {i.name: i.datatype for i in grpc.get_model_metadata("visit", headers=token).inputs}
assert [m["name"] for m in http.get_model_repository_index(headers=token)] == ["visit"]
assert [m.name for m in grpc.get_model_repository_index(headers=token).models] == ["visit"]

def ask(api, client, model="visit", tensors={}, headers=token, **options):
    inputs = [api.InferInput(name, [2], kinds[name]) for name in row]
    for i, name in zip(inputs, row):
        values = [read[kinds[name]](r[name]) for r in rows]
        i.set_data_from_numpy(numpy.array(values, triton_to_np_dtype(kinds[name])), **tensors)
    reply = client.infer(model, inputs, headers=dict(headers), **options)
    return reply.as_numpy("probability").ravel().tolist()

for api, client in (tritonclient.http, http), (tritonclient.grpc, grpc):
    assert client.is_server_live() and client.is_server_ready()
    assert client.is_model_ready("visit", headers=token)
    try:
        sys.exit(f"without the token it answers {ask(api, client, headers={})}")
    except InferenceServerException as error:
        assert "http.token" in error.message(), error
    try:
        sys.exit(f"an unknown model answers {ask(api, client, 'other')}")
    except InferenceServerException as error:
        assert "other" in error.message(), error
json.dump({
    "HTTP": ask(tritonclient.http, http),
    "HTTP with JSON": ask(tritonclient.http, http, tensors={"binary_data": False},
        outputs=[tritonclient.http.InferRequestedOutput("probability", binary_data=False)]),
    "HTTP with gzip": ask(tritonclient.http, http, request_compression_algorithm="gzip",
        response_compression_algorithm="gzip"),
    "gRPC": ask(tritonclient.grpc, grpc),
    "gRPC with gzip": ask(tritonclient.grpc, grpc, compression_algorithm="gzip"),
}, sys.stdout)
`

// NVIDIA's client gets the same predictions as choir predict, over HTTP and over gRPC, from a node
// that requires the token.
func TestTritonClient(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	program := python.With(t, "tritonclient")
	s := newSite(t)
	s.bootstrap()
	http, grpc := s.move("127.0.0.1:8080"), s.move("127.0.0.1:8090")
	write(t, s.path("n1.yaml"), "name: n1\ndir: n1\nhttp: "+http+"\ngrpc: "+grpc+
		"\nhealth: "+s.move("127.0.0.1:9201")+"\nrequire_token: true\n")
	s.enrol("n1")
	s.generate("n1", 1, 500)
	s.submitText("visit",
		"schema: shop.yaml\nrounds: 1\nminimum_cohort: 1\narchitecture: {name: logistic}\n")
	s.prints("job watch visit", "release 1")
	s.serves("n1", "visit", 1)
	var want []float64
	for _, row := range []string{session, strings.Replace(session, "pages=9", "pages=1", 1)} {
		out := s.prints("predict visit --config n1.yaml -o json "+row, "probability")
		want = append(want, decode[float64](t, firstOutput(t, out)))
	}
	ask := exec.CommandContext(t.Context(), program,
		append([]string{"-c", tritonClient, http, grpc, s.path("n1/http.token")},
			strings.Fields(session)...)...)
	ask.Stderr = t.Output()
	out, err := ask.Output()
	if err != nil {
		t.Fatal(err)
	}
	near := func(a, b float64) bool { return math.Abs(a-b) < 1e-4 }
	ways := decode[map[string][]float64](t, string(out))
	if len(ways) != 5 || near(want[0], want[1]) {
		t.Fatalf("the answers are %v, and the command's %v", ways, want)
	}
	for way, got := range ways {
		if !slices.EqualFunc(got, want, near) {
			t.Errorf("%s: %v, want %v", way, got, want)
		}
	}
}
