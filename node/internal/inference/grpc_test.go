package inference

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// stockClient builds its messages from the field numbers of the public protocol, not from our
// definitions.
type stockClient struct {
	conn    *grpc.ClientConn
	file    protoreflect.FileDescriptor
	options []grpc.CallOption
}

// publicMessages builds the messages in testdata/clients/grpc-fields.txt.
func publicMessages(t *testing.T) protoreflect.FileDescriptor {
	t.Helper()
	b, err := os.ReadFile("testdata/clients/grpc-fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string]*descriptorpb.DescriptorProto{}
	file := &descriptorpb.FileDescriptorProto{Name: proto.String("public.proto"),
		Package: proto.String("inference"), Syntax: proto.String("proto3")}
	message := func(name string) *descriptorpb.DescriptorProto {
		if messages[name] == nil {
			outer, inner, nested := strings.Cut(name, ".")
			m := &descriptorpb.DescriptorProto{Name: proto.String(outer)}
			messages[name] = m
			if nested {
				m.Name = proto.String(inner)
				messages[outer].NestedType = append(messages[outer].NestedType, m)
			} else {
				file.MessageType = append(file.MessageType, m)
			}
		}
		return messages[name]
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	for _, empty := range []string{"ServerLiveRequest", "ServerReadyRequest",
		"ServerMetadataRequest"} {
		message(empty)
	}
	for _, line := range lines {
		outer, _, _ := strings.Cut(strings.Fields(line)[0], ".")
		message(outer)
		message(strings.Fields(line)[0])
	}
	for _, line := range lines {
		f := strings.Fields(line)
		m, name, kind, number := message(f[0]), f[1], f[len(f)-3], f[len(f)-1]
		field := fieldOf(t, messages, f[0], name, kind, number)
		if f[2] == "repeated" {
			field.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
		}
		if value, isMap := strings.CutPrefix(kind, "map<string,"); isMap {
			entry := &descriptorpb.DescriptorProto{Name: proto.String(strings.ToUpper(name[:1]) + name[1:] + "Entry"), Options: &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)}}
			entry.Field = []*descriptorpb.FieldDescriptorProto{fieldOf(t, messages, f[0], "key", "string",
				"1"), fieldOf(t, messages, f[0], "value", strings.TrimSuffix(value, ">"), "2")}
			m.NestedType = append(m.NestedType, entry)
			field.TypeName, field.Label = proto.String(".inference."+f[0]+"."+*entry.Name),
				descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
		}
		m.Field = append(m.Field, field)
	}
	out, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func fieldOf(
	t *testing.T, messages map[string]*descriptorpb.DescriptorProto, in, name, kind, number string,
) *descriptorpb.FieldDescriptorProto {
	t.Helper()
	var n int32
	if err := json.Unmarshal([]byte(number), &n); err != nil {
		t.Fatal(err)
	}
	f := &descriptorpb.FieldDescriptorProto{Name: &name, Number: &n,
		Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
	if scalar, ok := descriptorpb.FieldDescriptorProto_Type_value["TYPE_"+strings.ToUpper(kind)]; ok {
		f.Type = descriptorpb.FieldDescriptorProto_Type(scalar).Enum()
		return f
	}
	f.Type = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum()
	if messages[in+"."+kind] != nil {
		kind = in + "." + kind
	}
	f.TypeName = proto.String(".inference." + kind)
	return f
}

// ask calls a method with a request given as JSON, and decodes the reply into the given value, if
// any.
func (c *stockClient) ask(
	ctx context.Context, t *testing.T, method, request string, into any,
) error {
	t.Helper()
	in := dynamicpb.NewMessage(c.file.Messages().ByName(protoreflect.Name(method + "Request")))
	out := dynamicpb.NewMessage(c.file.Messages().ByName(protoreflect.Name(method + "Response")))
	if err := protojson.Unmarshal([]byte(request), in); err != nil {
		t.Fatal(err)
	}
	if err := c.conn.Invoke(ctx, "/inference.GRPCInferenceService/"+method, in, out,
		c.options...); err != nil {
		return err
	}
	if len(out.GetUnknown()) > 0 {
		t.Errorf("%s answers with fields that the protocol does not have", method)
	}
	b, err := protojson.Marshal(out)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, into); err != nil {
		t.Fatalf("%s: %v", b, err)
	}
	return nil
}

// startGRPC starts a server and returns it with a client.
func startGRPC(
	t *testing.T, cfg Config, secret credentials.TransportCredentials,
) (*Server, *stockClient) {
	t.Helper()
	s, err := New(cfg, testDeps(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Start())
	conn, err := grpc.NewClient(s.grpc.listener.Addr().String(), grpc.WithTransportCredentials(secret))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return s, &stockClient{conn: conn, file: publicMessages(t)}
}

// This is the same request as in the JSON tests, except for the missing value.
const (
	grpcContents = `{"modelName":"toy","id":"7","inputs":[
		{"name":"age","datatype":"INT32","shape":[2],"contents":{"intContents":[30,40]}},
		{"name":"income","datatype":"FP64","shape":[2,1],"contents":{"fp64Contents":[100.5,20]}},
		{"name":"colour","datatype":"BYTES","shape":[2],"contents":{"bytesContents":["cmVk","Ymx1ZQ=="]}},
		{"name":"member","datatype":"BOOL","shape":[2],"contents":{"boolContents":[true,false]}}]}`
	grpcRaw = `{"modelName":"toy","modelVersion":"7","id":"7","outputs":[{"name":"probability"}],"inputs":[
		{"name":"age","datatype":"INT32","shape":[2],"parameters":{"binary_data_size":{"int64Param":8}}},{"name":"income","datatype":"FP32","shape":[2,1]},
		{"name":"colour","datatype":"BYTES","shape":[2]},{"name":"member","datatype":"BOOL","shape":[2]}],
		"rawInputContents":["HgAAACgAAAA=","AADJQgAAoEE=","AwAAAHJlZAQAAABibHVl","AQA="]}`
)

// A client built from the public field numbers gets the same predictions over gRPC as curl over
// HTTP.
func TestInferenceOverGRPC(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	ctx := t.Context()
	var probe struct{ Live, Ready bool }
	if err := c.ask(ctx, t, "ServerReady", `{}`, &probe); err != nil || probe.Ready {
		t.Errorf("without a release: %+v, %v", probe, err)
	}
	m := nodetest.Model(t, "toy", 1)
	s.Swap(m, 7, [32]byte{1})
	for method, request := range map[string]string{"ServerReady": `{}`,
		"ModelReady": `{"name":"toy","version":"7"}`} {
		if probe.Ready = false; c.ask(ctx, t, method, request, &probe) != nil || !probe.Ready {
			t.Errorf("%s: %+v", method, probe)
		}
	}
	if err := c.ask(ctx, t, "ServerLive", `{}`, &probe); err != nil || !probe.Live {
		t.Errorf("live: %+v, %v", probe, err)
	}
	probe.Ready = false
	if err := c.ask(ctx, t, "ModelReady", `{"name":"toy","version":"8"}`, &probe); err != nil ||
		probe.Ready {
		t.Errorf("another version: %+v, %v", probe, err)
	}
	var meta struct {
		Name     string
		Versions []string
		Inputs   []struct{ Name, Datatype string }
	}
	if err := c.ask(ctx, t, "ModelMetadata", `{"name":"toy"}`, &meta); err != nil ||
		len(meta.Inputs) != 4 || meta.Inputs[2].Datatype != "BYTES" ||
		!slices.Equal(meta.Versions, []string{"7"}) {
		t.Errorf("metadata: %+v, %v", meta, err)
	}
	if err := c.ask(ctx, t, "ServerMetadata", `{}`, &meta); err != nil || meta.Name != "choir" {
		t.Errorf("server metadata: %+v, %v", meta, err)
	}
	var index struct {
		Models []struct{ Name, Version, State string }
	}
	if err := c.ask(ctx, t, "RepositoryIndex", `{"ready":true}`, &index); err != nil ||
		len(index.Models) != 1 || index.Models[0].Name != "toy" || index.Models[0].State != "READY" {
		t.Errorf("index: %+v, %v", index, err)
	}

	curl := strings.Replace(nodetest.Request, "[30,null]", "[30,40]", 1)
	want := numbers(t, ask(s.handler(), "POST", inferPath, curl, nil))
	for _, request := range []string{grpcContents, grpcRaw} {
		var reply struct {
			ModelVersion, ID string
			Parameters       map[string]struct{ StringParam string }
			Outputs          []struct {
				Name     string
				Contents struct{ Fp64Contents []float64 }
			}
			RawOutputContents [][]byte
		}
		if err := c.ask(ctx, t, "ModelInfer", request, &reply); err != nil || len(reply.Outputs) != 1 {
			t.Fatalf("%+v, %v", reply, err)
		}
		got := reply.Outputs[0].Contents.Fp64Contents
		if request == grpcRaw {
			v, err := unpack("FP64", reply.RawOutputContents[0], new(scratch))
			if err != nil {
				t.Fatal(err)
			}
			got = v.Numbers
		}
		if !slices.Equal(got, want) || reply.ModelVersion != "7" || reply.ID != "7" ||
			len(reply.Parameters["prediction_id"].StringParam) != 32 {
			t.Errorf("%+v with %v, want %v", reply, got, want)
		}
	}
	for request, code := range map[string]codes.Code{
		`{}`:                                     codes.NotFound,
		`{"modelName":"toy","modelVersion":"8"}`: codes.NotFound,
		`{"modelName":"toy"}`:                    codes.InvalidArgument,
		`{"modelName":"toy","inputs":[{}]}`:      codes.InvalidArgument,
		`{"modelName":"toy","inputs":[{"name":"income","datatype":"FP64","shape":[2],"contents":{"fp64Contents":[1]}}]}`:                   codes.InvalidArgument,
		`{"modelName":"toy","inputs":[{"name":"income","datatype":"FP64","shape":[1]}],"rawInputContents":["AAAA"]}`:                       codes.InvalidArgument,
		`{"modelName":"toy","inputs":[{"name":"income","datatype":"FP64","shape":[1]}],"rawInputContents":["AAAA","AAAA"]}`:                codes.InvalidArgument,
		`{"modelName":"toy","inputs":[{"name":"income","datatype":"FP64","shape":[1],"contents":{}}],"rawInputContents":["AAAAAAAAAAA="]}`: codes.InvalidArgument,
		strings.Replace(grpcRaw, "probability", "label",
			1): codes.InvalidArgument,
	} {
		if err := c.ask(ctx, t, "ModelInfer", request, &index); status.Code(err) != code {
			t.Errorf("%s: %v, want %v", request, err, code)
		}
	}
}

// The server accepts compressed requests. The size limit applies after decompression.
func TestGRPCReadsGzip(t *testing.T) {
	tier.Long.Require(t)
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	s.Swap(nodetest.Model(t, "toy", 1), 7, [32]byte{})
	c.options = []grpc.CallOption{grpc.UseCompressor(gzip.Name)}
	var reply map[string]any
	if err := c.ask(t.Context(), t, "ModelInfer", grpcContents, &reply); err != nil ||
		reply["outputs"] == nil {
		t.Errorf("%v, %v", reply, err)
	}
	bomb := fmt.Sprintf(`{"modelName":"toy","id":%q}`, strings.Repeat("a", MaxBody+1))
	if err := c.ask(t.Context(), t, "ModelInfer", bomb,
		&reply); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a small request that holds much: %v", err)
	}
}

// With RequireToken, every route and method except the health probes needs the token, even on
// loopback.
func TestRequireTokenOnLoopback(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0", RequireToken: new(true)}
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	s.Swap(nodetest.Model(t, "toy", 1), 7, [32]byte{})
	bearer := "Bearer " + string(s.token)

	fill := strings.NewReplacer("{name}", "toy", "{version}", "7", "{table}", "toy", "{$}", "")
	for _, route := range s.routes() {
		path := fill.Replace(route.path)
		for _, credentials := range []string{"", "Bearer wrong"} {
			w := ask(s.http.Handler, route.method, path, nodetest.Request,
				setHeader("Authorization", credentials))
			refused := w.Code == http.StatusUnauthorized && strings.Contains(w.Body.String(), tokenFile)
			if refused == strings.HasPrefix(path, "/v2/health/") {
				t.Errorf("%s %s with %q: %d %s", route.method, path, credentials, w.Code, w.Body)
			}
		}
	}
	for name, w := range map[string]*httptest.ResponseRecorder{
		"with the token": ask(s.http.Handler, "POST", inferPath, nodetest.Request,
			setHeader("Authorization", bearer)),
		"in the process": ask(s.Handler(), "POST", inferPath, nodetest.Request, nil),
	} {
		if w.Code != http.StatusOK {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
	w := ask(s.http.Handler, "POST", inferPath, nodetest.Request, func(r *http.Request) {
		r.Host = "other.example"
		r.Header.Set("Authorization", bearer)
	})
	if w.Code != http.StatusForbidden {
		t.Errorf("with a foreign host: %d %s", w.Code, w.Body)
	}

	var reply map[string]any
	for method, want := range map[string]codes.Code{"ServerLive": codes.OK, "ServerReady": codes.OK,
		"ModelReady": codes.Unauthenticated, "ServerMetadata": codes.Unauthenticated,
		"ModelMetadata": codes.Unauthenticated, "ModelInfer": codes.Unauthenticated} {
		if err := c.ask(t.Context(), t, method, `{}`, &reply); status.Code(err) != want {
			t.Errorf("%s: %v, want %v", method, err, want)
		}
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", bearer)
	if err := c.ask(ctx, t, "ModelInfer", grpcContents, &reply); err != nil {
		t.Errorf("with the token: %v", err)
	}
}

// On a non-loopback address the server requires TLS, and requires the token for everything except
// the health probes.
func TestGRPCBeyondLoopback(t *testing.T) {
	cert, key, pool := certificateFiles(t)
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC, cfg.Certificate, cfg.Key = "127.0.0.1:0", "127.0.0.1:0", cert, key
	s, c := startGRPC(t, cfg, credentials.NewTLS(&tls.Config{RootCAs: pool}))
	s.Swap(nodetest.Model(t, "toy", 1), 7, [32]byte{})
	s.grpc.remote = true // simulate a non-loopback address
	var any map[string]any
	for _, method := range []string{"ServerLive", "ServerReady"} {
		if err := c.ask(t.Context(), t, method, `{}`, &any); err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
	for credentials, code := range map[string]codes.Code{"": codes.Unauthenticated,
		"Bearer wrong": codes.Unauthenticated, "bearer " + string(s.token): codes.OK} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", credentials)
		if err := c.ask(ctx, t, "ModelInfer", grpcContents, &any); status.Code(err) != code {
			t.Errorf("%q: %v, want %v", credentials, err, code)
		}
	}
	plain := *c
	conn, err := grpc.NewClient(s.grpc.listener.Addr().String(),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	plain.conn = conn
	if plain.ask(t.Context(), t, "ServerLive", `{}`, &any) == nil {
		t.Error("it answers without TLS")
	}
	cfg.GRPC, cfg.Certificate, cfg.Key = "0.0.0.0:8081", "", ""
	nodetest.WantError(t, cfg.Validate(),
		"GRPC is 0.0.0.0:8081; expected a loopback address such as 127.0.0.1:8090")
	cfg.HTTP = ""
	nodetest.WantError(t, cfg.Validate(), "GRPC is set without an HTTP address")
}
