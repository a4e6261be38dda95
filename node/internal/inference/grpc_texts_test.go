package inference

import (
	"io/fs"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/texttest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

func TestAnEncoderAnswersOverGRPC(t *testing.T) {
	const (
		overHTTP = `{"inputs":[{"name":"text","datatype":"BYTES","shape":[1],"data":["card"]}]}`
		overGRPC = `{"modelName":"toy","inputs":[
			{"name":"text","datatype":"BYTES","shape":[1],"contents":{"bytesContents":["Y2FyZA=="]}}]}`
	)
	cfg, e := Config{Dir: t.TempDir()}, texttest.NewEncoders(t)
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	s.deps.Encode = func(schema *schemas.Schema, rows []schemas.Row) (int, error) {
		if e.Gone.Load() {
			return 0, fs.ErrNotExist
		}
		return e.Set.EncodeRows(schema, rows)
	}
	s.Swap(texttest.Model(t, e.Schema), 8, [32]byte{})
	var reply struct {
		Outputs []struct {
			Contents struct{ Fp64Contents []float64 }
		}
	}
	want := numbers(t, ask(s.handler(), "POST", inferPath, overHTTP, nil))
	err := c.ask(t.Context(), t, "ModelInfer", overGRPC, &reply)
	if err != nil || !slices.Equal(reply.Outputs[0].Contents.Fp64Contents, want) {
		t.Errorf("%+v (%v), want %v", reply, err, want)
	}
	e.Gone.Store(true)
	err = c.ask(t.Context(), t, "ModelInfer", overGRPC, nil)
	if status.Code(err) != codes.Unavailable {
		t.Errorf("without its encoder: %v", err)
	}
}
