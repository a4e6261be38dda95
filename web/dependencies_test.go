package web

import (
	"bytes"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/model/predict"
)

// The demos' models need no text encoder, time zone or ONNX importer.
func TestEncodersZonesAndGraphsInNode(t *testing.T) {
	tier.Web.Require(t)
	dir := install(t)
	var all []example
	add := func(name string, file []byte, values map[string]any) {
		check(t, os.WriteFile(filepath.Join(dir, name), file, 0o600))
		questions := []question{{Values: values}, {Values: map[string]any{"unknown": 1}}}
		release := must(predict.Load(file))
		must(release.Predict(values, predict.Options{}))
		all = append(all, example{name, questions, release})
	}

	_, encoder := encodertest.New(t, 1)
	digest := vectors.Digest(encoder)
	texts := untrained(schemas.Column{Name: "text", Kind: schemas.Text, Encoder: "tiny",
		Digest: digest, Dim: encodertest.Dim})
	add("encoder", must(safetensors.Attach(texts, map[string][]byte{digest: encoder})),
		map[string]any{"text": "where is my parcel"})

	add("zone", untrained(schemas.Column{Name: "at", Kind: schemas.Time, Zone: "Asia/Shanghai"},
		schemas.Column{Name: "hour", Kind: schemas.Category, Of: "at", Part: schemas.PartHour}),
		map[string]any{"at": "2026-03-01T20:00:00Z"})

	file, values := trainersGraph(t)
	add("graph", file, values)
	compareInNode(t, dir, all)
}

// untrained returns the file of a binary classifier with the given inputs.
func untrained(inputs ...schemas.Column) []byte {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y",
		Columns: append(inputs, schemas.Column{Name: "y", Kind: schemas.Boolean})}
	s.Complete()
	network := must(model.MLP(s.Features()).Compile())
	return releaseFile(&model.Model{Network: network, Params: network.Initial(1)}, s)
}

// trainersGraph returns a model that choir.py saved with its ONNX graph, and an input for it.
func trainersGraph(t *testing.T) (file []byte, values map[string]any) {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "y", Image: []int{4, 6, 3},
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Numeric, Max: 1}}}
	s.Complete()
	a := model.Architecture{Model: "../model/testdata/trainer/residual.safetensors"}
	noise, picture := image.NewGray(image.Rect(0, 0, 6, 4)), new(bytes.Buffer)
	must(rand.NewChaCha8([32]byte{}).Read(noise.Pix))
	check(t, png.Encode(picture, noise))
	return releaseFile(must(a.ReadExternal(model.Head{}, s.Input(), 1, s)), s),
		map[string]any{s.ImageInput(): picture.Bytes()}
}

func releaseFile(m *model.Model, s *schemas.Schema) []byte {
	sums := schemas.Collect(s, []schemas.Row{make(schemas.Row, s.Values())})
	m.Name, m.Variant = s.Name, model.VariantFloat32
	m.Schema, m.Statistics = s, must(schemas.NewStatistics(s, sums))
	return must(m.Encode())
}
