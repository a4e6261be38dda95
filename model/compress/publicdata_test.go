package compress

import (
	"path/filepath"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// publicCase describes a network to train on a public data set, and its student.
type publicCase struct {
	name     string
	train    datasets.Set
	test     datasets.Set
	spec     model.Architecture
	ids      []int
	how      model.TrainConfig
	batch    int
	student  model.Architecture
	trained  DistilConfig
	accuracy float64 // minimum accuracy
}

// TestVariantsOfPublicData measures the file size and accuracy of all variants on public image and
// text data sets. The student learns from the training inputs without their labels.
func TestVariantsOfPublicData(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	images, imagesTest, err := samples.FashionMNIST(filepath.Join(dir, "fashion-mnist"))
	if err != nil {
		t.Fatal(err)
	}
	_, some := images.Divide(1./6, 1)
	const buckets = 1 << 16
	texts, textsTest, _, err := samples.BANKING77(filepath.Join(dir, "banking77"),
		schemas.Tokeniser{Buckets: buckets, Words: 2, Characters: 4}, 192)
	if err != nil {
		t.Fatal(err)
	}
	cosine, adam := model.Schedule{Kind: "cosine"}, model.Optimiser{Kind: "adam"}
	narrow := []model.LayerSpec{
		{Kind: "conv", Filters: 16, Kernel: 5, Padding: 2, Activation: "relu"},
		{Kind: "maxpool", Kernel: 2},
		{Kind: "conv", Filters: 16, Kernel: 5, Padding: 2, Activation: "relu"},
		{Kind: "maxpool", Kernel: 2}, {Kind: "flatten"}, {Kind: "dense", Units: 10}}
	short := []model.LayerSpec{{Kind: "embedding-bag", Rows: []int{buckets + 1}, Dim: 32},
		{Kind: "dense", Units: 77}}
	for _, c := range []publicCase{
		{"2NN", images, imagesTest, model.Architecture{Name: "mlp"}, nil,
			model.TrainConfig{Epochs: 5, Rate: .1, Schedule: cosine}, 32,
			model.Architecture{Name: "mlp", Hidden: []int{100}},
			DistilConfig{Epochs: 10, Batch: 32, Rate: .3, Temperature: 2}, .87},
		{"cnn", some, imagesTest, model.Architecture{Name: "cnn"}, nil,
			model.TrainConfig{Epochs: 4, Rate: .001, Optimiser: adam, Schedule: cosine}, 64,
			model.Architecture{Layers: narrow, Loss: "softmax"},
			DistilConfig{Epochs: 8, Batch: 32, Rate: .003, Optimiser: adam, Temperature: 2}, .85},
		{"text", texts, textsTest, model.Architecture{Name: "text"}, []int{buckets + 1},
			model.TrainConfig{Epochs: 10, Rate: .01, Optimiser: adam, Schedule: cosine}, 32,
			model.Architecture{Layers: short, Loss: "softmax"},
			DistilConfig{Epochs: 10, Batch: 32, Rate: .01, Optimiser: adam, Temperature: 2}, .9},
	} {
		t.Run(c.name, c.run)
	}
}

func (c publicCase) run(t *testing.T) {
	spec, err := c.spec.Spec(c.train.Input, c.train.Classes, c.ids...)
	if err != nil {
		t.Fatal(err)
	}
	network, err := spec.Compile()
	if err != nil {
		t.Fatal(err)
	}
	float := &model.Model{Name: c.name, Variant: "float32", Network: network,
		Params: network.Initial(1)}
	trainer, err := model.NewTrainer(network, c.batch)
	if err != nil {
		t.Fatal(err)
	}
	c.how.Seed = 1
	if _, err := trainer.Train(t.Context(), float.Params, c.train.X, c.train.Y, c.how); err != nil {
		t.Fatal(err)
	}
	bytes, accuracy := c.measure(t, float)
	if accuracy < c.accuracy {
		t.Errorf("accuracy %v, want %v", accuracy, c.accuracy)
	}
	t.Logf("%-13s %9d bytes  1.000  accuracy %.4f", "float32", bytes, accuracy)
	small, err := Int8(float)
	if err != nil {
		t.Fatal(err)
	}
	half, err := Prune(float, .5, c.train.X[:1000*c.train.Values()])
	if err != nil {
		t.Fatal(err)
	}
	if spec, err = c.student.Spec(c.train.Input, c.train.Classes, c.ids...); err != nil {
		t.Fatal(err)
	}
	c.trained.Student = &spec
	student, err := DistilRows(t.Context(), float, c.trained, c.train.X)
	if err != nil {
		t.Fatal(err)
	}
	smallStudent, err := Int8(student)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []struct {
		m           *model.Model
		share, lost float64
	}{{small, .3, .002}, {half, .2, .005}, {student, 1, .01}, {smallStudent, .3, .01}} {
		b, a := c.measure(t, v.m)
		share := float64(b) / float64(bytes)
		t.Logf("%-13s %9d bytes  %.3f  accuracy %.4f", v.m.Variant, b, share, a)
		if share > v.share || a < accuracy-v.lost {
			t.Errorf("%s: want at most %v of the bytes and %v less accuracy", v.m.Variant, v.share, v.lost)
		}
	}
}

// measure returns the size of a model's file and its accuracy on the test split.
func (c publicCase) measure(t *testing.T, m *model.Model) (bytes int, accuracy float64) {
	file, err := model.EncodeInt8Network(m.Network, m.Quantised)
	if m.Quantised == nil {
		file, err = model.EncodeNetwork(m.Network, m.Params)
	}
	if err != nil {
		t.Fatal(err)
	}
	out := make([]float32, len(c.test.Y)*c.test.Classes)
	m.Predictor().Predict(c.test.X, out)
	accuracy, err = model.Accuracy(out, c.test.Classes, c.test.Y)
	if err != nil {
		t.Fatal(err)
	}
	return len(file), accuracy
}
