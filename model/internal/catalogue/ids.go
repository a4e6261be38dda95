package catalogue

import "choir.example/model/internal/nn"

// charRNN and charLSTM build character-level language models. The LSTM is the one from McMahan et
// al. 2017, §3.
func charRNN(b *builder, outputs int)  { b.useSpec(CharLM("rnn", 0, outputs, 256, 1)) }
func charLSTM(b *builder, outputs int) { b.useSpec(CharLM("lstm", 0, outputs, 256, 2)) }

// useSpec copies the layers and the loss from s, and keeps the builder's input shape.
func (b *builder) useSpec(s nn.Spec) { b.spec.Layers, b.spec.Loss = s.Layers, s.Loss }

func textBag(b *builder, outputs int) { b.useSpec(Text(0, b.ids[0], 64, nil, outputs)) }

func nextItem(b *builder, outputs int) {
	b.useSpec(NextItem(b.spec.Input[0], b.ids[0], 64, outputs))
}

func recommendMLP(b *builder, outputs int) {
	b.useSpec(RecommendMLP(b.ids[0], b.ids[1], 64, 128, outputs))
}

func recommendLSTM(b *builder, outputs int) {
	b.useSpec(RecommendLSTM(0, b.ids[0], b.ids[1], 64, 128, outputs))
}

// matrixFactorisation builds a matrix factorisation recommender. With one output, it scores a
// single item, using the logistic loss. With several outputs, it learns to rank the chosen item
// above the other items, using the BPR loss.
func matrixFactorisation(b *builder, outputs int) {
	loss := "bpr"
	if outputs == 1 {
		loss = "logistic"
	}
	b.useSpec(Factorisation(b.ids[0], b.ids[1], 32, outputs, loss))
}

func CharLM(kind string, steps, classes, units, depth int) nn.Spec {
	return nn.Spec{Input: []int{steps}, Layers: []nn.LayerSpec{
		{Name: "embedding", Kind: "embedding", Rows: []int{classes}, Dim: 8},
		{Name: kind, Kind: kind, Units: units, Depth: depth, Sequence: true},
		{Name: "out", Kind: "dense", Units: classes},
	}, Loss: "softmax"}
}

func Text(bag, rows, dim int, hidden []int, classes int) nn.Spec {
	s := nn.Spec{Input: []int{bag}, Layers: []nn.LayerSpec{
		{Name: "embedding", Kind: "embedding-bag", Rows: []int{rows}, Dim: dim},
	}, Loss: "softmax"}
	for _, h := range hidden {
		s.Layers = append(s.Layers, nn.LayerSpec{Kind: "dense", Units: h, Activation: "relu"})
	}
	s.Layers = append(s.Layers, nn.LayerSpec{Name: "out", Kind: "dense", Units: classes})
	if classes == 1 {
		s.Loss = "logistic"
	}
	return s
}

// DefaultRecency is the default nn.LayerSpec.Recency for item histories. It gives newer items more
// weight than older ones.
const DefaultRecency = 1.5

func NextItem(history, rows, dim, items int) nn.Spec {
	return nn.Spec{Input: []int{history}, Layers: []nn.LayerSpec{
		{Name: "history", Kind: "embedding-bag", Rows: []int{rows}, Dim: dim, Recency: DefaultRecency},
		{Kind: "dropout", Rate: .3},
		{Name: "out", Kind: "dense", Units: items},
	}, Loss: "softmax"}
}

func RecommendMLP(users, items, dim, hidden, answers int) nn.Spec {
	return nn.Spec{Input: []int{2}, Layers: []nn.LayerSpec{
		{Name: "embedding", Kind: "embedding", Rows: []int{users, items}, Dim: dim},
		{Name: "hidden", Kind: "dense", Units: hidden, Activation: "relu"},
		{Name: "out", Kind: "dense", Units: answers},
	}, Loss: "logistic"}
}

// RecommendLSTM returns a recommender that embeds a sequence of (user, item) pairs and passes it
// through an LSTM. Each output is a logit.
func RecommendLSTM(steps, users, items, dim, units, answers int) nn.Spec {
	return nn.Spec{Input: []int{steps, 2}, Layers: []nn.LayerSpec{
		{Name: "embedding", Kind: "embedding", Rows: []int{users, items}, Dim: dim},
		{Name: "lstm", Kind: "lstm", Units: units},
		{Name: "out", Kind: "dense", Units: answers},
	}, Loss: "logistic"}
}

func Factorisation(users, items, factors, scored int, loss string) nn.Spec {
	columns := make([]int, scored)
	for i := range columns {
		columns[i] = 1 + i
	}
	return nn.Spec{Input: []int{1 + scored}, Layers: []nn.LayerSpec{
		{Name: "user", Kind: "embedding", From: []string{"input"}, Rows: []int{users}, Columns: []int{0},
			Dim: factors + 1},
		{Name: "item", Kind: "embedding", From: []string{"input"}, Rows: []int{items}, Columns: columns,
			Dim: factors + 1},
		{Name: "score", Kind: "factorisation", From: []string{"user", "item"}},
	}, Loss: loss}
}
