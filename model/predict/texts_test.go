package predict_test

import (
	"errors"
	"math"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/model/predict"
)

// onEncoder returns an untrained text model that uses the given encoder, and the encoder's digest.
func onEncoder(encoder []byte) (*model.Model, string) {
	digest := vectors.Digest(encoder)
	s := &schemas.Schema{Name: "q", Unit: "question", Label: "urgent", Columns: []schemas.Column{
		{Name: "text", Kind: schemas.Text, Encoder: "tiny", Digest: digest, Dim: encodertest.Dim},
		{Name: "urgent", Kind: schemas.Boolean}}}
	sums := schemas.Collect(s, []schemas.Row{make(schemas.Row, s.Values())})
	m := &model.Model{Name: "q", Variant: model.VariantFloat32, Schema: s,
		Statistics: must(schemas.NewStatistics(s, sums)), Network: must(model.MLP(s.Features()).Compile())}
	m.Params = m.Network.Initial(1)
	return m, digest
}

func TestFileThatCarriesItsEncoder(t *testing.T) {
	e, file := encodertest.New(t, 1)
	m, digest := onEncoder(file)
	whole := must(safetensors.Attach(must(m.Encode()), map[string][]byte{digest: file}))
	r := must(predict.Load(whole))
	for text, warnings := range map[string]int{"where is my parcel": 0, "": 0,
		strings.Repeat("late ", encodertest.Length): 1} {
		rows := must(m.Schema.RowsFromInputs(1, func(yield func(string, []any) bool) {
			yield("text", []any{text})
		}))
		must(vectors.Set{digest: e}.EncodeRows(m.Schema, rows))
		x, logit := make([]float32, m.Network.Inputs()), make([]float32, 1)
		m.Statistics.RowFeatures(rows, x)
		m.Predictor().Predict(x, logit)
		got := must(r.Predict(map[string]any{"text": text}, predict.Options{}))
		if p := got.Outputs[0].Numbers[0]; math.Abs(p-model.Probability(logit[0])) > 1e-6 ||
			len(got.Warnings) != warnings {
			t.Errorf("%q: got %v, want the logit %v and %d warnings", text, got, logit, warnings)
		}
	}
	if _, err := model.Decode(whole); err == nil || !strings.Contains(err.Error(), "package predict") {
		t.Errorf("model.Decode: %v", err)
	}
}

func TestFileWithoutItsEncoder(t *testing.T) {
	_, file := encodertest.New(t, 1)
	m, digest := onEncoder(file)
	head := must(m.Encode())
	if _, err := predict.Load(head); err == nil || !strings.Contains(err.Error(), "choir model pull") {
		t.Errorf("without the encoder: %v", err)
	}
	_, other := encodertest.New(t, 2)
	_, err := predict.Load(must(safetensors.Attach(head, map[string][]byte{digest: other})))
	if !errors.Is(err, model.ErrFormat) {
		t.Errorf("with another encoder: %v", err)
	}
}
