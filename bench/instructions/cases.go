package main

import (
	"context"
	"fmt"
	"runtime"

	"choir.example/internal/kernel"
	"choir.example/model"
)

// benchCase is a workload whose instructions are counted. Its prepare function sets the workload up
// and returns the function to measure. The setup is not counted.
type benchCase struct {
	name         string
	multiplyAdds int // number of multiply-adds if the case is a single matrix product, else 0
	prepare      func() (work func() error, err error)
}

func allCases() []benchCase {
	return []benchCase{
		matmulCase("NN", 32, 200, 784), matmulCase("NN", 10, 200, 784),
		matmulCase("TN", 784, 200, 32), matmulCase("TN", 784, 200, 10),
		matmulCase("NT", 32, 200, 200), matmulCase("NT", 10, 200, 200),
		trainingCase(32), trainingCase(10),
		predictionCase("predict/2nn", false), predictionCase("predict/2nn/int8", true),
	}
}

// runAll runs the workload of each case between calls to beginCount and endCount.
func runAll(cases []benchCase) error {
	if err := kernel.Check(); err != nil {
		return err
	}
	// Instructions are counted for a single OS thread, so the workloads must stay on this thread.
	runtime.LockOSThread()
	for _, c := range cases {
		work, err := c.prepare()
		if err == nil {
			beginCount()
			err = work()
			endCount()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// beginCount and endCount mark the start and end of a measurement. The program that counts
// instructions looks for these function names in qemu's log.
//
//go:noinline
func beginCount() {}

//go:noinline
func endCount() {}

// randomValues returns n numbers between -0.05 and 0.05.
func randomValues(n int) []float32 {
	x := make([]float32, n)
	const period = 101
	for i := range min(n, period) {
		x[i] = float32(i*37%period-period/2) / 1000
	}
	// Fill the rest of x by copying the values that are already there. Setting each element
	// separately would flood qemu's log with executed instructions.
	for i := period; i < n; i *= 2 {
		copy(x[i:], x[:i])
	}
	return x
}

// matmulCase returns a benchmark case that multiplies an m×k matrix by a k×n matrix. `order` ("NN",
// "TN" or "NT") selects which operand is transposed. The kernel applies the same final steps as in
// training, such as bias and activation.
func matmulCase(order string, m, n, k int) benchCase {
	return benchCase{fmt.Sprintf("%s/%dx%dx%d", order, m, n, k), m * n * k,
		func() (func() error, error) {
			dst := kernel.Matrix{Data: randomValues(m * n), Stride: n}
			a := kernel.Matrix{Data: randomValues(m * k), Stride: k}
			b := kernel.Matrix{Data: randomValues(k * n), Stride: n}
			bias, scratch := randomValues(n), make([]float32, kernel.NTScratch)
			return func() error {
				switch order {
				case "NN":
					kernel.NN(dst, a, b, m, n, k, kernel.Epilogue{Bias: bias, Activation: kernel.ReLU})
				case "TN":
					kernel.TN(dst, kernel.Matrix{Data: a.Data, Stride: m}, b, m, n, k, -.05, 1)
				case "NT":
					kernel.NT(dst, a, kernel.Matrix{Data: b.Data, Stride: k}, m, n, k, 0, scratch)
				}
				return nil
			}, nil
		}}
}

// twoNN returns the "2NN" multilayer perceptron of the original FedAvg paper.
func twoNN() (*model.Network, error) {
	return model.Spec{Input: []int{784}, Loss: "softmax", Layers: []model.LayerSpec{
		{Kind: "dense", Units: 200, Activation: "relu"},
		{Kind: "dense", Units: 200, Activation: "relu"},
		{Kind: "dense", Units: 10},
	}}.Compile()
}

// trainingCase returns a case that calls Train for one SGD step. The count includes Train's
// validation of the data and the result.
func trainingCase(batch int) benchCase {
	return benchCase{fmt.Sprint("train/2nn/", batch), 0, func() (func() error, error) {
		network, err := twoNN()
		if err != nil {
			return nil, err
		}
		trainer, err := model.NewTrainer(network, batch)
		params := randomValues(network.Size())
		x, y := randomValues(batch*network.Inputs()), make([]float32, batch)
		return func() error {
			config := model.TrainConfig{Epochs: 1, Rate: .01}
			_, err := trainer.Train(context.Background(), params, x, y, config)
			return err
		}, err
	}}
}

// predictionCase returns a case that predicts one row.
func predictionCase(name string, quantised bool) benchCase {
	return benchCase{name, 0, func() (func() error, error) {
		network, err := twoNN()
		if err != nil {
			return nil, err
		}
		params := randomValues(network.Size())
		predictor := model.NewPredictor(network, params)
		if quantised {
			tensors, err := model.Quantise(network, params)
			if err != nil {
				return nil, err
			}
			predictor = model.NewInt8Predictor(network, tensors)
		}
		x, out := randomValues(network.Inputs()), make([]float32, network.Outputs())
		predictor.Predict(x, out) // the first call allocates the buffers
		return func() error { predictor.Predict(x, out); return nil }, nil
	}}
}
