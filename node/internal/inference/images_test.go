package inference

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/proto/inference"
)

// imageServer serves a linear model of images, and has a table for them.
func imageServer(t *testing.T, side int) (*Server, *model.Model) {
	schema := &schemas.Schema{Name: "pets", Unit: "image", Label: "cat", Image: []int{side, side, 3},
		Columns: []schemas.Column{{Name: "cat", Kind: schemas.Boolean}}}
	schema.Complete()
	sums := schemas.Collect(schema, []schemas.Row{make(schemas.Row, schema.Values())})
	stats, err := schemas.NewStatistics(schema, sums)
	if err != nil {
		t.Fatal(err)
	}
	spec, err := model.Architecture{Loss: "logistic", Layers: []model.LayerSpec{
		{Kind: "conv", Filters: 1, Kernel: 2, Stride: 2}, {Kind: "flatten"}, {Kind: "dense", Units: 1},
	}}.Spec(schema.Input(), 1)
	if err != nil {
		t.Fatal(err)
	}
	network, err := spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Name: "toy", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
	s := answeringServer(t)
	if err := s.deps.Store.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	s.images = newImageLimiter(8 << 20)
	_, id := nodetest.Encode(t, m)
	s.Swap(m, 8, id)
	return s, m
}

// noise returns a random image in base64, and its features.
func noise(side int) (text string, x []float32) {
	pixels := make([]byte, side*side*3)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pixels)
	for _, p := range pixels {
		x = append(x, float32(p)*float32(1./255))
	}
	return imagefile.Text(pixels, imagefile.SizeOf([]int{side, side, 3})), x
}

func imageRequest(texts ...string) string {
	list, _ := json.Marshal(texts)
	return fmt.Sprintf(`{"inputs":[{"name":"image","datatype":"BYTES","shape":[%d],"data":%s}]}`,
		len(texts), list)
}

// JSON, binary data, gRPC and a release file all give the same prediction for an image, and
// feedback stores the image.
func TestImagesInRequests(t *testing.T) {
	for _, side := range []int{6, 224} {
		s, m := imageServer(t, side)
		text, x := noise(side)
		logit := []float32{0}
		m.Predictor().Predict(x, logit)
		want := []float64{model.Probability(logit[0])}
		file, _ := base64.StdEncoding.DecodeString(text)

		reply := readReply(t, ask(s.handler(), "POST", inferPath, imageRequest(text), nil))
		raw := append(binary.LittleEndian.AppendUint32(nil, uint32(len(file))), file...)
		head := fmt.Sprintf(`{"inputs":[{"name":"image","datatype":"BYTES","shape":[1],`+
			`"parameters":{"binary_data_size":%d}}]}`, len(raw))
		packed := readReply(t, ask(s.handler(), "POST", inferPath, head+string(raw),
			func(r *http.Request) { r.Header.Set(binaryHeader, fmt.Sprint(len(head))) }))
		message, err := (&grpcServer{Server: s}).ModelInfer(t.Context(), &inference.ModelInferRequest{
			ModelName: "toy", Inputs: []*inference.ModelInferRequest_InferInputTensor{{Name: "image",
				Datatype: "BYTES", Shape: []int64{1},
				Contents: &inference.InferTensorContents{BytesContents: [][]byte{file}}}}})
		if err != nil {
			t.Fatal(err)
		}
		body, _ := nodetest.Encode(t, m)
		release, err := predict.Load(body)
		if err != nil {
			t.Fatal(err)
		}
		own, err := release.Predict(map[string]any{release.Image: file}, predict.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for i, got := range [][]float64{reply.Outputs[0].Data, packed.Outputs[0].Data,
			message.Outputs[0].Contents.Fp64Contents, own.Outputs[0].Numbers} {
			if !slices.Equal(got, want) {
				t.Errorf("side %d, way %d: %v, want %v", side, i, got, want)
			}
		}

		w := ask(s.handler(), "POST", feedbackPath, fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`,
			reply.Parameters["prediction_id"]), s.token.show)
		train, _ := s.deps.Store.Rows(store.Train)
		validation, _ := s.deps.Store.Rows(store.Validation)
		if stored, _ := m.Statistics.Matrix(append(train, validation...)); !slices.Equal(stored, x) {
			t.Errorf("side %d: feedback has not stored the image: %s", side, w.Body)
		}
	}
}

func TestBadImagesInRequests(t *testing.T) {
	s, _ := imageServer(t, 100)
	dot, _ := noise(1)
	large := imagefile.Text(make([]byte, 1500*1500), imagefile.SizeOf([]int{1500, 1500}))
	for say, body := range map[string]string{
		"row 2: not a PNG or JPEG file":            imageRequest(dot, "cat.jpg"),
		"row 1: the image is missing":              imageRequest(""),
		"the PNG is damaged":                       imageRequest(dot[:60]),
		"is WebP":                                  imageRequest("UklGRiQAAABXRUJQVlA4IA=="),
		"1500 × 1500 pixels needs 11 MiB":          imageRequest(large),
		"64 images, but this node accepts at most": imageRequest(slices.Repeat([]string{dot}, 64)...),
		"expected BYTES with a PNG": `{"inputs":[{"name":"image","datatype":"FP32","shape":[1],` +
			`"data":[1]}]}`,
	} {
		w := ask(s.handler(), "POST", inferPath, body, nil)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), say) {
			t.Errorf("%d %s, want %s", w.Code, w.Body, say)
		}
	}
	if !s.images.free.TryAcquire(s.images.bytes) {
		t.Error("a refused request has kept its memory")
	}
}

func TestRememberedImagesAreBoundedInBytes(t *testing.T) {
	_, m := imageServer(t, 224)
	for room, limit := range map[int64]int{0: maxRecentImageBytes, 2 << 20: 2 << 20} {
		recent, rows := newRecentPredictions(), []schemas.Row{make(schemas.Row, m.Schema.Values())}
		recent.maxBytes = room
		fit := limit / (8 * len(rows[0]))
		for i := range fit + 20 {
			recent.add(&prediction{id: [16]byte{byte(i), byte(i >> 8)}, model: m, rows: rows,
				count: 1, at: time.Unix(1, 0)})
		}
		if n := len(recent.blocks); n < fit-1 || n > fit+1 {
			t.Errorf("room %d: %d images are remembered, want %d", room, n, fit)
		}
	}
}
