package inference

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/internal/platform/sockets"
	"choir.example/proto/inference"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"

	// This import makes the server accept gzip-compressed requests. Size limits apply after
	// decompression.
	_ "google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// grpcServer serves the Open Inference Protocol over gRPC on a second port. It shares the models,
// access rules and memory limits of the HTTP server. It does not check origins, because web pages
// cannot use gRPC.
type grpcServer struct {
	inference.UnimplementedGRPCInferenceServiceServer
	*Server
	listener net.Listener
	grpc     *grpc.Server
	remote   bool // reachable from other machines
}

// maxStreams is the number of concurrent calls on one connection. Clients queue further calls.
const maxStreams = 256

// listenGRPC opens the gRPC port.
func (s *Server) listenGRPC(address string) (*grpcServer, error) {
	loopback, err := IsLoopbackAddress(address)
	if err != nil {
		return nil, err
	}
	g := &grpcServer{Server: s, remote: !loopback}
	options := []grpc.ServerOption{grpc.MaxRecvMsgSize(s.bodies.maxMessageBytes()),
		grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.ForceServerCodecV2(boundedCodec{encoding.GetCodecV2(protocodec.Name)}),
		grpc.UnaryInterceptor(g.admit)}
	if s.http.TLSConfig != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(s.http.TLSConfig.Clone())))
	}
	g.grpc = grpc.NewServer(options...)
	inference.RegisterGRPCInferenceServiceServer(g.grpc, g)
	if g.listener, err = net.Listen("tcp", address); err != nil {
		return nil, fmt.Errorf("listen for predictions over gRPC on %s (is the port in use?): %w",
			address, err)
	}
	g.listener = sockets.Bound(g.listener)
	return g, nil
}

// start serves until stop is called. stop gives requests in progress two seconds to finish.
func (g *grpcServer) start() (stop func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := g.grpc.Serve(g.listener); err != nil {
			g.deps.Log.Error("gRPC prediction server stopped", "error", err)
		}
	}()
	return func() {
		cut := time.AfterFunc(2*time.Second, g.grpc.Stop)
		defer cut.Stop()
		g.grpc.GracefulStop()
		<-done
	}
}

// callerAccess returns what the sender of a call may do.
func (g *grpcServer) callerAccess(ctx context.Context) access {
	anonymous := g.anonymousAccess(g.remote)
	if shown := metadata.ValueFromIncomingContext(ctx, "authorization"); len(shown) == 1 {
		return max(anonymous, g.tokenAccess(shown[0]))
	}
	return anonymous
}

// admit is a gRPC interceptor that rejects callers without access. Health probes are exempt.
func (g *grpcServer) admit(
	ctx context.Context, req any, call *grpc.UnaryServerInfo, answer grpc.UnaryHandler,
) (any, error) {
	probe := call.FullMethod == inference.GRPCInferenceService_ServerLive_FullMethodName ||
		call.FullMethod == inference.GRPCInferenceService_ServerReady_FullMethodName
	if !probe && g.callerAccess(ctx) == noAccess {
		if call.FullMethod == inference.GRPCInferenceService_ModelInfer_FullMethodName {
			g.deps.Metrics.failures.WithLabelValues(failedToken).Inc()
		}
		return nil, asStatus(newRequestError(failedToken, errPredictToken))
	}
	return answer(ctx, req)
}

// asStatus converts an error to a gRPC status.
func asStatus(err error) error {
	code := codes.InvalidArgument
	switch reasonOf(err) {
	case failedModel:
		code = codes.NotFound
	case failedToken:
		code = codes.Unauthenticated
	case failedEncoder, failedHistory:
		code = codes.Unavailable
	case failedBusy:
		code = codes.ResourceExhausted
	case failedOther:
		code = codes.Internal
	}
	return status.Error(code, err.Error())
}

// ServerLive always reports that the server is live.
func (g *grpcServer) ServerLive(
	context.Context, *inference.ServerLiveRequest,
) (*inference.ServerLiveResponse, error) {
	return &inference.ServerLiveResponse{Live: true}, nil
}

// ServerReady reports whether the server is serving at least one release.
func (g *grpcServer) ServerReady(
	context.Context, *inference.ServerReadyRequest,
) (*inference.ServerReadyResponse, error) {
	return &inference.ServerReadyResponse{Ready: len(g.models()) > 0}, nil
}

// ModelReady reports whether the server is serving a model. If the request has a version, the
// version must match.
func (g *grpcServer) ModelReady(
	_ context.Context, r *inference.ModelReadyRequest,
) (*inference.ModelReadyResponse, error) {
	_, err := g.find(r.Name, r.Version)
	return &inference.ModelReadyResponse{Ready: err == nil}, nil
}

// ServerMetadata describes the server.
func (g *grpcServer) ServerMetadata(
	context.Context, *inference.ServerMetadataRequest,
) (*inference.ServerMetadataResponse, error) {
	return &inference.ServerMetadataResponse{Name: "choir", Version: programVersion()}, nil
}

// ModelMetadata describes a model's inputs and outputs.
func (g *grpcServer) ModelMetadata(
	_ context.Context, r *inference.ModelMetadataRequest,
) (*inference.ModelMetadataResponse, error) {
	m, err := g.find(r.Name, r.Version)
	if err != nil {
		return nil, asStatus(err)
	}
	out := &inference.ModelMetadataResponse{
		Name: m.model.Name, Versions: []string{strconv.FormatUint(m.version, 10)}, Platform: platform,
		Properties: g.properties(m), Inputs: tensorMetadata(m.inputs()),
		Outputs: tensorMetadata(m.outputMetadata()),
	}
	return out, nil
}

func tensorMetadata(tensors []Tensor) (out []*inference.ModelMetadataResponse_TensorMetadata) {
	for _, t := range tensors {
		out = append(out, &inference.ModelMetadataResponse_TensorMetadata{Name: t.Name,
			Datatype: t.Datatype, Shape: int64s(t.Shape)})
	}
	return out
}

func int64s(shape []int) (out []int64) {
	for _, n := range shape {
		out = append(out, int64(n))
	}
	return out
}

// RepositoryIndex lists the models.
func (g *grpcServer) RepositoryIndex(
	context.Context, *inference.RepositoryIndexRequest,
) (*inference.RepositoryIndexResponse, error) {
	out := &inference.RepositoryIndexResponse{}
	for _, m := range g.InUse() {
		out.Models = append(out.Models, &inference.RepositoryIndexResponse_ModelIndex{Name: m.Name,
			Version: strconv.FormatUint(m.Version, 10), State: modelIsReady})
	}
	return out, nil
}

// ModelInfer handles a prediction request.
func (g *grpcServer) ModelInfer(
	ctx context.Context, r *inference.ModelInferRequest,
) (*inference.ModelInferResponse, error) {
	g.inFlight.Add(1)
	defer g.inFlight.Add(-1)
	start := time.Now()
	answer, err := g.inferMessage(ctx, r)
	if err != nil && ctx.Err() != nil { // a client that has left is no failure of the release
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if err != nil {
		if m := g.models()[r.ModelName]; m != nil && reasonOf(err) != failedToken {
			g.stats.recordFailure(m)
		}
		g.deps.Metrics.failures.WithLabelValues(reasonOf(err)).Inc()
		return nil, asStatus(err)
	}
	defer answer.done()
	took := time.Since(start)
	g.recordLatency(answer, took)
	g.deps.Metrics.predicted(answer.release.model.Name, answer.rows, took)
	return answer.message(len(r.RawInputContents) > 0), nil
}

func (g *grpcServer) inferMessage(
	ctx context.Context, r *inference.ModelInferRequest,
) (*inferReply, error) {
	m, err := g.find(r.ModelName, r.ModelVersion)
	if err != nil {
		return nil, err
	}
	caller := g.callerAccess(ctx)
	if err := m.checkAccess(caller); err != nil {
		return nil, err
	}
	space := scratchPool.Get().(*scratch)
	defer space.free()
	req := &inferRequest{ID: r.Id, packed: make([]schemas.Values, len(r.Inputs))}
	if len(r.Parameters) > 0 {
		req.Parameters = jsonParameters(r.Parameters)
	}
	if n := len(r.RawInputContents); n > 0 && n != len(r.Inputs) {
		return nil, newRequestError(failedInputs,
			fmt.Errorf("raw_input_contents has %d entries for %d inputs; send one for every input, or none",
				n,
				len(r.Inputs)))
	}
	for i, in := range r.Inputs {
		t := Tensor{Name: in.GetName(), Datatype: in.GetDatatype(),
			Parameters: jsonParameters(in.GetParameters())}
		for _, n := range in.GetShape() {
			t.Shape = append(t.Shape, int(n))
		}
		switch {
		case len(r.RawInputContents) == 0:
			req.packed[i], err = typedContents(t.Datatype, in.GetContents())
		case in.GetContents() != nil:
			err = fmt.Errorf("contents and raw_input_contents cannot both be given")
		default:
			req.packed[i], err = unpack(t.Datatype, r.RawInputContents[i], space)
		}
		if err != nil {
			return nil, newRequestError(failedInputs, fmt.Errorf("input %s: %w", t.Name, err))
		}
		req.Inputs = append(req.Inputs, t)
	}
	for _, o := range r.Outputs {
		req.Outputs = append(req.Outputs, requestedOutput{o.GetName(), jsonParameters(o.GetParameters())})
	}
	return g.predict(ctx, m, req, caller)
}

// jsonParameters converts parameters to their JSON form.
func jsonParameters(parameters map[string]*inference.InferParameter) any {
	out := map[string]any{}
	for name, p := range parameters {
		switch v := p.GetParameterChoice().(type) {
		case *inference.InferParameter_BoolParam:
			out[name] = v.BoolParam
		case *inference.InferParameter_StringParam:
			out[name] = v.StringParam
		case *inference.InferParameter_Int64Param:
			out[name] = jsonvalue.Number(strconv.FormatInt(v.Int64Param, 10))
		case *inference.InferParameter_Uint64Param:
			out[name] = jsonvalue.Number(strconv.FormatUint(v.Uint64Param, 10))
		// The server never reads parameter values of any other type. It only checks whether such a
		// parameter is present, so the value needs no conversion.
		default:
			out[name] = p
		}
	}
	return out
}

// typedContents reads a tensor's values from the field that corresponds to its datatype.
func typedContents(
	datatype string, c *inference.InferTensorContents,
) (v schemas.Values, err error) {
	switch datatype {
	case "BOOL":
		v.Booleans = c.GetBoolContents()
	case "INT8", "INT16", "INT32":
		v.Numbers = floats(c.GetIntContents())
	case "INT64":
		v = integerContents(c.GetInt64Contents())
	case "UINT8", "UINT16", "UINT32":
		v.Numbers = floats(c.GetUintContents())
	case "UINT64":
		v = integerContents(c.GetUint64Contents())
	case "FP32":
		v.Numbers = floats(c.GetFp32Contents())
	case "FP64":
		v.Numbers = c.GetFp64Contents()
	case "BYTES":
		for _, text := range c.GetBytesContents() {
			v.Texts = append(v.Texts, string(text))
		}
	default:
		return v, fmt.Errorf("datatype is %.20q; expected BYTES, BOOL or a numeric type such as FP64 "+
			"or INT64; send FP16 in raw_input_contents", datatype)
	}
	return v, nil
}

func floats[T int32 | uint32 | float32](x []T) []float64 {
	out := make([]float64, len(x))
	for i, v := range x {
		out[i] = float64(v)
	}
	return out
}

// message returns the gRPC response. If `raw` is true, the outputs are sent as raw bytes. Callers
// choose this format if the request's inputs were raw bytes.
func (a *inferReply) message(raw bool) *inference.ModelInferResponse {
	out := &inference.ModelInferResponse{
		ModelName: a.release.model.Name, ModelVersion: strconv.FormatUint(a.release.version, 10),
		Id:         a.id,
		Parameters: map[string]*inference.InferParameter{},
	}
	a.parameters(func(name, value string) {
		out.Parameters[name] = &inference.InferParameter{ParameterChoice: &inference.InferParameter_StringParam{StringParam: value}}
	})
	for i := range a.outputs {
		o := &a.outputs[i]
		t := &inference.ModelInferResponse_InferOutputTensor{Name: o.Name, Datatype: o.Datatype(),
			Shape: int64s(shape(&o.Tensor, a.rows))}
		if raw {
			out.RawOutputContents = append(out.RawOutputContents, o.pack(nil))
		} else {
			t.Contents = &inference.InferTensorContents{Fp64Contents: o.Numbers, BoolContents: o.Flags}
			for _, text := range o.Texts {
				t.Contents.BytesContents = append(t.Contents.BytesContents, []byte(text))
			}
		}
		out.Outputs = append(out.Outputs, t)
	}
	return out
}
