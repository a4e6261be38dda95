package nn

import (
	"errors"
	"math"
	"math/rand/v2"

	"choir.example/internal/kernel"
	"choir.example/model/internal/losses"
)

// sampledOutput implements sampled softmax for an output layer with many classes. Each step trains
// only on the batch's target classes and on some other classes that are sampled uniformly. The
// weights of these classes are copied to a smaller layer, the narrow layer. Each class's logit is
// reduced by the log of the class's probability of being chosen, so that the model learns the
// probabilities of the full softmax (Jean et al. 2015, "On Using Very Large Target Vocabulary for
// Neural Machine Translation").
type sampledOutput struct {
	whole       *dense
	negatives   int
	correction  []float32 // added to each class's logit: -log of its probability of being sampled
	chosen      rowSet
	narrowIndex []int32 // for each target class, its index among the classes chosen for this step

	// params and grad hold the parameters and gradient of a reduced output layer, which has only
	// the classes chosen for this step.
	params, grad []float32
}

// ErrNegatives is returned for a model that does not support TrainConfig.Negatives.
var ErrNegatives = errors.New(
	"the negatives setting requires the softmax loss and a final dense layer with no activation")

// CheckNegatives returns an error if the network cannot train with TrainConfig.Negatives.
func (n *Network) CheckNegatives() error {
	last, ok := n.last().layer.(*dense)
	if _, classes := n.loss.(losses.Softmax); !ok || !classes || last.positions > 1 ||
		last.act != kernel.Identity {
		return ErrNegatives
	}
	return nil
}

// newSampledOutput prepares sampled softmax for the given output layer. `examples` is the size of
// the data set, and `counts` holds the number of examples of each class.
func newSampledOutput(whole *dense, negatives, batch, examples int, counts []int) *sampledOutput {
	classes := whole.outputs
	size := (whole.inputs + 1) * min(classes, batch+negatives)
	s := &sampledOutput{
		whole: whole, negatives: negatives, correction: make([]float32, classes),
		chosen: rowSet{mark: make([]uint32, classes)}, narrowIndex: make([]int32, classes),
		params: make([]float32, size), grad: make([]float32, size),
	}
	notDrawn := math.Pow(1-1/float64(classes), float64(negatives))
	for class, n := range counts {
		notTarget := math.Pow(1-float64(min(batch, examples))/float64(examples), float64(n))
		s.correction[class] = float32(-math.Log(1 - notTarget*notDrawn))
	}
	return s
}

// propagate runs the last layer's forward and backward passes, and returns the mean loss over the
// chosen classes. It overwrites y.
func (s *sampledOutput) propagate(p *pass, y []float32) (loss float64) {
	s.choose(p, y)
	n, width := len(s.chosen.list), s.whole.outputs
	narrow, q := dense{positions: 1, inputs: s.whole.inputs, outputs: n}, *p
	q.params, q.grad, q.dout = s.params[:narrow.size()], s.grad[:narrow.size()], p.out
	// Copy the weights of the chosen classes. The extra row at the end holds their biases.
	for row := range narrow.inputs + 1 {
		for k, class := range s.chosen.list {
			q.params[row*n+k] = p.params[row*width+int(class)]
		}
	}
	for k, class := range s.chosen.list {
		q.params[narrow.weights()+k] += s.correction[class]
	}
	narrow.forward(&q)
	// Each logit includes a correction (s.correction) for the chance that its class is not sampled.
	// An example's target class is always included in the sample, so remove the correction from
	// that class's logit.
	for i, k := range y {
		q.out[i*n+int(k)] -= s.correction[s.chosen.list[int(k)]]
	}
	loss = kernel.SoftmaxCrossEntropy(q.out[:p.n*n], y, p.n, n, 1/float32(p.n)) / float64(p.n)
	narrow.backward(&q)
	dst, alpha, beta := p.gradTarget(0, s.whole.size())
	if beta == 0 {
		clear(dst)
	}
	for row := range narrow.inputs + 1 {
		for k, class := range s.chosen.list {
			dst[row*width+int(class)] += alpha * q.grad[row*n+k]
		}
	}
	return loss
}

// choose selects the classes whose outputs a training step computes. These are the batch's target
// classes, plus `s.negatives` randomly drawn classes. It replaces each target in y with that
// class's index among the selected classes.
func (s *sampledOutput) choose(p *pass, y []float32) {
	s.chosen.clear()
	for i, target := range y {
		if s.chosen.add(int(target)) {
			s.narrowIndex[int(target)] = int32(len(s.chosen.list) - 1)
		}
		y[i] = float32(s.narrowIndex[int(target)])
	}
	for range s.negatives {
		s.chosen.add(p.rng.IntN(s.whole.outputs))
	}
}

func DrawNegatives(x []float32, width, chosen, items int, rng *rand.Rand) {
	for ; len(x) > 0; x = x[width:] {
		for i := chosen + 1; i < width; i++ {
			item := rng.IntN(items - 1)
			if item >= int(x[chosen]) {
				item++
			}
			x[i] = float32(item)
		}
	}
}
