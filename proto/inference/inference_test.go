package inference

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A standard client registers the protocol's names at startup and panics if a name is already
// registered, so this package must not register them.
func TestAStockClientCanBeLinkedToo(t *testing.T) {
	described := protodesc.ToFileDescriptorProto(File_inference_inference_proto)
	described.Name = proto.String("grpc_predict_v2.proto")
	stock, err := protodesc.NewFile(described, nil)
	if err != nil {
		t.Fatal(err)
	}
	request := stock.Messages().ByName("ModelInferRequest")
	if _, err := protoregistry.GlobalFiles.FindDescriptorByName(request.FullName()); err == nil {
		t.Errorf("a file has taken the name %s", request.FullName())
	}
	if _, err := protoregistry.GlobalTypes.FindMessageByName(request.FullName()); err == nil {
		t.Errorf("a type has taken the name %s", request.FullName())
	}
	own := &ModelInferRequest{ModelName: "shop", Parameters: map[string]*InferParameter{
		"top": {ParameterChoice: &InferParameter_Int64Param{Int64Param: 3}}}}
	wire, err := proto.Marshal(own)
	theirs := dynamicpb.NewMessage(request)
	if err != nil || proto.Unmarshal(wire, theirs) != nil ||
		theirs.Get(request.Fields().ByName("model_name")).String() != "shop" ||
		request.FullName() != "inference.ModelInferRequest" {
		t.Errorf("%s reads %v, %v", request.FullName(), theirs, err)
	}
}
